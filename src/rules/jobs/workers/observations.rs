//! What one thread has seen of workers since the ledger last collected it.
//!
//! Names are copied once per collection, so recording a job allocates nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use super::failure_state::FailureState;
use super::pollers::{PollSize, PollerId};
use super::table::id;
use super::watch::Watch;
use beegate_model::text::shortened;
use beegate_model::{DEFAULT_TENANT, Frontend, Key, Millis, Tenants};
use beegate_rest_model::recent_jobs::{RecentJobs, TenantCounts};
use beegate_rest_model::timeouts::ResultRefusal;
use beegate_rest_model::workers::{Client, JobCounts, JobTypeName, Mode};

/// Maximum number of names of each kind, and of jobs, between two collections.
const NAMES_MAX: usize = 20_000;
pub(super) const JOBS_MAX: usize = 100_000;

fn type_name(physical_tenant: &str, job_type: &str) -> JobTypeName {
    JobTypeName { job_type: shortened(job_type), physical_tenant: physical_tenant.to_owned() }
}

/// A worker, as a request or a job names it.
#[derive(Clone, Copy, Debug, Hash)]
pub struct WorkerRef<'a> {
    /// The physical tenant.
    pub physical_tenant: &'a str,
    /// The job type.
    pub job_type: &'a str,
    /// The worker's name.
    pub name: &'a str,
}

impl WorkerRef<'_> {
    /// Identifies its polls for these tenants.
    pub fn poller(self, tenants: &[String]) -> PollerId {
        PollerId::new(id(&self), tenants)
    }
}

/// A [`Client`], borrowed from its call.
#[derive(Clone, Copy, Debug, Hash)]
#[allow(missing_docs, reason = "the fields are those of `Client`")]
pub struct ClientRef<'a> {
    pub mode: Mode,
    pub frontend: Frontend,
    pub address: Option<IpAddr>,
    pub caller: Option<&'a str>,
    pub library: Option<&'a str>,
    pub tenants: &'a [String],
}

impl ClientRef<'_> {
    fn owned(self) -> Client {
        Client {
            mode: self.mode,
            protocol: if self.frontend == Frontend::Grpc { "grpc" } else { "rest" }.to_owned(),
            address: self.address,
            caller: self.caller.map(shortened),
            library: self.library.map(shortened),
            tenants: self
                .tenants
                .iter()
                .take(Client::TENANTS_MAX)
                .map(|one| shortened(one))
                .collect(),
        }
    }
}

#[derive(Debug)]
pub(super) struct Worker {
    pub(super) id: u64,
    pub(super) type_id: u64,
    pub(super) physical_tenant: TenantId,
    pub(super) job_type: JobTypeName,
    pub(super) name: String,
}

impl Worker {
    fn new(worker: WorkerRef<'_>) -> Arc<Self> {
        let WorkerRef { physical_tenant, job_type, name } = worker;
        Arc::new(Self {
            id: id(&worker),
            type_id: id(&(physical_tenant, job_type)),
            physical_tenant: TenantId::of(physical_tenant),
            job_type: type_name(physical_tenant, job_type),
            name: shortened(name),
        })
    }
}

/// The calls that one client opened between two collections. Each open one holds a reference.
#[derive(Debug)]
pub(super) struct Calls {
    pub(super) id: u64,
    pub(super) worker: Arc<Worker>,
    pub(super) client: Client,
    /// The first of them, if they are polls.
    pub(super) poll: Option<(PollerId, PollSize)>,
    pub(super) last_seen: AtomicI64,
}

/// Counts a poll or stream as open until it is dropped.
#[derive(Debug)]
pub struct Presence(Arc<Calls>);

impl Presence {
    /// Ends the call.
    pub fn close(self, now: Millis) {
        self.0.last_seen.store(now.0, Relaxed);
    }
}

/// What happened to an activated job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It was completed.
    Completed,
    /// It failed.
    Failed,
    /// It threw a BPMN error.
    ErrorThrown,
    /// The worker did not receive it.
    Returned,
    /// It no longer exists, for example because its instance was cancelled.
    Gone,
    /// No worker is busy with it, but it may stay locked: its result or return has failed.
    ResultFailed,
    /// It has this new timeout.
    Extended(Millis),
    /// Its deadline has passed.
    TimedOut,
}

/// The name of a physical tenant, in a form that needs no allocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TenantId(u64);

impl TenantId {
    pub(super) const FIRST: Self = Self(0);
    pub(super) const LAST: Self = Self(u64::MAX);

    /// The id of this name. The hash is FNV-1a, because each job needs one, and because gateways
    /// of different releases exchange it.
    pub fn of(name: &str) -> Self {
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        for byte in name.bytes() {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        Self(hash)
    }
}

/// The outcome of a command for a job.
///
/// Gateways forward it, and an older one cannot read a new [`Outcome`]. So details are optional fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobResult {
    /// The job.
    pub key: Key,
    /// Its physical tenant, because each has its own keys.
    pub physical_tenant: TenantId,
    /// What happened to it.
    pub outcome: Outcome,
    /// When the command was received.
    pub at: Millis,
    /// How long it took, in microseconds.
    pub micros: u32,
    /// The job's deadline in the broker's reply, if there was one.
    pub broker_deadline: Option<Millis>,
    /// For a rejection, the caller's tenants. A broker finds no job of another tenant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenants: Option<Box<Tenants>>,
    /// For [`Outcome::ResultFailed`], why the broker has refused it, if repeating it cannot help.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<ResultRefusal>,
    /// Whether one of beegate's pages or commands has sent it in place of the job's worker.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_operator: bool,
    /// Whether the job has timed out with another worker at the gateway that has forwarded it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uncertain: bool,
}

impl JobResult {
    /// An outcome that no broker has confirmed.
    pub fn without_reply(
        physical_tenant: TenantId,
        key: Key,
        outcome: Outcome,
        at: Millis,
    ) -> Self {
        Self {
            key,
            physical_tenant,
            outcome,
            at,
            micros: 0,
            broker_deadline: None,
            tenants: None,
            refusal: None,
            by_operator: false,
            uncertain: false,
        }
    }

    /// Whether somebody has sent a result for the job, which the broker may have accepted.
    pub(super) fn is_result(&self) -> bool {
        !matches!(self.outcome, Outcome::Returned | Outcome::Extended(_) | Outcome::TimedOut)
            && self.refusal.is_none()
    }

    /// Whether it says anything about a job of this tenant, which is `None` for the default one.
    pub(super) fn covers(&self, tenant: Option<&str>) -> bool {
        self.tenants.as_ref().is_none_or(|own| own.contains(tenant.unwrap_or(DEFAULT_TENANT)))
    }
}

/// Where a job belongs.
#[derive(Debug)]
pub struct Place {
    /// Its process instance.
    pub instance: Key,
    /// Its element instance.
    pub element_instance: Key,
    /// The id of its element.
    pub element: SmolStr,
}

/// A job that is on its way to a worker.
#[derive(Debug)]
pub struct NewJob<'a> {
    /// Its key.
    pub key: Key,
    /// Its tenant.
    pub tenant: &'a str,
    /// Without it, the attempt is not recorded.
    pub place: Option<Place>,
    /// Its deadline by the broker's clock, which distinguishes its activations.
    pub broker_deadline: Option<Millis>,
    /// Its retries and error, if they are known.
    pub failure_state: Option<FailureState>,
    /// Its trace context, if it is traced.
    pub traceparent: Option<Box<str>>,
    /// What counts it while it is in progress.
    pub watch: Option<Box<Watch>>,
}

#[derive(Debug)]
pub(super) struct Activation {
    pub(super) key: Key,
    /// `None` for the default tenant.
    pub(super) tenant: Option<Arc<str>>,
    /// `None` if another gateway activated it, or once its attempt is in the history.
    pub(super) place: Option<Place>,
    /// Whether its worker is done with it or was disconnected, so that no limit counts it.
    pub(super) is_released: bool,
    /// When it was activated.
    pub(super) since: Millis,
    /// When its lock was taken, or last renewed.
    pub(super) locked: Millis,
    pub(super) deadline: Millis,
    pub(super) broker_deadline: Option<Millis>,
    /// That deadline after any extension.
    pub(super) lock_end: Option<Millis>,
    /// `None` if the end of this attempt must not count as a timeout of its job.
    pub(super) failure_state: Option<FailureState>,
    /// Set if a broker has refused its result.
    pub(super) refusal: Option<ResultRefusal>,
    pub(super) worker: Arc<Worker>,
    pub(super) traceparent: Option<Box<str>>,
    pub(super) watch: Option<Box<Watch>>,
}

impl Activation {
    /// A job can be activated again before its result is collected, so the deadline is part of it.
    pub(super) fn id(&self) -> (Key, Millis, TenantId) {
        (self.key, self.deadline, self.worker.physical_tenant)
    }

    pub(super) fn release(&mut self) {
        self.watch = None;
        self.is_released = true;
    }

    /// Whether its worker has polled it, and is still busy with it.
    pub(super) fn occupies_poller(&self) -> bool {
        !self.is_released && self.watch.as_ref().is_none_or(|watch| !watch.is_of_stream())
    }

    /// Whether a result with its key is about its job. The tenant of an adopted job may be unknown.
    pub(super) fn is_subject_of(&self, result: &JobResult) -> bool {
        self.worker.physical_tenant == result.physical_tenant
            && (result.covers(self.tenant.as_deref()) || self.place.is_none())
    }

    pub(super) fn has_deadline_of(&self, result: &JobResult) -> bool {
        self.broker_deadline.is_some() && self.broker_deadline == result.broker_deadline
    }

    /// Whether a limit counts it. Such a job is tracked even in a full table, because dropping it
    /// would free its slot. The limit bounds their number.
    pub(super) fn is_limited(&self) -> bool {
        self.watch.as_ref().is_some_and(|watch| !watch.slots.is_empty())
    }
}

#[derive(Debug)]
pub(super) struct Activity {
    pub(super) worker: Arc<Worker>,
    pub(super) jobs: JobCounts,
    /// Only the incidents and errors.
    pub(super) failures: RecentJobs,
    pub(super) at: Millis,
}

/// Where a result has come from.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin {
    /// From a client, with the id of the worker that the broker's reply names.
    Client(Option<u64>),
    OtherGateway,
}

/// How soon a thread's observations should be collected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// After the usual delay.
    Normal,
    /// A backlog waits for results.
    Soon,
    /// It waits, and there are enough for a whole poll.
    Now,
}

/// The number of results that make room for a whole poll.
const MANY_RESULTS: usize = 32;

/// One thread's observations.
#[derive(Debug, Default)]
pub struct Observations {
    pub(super) workers: BTreeMap<u64, Activity>,
    pub(super) calls: BTreeMap<u64, Arc<Calls>>,
    pub(super) announced: BTreeMap<u64, (JobTypeName, Millis)>,
    pub(super) activations: Vec<Activation>,
    /// The names that those share.
    tenants: BTreeSet<Arc<str>>,
    pub(super) results: Vec<(JobResult, Origin)>,
    /// Whether results were dropped.
    pub(super) lost_results: bool,
    /// Whether activations were dropped.
    pub(super) lost_activations: bool,
    /// What has been requested since the last collection began.
    requested: Option<Urgency>,
}

impl Observations {
    /// Called after each observation. Returns how soon to collect it, unless that is already
    /// requested. `has_backlog` is whether a stream gets more jobs for its results.
    pub fn request_collection(&mut self, has_backlog: bool) -> Option<Urgency> {
        let urgency = match self.results.len() {
            MANY_RESULTS.. if has_backlog => Urgency::Now,
            1.. if has_backlog => Urgency::Soon,
            _ => Urgency::Normal,
        };
        (self.requested.replace(urgency) != Some(urgency)).then_some(urgency)
    }

    /// Moves the results out. Take those of all threads before the rest, so that no result is
    /// collected before the activation of its job.
    pub fn take_results(&mut self) -> Self {
        let results = self.results.split_off(0);
        let lost_results = self.lost_results;
        self.lost_results = false;
        self.requested = None;
        Self { results, lost_results, ..Self::default() }
    }

    /// Moves everything but the results out.
    pub fn take_rest(&mut self) -> Self {
        self.tenants.clear();
        Self {
            workers: std::mem::take(&mut self.workers),
            calls: std::mem::take(&mut self.calls),
            announced: std::mem::take(&mut self.announced),
            // The list keeps its capacity for the next jobs.
            activations: self.activations.split_off(0),
            lost_activations: std::mem::take(&mut self.lost_activations),
            ..Self::default()
        }
    }

    fn activity(&mut self, worker: WorkerRef<'_>, now: Millis) -> Option<&mut Activity> {
        let worker_id = id(&worker);
        if self.workers.len() >= NAMES_MAX && !self.workers.contains_key(&worker_id) {
            return None;
        }
        let activity = self.workers.entry(worker_id).or_insert_with(|| {
            let (jobs, failures) = Default::default();
            Activity { worker: Worker::new(worker), jobs, failures, at: now }
        });
        activity.at = activity.at.max(now);
        Some(activity)
    }

    /// Records a new poll or stream.
    pub fn opened(
        &mut self,
        worker: WorkerRef<'_>,
        client: ClientRef<'_>,
        poll_size: Option<PollSize>,
        now: Millis,
    ) -> Option<Presence> {
        // Brokers reject an empty type.
        if worker.job_type.is_empty() {
            return None;
        }
        let worker = Arc::clone(&self.activity(worker, now)?.worker);
        let id = id(&(worker.id, client));
        if self.calls.len() >= NAMES_MAX && !self.calls.contains_key(&id) {
            return None;
        }
        let new = || Calls {
            id,
            poll: poll_size.map(|size| (PollerId::new(worker.id, client.tenants), size)),
            worker,
            client: client.owned(),
            last_seen: now.0.into(),
        };
        Some(Presence(Arc::clone(self.calls.entry(id).or_insert_with(|| Arc::new(new())))))
    }

    /// Records a broker's notification that jobs are available.
    pub fn announced(&mut self, physical_tenant: &str, job_type: &str, now: Millis) {
        if self.announced.len() < NAMES_MAX {
            let known = self.announced.entry(id(&(physical_tenant, job_type)));
            known.or_insert_with(|| (type_name(physical_tenant, job_type), now)).1 = now;
        }
    }

    /// Records jobs that are on their way to a worker.
    pub fn activated<'a>(
        &mut self,
        worker: WorkerRef<'_>,
        jobs: impl ExactSizeIterator<Item = NewJob<'a>>,
        timeout: Millis,
        now: Millis,
    ) {
        let Some(activity) = self.activity(worker, now) else {
            self.lost_activations = true;
            return;
        };
        activity.jobs.activated += jobs.len() as u64;
        let worker = Arc::clone(&activity.worker);
        jobs.for_each(|job| self.track(Arc::clone(&worker), job, timeout, now));
    }

    /// Records a job that a stopping gateway has activated and counted.
    pub fn adopted(
        &mut self,
        worker: WorkerRef<'_>,
        job: NewJob<'_>,
        time_left: Millis,
        now: Millis,
    ) {
        self.activity(worker, now);
        self.track(Worker::new(worker), job, time_left, now);
    }

    fn track(&mut self, worker: Arc<Worker>, job: NewJob<'_>, timeout: Millis, now: Millis) {
        let NewJob { key, tenant, place, broker_deadline, failure_state, traceparent, watch } = job;
        let deadline = now + timeout;
        let job = Activation {
            key,
            tenant: (tenant != DEFAULT_TENANT).then(|| self.shared_name(tenant)),
            place,
            is_released: false,
            since: now,
            locked: now,
            deadline,
            broker_deadline,
            lock_end: broker_deadline,
            failure_state,
            refusal: None,
            worker,
            traceparent,
            watch,
        };
        if self.activations.len() < JOBS_MAX || job.is_limited() {
            self.activations.push(job);
        } else {
            self.lost_activations = true;
        }
    }

    fn shared_name(&mut self, tenant: &str) -> Arc<str> {
        if let Some(name) = self.tenants.get(tenant) {
            return Arc::clone(name);
        }
        let name = Arc::from(tenant);
        self.tenants.insert(Arc::clone(&name));
        name
    }

    /// Records a result, and counts it for the worker that the broker's reply names.
    pub fn finished(&mut self, result: JobResult, worker: Option<WorkerRef<'_>>) {
        let activity = worker.and_then(|it| self.activity(it, result.at));
        let origin = Origin::Client(activity.as_ref().map(|it| it.worker.id));
        if let Some(Activity { jobs, .. }) = activity {
            match result.outcome {
                Outcome::Completed => jobs.completed += 1,
                Outcome::Failed => jobs.failed += 1,
                Outcome::ErrorThrown => jobs.errors_thrown += 1,
                _ => {}
            }
        }
        self.push_result(result, origin);
    }

    /// Records why a worker failed a job. Lines after the first are usually a stack trace.
    pub fn failed(
        &mut self,
        worker: WorkerRef<'_>,
        tenant: &str,
        error: &str,
        retries: i32,
        now: Millis,
    ) {
        let Some(Activity { failures, .. }) = self.activity(worker, now) else { return };
        let incidents = u64::from(retries <= 0);
        failures.incidents += incidents;
        failures
            .count_for_tenant(tenant, TenantCounts { failed: 1, incidents, ..Default::default() });
        if let Some(line) = error.trim_start().lines().next() {
            failures.count_error(&shortened(line), 1);
        }
    }

    /// Records a result that another gateway received.
    pub fn forwarded(&mut self, result: JobResult) {
        self.push_result(result, Origin::OtherGateway);
    }

    fn push_result(&mut self, result: JobResult, origin: Origin) {
        match self.results.len() < JOBS_MAX {
            true => self.results.push((result, origin)),
            false => self.lost_results = true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_tenant_is_the_same_in_every_release() {
        // A test vector of FNV-1a.
        assert_eq!(TenantId::of("foobar"), TenantId(0x8594_4171_f739_67e8));
    }
}
