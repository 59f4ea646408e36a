//! The actors, in the order a command meets them, and the door the frontends use.
//!
//! ```text
//! frontend ─▶ SessionHandle ─▶ Dispatcher ─▶ LeaderConnection[p] ─▶ broker leading p
//!    ▲        (admits)            ▲  ▲               │
//!    └── answer, straight from the request table ────┘
//!              JobActivation ─────┘  └── ClusterView ── Topology ◀── gossip
//! ```
//!
//! `docs/development/architecture.md` lists the actors, their threads and what follows a failure.
//!
//! Each partition group besides the default one has a dispatcher, leader connections, job actors and
//! idempotency keys of its own (`paths`); their names end with the group.
//!
//! What may be in flight is bounded by permits ([`admission`]), not by mailboxes. Handlers take
//! microseconds and never wait; no actor holds a future or a timer per request.

pub mod admission;
mod client;
pub mod dispatcher;
pub mod fleet;
pub mod gateway;
pub mod idempotency;
pub mod jobs;
pub mod leader;
pub mod management;
mod paths;
pub mod request_table;
pub mod runtime;
mod session;
pub mod shared;
pub mod submitter;
#[cfg(test)]
mod test_panic;
#[cfg(test)]
mod tests;
pub mod ticket;
pub mod topology;

pub use gateway::{Gateway, SessionHandle};
