//! The gRPC frontend: `gateway_protocol.Gateway`, `grpc.health.v1.Health` and
//! `beegate.fleet.v1.Fleet` over HTTP/2.
//!
//! `server` accepts a connection, `driver` runs HTTP/2 on it, and `connection` handles each call,
//! from its `head` and `request` to its `response`. `rpcs` is the table of Zeebe's rpcs and
//! `convert` translates them. All other services are tonic servers (`services`; ADR 0013).

mod connection;
mod convert;
mod driver;
mod fleet;
mod framing;
mod handshake;
mod head;
mod health;
mod items;
mod jobs;
mod library;
mod metrics;
mod reflection;
mod renewal;
mod repetition;
mod request;
mod response;
mod rpcs;
mod server;
mod services;
mod status;
mod topology;
mod transport;
pub mod xds;

pub use beegate_proto::{fleet as fleet_proto, gateway as proto};
pub use server::{GrpcServer, ServeError, serve};
