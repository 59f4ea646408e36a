//! xDS for gRPC clients that balance across the fleet (`xds:///`): the aggregated discovery service
//! of the Envoy API, in its state-of-the-world variant.
//!
//! ```text
//!  FleetView ─▶ targets ─▶ resolve (names of hosts) ─▶ Endpoint list ─┐
//!  client ─▶ service ─▶ subscriber: names, versions, nonces ◀─────────┴─▶ messages ─▶ client
//! ```
//!
//! A client requests the listener with the fleet's name. That refers to a route, a cluster and
//! finally the endpoints, which are the only resource that changes. gRPC proposals A27 (xDS) and
//! A47 (names with an authority) specify the client's behaviour.
//!
//! Invariants: equal fleets produce equal versions on every gateway; a client's subscriptions are
//! bounded; an unchanged resource is never sent twice, even if the client rejected it.

mod messages;
mod resolve;
mod resource;
mod service;
mod subscriber;
mod targets;

pub use beegate_proto::xds as proto;
pub use resource::ResourceType;
pub use service::{PATH, Server, Xds};
pub use subscriber::{Identity, Nack, Outcome, Refused, Subscriber};
pub use targets::{Endpoint, wanted};
