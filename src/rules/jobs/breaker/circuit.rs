//! The breaker of one tenant or task. The [module](super) lists the rules.

use std::collections::BTreeSet;

use super::evidence::Evidence;
use super::job::{JobFacts, WAIT_MAX, WAIT_MIN};
use beegate_model::{Key, Millis};

/// If no job has come back for this long, as after their cancellation, the next begins a new outage.
const OUTAGE_GAP: Millis = Millis(300_000);
/// After this many free attempts, the jobs' turns begin again.
const TURNS_MAX: usize = 10_000;

#[derive(Debug)]
pub(super) struct Circuit {
    /// Only these results are sent to other gateways, because each relay would make them later.
    pub(super) own: Evidence,
    fleet: Evidence,
    /// This gateway may not know of earlier failures.
    created_at: Millis,
    outage: Option<Outage>,
}

/// Lasts from the first job that an open breaker holds until it closes.
#[derive(Debug)]
pub(super) struct Outage {
    since: Millis,
    /// Since when its oldest job is being retried. A stray completion does not reset this.
    failing_since: Millis,
    /// When its last job should be back.
    expected_by: Millis,
    /// The first hold since the last free attempt. Counted from that attempt itself, slow ones could
    /// follow each other without a gap, and keep a worker from the new jobs.
    holding_since: Option<Millis>,
    /// The jobs that have had their turn. Without turns, one bad job could keep the breaker open.
    tried: BTreeSet<Key>,
}

impl Outage {
    pub(super) fn expect_job(&mut self, at: Millis) {
        self.expected_by = self.expected_by.max(at);
    }

    /// Rule 3.
    pub(super) fn backoff(&self, now: Millis) -> Millis {
        Millis((now - self.since).0 / 10).clamp(WAIT_MIN, WAIT_MAX)
    }

    /// Rule 4. Returns whether the job gets a free attempt.
    pub(super) fn take_turn(&mut self, key: Key, now: Millis) -> bool {
        let idle = now - *self.holding_since.get_or_insert(now);
        if idle < WAIT_MIN {
            return false;
        }
        // A job that still had its turn would have come back by now.
        let is_round_over = idle >= Millis(self.backoff(now).0 * 3 / 2);
        if is_round_over || self.tried.len() >= TURNS_MAX {
            self.tried.clear();
        }
        let has_turn = self.tried.insert(key);
        if has_turn {
            self.holding_since = None;
        }
        has_turn
    }
}

impl Circuit {
    pub(super) fn new(now: Millis) -> Self {
        let (own, fleet) = Default::default();
        Self { own, fleet, created_at: now, outage: None }
    }

    /// Rules 1 and 5. After a restart, held jobs may be the only sign of the outage, so they keep
    /// the breaker open until a job is completed.
    pub(super) fn is_open(&self, sees_held_job: bool, after: u32) -> bool {
        let has_held_jobs = sees_held_job || self.outage.is_some();
        let has_completed = self.fleet.completed.is_some_and(|at| at >= self.created_at);
        self.fleet.failures.len() >= after as usize || (has_held_jobs && !has_completed)
    }

    pub(super) fn has_counted(&self, key: Key) -> bool {
        self.fleet.failures.iter().any(|(_, failed)| *failed == key)
    }

    /// Adds a job to the outage, which begins if there is none.
    pub(super) fn outage(
        &mut self,
        job: JobFacts<'_>,
        retried_since: Millis,
        now: Millis,
    ) -> &mut Outage {
        self.outage.take_if(|outage| now - job.backoff > outage.expected_by + OUTAGE_GAP);
        let outage = self.outage.get_or_insert_with(|| Outage {
            since: now,
            failing_since: now,
            expected_by: now,
            holding_since: None,
            tried: BTreeSet::new(),
        });
        outage.failing_since = outage.failing_since.min(retried_since);
        outage.expect_job(now);
        outage
    }

    /// Records a worker's failure that has passed this gateway.
    pub(super) fn failed(&mut self, job: JobFacts<'_>, after: u32, now: Millis) {
        self.own.fail(job.key, now, after);
        self.fleet.fail(job.key, now, after);
        // After a free attempt, a job first waits for its worker's own backoff.
        if let Some(outage) = &mut self.outage
            && outage.tried.contains(&job.key)
        {
            outage.expect_job(now + job.backoff);
        }
    }

    /// Records a completion that has passed this gateway. Returns whether it interrupts an outage.
    pub(super) fn completed(&mut self, after: u32, now: Millis) -> bool {
        self.own.complete(now);
        self.completed_in_fleet(now, after)
    }

    /// Adds the results of another gateway. Returns whether they interrupt an outage.
    pub(super) fn merge(&mut self, evidence: Evidence, after: u32) -> bool {
        for (at, key) in evidence.failures {
            self.fleet.fail(key, at, after);
        }
        let Some(at) = evidence.completed else { return false };
        self.completed_in_fleet(at, after)
    }

    fn completed_in_fleet(&mut self, at: Millis, after: u32) -> bool {
        let is_new = self.fleet.completed.is_none_or(|known| at > known);
        let interrupts = is_new && self.outage.is_some();
        self.fleet.complete(at);
        if !self.is_open(false, after) {
            self.outage = None;
        }
        interrupts
    }

    /// For how long its jobs have been failing. `None` if it has only just opened, as after a few bad
    /// jobs, or if its jobs no longer come back.
    pub(super) fn open_for(&self, now: Millis) -> Option<Millis> {
        let outage = self.outage.as_ref()?;
        let has_jobs = now < outage.expected_by + WAIT_MAX;
        let age = now - outage.since;
        (has_jobs && age >= WAIT_MIN).then_some(now - outage.failing_since)
    }
}
