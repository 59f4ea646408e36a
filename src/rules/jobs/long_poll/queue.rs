//! The scheduler's state for one job type, set of tenants and caller.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use std::time::Duration;

use super::ids::PollId;
use super::savings::Savings;
use beegate_limits::budget::Budget;
use beegate_model::{Backoff, Millis, PartitionId};

/// The delay before a failed partition is retried.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_secs(5) };
/// Maximum number of concurrent requests to a partition that keeps returning jobs.
const MAX_WIDTH: u32 = 64;

/// Identifies the jobs that one request can activate. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueueKey {
    /// Hash of the job type. It comes first, so that most comparisons need not read the name.
    pub(super) hash: u64,
    /// Before the tenants, so that all queues of a type are neighbours.
    pub(super) job_type: Arc<str>,
    pub(super) tenant_ids: Arc<[String]>,
    /// Hash of whatever else decides which jobs a broker activates.
    caller: u64,
}

impl QueueKey {
    /// For jobs of this type that belong to one of these tenants.
    pub fn new(job_type: &str, tenant_ids: &[String]) -> Self {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(job_type);
        Self { hash, job_type: job_type.into(), tenant_ids: tenant_ids.into(), caller: 0 }
    }

    /// Restricts the queue to one caller. Brokers skip the jobs that a caller is not permitted to
    /// activate, or that need an option such as a lease, so an empty response to one caller says
    /// nothing about another.
    pub fn for_caller(self, caller: &impl Hash) -> Self {
        let caller = BuildHasherDefault::<DefaultHasher>::new().hash_one(caller);
        Self { caller, ..self }
    }
}

/// The current time, and how long an empty response is trusted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clock {
    pub(super) now: Millis,
    pub(super) probe: Millis,
}

/// A response that left no jobs behind.
#[derive(Clone, Copy, Debug)]
pub(super) struct EmptyResponse {
    pub(super) epoch: u64,
    /// When its probe interval began.
    pub(super) trusted_from: Millis,
    /// When a tenant that a rule excluded from the request may be requested again.
    pub(super) complete_at: Millis,
}

impl EmptyResponse {
    fn trusted_until(self, probe: Millis) -> Millis {
        (self.trusted_from + probe).min(self.complete_at)
    }
}

/// The state of one partition for this queue.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PartitionState {
    /// Number of requests in flight.
    pub(super) in_flight: u32,
    /// Number of notifications for this partition alone.
    pub(super) notifications: u64,
    /// Consecutive responses that may have left jobs behind.
    pub(super) full_responses: u32,
    pub(super) empty: Option<EmptyResponse>,
    /// When it was last queried.
    pub(super) asked_at: Millis,
    /// The end of the backoff.
    pub(super) retry_at: Millis,
    /// Whether it waits for its broker's share of the memory.
    pub(super) is_skipped: bool,
    /// Consecutive failures.
    failures: u32,
    /// Whether the last failure was overload.
    exhausted: bool,
}

impl PartitionState {
    pub(super) fn failed(&mut self, exhausted: bool, now: Millis) {
        self.failures = self.failures.saturating_add(1);
        self.exhausted = exhausted;
        self.retry_at = now + BACKOFF.delay(self.failures).into();
        self.full_responses = 0;
    }

    /// Whether the concurrency limit is reached. It starts at one and doubles with every full
    /// response after the first, which may have contained all the jobs.
    fn is_busy(&self) -> bool {
        let doublings = self.full_responses.saturating_sub(1).min(MAX_WIDTH.ilog2());
        self.is_skipped || self.in_flight >= 1 << doublings
    }

    /// Whether it takes another request now.
    pub(super) fn is_ready(&self, now: Millis) -> bool {
        !self.is_busy() && self.retry_at <= now
    }

    pub(super) fn responded(&mut self) {
        self.failures = 0;
        self.exhausted = false;
        self.retry_at = Millis(0);
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.exhausted
    }
}

/// The polls and partition states of one queue.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Advanced by every notification that may concern any partition.
    pub(super) epoch: u64,
    pub(super) partitions: BTreeMap<PartitionId, PartitionState>,
    /// Waiting polls that take jobs, oldest first.
    pub(super) parked: BTreeSet<PollId>,
    /// Number of open polls.
    pub(super) polls: usize,
    /// Number of requests in flight.
    pub(super) requests: usize,
    pub(super) savings: Savings,
    /// Where in the ring the next pass starts.
    pub(super) cursor: usize,
    /// The entry in the scheduler's list of wake-ups.
    pub(super) wake_at: Option<Millis>,
    /// Last time a poll used it.
    pub(super) used_at: Millis,
    /// Until this time, a pause, a limit or the unknown size of its jobs admits no request.
    pub(super) held_until: Millis,
    /// The last request that a limit admitted, so that the queues under one limit take turns.
    pub(super) last_admitted: u64,
    /// The size of its recent jobs.
    pub(super) job_bytes: Option<usize>,
    /// Counts the unread bytes of its polls.
    pub(super) unread: Option<Budget>,
}

impl Queue {
    pub(super) fn state_mut(&mut self, partition: PartitionId) -> &mut PartitionState {
        self.partitions.entry(partition).or_default()
    }

    /// The partition's last response, if that left no jobs and none were announced since.
    pub(super) fn last_empty(&self, state: &PartitionState) -> Option<EmptyResponse> {
        state.empty.filter(|empty| empty.epoch == self.epoch + state.notifications)
    }

    /// Whether the partition is assumed to have no jobs.
    pub(super) fn is_empty(&self, state: &PartitionState, clock: Clock) -> bool {
        self.last_empty(state).is_some_and(|empty| clock.now < empty.trusted_until(clock.probe))
    }

    /// Whether nothing is known about the partition, or its probe is due.
    pub(super) fn is_due(&self, state: &PartitionState, clock: Clock) -> bool {
        let is_unknown = state.empty.is_none() && state.full_responses == 0;
        is_unknown || (self.last_empty(state).is_some() && !self.is_empty(state, clock))
    }

    /// Starts the probe interval of the partitions that a first pass has queried together with the
    /// poll's timeout. Otherwise a poll that is as long would probe just before its end.
    pub(super) fn first_pass_ended(&mut self, mut skipped: Vec<PartitionId>, now: Millis) {
        skipped.sort_unstable();
        let queried =
            self.partitions.iter_mut().filter(|(id, _)| skipped.binary_search(id).is_err());
        for empty in queried.filter_map(|(_, state)| state.empty.as_mut()) {
            empty.trusted_from = now;
        }
    }

    /// Grows with every notification that may concern the partition.
    pub(super) fn epoch_of(&self, partition: PartitionId) -> u64 {
        self.epoch + self.partitions.get(&partition).map_or(0, |state| state.notifications)
    }

    /// Whether a waiting poll should query the partition now.
    pub(super) fn is_eligible(&self, partition: PartitionId, clock: Clock) -> bool {
        let state = self.partitions.get(&partition).copied().unwrap_or_default();
        self.held_until <= clock.now && state.is_ready(clock.now) && !self.is_empty(&state, clock)
    }

    /// The partitions of one pass, from the cursor around.
    pub(super) fn next_pass(&mut self, ring: &[PartitionId]) -> Vec<PartitionId> {
        if ring.is_empty() {
            return Vec::new();
        }
        let start = self.cursor % ring.len();
        self.cursor = start + 1;
        let (before, after) = ring.split_at(start);
        after.iter().chain(before).copied().collect()
    }

    /// The next time at which a partition becomes eligible without any input.
    pub(super) fn next_wake(&self, ring: &[PartitionId], probe: Millis) -> Option<Millis> {
        let times = ring.iter().filter_map(|partition| {
            let state = self.partitions.get(partition).copied().unwrap_or_default();
            let empty = self.last_empty(&state);
            let trusted_until = empty.map_or(Millis(i64::MIN), |e| e.trusted_until(probe));
            (state.in_flight == 0 && !state.is_skipped).then_some(trusted_until.max(state.retry_at))
        });
        times.min().map(|at| at.max(self.held_until)).filter(|at| at.0 < i64::MAX)
    }
}
