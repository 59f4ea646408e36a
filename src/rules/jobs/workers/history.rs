//! One gateway's recent attempts at jobs, and the working times of their types.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hashlink::LruCache;

use super::observations::{Activation, JobResult, Outcome, Place, TenantId, Worker};
use super::record::{Record, Recorded};
use super::ring::{Ring, Span};
use super::table::{SERIES_MAX, Table};
use super::timeouts::CountedJob;
use beegate_metrics::histogram::{Bounds, Histogram};
use beegate_model::text::shortened;
use beegate_model::{Key, Millis};
use beegate_rest_model::attempts::AttemptOutcome;
use beegate_rest_model::workers::JobTypeName;

/// For how many of the latest timeouts a late result is still recorded.
const TIMEOUTS_MAX: usize = 5_000;

const WORKING_TIMES: Bounds = &[
    ("0.01", 10_000),
    ("0.025", 25_000),
    ("0.05", 50_000),
    ("0.1", 100_000),
    ("0.25", 250_000),
    ("0.5", 500_000),
    ("1.0", 1_000_000),
    ("2.5", 2_500_000),
    ("5.0", 5_000_000),
    ("10.0", 10_000_000),
    ("30.0", 30_000_000),
    ("60.0", 60_000_000),
    ("300.0", 300_000_000),
    ("1800.0", 1_800_000_000),
];

/// The ledger's jobs in progress.
type Running = BTreeMap<(Key, Millis, TenantId), Activation>;

/// The attempts that have ended.
#[derive(Debug)]
pub struct History {
    ring: Ring,
    /// The numbers of attempts that have timed out, by their job and the end of its lock.
    timeouts: LruCache<(Key, Millis, TenantId), u64>,
    /// An attempt that began before this time may never have been recorded.
    recorded_since: Millis,
    times: WorkingTimes,
}

#[derive(Debug)]
struct WorkingTimes {
    by_type: Table<(JobTypeName, Histogram)>,
    others: Histogram,
}

impl WorkingTimes {
    /// Counts an attempt if it has its worker's result.
    fn observe(&mut self, span: &Span, Worker { type_id, job_type, .. }: &Worker) {
        if !span.has_result() || span.is_gone || job_type.is_of_verify() {
            return;
        }
        let has_series = self.by_type.0.len() < SERIES_MAX || self.by_type.0.contains_key(type_id);
        let new = || (job_type.clone(), Histogram::new(WORKING_TIMES));
        let histogram =
            if has_series { &self.by_type.touch(*type_id, span.end, new).1 } else { &self.others };
        histogram.observe(Duration::from_millis((span.end - span.start).0.unsigned_abs()));
    }
}

impl Span {
    /// It ends at its deadline.
    fn running(job: &Activation, place: &Place) -> Self {
        Self {
            instance: place.instance,
            element_instance: place.element_instance,
            job: job.key,
            start: job.since,
            end: job.deadline,
            outcome: AttemptOutcome::Running,
            is_gone: false,
        }
    }

    fn has_result(&self) -> bool {
        matches!(
            self.outcome,
            AttemptOutcome::Completed | AttemptOutcome::Failed | AttemptOutcome::Error
        )
    }

    fn ended_by(self, result: &JobResult) -> Self {
        let outcome = match result.outcome {
            Outcome::Completed => AttemptOutcome::Completed,
            Outcome::Failed | Outcome::Gone => AttemptOutcome::Failed,
            Outcome::ErrorThrown => AttemptOutcome::Error,
            Outcome::Returned => AttemptOutcome::Returned,
            Outcome::TimedOut => AttemptOutcome::TimedOut,
            Outcome::Extended(_) | Outcome::ResultFailed => return self,
        };
        let is_gone = result.outcome == Outcome::Gone;
        Self { end: result.at.max(self.start), outcome, is_gone, ..self }
    }

    fn named(&self, worker: &Worker, element: &str, broker_deadline: Option<Millis>) -> Recorded {
        Recorded {
            job: self.job,
            element: shortened(element),
            element_instance: self.element_instance,
            job_type: worker.job_type.job_type.clone(),
            worker: worker.name.clone(),
            start: self.start,
            end: self.end,
            broker_deadline,
            outcome: self.outcome,
            is_gone: self.is_gone,
        }
    }
}

impl Default for History {
    fn default() -> Self {
        Self::new(0, Millis(0))
    }
}

impl History {
    /// Keeps up to `capacity` attempts from `now` on.
    pub fn new(capacity: usize, now: Millis) -> Self {
        let others = Histogram::new(WORKING_TIMES);
        Self {
            ring: Ring::new(capacity),
            timeouts: LruCache::new(TIMEOUTS_MAX),
            recorded_since: now,
            times: WorkingTimes { by_type: Table::default(), others },
        }
    }

    /// Records the end of an attempt, once.
    pub(super) fn ended(&mut self, job: &mut Activation, result: &JobResult) {
        let Some(place) = job.place.take() else { return };
        let span = Span::running(job, &place).ended_by(result);
        self.times.observe(&span, &job.worker);
        let number = self.ring.push(span, &job.worker, place.element);
        if let (Outcome::TimedOut, Some(deadline)) = (result.outcome, job.lock_end) {
            self.timeouts.insert((job.key, deadline, job.worker.physical_tenant), number);
        }
    }

    /// Applies a result that belongs to no unexpired attempt. A broker still accepts it after the
    /// deadline, and its reply has that deadline if no other attempt has begun.
    pub(super) fn ended_late(&mut self, running: &mut Running, result: &JobResult) {
        let JobResult { key, broker_deadline: Some(deadline), physical_tenant: tenant, .. } =
            *result
        else {
            return;
        };
        if matches!(result.outcome, Outcome::Extended(_)) {
            return;
        }
        let expired = (key, Millis(i64::MIN), TenantId::FIRST)..(key, result.at, TenantId::FIRST);
        for ((.., own_tenant), job) in running.range_mut(expired) {
            if *own_tenant == tenant && job.lock_end == Some(deadline) {
                return self.ended(job, result);
            }
        }
        let number = self.timeouts.remove(&(key, deadline, tenant));
        if let Some((span, names)) = number.and_then(|number| self.ring.get_mut(number)) {
            *span = span.ended_by(result);
            self.times.observe(span, &names.worker);
        }
    }

    /// Records that an attempt which began by `now` will be missing.
    pub(super) fn missed(&mut self, now: Millis) {
        self.recorded_since = now + Millis(1);
    }

    /// Drops the working times of types that have had no result since `cutoff`.
    pub(super) fn trim(&mut self, cutoff: Millis) {
        self.times.by_type.trim(cutoff, SERIES_MAX);
    }

    /// The working times of the types that have a series, and under `None` those of the others.
    pub fn working_times(&self) -> impl Iterator<Item = (Option<&JobTypeName>, &Histogram)> {
        let types = self.times.by_type.0.values().map(|row| (Some(&row.value.0), &row.value.1));
        types.chain([(None, &self.times.others)])
    }

    /// Those of another gateway's `jobs` that have had a result here since their count began.
    pub fn with_result(&self, mut jobs: Vec<CountedJob>, now: Millis) -> Vec<CountedJob> {
        let instances = BTreeSet::from_iter(jobs.iter().map(|job| job.instance));
        let mut latest = BTreeMap::new();
        for (span, names) in instances.into_iter().flat_map(|instance| self.ring.of(instance)) {
            if span.has_result() {
                latest.entry((span.job, names.worker.physical_tenant)).or_insert(span.end);
            }
        }
        jobs.retain(|job| {
            latest.get(&(job.key, job.physical_tenant)).is_some_and(|end| now - *end < job.age)
        });
        jobs
    }

    /// The ended and running attempts of an instance.
    pub(super) fn of(&self, running: &Running, tenant: TenantId, instance: Key) -> Record {
        let mut found = Vec::new();
        for (span, names) in self.ring.of(instance) {
            found.push((*span, &names.worker, &names.element, None));
        }
        found.reverse();
        for job in running.values() {
            if let Some(place) = job.place.as_ref().filter(|place| place.instance == instance) {
                let span = Span::running(job, place);
                found.push((span, &job.worker, &place.element, job.broker_deadline));
            }
        }
        found.retain(|(_, worker, ..)| worker.physical_tenant == tenant);
        found.sort_by_key(|(span, ..)| span.start);
        // One more than fits, so that the record notices that it is incomplete.
        let latest = found.iter().skip(found.len().saturating_sub(Record::ATTEMPTS_MAX + 1));
        let attempts =
            latest.map(|(span, worker, element, it)| span.named(worker, element, *it)).collect();
        Record::new(attempts, self.recorded_since.max(self.ring.complete_since()))
    }
}
