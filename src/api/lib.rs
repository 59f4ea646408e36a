//! The surfaces of the gateway: each translates its protocol into commands for the actors' door.

mod addresses;
pub mod admin;
mod assets;
mod call;
pub mod fleet;
pub mod grpc;
mod handshakes;
pub mod http;
pub mod lifecycle;
pub mod limits;
mod listeners;
mod pages;
mod physical_tenant;
mod proxies;
pub mod server;

/// The gateway version clients see; they parse it as a semantic version and gate features by it.
pub const GATEWAY_VERSION: &str = "8.6.0";
