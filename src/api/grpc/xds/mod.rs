//! The fleet's gateways for gRPC clients that balance by themselves (`xds:///`): the aggregated
//! discovery service of the Envoy API, state of the world.
//!
//! ```text
//!  FleetView ─▶ targets ─▶ resolve (names of hosts) ─▶ Endpoint list ─┐
//!  client ─▶ service ─▶ subscriber: names, versions, nonces ◀─────────┴─▶ messages ─▶ client
//! ```
//!
//! A client asks for a listener of the fleet's name; that leads it over a route and a cluster to the
//! endpoints, which alone ever change. gRPC's proposals A27 (xDS) and A47 (names with an authority) say
//! what it makes of them.
//!
//! Invariants: equal fleets give equal versions, on every gateway; what a client subscribes to is bounded;
//! nothing is sent twice unless it changed, also if the client refuses it.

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
