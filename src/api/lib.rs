//! The gateway's frontends, and the serving of connections on all of its HTTP and gRPC ports.
//!
//! A request is read by a frontend, checked by `call`, and executed by the actors:
//!
//! | module | subject |
//! |---|---|
//! | [`grpc`] | the gRPC frontend, with health checks, reflection and xDS |
//! | [`http`] | the REST frontend, with forwarding, documents, MCP and the processes page |
//! | `call` | the rules that both frontends share, and the order of their checks |
//! | `physical_tenant` | the partition group that a call names |
//! | [`cross_origin`] | which requests a browser may make on behalf of another site |
//! | [`assets`] | the files of embedded web pages |
//!
//! These modules serve connections, roughly in the order in which a new one meets them:
//!
//! | module | subject |
//! |---|---|
//! | `listeners` | binding, accepting and closing a port |
//! | [`descriptors`] | the reserve of file descriptors |
//! | [`server`] | assigning HTTP connections to threads |
//! | [`proxies`] | the PROXY protocol, and the client addresses that trusted proxies report |
//! | `addresses` | the limit on connections per client address |
//! | [`handshakes`] | TLS handshakes |
//! | [`limits`] | HTTP/2 frames: flood protection and GOAWAY |
//! | [`operator_port`] | the server of the admin and monitoring ports, whose endpoints are in `beegate-admin` |
//!
//! The frontends and `beegate-admin` both report this state:
//!
//! | module | subject |
//! |---|---|
//! | [`lifecycle`] | whether the gateway is starting, serving or shutting down |
//! | [`command_path`] | whether commands can reach a leader |
//! | [`fleet`] | the gateways that clients should use |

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
mod protocols;
pub mod proxies;
pub mod server;

pub use call::topology::gateway_version;
