//! The gateway's frontends, and the serving of connections on all of its HTTP and gRPC ports.
//!
//! A request is read by a frontend, checked by `call`, and executed by the actors:
//!
//! | module | subject |
//! |---|---|
//! | [`grpc`] | the gRPC frontend, with health checks, reflection and xDS |
//! | [`http`] | the REST frontend, with forwarding, documents, MCP and the processes page |
//! | `call` | the rules that both frontends share, and the order of their checks |
//! | `physical_tenant` | the physical tenant that a call names |
//! | [`cross_origin`] | which requests a browser may make on behalf of another site |
//! | [`assets`] | the files of embedded web pages |
//! | [`server`] | the connections of all ports |
//!
//! The frontends and `beegate-admin` both report this state:
//!
//! | module | subject |
//! |---|---|
//! | [`lifecycle`] | whether the gateway is starting, serving or shutting down |
//! | [`fleet`] | the gateways that clients should use |

pub mod assets;
mod call;
pub mod cross_origin;
pub mod fleet;
pub mod grpc;
pub mod http;
pub mod lifecycle;
mod physical_tenant;
pub mod server;

pub use call::topology::gateway_version;
