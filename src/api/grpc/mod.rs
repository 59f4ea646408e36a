//! The gRPC frontend: `gateway_protocol.Gateway`, `grpc.health.v1.Health` and
//! `beegate.fleet.v1.Fleet` over HTTP/2.
//!
//! Path of a call: [`server`] accepts the connection and opens a session for it, [`connection`]
//! checks the HTTP side and bounds the call, [`service`] holds one function per rpc, [`convert`]
//! translates, and the actors' door executes. [`status`] and [`dialect`] make sure that every
//! failure looks as clients know it.

pub mod body;
pub mod connection;
pub mod convert;
pub mod dialect;
mod driver;
mod fleet;
mod handshake;
pub mod health;
mod inflate;
pub mod jobs;
mod measured;
mod operation;
mod reflection;
mod request_body;
pub mod server;
pub mod service;
pub mod status;
pub mod topology;
pub mod transport;
pub mod xds;

pub use beegate_proto::{fleet as fleet_proto, gateway as proto};
pub use server::{GrpcServer, ServeError, serve, serve_guarded};
