//! One gateway's workers, and the jobs that it activated and that have no result yet.
//!
//! Brokers do not report timeouts. A job counts as timed out if no result for it arrives before its
//! deadline. A result may pass another gateway, so gateways forward the results of jobs that they
//! may not have activated.

mod offers;
mod reports;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use serde::{Deserialize, Serialize};

use super::history::History;
use super::observations::{
    Activation, Calls, JOBS_MAX, JobResult, Observations, Origin, Outcome, TenantId, Worker,
};
use super::pollers::{PollSize, PollerId, Pollers};
use super::record::Record;
use super::table::{SERIES_MAX, Table, id};
use super::timeouts::Timeouts;
use crate::job_rules::{JobRules, Scope};
use crate::job_timing::{POLLER_REMINDER, RESULT_FORWARDING};
use beegate_model::last_minute::LastMinute;
use beegate_model::text::shortened;
use beegate_model::{DEFAULT_TENANT, Key, Millis};
use beegate_rest_model::recent_jobs::{RecentJobs, TenantCounts};
use beegate_rest_model::workers::{Client, JobCounts, JobTypeName, LIMITS};

/// A worker that was seen this recently counts as connected, because it may be between two polls.
const BETWEEN_POLLS: Millis = Millis(10_000);
/// The minimum interval between two searches for jobs that have timed out.
const EXPIRY_INTERVAL: Millis = Millis(250);

#[derive(Debug)]
struct TypeState {
    name: JobTypeName,
    announced: Option<Millis>,
    asked: Option<Millis>,
    finished: Option<Millis>,
}

#[derive(Debug)]
struct WorkerState {
    worker: Arc<Worker>,
    jobs: JobCounts,
    recent: LastMinute<RecentJobs>,
    has_series: bool,
    last_poll: Option<(PollerId, PollSize)>,
}

#[derive(Debug)]
struct ClientState {
    worker: u64,
    client: Client,
    open: usize,
}

/// The metrics of one worker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Series {
    /// Its open polls.
    pub polls: usize,
    /// Its open streams.
    pub streams: usize,
    /// When it was last seen.
    pub last_seen: Millis,
    /// Its jobs.
    pub jobs: JobCounts,
}

/// The end of a job that has a trace context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracedJob {
    /// The context.
    pub traceparent: Box<str>,
    /// The job's type.
    pub job_type: String,
    /// Its worker.
    pub worker: String,
    /// How it ended.
    pub result: JobResult,
}

/// A job that holds slots, as a stopping gateway hands it to another.
#[derive(Debug, Serialize, Deserialize)]
pub struct LimitedJob {
    /// Its key.
    pub key: Key,
    /// Its worker's name.
    pub worker: String,
    /// The time until its deadline.
    pub time_left: Millis,
    /// Its deadline by the broker's clock.
    pub broker_deadline: Option<Millis>,
    /// The limits that count it.
    pub scopes: Vec<Scope>,
}

/// The workers of one gateway.
#[derive(Debug, Default)]
pub struct Ledger {
    in_fleet: bool,
    types: Table<TypeState>,
    workers: Table<WorkerState>,
    clients: Table<ClientState>,
    open: Vec<Arc<Calls>>,
    jobs: BTreeMap<(Key, Millis, TenantId), Activation>,
    timeouts: Timeouts,
    /// When the workers that hold polled jobs are next recorded as pollers, if there may be any.
    next_reminder: Option<Millis>,
    /// No job is searched for timeouts before this time. `None` if there is no job.
    next_expiry: Option<Millis>,
    pollers: Arc<Pollers>,
    polls_to_forward: Vec<(PollerId, PollSize)>,
    /// The jobs of the workers without a series.
    others: JobCounts,
    series: usize,
    to_forward: Vec<JobResult>,
    truncated_at: Option<Millis>,
    /// The attempts that have ended.
    pub history: History,
}

impl Ledger {
    /// An empty ledger, which records polls in `pollers`.
    pub fn new(in_fleet: bool, pollers: Arc<Pollers>) -> Self {
        Self { in_fleet, pollers, ..Self::default() }
    }

    /// Applies observations. Returns the traced jobs that have ended.
    pub fn collect(&mut self, mut observed: Vec<Observations>, now: Millis) -> Vec<TracedJob> {
        let mut traced = Vec::new();
        observed.iter_mut().for_each(|one| self.add_activity(one, now));
        let mut results: Vec<_> = observed.iter().flat_map(|one| &one.results).collect();
        results.sort_by_key(|(result, _)| result.at);
        for (result, origin) in results {
            if !self.settle(result, &mut traced)
                && let Origin::Client(worker) = origin
            {
                self.forward(result, *worker);
            }
        }
        if observed.iter().any(|one| one.lost_results) {
            // Missing a timeout is better than reporting a false one.
            self.jobs.retain(|_, job| job.is_limited());
            self.history.missed(now);
        }
        if self.next_expiry.is_some_and(|at| at <= now) {
            self.expire(now, &mut traced);
        }
        if self.next_reminder.is_some_and(|at| at <= now) {
            self.record_busy_pollers(now);
        }
        traced
    }

    /// Keeps a result for the other gateways, which do not know who has timed out with its job here.
    fn forward(&mut self, result: &JobResult, worker: Option<u64>) {
        if self.in_fleet && result.outcome != Outcome::Returned && self.to_forward.len() < JOBS_MAX
        {
            let uncertain =
                worker.is_some_and(|it| self.history.is_uncertain(&self.jobs, result, it));
            self.to_forward.push(JobResult { uncertain, ..result.clone() });
        }
    }

    /// Counts the open calls, and drops what was not seen for `retention`. Reports need this first.
    /// Unlike [`Self::collect`], it visits every row.
    pub fn sweep(&mut self, retention: Millis, now: Millis) {
        self.update_calls(now);
        self.trim(now - retention, now);
        self.history.trim(now - retention);
        self.assign_series(now - BETWEEN_POLLS);
    }

    fn touch_type(&mut self, id: u64, name: &JobTypeName, at: Millis) -> &mut TypeState {
        self.types.touch(id, at, || TypeState {
            name: name.clone(),
            announced: None,
            asked: None,
            finished: None,
        })
    }

    fn touch_worker(&mut self, worker: &Arc<Worker>, at: Millis) {
        self.touch_type(worker.type_id, &worker.job_type, at);
        let new = || WorkerState {
            worker: Arc::clone(worker),
            jobs: JobCounts::default(),
            recent: LastMinute::default(),
            has_series: false,
            last_poll: None,
        };
        let state = self.workers.touch(worker.id, at, new);
        if !state.has_series && self.series < SERIES_MAX {
            state.has_series = true;
            self.series += 1;
        }
    }

    fn count(&mut self, worker: u64, jobs: JobCounts, at: Millis) {
        let Some(row) = self.workers.0.get_mut(&worker) else { return };
        row.value.jobs.add(&jobs);
        let recent = row.value.recent.current(at);
        recent.finished += jobs.completed + jobs.errors_thrown;
        recent.failed += jobs.failed;
        recent.timed_out += jobs.timed_out;
        if !row.value.has_series {
            self.others.add(&jobs);
        }
    }

    /// Counts a job that has been finished or has timed out, for its tenant.
    fn count_end(&mut self, job: &Activation, result: &JobResult) {
        let Some(row) = self.workers.0.get_mut(&job.worker.id) else { return };
        let mut counts = TenantCounts::default();
        if result.outcome == Outcome::TimedOut {
            counts.timed_out = 1;
        } else {
            counts.finished = 1;
        }
        if let Some(tenant) = &job.tenant {
            row.value.recent.current(result.at).count_for_tenant(tenant, counts);
        }
    }

    fn add_activity(&mut self, observed: &mut Observations, now: Millis) {
        for activity in observed.workers.values() {
            self.touch_worker(&activity.worker, activity.at);
            self.count(activity.worker.id, activity.jobs, now);
            if let Some(row) = self.workers.0.get_mut(&activity.worker.id) {
                row.value.recent.current(now).add(&activity.failures);
            }
            if activity.jobs.completed + activity.jobs.errors_thrown > 0 {
                let Worker { type_id, job_type, .. } = &*activity.worker;
                let state = self.touch_type(*type_id, job_type, activity.at);
                state.finished = state.finished.max(Some(activity.at));
            }
        }
        for (id, (name, at)) in &observed.announced {
            let state = self.touch_type(*id, name, *at);
            state.announced = state.announced.max(Some(*at));
        }
        for calls in observed.calls.values() {
            let Some(poll) = calls.poll else { continue };
            self.record_poller(poll, now);
            if let Some(row) = self.workers.0.get_mut(&calls.worker.id) {
                row.value.last_poll = Some(poll);
            }
        }
        self.open.extend(std::mem::take(&mut observed.calls).into_values());
        for job in observed.activations.drain(..) {
            if self.jobs.len() < JOBS_MAX || job.is_limited() {
                self.track(job);
            } else {
                observed.lost_activations = true;
            }
        }
        if observed.lost_activations {
            self.history.missed(now);
        }
    }

    fn record_poller(&mut self, (poller, size): (PollerId, PollSize), now: Millis) {
        if self.pollers.record(poller, size, now) && self.in_fleet {
            self.polls_to_forward.push((poller, size));
        }
    }

    /// A worker that is full does not poll, however long its jobs run. It has not stopped polling.
    fn record_busy_pollers(&mut self, now: Millis) {
        let polled = self.jobs.values().filter(|job| job.occupies_poller());
        let busy: BTreeSet<u64> = polled.map(|job| job.worker.id).collect();
        self.next_reminder = None;
        for worker in busy {
            if let Some(poll) = self.workers.0.get(&worker).and_then(|row| row.value.last_poll) {
                self.record_poller(poll, now);
                self.next_reminder = Some(now + POLLER_REMINDER);
            }
        }
    }

    fn track(&mut self, job: Activation) {
        if job.occupies_poller() {
            self.next_reminder.get_or_insert(job.since + POLLER_REMINDER);
        }
        let expiry = job.deadline + self.grace();
        self.next_expiry = Some(self.next_expiry.map_or(expiry, |at| at.min(expiry)));
        self.jobs.insert(job.id(), job);
    }

    fn update_calls(&mut self, now: Millis) {
        self.clients.values_mut().for_each(|client| client.open = 0);
        for calls in std::mem::take(&mut self.open) {
            let open = Arc::strong_count(&calls) - 1;
            let worker = &calls.worker;
            let at = if open > 0 { now } else { Millis(calls.last_seen.load(Relaxed)) };
            self.touch_worker(worker, at);
            let job_type = self.touch_type(worker.type_id, &worker.job_type, at);
            job_type.asked = job_type.asked.max(Some(at));
            let new = || ClientState { worker: worker.id, client: calls.client.clone(), open: 0 };
            self.clients.touch(calls.id, at, new).open += open;
            if open > 0 {
                self.open.push(calls);
            }
        }
    }

    /// The activation that a result belongs to. The broker's deadline identifies it, unless its
    /// timeout was changed. So without a match, it is the one that was running at the result's time.
    fn activation_of(&self, result: &JobResult) -> Option<&Activation> {
        let first = (result.key, result.at, TenantId::FIRST);
        let last = (result.key, Millis(i64::MAX), TenantId::LAST);
        let unexpired = self
            .jobs
            .range(first..=last)
            .map(|(_, job)| job)
            .filter(|job| job.is_subject_of(result));
        if let Some(job) = unexpired.clone().find(|job| job.has_deadline_of(result)) {
            return Some(job);
        }
        let had_begun = |job: &Activation| job.since <= result.at;
        // A job that was returned or has failed may already be with the next worker.
        let unlocks = matches!(result.outcome, Outcome::Returned | Outcome::Failed);
        let mut candidates = unexpired.filter(|job| had_begun(job) || !unlocks);
        if result.broker_deadline.is_none() {
            // A timeout, for example, is for the one that expires first.
            return candidates.next();
        }
        // A broker accepted the result, so earlier activations had ended by then.
        candidates.max_by_key(|job| (had_begun(job), job.since))
    }

    /// Applies a result to its activation. Returns false if that may be at another gateway.
    fn settle(&mut self, result: &JobResult, traced: &mut Vec<TracedJob>) -> bool {
        let id = self.activation_of(result).map(Activation::id);
        if result.is_result() {
            self.timeouts.reset(result);
        }
        let Some(mut job) = id.and_then(|id| self.jobs.remove(&id)) else {
            self.apply_to_overdue(result);
            if let Some(worker) = self.history.ended_late(&mut self.jobs, result) {
                self.count(worker, JobCounts { uncertain: 1, ..JobCounts::default() }, result.at);
            }
            return false;
        };
        let is_own = result.broker_deadline.is_none() || job.has_deadline_of(result);
        match result.outcome {
            Outcome::Extended(timeout) => {
                let lock_end = result.broker_deadline;
                let deadline = result.at + timeout;
                self.track(Activation { locked: result.at, deadline, lock_end, ..job });
                return is_own;
            }
            Outcome::ResultFailed => {
                job.release();
                // After a refusal, the job is certain to time out.
                let failure_state = job.failure_state.filter(|_| !result.is_result());
                self.track(Activation { failure_state, refusal: result.refusal, ..job });
                return is_own;
            }
            Outcome::Returned => {
                let returned = JobCounts { returned: 1, ..JobCounts::default() };
                self.count(job.worker.id, returned, result.at);
            }
            Outcome::TimedOut => {
                job.watch.iter_mut().for_each(|watch| watch.timed_out = true);
                let timed_out = JobCounts { timed_out: 1, ..JobCounts::default() };
                self.count(job.worker.id, timed_out, result.at);
                self.timeouts.add(&job);
                self.count_end(&job, result);
            }
            Outcome::Completed | Outcome::ErrorThrown
                if job.tenant.is_some() && !result.by_operator =>
            {
                self.count_end(&job, result);
            }
            _ => {}
        }
        if let Some(worker) = self.history.ended(&self.jobs, &mut job, result) {
            self.count(worker, JobCounts { uncertain: 1, ..JobCounts::default() }, result.at);
        }
        if let Activation { traceparent: Some(traceparent), worker, .. } = job {
            let job_type = worker.job_type.job_type.clone();
            let worker = worker.name.clone();
            traced.push(TracedJob { traceparent, job_type, worker, result: result.clone() });
        }
        is_own
    }

    fn grace(&self) -> Millis {
        if self.in_fleet { RESULT_FORWARDING } else { Millis(1) }
    }

    fn expire(&mut self, now: Millis, traced: &mut Vec<TracedJob>) {
        let cutoff = now - self.grace();
        let overdue: Vec<_> =
            self.jobs.keys().filter(|(_, at, _)| *at <= cutoff).copied().collect();
        for (key, at, physical_tenant) in overdue {
            self.settle(
                &JobResult::without_reply(physical_tenant, key, Outcome::TimedOut, at),
                traced,
            );
        }
        let earliest = self.jobs.keys().map(|(_, deadline, _)| *deadline).min();
        self.next_expiry = earliest.map(|at| (at + self.grace()).max(now + EXPIRY_INTERVAL));
    }

    fn trim(&mut self, cutoff: Millis, now: Millis) {
        self.timeouts.trim(cutoff);
        self.types.0.retain(|_, row| !row.value.name.is_of_verify());
        let mut truncated = self.types.trim(cutoff, LIMITS.job_types);
        self.workers.0.retain(|_, row| self.types.0.contains_key(&row.value.worker.type_id));
        truncated |= self.workers.trim(cutoff, LIMITS.workers);
        self.clients.0.retain(|_, row| self.workers.0.contains_key(&row.value.worker));
        truncated |= self.clients.trim(cutoff, LIMITS.clients);
        self.truncated_at =
            truncated.then_some(now).or(self.truncated_at.filter(|at| *at >= cutoff));
    }

    /// Gives workers that were seen since `recently` the series of those that left longest ago.
    fn assign_series(&mut self, recently: Millis) {
        let mut rows: Vec<_> = self.workers.0.values_mut().collect();
        rows.retain(|row| row.value.has_series || row.last_seen >= recently);
        rows.sort_by_key(|row| Reverse((row.last_seen.min(recently), row.value.has_series)));
        self.series = rows.len().min(SERIES_MAX);
        for (rank, row) in rows.into_iter().enumerate() {
            row.value.has_series = rank < SERIES_MAX;
        }
    }

    /// When a collection is needed even if nothing happens, as when the next job may time out.
    pub fn next_deadline(&self) -> Option<Millis> {
        let reminder = self.next_reminder.filter(|_| !self.jobs.is_empty());
        self.next_expiry.into_iter().chain(reminder).min()
    }

    /// Frees the slots of a worker's jobs, of one type or of any.
    pub fn release_worker(&mut self, name: &str, job_type: Option<&str>) {
        let name = shortened(name);
        let job_type = job_type.map(shortened);
        let is_selected = |worker: &Worker| {
            worker.name == name && job_type.iter().all(|only| *only == worker.job_type.job_type)
        };
        for job in self.jobs.values_mut() {
            if is_selected(&job.worker) {
                job.release();
            }
        }
    }

    /// Lets these limits count the jobs in progress that were activated without them.
    pub fn count_in(&mut self, rules: &mut JobRules, limits: &[Scope], now: Millis) {
        for scope in limits {
            let type_id = id(&(scope.physical_tenant.as_str(), scope.job_type.as_str()));
            for job in self.jobs.values_mut() {
                let tenant = job.tenant.as_deref().unwrap_or(DEFAULT_TENANT);
                let is_covered = job.worker.type_id == type_id
                    && scope.tenant.as_ref().is_none_or(|only| only == tenant);
                if is_covered && !job.is_released && now < job.deadline {
                    let slots = &mut job.watch.get_or_insert_default().slots;
                    rules.count(slots, scope, job.deadline - now, now);
                }
            }
        }
    }

    /// The jobs that hold slots under these rules.
    pub fn limited_jobs(&self, rules: &JobRules, now: Millis) -> Vec<LimitedJob> {
        let limited = |job: &Activation| {
            let scopes = rules.scopes_of(&job.watch.as_ref()?.slots);
            let worker = job.worker.name.clone();
            let Activation { key, deadline, broker_deadline, .. } = *job;
            Some(LimitedJob { key, worker, time_left: deadline - now, broker_deadline, scopes })
        };
        self.jobs.values().filter(|job| job.is_limited()).filter_map(limited).collect()
    }

    /// The ended and running attempts of a process instance.
    pub fn attempts(&self, physical_tenant: TenantId, instance: Key) -> Record {
        self.history.of(&self.jobs, physical_tenant, instance)
    }

    /// Removes the polls that other gateways should learn of.
    pub fn take_polls_to_forward(&mut self) -> Vec<(PollerId, PollSize)> {
        std::mem::take(&mut self.polls_to_forward)
    }

    /// Removes the results that other gateways need.
    pub fn take_results_to_forward(&mut self) -> Vec<JobResult> {
        std::mem::take(&mut self.to_forward)
    }
}
