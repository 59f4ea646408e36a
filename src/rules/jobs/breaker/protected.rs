//! The jobs and circuits of one rule. The [module](super) lists the rules.

use std::collections::BTreeMap;

use hashlink::LruCache;
use serde::{Deserialize, Serialize};

use super::circuit::Circuit;
use super::evidence::Evidence;
use super::failed_jobs::{Event, FailedJob, FailedJobs};
use super::job::{JobFacts, TaskId, Verdict, WAIT_MAX, WAIT_MIN};
use super::schedule::Schedule;
use beegate_model::jobs::BreakerSettings;
use beegate_model::text::shortened;
use beegate_model::{Key, Millis};
use beegate_rest_model::items::{Delay, HELD, IN_GRACE};
use beegate_rest_model::workers::Retrying;

/// Beyond this many tasks, the least recently used one is evicted.
const TASKS_MAX: usize = 1_000;
/// Counting reads all failed jobs, and any client can ask for a report.
const COUNT_INTERVAL: Millis = Millis(1_000);
/// A job may run this much before its turn under the rate. Otherwise any two jobs that come back
/// together would cost a return to the broker.
const RATE_TOLERANCE: Millis = Millis(1_000);

/// The settings of a rule that protects a job type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Protection {
    /// Those of its circuit breakers.
    pub breaker: BreakerSettings,
    /// For how long a job's last retry is repeated.
    pub grace: Option<Millis>,
}

/// What has recently passed a gateway under one rule. Its times are relative to the present.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Activity {
    tasks: Vec<(TaskId, Evidence)>,
    jobs: Vec<(Millis, Key, Event)>,
}

#[derive(Debug)]
struct Task {
    circuit: Circuit,
    /// Its names and its last error, once this gateway has retried one of its jobs.
    description: Option<Retrying>,
}

#[derive(Debug)]
pub(super) struct Protected {
    pub(super) settings: Protection,
    tenants: BTreeMap<String, Circuit>,
    tasks: LruCache<TaskId, Task>,
    jobs: FailedJobs,
    schedule: Schedule,
    last_count: Option<(Millis, Vec<Retrying>)>,
}

impl Protected {
    pub(super) fn new(settings: Protection) -> Self {
        Self {
            settings,
            tenants: BTreeMap::new(),
            tasks: LruCache::new(TASKS_MAX),
            jobs: FailedJobs::new(),
            schedule: Schedule::default(),
            last_count: None,
        }
    }

    fn tenant(&mut self, tenant: &str, now: Millis) -> &mut Circuit {
        self.tenants.entry(tenant.to_owned()).or_insert_with(|| Circuit::new(now))
    }

    fn task(&mut self, id: TaskId, now: Millis) -> &mut Task {
        if !self.tasks.contains_key(&id) {
            self.tasks.insert(id, Task { circuit: Circuit::new(now), description: None });
        }
        self.tasks.get_mut(&id).expect("the newest task is never evicted")
    }

    pub(super) fn retain_tenants(&mut self, keeps: impl Fn(&str) -> bool) {
        self.tenants.retain(|tenant, _| keeps(tenant));
        for (_, task) in &mut self.tasks {
            task.description.take_if(|description| !keeps(&description.tenant));
        }
    }

    /// Decides about an activated job.
    pub(super) fn judge(&mut self, job: JobFacts<'_>, now: Millis) -> Verdict {
        let has_failed = self.jobs.activated(job);
        // Returning a job without retries would raise an incident.
        if !has_failed || job.retries < 1 {
            return Verdict::Deliver;
        }
        let mut memory = self.jobs.get(job);
        let verdict = self.judge_retry(job, &mut memory, now);
        if memory.retried_since.is_some() {
            self.task(memory.task, now).description = Some(describe(job));
        }
        match verdict {
            Verdict::Hold { backoff, .. } => self.jobs.held(job.key, memory, backoff, now),
            Verdict::Deliver | Verdict::FreeAttempt => {
                self.jobs.tried(job.key, memory, Millis(0), now)
            }
        }
        verdict
    }

    fn judge_retry(&mut self, job: JobFacts<'_>, memory: &mut FailedJob, now: Millis) -> Verdict {
        let has_spare_retries = job.retries > 1;
        if has_spare_retries {
            // A job that was given more retries gets a new grace period.
            memory.grace_since = None;
        }
        // Some workers wait for a result by failing their job with a backoff.
        if has_spare_retries && job.backoff > Millis(0) && !job.was_held() {
            memory.retried_since = None;
            return Verdict::Deliver;
        }
        if let Some(verdict) = self.hold_or_try(job, memory, now) {
            return verdict;
        }
        if has_spare_retries { Verdict::Deliver } else { self.judge_last_retry(job, memory, now) }
    }

    /// Rules 2 to 4. `None` if both of the job's circuits are closed.
    fn hold_or_try(
        &mut self,
        job: JobFacts<'_>,
        memory: &mut FailedJob,
        now: Millis,
    ) -> Option<Verdict> {
        let BreakerSettings { after, rate } = self.settings.breaker;
        let is_tenant_open = self.tenant(job.tenant, now).is_open(job.was_held(), after);
        let task = &self.task(memory.task, now).circuit;
        // A held job shows an outage of its task only if this gateway has missed its history.
        let is_known = memory.retried_since.is_some() || task.has_counted(job.key);
        let is_task_open = task.is_open(job.was_held() && !is_known, after);
        let circuit = if is_tenant_open {
            self.tenants.get_mut(job.tenant)?
        } else if is_task_open {
            &mut self.tasks.get_mut(&memory.task)?.circuit
        } else {
            return None;
        };
        memory.delayed_at = None;
        let outage = circuit.outage(job, *memory.retried_since.get_or_insert(now), now);
        if outage.take_turn(job.key, now) {
            return Some(Verdict::FreeAttempt);
        }
        let backoff = self.schedule.book(outage.backoff(now), rate, now);
        outage.expect_job(now + backoff);
        Some(job.hold(backoff, HELD))
    }

    /// Rules 6 and 7.
    fn judge_last_retry(
        &mut self,
        job: JobFacts<'_>,
        memory: &mut FailedJob,
        now: Millis,
    ) -> Verdict {
        // A job whose hold has failed comes back without a backoff, after its timeout.
        let delayed_at = *memory.delayed_at.get_or_insert(now);
        let has_waited = job.backoff >= WAIT_MIN
            || job.delay() == Some(Delay::GracePeriod)
            || now - delayed_at >= WAIT_MIN;
        let age = now - *memory.grace_since.get_or_insert(now);
        let grace_left = self.settings.grace.unwrap_or_default() - age;
        if grace_left <= Millis(0) {
            return if has_waited { Verdict::Deliver } else { job.hold(WAIT_MIN, "") };
        }
        memory.retried_since.get_or_insert(now);
        let rate = self.settings.breaker.rate;
        if job.backoff >= WAIT_MIN && job.delay().is_none() {
            // Its worker's backoff replaces the wait, but the schedule has not counted the job.
            let wait = self.schedule.book(Millis(0), rate, now);
            if wait >= RATE_TOLERANCE {
                return job.hold(wait, IN_GRACE);
            }
        }
        if has_waited {
            return Verdict::FreeAttempt;
        }
        // Waiting for as long as all earlier waits together doubles them.
        let wait = age.min(grace_left).clamp(WAIT_MIN, WAIT_MAX);
        job.hold(self.schedule.book(wait, rate, now), IN_GRACE)
    }

    pub(super) fn failed(&mut self, job: JobFacts<'_>, now: Millis) {
        if job.retries > 0 {
            self.jobs.tried(job.key, self.jobs.get(job), job.backoff, now);
        } else {
            self.jobs.end(job, now);
        }
        let after = self.settings.breaker.after;
        self.tenant(job.tenant, now).failed(job, after, now);
        self.task(job.task(), now).circuit.failed(job, after, now);
    }

    pub(super) fn completed(&mut self, job: JobFacts<'_>, now: Millis) {
        self.jobs.end(job, now);
        let after = self.settings.breaker.after;
        let of_tenant = self.tenant(job.tenant, now).completed(after, now);
        let of_task = self.task(job.task(), now).circuit.completed(after, now);
        if of_tenant || of_task {
            self.outage_interrupted();
        }
    }

    pub(super) fn error_thrown(&mut self, job: JobFacts<'_>, now: Millis) {
        self.jobs.end(job, now);
    }

    /// Keeps one bad worker among good ones from making the holds ever longer. With a grace period,
    /// jobs do not run out of retries, so only the rate limits their attempts.
    fn outage_interrupted(&mut self) {
        if self.settings.grace.is_none() {
            self.schedule.shorten(WAIT_MIN);
        }
    }

    /// The results of each tenant, with times that are relative to `now`.
    pub(super) fn evidence(&self, now: Millis) -> Vec<(String, Evidence)> {
        let relative = |circuit: &Circuit| circuit.own.shifted(Millis(0) - now);
        self.tenants.iter().map(|(tenant, circuit)| (tenant.clone(), relative(circuit))).collect()
    }

    pub(super) fn merge_evidence(&mut self, tenant: &str, evidence: &Evidence, now: Millis) {
        let after = self.settings.breaker.after;
        if self.tenant(tenant, now).merge(evidence.shifted(now), after) {
            self.outage_interrupted();
        }
    }

    pub(super) fn activity(&self, now: Millis) -> Option<Activity> {
        let mut tasks = Vec::new();
        for (id, Task { circuit, .. }) in &self.tasks {
            if circuit.own.latest().is_some_and(|at| now - at < WAIT_MAX) {
                tasks.push((*id, circuit.own.shifted(Millis(0) - now)));
            }
        }
        let jobs = self.jobs.events(now);
        (!tasks.is_empty() || !jobs.is_empty()).then_some(Activity { tasks, jobs })
    }

    pub(super) fn merge_activity(&mut self, activity: &Activity, now: Millis) {
        let after = self.settings.breaker.after;
        for (id, evidence) in &activity.tasks {
            if self.task(*id, now).circuit.merge(evidence.shifted(now), after) {
                self.outage_interrupted();
            }
        }
        for &(at, key, event) in &activity.jobs {
            self.jobs.merge(key, event, now + at);
        }
    }

    /// The tenants with a circuit that holds jobs, each with for how long the oldest has.
    pub(super) fn open(&self, now: Millis) -> BTreeMap<String, Millis> {
        let of_tasks = (self.tasks.iter())
            .filter_map(|(_, task)| Some((&task.description.as_ref()?.tenant, &task.circuit)));
        let mut open = BTreeMap::new();
        for (tenant, circuit) in self.tenants.iter().chain(of_tasks) {
            if let Some(age) = circuit.open_for(now) {
                let longest = open.entry(tenant.clone()).or_default();
                *longest = age.max(*longest);
            }
        }
        open
    }

    /// The jobs that are held or in their grace period, by task.
    pub(super) fn retrying(&mut self, now: Millis) -> Vec<Retrying> {
        if let Some((at, tasks)) = &self.last_count
            && now - *at < COUNT_INTERVAL
        {
            return tasks.clone();
        }
        let mut counts = BTreeMap::new();
        for (task, since) in self.jobs.retried(now) {
            let (jobs, earliest) = counts.entry(task).or_insert((0, now));
            *jobs += 1;
            *earliest = since.min(*earliest);
        }
        let mut tasks = Vec::new();
        for (id, (jobs, since)) in counts {
            if let Some(Task { description: Some(description), .. }) = self.tasks.peek(&id) {
                tasks.push(Retrying { jobs, longest_ms: (now - since).0, ..description.clone() });
            }
        }
        self.last_count = Some((now, tasks.clone()));
        tasks
    }
}

fn describe(job: JobFacts<'_>) -> Retrying {
    Retrying {
        tenant: job.tenant.to_owned(),
        process_id: shortened(job.process),
        element_id: shortened(job.element),
        job_error: shortened(job.last_error().trim_start().lines().next().unwrap_or_default()),
        ..Retrying::default()
    }
}
