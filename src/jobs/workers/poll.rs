//! What a poll says about its worker.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::table::id;
use beegate_model::{ActivateJobs, DEFAULT_TENANT};

/// What a worker's polls and its stream have in common. They may use different connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollerId(pub(super) u64);

impl PollerId {
    /// For the worker with this id. The default tenant has several spellings, so it is left out.
    pub(super) fn new(worker: u64, tenants: &[String]) -> Self {
        let is_named = |tenant: &&String| !tenant.is_empty() && *tenant != DEFAULT_TENANT;
        Self(id(&(worker, tenants.iter().filter(is_named).collect::<BTreeSet<_>>())))
    }
}

/// What a poll's maximum says about its worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PollSize {
    /// A long poll asks for as many jobs as its worker has room for.
    FreeCapacity(usize),
    /// A poll that does not wait, like the Node SDK's beside its stream, just fetches a batch.
    Batch,
}

impl PollSize {
    /// The size of this poll.
    #[must_use]
    pub fn of(poll: &ActivateJobs) -> Self {
        if poll.request_timeout_ms < 0 {
            return Self::Batch;
        }
        Self::FreeCapacity(poll.max_jobs.max(1).unsigned_abs() as usize)
    }
}
