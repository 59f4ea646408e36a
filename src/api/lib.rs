//! The gateway's frontends. Each translates its protocol into commands for the actors.

mod addresses;
pub mod assets;
mod call;
pub mod command_path;
pub mod cross_origin;
pub mod descriptors;
pub mod fleet;
pub mod grpc;
pub mod handshakes;
pub mod http;
pub mod lifecycle;
pub mod limits;
mod listeners;
pub mod operator_port;
mod physical_tenant;
pub mod proxies;
pub mod server;

pub use call::topology::gateway_version;
