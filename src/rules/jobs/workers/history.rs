//! One gateway's recent attempts at jobs, and the working times of their types.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hashlink::LruCache;

use super::observations::{Activation, JobResult, Outcome, Place, TenantId, Worker};
use super::record::{Marks, Record, Recorded, is_result};
use super::ring::{Ring, Span};
use super::table::{SERIES_MAX, Table};
use super::timeouts::CountedJob;
use beegate_metrics::histogram::{Bounds, Histogram};
use beegate_model::text::shortened;
use beegate_model::{Key, Millis};
use beegate_rest_model::attempts::AttemptOutcome;
use beegate_rest_model::workers::JobTypeName;

/// For how many of the jobs that have timed out last a late result is still expected.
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

/// The attempts at a result's job that were past their deadline at its time, and are not recorded yet.
fn overdue<'a>(running: &'a Running, result: &JobResult) -> impl Iterator<Item = &'a Activation> {
    let JobResult { key, at, physical_tenant, .. } = *result;
    let expired = (key, Millis(i64::MIN), TenantId::FIRST)..(key, at, TenantId::FIRST);
    let jobs = running.range(expired).map(|(_, job)| job);
    jobs.filter(move |job| job.worker.physical_tenant == physical_tenant && job.place.is_some())
}

/// The attempts that have ended.
#[derive(Debug)]
pub struct History {
    ring: Ring,
    timeouts: LruCache<(Key, TenantId), TimedOut>,
    /// An attempt that began before this time may never have been recorded.
    recorded_since: Millis,
    times: WorkingTimes,
}

/// The attempts of a job that have timed out, and whose workers may still send a result.
#[derive(Debug, Default)]
struct TimedOut {
    /// The end of the last one's lock, and its number in the ring.
    last: Option<(Millis, u64)>,
    /// The id of the last one's worker.
    last_worker: Option<u64>,
    /// Those of the earlier ones. Of two different workers, one is always another.
    earlier_workers: [Option<u64>; 2],
}

impl TimedOut {
    fn add(&mut self, job: &Activation, number: u64) {
        self.last = job.lock_end.map(|end| (end, number));
        let previous = self.last_worker.replace(job.worker.id);
        if previous.is_some() && previous != self.earlier_workers[0] {
            self.earlier_workers = [previous, self.earlier_workers[0]];
        }
    }

    /// Removes the last attempt if its lock had this end, and returns its number.
    fn take_last(&mut self, lock_end: Millis) -> Option<u64> {
        let (_, number) = self.last.take_if(|(end, _)| *end == lock_end)?;
        self.last_worker = None;
        Some(number)
    }

    fn has_other_than(&self, worker: u64) -> bool {
        self.earlier_workers.iter().chain([&self.last_worker]).flatten().any(|it| *it != worker)
    }
}

#[derive(Debug)]
struct WorkingTimes {
    by_type: Table<(JobTypeName, Histogram)>,
    others: Histogram,
}

impl WorkingTimes {
    /// Counts an attempt if it is known to have its worker's result.
    fn observe(&mut self, span: &Span, Worker { type_id, job_type, .. }: &Worker) {
        let Marks { is_gone, by_operator, uncertain, .. } = span.marks;
        if !is_result(span.outcome)
            || is_gone
            || by_operator
            || uncertain
            || job_type.is_of_verify()
        {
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
            marks: Marks { refusal: job.refusal, ..Marks::default() },
        }
    }

    fn ended_by(self, result: &JobResult, is_uncertain: bool) -> Self {
        let outcome = match result.outcome {
            Outcome::Completed => AttemptOutcome::Completed,
            Outcome::Failed | Outcome::Gone => AttemptOutcome::Failed,
            Outcome::ErrorThrown => AttemptOutcome::Error,
            Outcome::Returned => AttemptOutcome::Returned,
            Outcome::TimedOut => AttemptOutcome::TimedOut,
            Outcome::Extended(_) | Outcome::ResultFailed => return self,
        };
        let marks = Marks {
            is_gone: result.outcome == Outcome::Gone,
            by_operator: result.by_operator,
            uncertain: is_uncertain && is_result(outcome) && !result.by_operator,
            refusal: self.marks.refusal.filter(|_| !is_result(outcome)),
        };
        Self { end: result.at.max(self.start), outcome, marks, ..self }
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
            marks: self.marks,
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

    /// Whether a result may be that of a worker whose attempt has timed out, and not of this one.
    pub(super) fn is_uncertain(&self, running: &Running, result: &JobResult, worker: u64) -> bool {
        let timed_out = self.timeouts.peek(&(result.key, result.physical_tenant));
        result.uncertain
            || timed_out.is_some_and(|attempts| attempts.has_other_than(worker))
            || overdue(running, result).any(|job| job.worker.id != worker)
    }

    /// Records the end of an attempt, once. It is no longer among the `running` ones. Returns the id
    /// of its worker if the result is uncertain.
    pub(super) fn ended(
        &mut self,
        running: &Running,
        job: &mut Activation,
        result: &JobResult,
    ) -> Option<u64> {
        let place = job.place.take()?;
        let is_uncertain = self.is_uncertain(running, result, job.worker.id);
        let span = Span::running(job, &place).ended_by(result, is_uncertain);
        self.times.observe(&span, &job.worker);
        let number = self.ring.push(span, &job.worker, place.element);
        if result.outcome == Outcome::TimedOut {
            let id = (job.key, job.worker.physical_tenant);
            let mut attempts = self.timeouts.remove(&id).unwrap_or_default();
            attempts.add(job, number);
            self.timeouts.insert(id, attempts);
        }
        (span.marks.uncertain && !span.marks.is_gone).then_some(job.worker.id)
    }

    /// Like [`Self::ended`], for a result that belongs to no unexpired attempt. A broker still accepts
    /// it after the deadline, and its reply has that deadline if no other attempt has begun.
    pub(super) fn ended_late(&mut self, running: &mut Running, result: &JobResult) -> Option<u64> {
        let deadline = result.broker_deadline?;
        // An operator's result does not undo a worker's timeout.
        if matches!(result.outcome, Outcome::Extended(_)) || result.by_operator {
            return None;
        }
        let own = overdue(running, result).find(|job| job.lock_end == Some(deadline));
        if let Some(mut job) = own.map(Activation::id).and_then(|id| running.remove(&id)) {
            let doubted = self.ended(running, &mut job, result);
            running.insert(job.id(), job);
            return doubted;
        }
        let attempts = self.timeouts.peek_mut(&(result.key, result.physical_tenant))?;
        let (span, names) = self.ring.get_mut(attempts.take_last(deadline)?)?;
        let is_uncertain = result.uncertain || attempts.has_other_than(names.worker.id);
        *span = span.ended_by(result, is_uncertain);
        self.times.observe(span, &names.worker);
        is_uncertain.then_some(names.worker.id)
    }

    /// Expects no more late results from a cluster that was purged or restored, because it reuses keys.
    pub(super) fn clear_timeouts(&mut self, physical_tenant: TenantId) {
        self.timeouts.retain(|(_, own), _| *own != physical_tenant);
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
            if is_result(span.outcome) {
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
