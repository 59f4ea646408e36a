//! The jobs of a partition's response, on their way to a client or a stream.

use std::fmt::Debug;
use std::sync::Arc;

use crate::jobs::breaker::admit_or_hold;
use crate::jobs::delivery::ActivatedJob;
use crate::jobs::job_return::{JobReturner, ReturnReason};
use crate::jobs::lock::JobLock;
use crate::jobs::timeout_limit::admit_or_fail;
use crate::shared::Shared;
use beegate_jobs::job_rules::{Permit, Slots};
use beegate_limits::response_bytes::Charge;
use beegate_model::Millis;

/// A job that was polled for a stream.
#[derive(Debug)]
pub struct PolledJob {
    /// The job.
    pub job: ActivatedJob,
    /// Its lock.
    pub lock: JobLock,
    /// What it takes of the limits on jobs in progress.
    pub slots: Slots,
    /// The memory of its batch.
    pub charge: Option<Arc<Charge>>,
}

/// Takes over the jobs of a stream's poll. It is dropped when the poll ends.
pub trait StreamPoller: Debug + Send {
    /// Must deliver or return each job.
    fn deliver(&self, jobs: Vec<PolledJob>);
}

/// Jobs between a broker's response and a delivery. Dropping it returns the remaining ones.
pub(super) struct Activated {
    pub(super) jobs: Vec<ActivatedJob>,
    /// The slots of each job; empty if no rule applies.
    pub(super) slots: Vec<Slots>,
    pub(super) lock: JobLock,
    pub(super) memory: Option<Arc<Charge>>,
    /// The reason if they are returned.
    pub(super) why: ReturnReason,
    pub(super) returner: JobReturner,
}

/// Removes the first `count` items.
pub(super) fn split_front<T>(items: &mut Vec<T>, count: usize) -> Vec<T> {
    let rest = items.split_off(count.min(items.len()));
    std::mem::replace(items, rest)
}

impl Activated {
    /// Removes the jobs that a limit on timeouts fails or a circuit breaker holds, and returns their number.
    pub(super) fn hold_retries(&mut self, shared: &Shared, now: Millis) -> usize {
        let activated = self.jobs.len();
        let rules = shared.job_rules();
        // They all have one type.
        if self.jobs.first().is_some_and(|job| rules.timeout_limits.has(&job.record.job_type)) {
            self.jobs.retain(|job| admit_or_fail(job, self.lock, shared, &self.returner));
        }
        if self.jobs.first().is_some_and(|job| rules.breakers.protects(&job.record.job_type)) {
            self.jobs.retain_mut(|job| admit_or_hold(job, self.lock, shared, &self.returner, now));
        }
        activated - self.jobs.len()
    }

    /// Counts the jobs against the rules that apply to them.
    pub(super) fn count_against(&mut self, permit: &mut Permit, now: Millis) {
        self.slots =
            self.jobs.iter().map(|job| permit.count_job(&job.record.tenant_id, now)).collect();
    }

    /// Removes the next `count` jobs, for a stream.
    pub(super) fn for_stream(&mut self, count: usize) -> Vec<PolledJob> {
        let mut slots = split_front(&mut self.slots, count).into_iter();
        let lock = self.lock;
        let polled = |job| PolledJob {
            job,
            lock,
            slots: slots.next().unwrap_or_default(),
            charge: self.memory.clone(),
        };
        split_front(&mut self.jobs, count).into_iter().map(polled).collect()
    }
}

impl Drop for Activated {
    fn drop(&mut self) {
        self.returner.unsent(self.why, self.jobs.drain(..), self.lock);
    }
}
