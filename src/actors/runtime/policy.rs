//! The supervision policy of each kind of actor.

use std::time::Duration;

use super::supervise::{Backoff, Policy};

/// The backoff before an actor is restarted.
const RESTART: Backoff = Backoff { first: Duration::from_millis(20), max: Duration::from_secs(1) };
/// The backoff before a connection is reopened.
pub(crate) const RECONNECT: Backoff =
    Backoff { first: Duration::from_millis(50), max: Duration::from_secs(5) };
/// For actors that the process cannot work without.
const ESSENTIAL: Policy =
    Policy::Escalate { backoff: RESTART, failures: 5, within: Duration::from_secs(60) };

/// Policy of the dispatcher.
pub const DISPATCHER: Policy = ESSENTIAL;
/// Policy of the topology.
pub const TOPOLOGY: Policy = ESSENTIAL;
/// Policy of job activation.
pub const JOB_ACTIVATION: Policy = ESSENTIAL;
/// Policy of the idempotency actors.
pub const IDEMPOTENCY: Policy = ESSENTIAL;
/// Policy of the verdict "cut off".
pub const ISOLATION: Policy = ESSENTIAL;
/// Policy of management: commands do not need it.
pub const MANAGEMENT: Policy = Policy::Always(RESTART);
/// Policy of the fleet: commands do not need it.
pub const FLEET: Policy = Policy::Always(RESTART);
/// Policy of the timers of workers and job rules.
pub const WORKERS: Policy = Policy::Always(RESTART);
/// Policy of leader connections.
pub const LEADER_CONNECTION: Policy = Policy::Always(RECONNECT);
