//! Counts how often each job has timed out since it last failed.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::failure_state::FailureState;
use super::observations::{Activation, JobResult, TenantId, Worker};
use beegate_model::{DEFAULT_TENANT, Key, Millis};
use beegate_rest_model::timeouts::{JobTimeouts, ResultRefusal};

/// Beyond this many jobs, those whose last timeout is the oldest are dropped.
const JOBS_MAX: usize = 20_000;
/// Maximum number of jobs in one request to the other gateways.
const ASKED_MAX: usize = 200;

/// A job that a broker has activated, and that no worker has got yet.
#[derive(Clone, Copy, Debug)]
pub struct Offer {
    /// Its key.
    pub key: Key,
    /// Its physical tenant.
    pub physical_tenant: TenantId,
    /// Its retries and error.
    pub failure_state: FailureState,
    /// When it was activated, by the broker's clock.
    pub activated_at: Millis,
}

/// A job with timeouts, whose later attempt at another gateway may have had a result. That gateway
/// does not forward the results of its own attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedJob {
    pub(super) key: Key,
    pub(super) physical_tenant: TenantId,
    pub(super) instance: Key,
    /// The time since the first counted attempt began.
    pub(super) age: Millis,
}

#[derive(Debug)]
struct Entry {
    state: FailureState,
    instance: Key,
    tenant: Option<Arc<str>>,
    count: u32,
    /// The last few different workers, the latest last.
    workers: Vec<Arc<Worker>>,
    /// When the first counted attempt began.
    since: Millis,
    last: Millis,
    /// How long its last attempt took.
    timeout: Millis,
    /// Set if a broker has refused the result of that attempt.
    refusal: Option<ResultRefusal>,
}

impl Entry {
    /// Sorts the jobs that may still be timing out first, and then those with the most timeouts.
    fn rank(&self, now: Millis) -> Reverse<(bool, u32)> {
        Reverse((JobTimeouts::is_recent((now - self.last).0, self.timeout.0), self.count))
    }

    /// Whether `doctor` may name it, so that it matters if another gateway has finished it. One
    /// timeout is enough, because it adds up the counts of the fleet.
    fn is_hanging(&self, now: Millis) -> bool {
        JobTimeouts::is_recent((now - self.last).0, self.timeout.0)
    }

    fn report(&self, key: Key, now: Millis) -> JobTimeouts {
        JobTimeouts {
            job_key: key.to_string(),
            process_instance_key: self.instance.to_string(),
            tenant: self.tenant.as_deref().unwrap_or(DEFAULT_TENANT).to_owned(),
            timeouts: self.count,
            workers: self.workers.iter().map(|worker| worker.name.clone()).collect(),
            last_ms_ago: (now - self.last).0.max(0),
            timeout_ms: self.timeout.0,
            refusal: self.refusal,
        }
    }
}

/// The jobs whose last attempt at this gateway has timed out.
#[derive(Debug, Default)]
pub(super) struct Timeouts(BTreeMap<(Key, TenantId), Entry>);

impl Timeouts {
    pub(super) fn add(&mut self, job: &Activation) {
        let (Some(state), Some(place)) = (job.failure_state, &job.place) else { return };
        let key = (job.key, job.worker.physical_tenant);
        let earlier = self.0.remove(&key).filter(|entry| entry.state == state);
        let since = earlier.as_ref().map_or(job.since, |entry| entry.since);
        let (count, mut workers) = earlier.map_or_default(|entry| (entry.count, entry.workers));
        workers.retain(|worker| worker.id != job.worker.id);
        workers.push(Arc::clone(&job.worker));
        if workers.len() > JobTimeouts::WORKERS_MAX {
            workers.remove(0);
        }
        let entry = Entry {
            state,
            instance: place.instance,
            tenant: job.tenant.clone(),
            count: count.saturating_add(1),
            workers,
            since,
            last: job.deadline,
            timeout: job.deadline - job.since,
            refusal: job.refusal,
        };
        self.0.insert(key, entry);
    }

    /// Ends the count of the job that has this result.
    pub(super) fn reset(&mut self, result: &JobResult) {
        let id = (result.key, result.physical_tenant);
        if self.0.get(&id).is_some_and(|entry| result.covers(entry.tenant.as_deref())) {
            self.0.remove(&id);
        }
    }

    /// Notes it if a broker has refused this late result.
    pub(super) fn note_refusal(&mut self, result: &JobResult) {
        if result.refusal.is_some()
            && let Some(entry) = self.0.get_mut(&(result.key, result.physical_tenant))
            && result.covers(entry.tenant.as_deref())
        {
            entry.refusal = result.refusal;
        }
    }

    pub(super) fn remove(&mut self, job: &CountedJob) {
        self.0.remove(&(job.key, job.physical_tenant));
    }

    pub(super) fn clear(&mut self, physical_tenant: TenantId) {
        self.0.retain(|(_, own), _| *own != physical_tenant);
    }

    pub(super) fn any_hangs(&self, now: Millis) -> bool {
        self.0.values().any(|entry| entry.is_hanging(now))
    }

    /// The jobs that have recently timed out, those with the most timeouts first.
    pub(super) fn hanging(&self, now: Millis) -> Vec<CountedJob> {
        let mut entries = Vec::from_iter(self.0.iter().filter(|(_, entry)| entry.is_hanging(now)));
        entries.sort_by_key(|(_, entry)| Reverse((entry.count, entry.last)));
        let job = |(&(key, physical_tenant), entry): (&(Key, TenantId), &Entry)| CountedJob {
            key,
            physical_tenant,
            instance: entry.instance,
            age: now - entry.since,
        };
        entries.into_iter().take(ASKED_MAX).map(job).collect()
    }

    pub(super) fn contains(&self, key: Key, physical_tenant: TenantId) -> bool {
        self.0.contains_key(&(key, physical_tenant))
    }

    /// The timeouts of a job, unless it has failed since.
    pub(super) fn of(
        &self,
        key: Key,
        physical_tenant: TenantId,
        state: FailureState,
        now: Millis,
    ) -> Option<JobTimeouts> {
        let entry = self.0.get(&(key, physical_tenant))?;
        (entry.state == state).then(|| entry.report(key, now))
    }

    /// Drops the jobs that would have timed out again before `cutoff`.
    pub(super) fn trim(&mut self, cutoff: Millis) {
        self.0.retain(|_, entry| entry.last + entry.timeout >= cutoff);
        if self.0.len() > JOBS_MAX {
            let mut times = Vec::from_iter(self.0.iter().map(|(key, it)| Reverse((it.last, *key))));
            let Reverse(newest_dropped) = *times.select_nth_unstable(JOBS_MAX).1;
            self.0.retain(|key, entry| (entry.last, *key) > newest_dropped);
        }
    }

    /// The jobs with the most timeouts, by the id of their type.
    pub(super) fn report(&self, now: Millis) -> BTreeMap<u64, Vec<JobTimeouts>> {
        let mut by_type = BTreeMap::<_, Vec<_>>::new();
        for ((key, _), entry) in &self.0 {
            if let Some(worker) = entry.workers.last() {
                by_type.entry(worker.type_id).or_default().push((*key, entry));
            }
        }
        let report = |(type_id, mut jobs): (u64, Vec<(Key, &Entry)>)| {
            jobs.sort_by_key(|(_, entry)| entry.rank(now));
            jobs.truncate(JobTimeouts::LISTED_MAX);
            (type_id, jobs.into_iter().map(|(key, entry)| entry.report(key, now)).collect())
        };
        by_type.into_iter().map(report).collect()
    }
}
