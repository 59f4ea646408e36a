//! The workers that poll for themselves, at any gateway of the fleet.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::table::{Table, id};
use crate::job_timing::POLLER_REMINDER;
use beegate_model::{ActivateJobs, DEFAULT_TENANT, Millis};

/// How many of the latest pollers are remembered at least. Each takes about 100 bytes.
const POLLERS_MIN: usize = 100_000;

/// What a worker's polls and its stream have in common. They may use different connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollerId(u64);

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
    pub fn of(poll: &ActivateJobs) -> Self {
        if poll.request_timeout_ms < 0 {
            return Self::Batch;
        }
        Self::FreeCapacity(poll.max_jobs.max(1).unsigned_abs() as usize)
    }
}

#[derive(Debug)]
struct Poller {
    size: PollSize,
    next_reminder: Millis,
}

/// The latest poll of each worker. The ledger writes it, and the job stream actors read it.
#[derive(Debug, Default)]
pub struct Pollers(Mutex<Table<Poller>>);

impl Pollers {
    /// The worker's latest poll, and when it last polled or held a polled job. `None` if that was
    /// before `since`.
    pub fn latest(&self, poller: PollerId, since: Millis) -> Option<(PollSize, Millis)> {
        self.0
            .lock()
            .0
            .get(&poller.0)
            .filter(|row| row.last_seen >= since)
            .map(|row| (row.value.size, row.last_seen))
    }

    /// Records a poll. Returns whether the fleet is due to be reminded of this worker.
    pub fn record(&self, poller: PollerId, size: PollSize, now: Millis) -> bool {
        let mut table = self.0.lock();
        if table.0.len() >= POLLERS_MIN + POLLERS_MIN / 4 {
            table.trim(Millis(i64::MIN), POLLERS_MIN);
        }
        let poller = table.touch(poller.0, now, || Poller { size, next_reminder: now });
        poller.size = size;
        let is_due = poller.next_reminder <= now;
        if is_due {
            poller.next_reminder = now + POLLER_REMINDER;
        }
        is_due
    }
}
