//! The gateway's actors. Frontends use them through the [`gateway`] facade.
//!
//! ```text
//! frontend ─▶ SessionHandle ── commands ─────────────▶ Dispatcher ─▶ LeaderConnection ─▶ broker
//!                  └─ polls ─▶ Session ─▶ JobActivation ──┘  ▲
//!                                                            └── ClusterView ── Topology ◀─ gossip
//! ```
//!
//! A response goes straight from the leader connection to its caller.
//! `docs/development/architecture.md` lists the actors, their threads and their restart policies.
//!
//! Each partition group other than the default one has its own dispatchers, leader connections, job
//! actors and idempotency keys (`paths`). Their names end with the group.
//!
//! Work in flight is bounded by permits ([`admission`]), not by mailboxes. Handlers take
//! microseconds and never block, and no actor holds a future or a timer per command.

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
mod workers;

pub use beegate_limits as admission;
pub use gateway::{Gateway, SessionHandle};
