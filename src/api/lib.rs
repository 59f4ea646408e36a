//! The gateway's frontends. Each translates its protocol into commands for the actors.

mod addresses;
pub mod admin;
mod assets;
mod call;
pub mod command_path;
mod cross_origin;
pub mod descriptors;
pub mod fleet;
pub mod grpc;
mod handshakes;
pub mod http;
pub mod lifecycle;
pub mod limits;
mod listeners;
mod physical_tenant;
mod proxies;
pub mod server;
