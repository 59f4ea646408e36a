//! Decides which of a job's attempts count as its timeouts, above all when a broker offers it again.

use std::ops::RangeInclusive;

use super::{Ledger, TracedJob};
use crate::workers::observations::{JobResult, Outcome, TenantId};
use crate::workers::timeouts::{CountedJob, Offer};
use beegate_model::{Key, Millis};
use beegate_rest_model::timeouts::JobTimeouts;

/// The ids that the activations of a job can have.
fn ids_of(key: Key) -> RangeInclusive<(Key, Millis, TenantId)> {
    (key, Millis(i64::MIN), TenantId::FIRST)..=(key, Millis(i64::MAX), TenantId::LAST)
}

impl Ledger {
    /// Whether an earlier attempt at this job may have timed out.
    pub fn may_have_timed_out(&self, offer: &Offer) -> bool {
        self.timeouts.contains(offer.key, offer.physical_tenant)
            || self.jobs.range(ids_of(offer.key)).next().is_some()
    }

    /// The timeouts of a job since it last failed, and the traced attempts that have now ended.
    ///
    /// It does not wait for a result from another gateway, because the offer shows whether the job
    /// has failed, and whether its last lock has run out.
    pub fn offered(&mut self, offer: &Offer, now: Millis) -> (Option<JobTimeouts>, Vec<TracedJob>) {
        let Offer { key, physical_tenant, failure_state, activated_at } = *offer;
        let mut deadlines = Vec::new();
        for (_, job) in self.jobs.range_mut(ids_of(key)) {
            if job.worker.physical_tenant != physical_tenant {
                continue;
            }
            let has_expired = job.lock_end.map_or(job.deadline <= now, |end| end <= activated_at);
            if has_expired && job.failure_state == Some(failure_state) {
                deadlines.push(job.deadline);
            } else {
                job.failure_state = None;
            }
        }
        let mut traced = Vec::new();
        for at in deadlines {
            let timeout = JobResult::without_reply(physical_tenant, key, Outcome::TimedOut, at);
            self.settle(&timeout, &mut traced);
        }
        (self.timeouts.of(key, physical_tenant, failure_state, now), traced)
    }

    /// Whether there are any [`Self::counted_jobs`].
    pub fn has_hanging_jobs(&self, now: Millis) -> bool {
        self.timeouts.any_hangs(now)
    }

    /// The jobs to ask the other gateways about.
    pub fn counted_jobs(&self, now: Millis) -> Vec<CountedJob> {
        self.timeouts.hanging(now)
    }

    /// Ends the counts of jobs that have had a result at another gateway.
    pub fn end_counts(&mut self, jobs: &[CountedJob]) {
        jobs.iter().for_each(|job| self.timeouts.remove(job));
    }

    /// Ends all counts of a cluster that was purged or restored, because it reuses keys.
    pub fn cluster_replaced(&mut self, physical_tenant: TenantId) {
        self.timeouts.clear(physical_tenant);
        self.history.clear_timeouts(physical_tenant);
        for job in self.jobs.values_mut() {
            if job.worker.physical_tenant == physical_tenant {
                job.failure_state = None;
            }
        }
    }

    /// An attempt whose result comes after its deadline is not one of its job's timeouts, unless
    /// the broker refuses that result.
    pub(super) fn apply_to_overdue(&mut self, result: &JobResult) {
        self.timeouts.note_refusal(result);
        for (_, job) in self.jobs.range_mut(ids_of(result.key)) {
            if job.is_subject_of(result) && job.deadline <= result.at {
                job.failure_state = job.failure_state.filter(|_| !result.is_result());
                job.refusal = result.refusal.or(job.refusal);
            }
        }
    }
}
