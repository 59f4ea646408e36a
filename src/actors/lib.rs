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

use std::time::Duration;

use supervise::{Backoff, Policy};

pub mod activation;
pub mod admission;
mod alarm;
pub mod budget;
pub mod cell;
mod client;
mod delivery;
pub mod dispatcher;
pub mod fleet;
pub mod gateway;
pub mod idempotency;
pub mod job_caller;
mod job_deliveries;
pub mod job_stream;
pub mod jobs;
pub mod leader;
mod loop_lag;
pub mod mailbox;
pub mod management;
mod paths;
mod queue_time;
mod quotas;
pub mod request_table;
pub mod session;
pub mod shared;
pub mod spawner;
pub mod start;
pub mod submitter;
pub mod supervise;
#[cfg(test)]
mod test_panic;
#[cfg(test)]
mod tests;
pub mod ticket;
pub mod topology;
mod usage;
pub mod watchdog;

pub use gateway::{Gateway, SessionHandle};

/// Pause before an actor is restarted.
const RESTART: Backoff = Backoff { first: Duration::from_millis(20), max: Duration::from_secs(1) };
/// Pause before a connection is opened again.
const RECONNECT: Backoff =
    Backoff { first: Duration::from_millis(50), max: Duration::from_secs(5) };
/// For actors of which there is one: without it the process is of no use.
const ESSENTIAL: Policy =
    Policy::Escalate { backoff: RESTART, failures: 5, within: Duration::from_secs(60) };

/// Policy of the dispatcher.
pub const DISPATCHER: Policy = ESSENTIAL;
/// Policy of the topology.
pub const TOPOLOGY: Policy = ESSENTIAL;
/// Policy of job activation.
pub const JOB_ACTIVATION: Policy = ESSENTIAL;
/// Policy of idempotent creations.
pub const IDEMPOTENCY: Policy = ESSENTIAL;
/// Policy of management: commands do not need it.
pub const MANAGEMENT: Policy = Policy::Always(RESTART);
/// Policy of the fleet: commands do not need it.
pub const FLEET: Policy = Policy::Always(RESTART);
/// Policy of leader connections.
pub const LEADER_CONNECTION: Policy = Policy::Always(RECONNECT);
