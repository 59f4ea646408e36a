//! Jobs and the index of activatable ones.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use super::schedule::{Deadline, Schedule};
use beegate_bpmn::TaskEvent;
use beegate_model::{Key, Millis};
use beegate_wire::record::{Document, JobRecord, Name, RawValue};

/// The lifecycle state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobState {
    /// A worker can activate it.
    Activatable,
    /// A worker holds it until its deadline.
    Activated,
    /// It failed: it waits for its back-off, or for an incident to be resolved.
    Failed,
    /// An error was thrown that nothing catches; an incident is open.
    ErrorThrown,
}

impl JobState {
    /// The state's name in rejections.
    pub fn name(self) -> &'static str {
        match self {
            Self::Activatable => "ACTIVATABLE",
            Self::Activated => "ACTIVATED",
            Self::Failed => "FAILED",
            Self::ErrorThrown => "ERROR_THROWN",
        }
    }
}

/// When a listener is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListenerEvent {
    /// Before an element.
    Start,
    /// After an element.
    End,
    /// Before the input collection of a multi-instance activity is evaluated.
    BeforeAll,
    /// When a process instance was cancelled.
    Cancel,
    /// When a user task changes.
    Task(TaskEvent),
}

/// A job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Job {
    /// Its key.
    pub key: Key,
    /// Its lifecycle state.
    pub state: JobState,
    /// The job type.
    pub job_type: Arc<str>,
    /// The remaining retries.
    pub retries: i32,
    /// The listener it belongs to; `None` for the job of the element itself.
    pub listener: Option<ListenerEvent>,
    /// The custom headers, as a MsgPack map.
    pub headers: Bytes,
    /// The worker that activated it last.
    pub worker: Arc<str>,
    /// When the activation times out.
    pub deadline: Option<Millis>,
    /// The back-off requested with the last failure, in milliseconds.
    pub backoff_ms: i64,
    /// When the back-off ends. It stays set afterwards, because the job's record shows it.
    pub recurs_at: Option<Millis>,
    /// The last failure's or error's message.
    pub error_message: String,
    /// The last error's code.
    pub error_code: String,
    /// The process.
    #[serde(with = "super::stored_definition::by_key")]
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// Id of the element it was created for.
    pub element_id: Arc<str>,
    /// The instance of that element.
    pub element_instance: Key,
    /// Whether its result controls an ad-hoc sub-process.
    pub for_ad_hoc: bool,
    /// Jobs with a higher priority are activated first.
    #[serde(default)]
    pub priority: i32,
    /// The lease token of the last activation; empty if the worker requested none.
    #[serde(default)]
    pub lease: String,
    /// The secrets that its worker receives.
    #[serde(default)]
    pub secrets: Box<[SecretUse]>,
}

/// A place in a job's variables that refers to a secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretUse {
    /// The variable and the fields that lead to the place.
    pub path: Vec<String>,
    /// The secret.
    pub name: String,
}

impl SecretUse {
    /// The path as a JSON pointer.
    pub fn pointer(&self) -> String {
        self.path
            .iter()
            .map(|name| format!("/{}", name.replace('~', "~0").replace('/', "~1")))
            .collect()
    }
}

impl Job {
    /// When its back-off ends, if it is in one.
    pub fn backoff_end(&self) -> Option<Millis> {
        self.recurs_at.filter(|_| self.state == JobState::Failed)
    }

    /// Whether it runs during a suspension, because a termination waits for it.
    pub fn ignores_suspension(&self) -> bool {
        self.listener == Some(ListenerEvent::Task(TaskEvent::Canceling))
    }

    /// Whether only workers that use leases may activate it, because an earlier one did.
    pub fn needs_lease(&self) -> bool {
        !self.lease.is_empty()
    }

    /// Its sort key among the activatable jobs.
    fn rank(&self) -> (Reverse<i32>, Key) {
        (Reverse(self.priority), self.key)
    }
}

impl Job {
    /// The job's record for workers and responses, with these variables.
    pub fn to_record(&self, variables: Document) -> JobRecord {
        let (job_kind, job_listener_event_type) = match self.listener {
            None if self.for_ad_hoc => ("AD_HOC_SUB_PROCESS", "UNSPECIFIED"),
            None => ("BPMN_ELEMENT", "UNSPECIFIED"),
            Some(ListenerEvent::Start) => ("EXECUTION_LISTENER", "START"),
            Some(ListenerEvent::End) => ("EXECUTION_LISTENER", "END"),
            Some(ListenerEvent::BeforeAll) => ("EXECUTION_LISTENER", "BEFORE_ALL"),
            Some(ListenerEvent::Cancel) => ("EXECUTION_LISTENER", "CANCEL"),
            Some(ListenerEvent::Task(event)) => ("TASK_LISTENER", event.name()),
        };
        JobRecord {
            job_kind: job_kind.into(),
            job_listener_event_type: job_listener_event_type.into(),
            deadline: self.deadline.map_or(-1, |deadline| deadline.0),
            worker: Name::new(&self.worker),
            retries: self.retries,
            retry_backoff: self.backoff_ms,
            recurring_time: self.recurs_at.map_or(-1, |at| at.0),
            job_type: Name::new(&self.job_type),
            custom_headers: RawValue(self.headers.clone()),
            variables,
            error_message: self.error_message.clone(),
            error_code: self.error_code.clone(),
            bpmn_process_id: Name::new(self.definition.process_id()),
            process_definition_version: self.definition.version,
            process_definition_key: self.definition.key.0,
            process_instance_key: self.process_instance.0,
            element_id: Name::new(&self.element_id),
            element_instance_key: self.element_instance.0,
            tenant_id: Name::new(&self.definition.tenant),
            priority: self.priority,
            ..JobRecord::default()
        }
    }
}

/// Activatable jobs by type and tenant, in activation order.
type Activatable = BTreeMap<Arc<str>, BTreeMap<Arc<str>, BTreeSet<(Reverse<i32>, Key)>>>;

/// All jobs of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Jobs {
    /// Boxed, because ascending keys leave the nodes of the map half empty.
    by_key: BTreeMap<Key, Box<Job>>,
    activatable: Activatable,
    activated: usize,
    bytes: usize,
    /// The activatable jobs of suspended process instances, which workers do not get.
    withheld: BTreeMap<Key, BTreeSet<Key>>,
}

impl Jobs {
    /// The job with this key.
    pub fn get(&self, key: Key) -> Option<&Job> {
        self.by_key.get(&key).map(Box::as_ref)
    }

    /// The keys of at most `max` activatable, permitted jobs of one type and these tenants, by
    /// priority and then age.
    pub fn activatable(
        &self,
        job_type: &str,
        tenants: &[&str],
        max: usize,
        permitted: impl Fn(&Job) -> bool,
    ) -> Vec<Key> {
        let Some(by_tenant) = self.activatable.get(job_type) else { return Vec::new() };
        let sets = tenants.iter().filter_map(|tenant| by_tenant.get(*tenant));
        let permitted = |(_, key): &&(_, Key)| self.get(*key).is_some_and(&permitted);
        let mut keys: Vec<_> =
            sets.flat_map(|keys| keys.iter().filter(permitted).take(max)).copied().collect();
        if tenants.len() > 1 {
            keys.sort_unstable();
            keys.dedup();
            keys.truncate(max);
        }
        keys.into_iter().map(|(_, key)| key).collect()
    }

    /// All jobs, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Job> {
        self.by_key.values().map(Box::as_ref)
    }

    /// How many jobs are activatable, activated, and neither.
    pub fn counts(&self) -> (usize, usize, usize) {
        let sets = self.activatable.values().flat_map(BTreeMap::values);
        let withheld = self.withheld.values().map(BTreeSet::len);
        let activatable: usize = sets.map(BTreeSet::len).chain(withheld).sum();
        (activatable, self.activated, self.by_key.len() - activatable - self.activated)
    }

    /// The size of their error messages.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a job.
    pub fn insert(&mut self, job: Box<Job>, schedule: &mut Schedule) {
        self.enter(&job, schedule);
        self.bytes += job.error_message.len();
        self.by_key.insert(job.key, job);
    }

    /// Changes a job, keeping the indices right. An unknown key is ignored: the event's job was
    /// removed by an earlier event.
    pub fn update(&mut self, key: Key, schedule: &mut Schedule, change: impl FnOnce(&mut Job)) {
        if let Some(mut job) = self.remove(key, schedule) {
            change(&mut job);
            self.insert(job, schedule);
        }
    }

    /// Removes a job.
    pub fn remove(&mut self, key: Key, schedule: &mut Schedule) -> Option<Box<Job>> {
        let job = self.by_key.remove(&key)?;
        self.leave(&job, schedule);
        self.bytes -= job.error_message.len();
        Some(job)
    }

    /// Withholds the jobs of a process instance from workers. `jobs` are its activatable jobs.
    pub fn withhold(&mut self, process_instance: Key, jobs: &[Key]) {
        let mut withheld = BTreeSet::new();
        for job in jobs.iter().filter_map(|key| self.by_key.get(key)) {
            if !job.ignores_suspension() {
                leave(&mut self.activatable, job);
                withheld.insert(job.key);
            }
        }
        self.withheld.insert(process_instance, withheld);
    }

    /// Stops withholding the jobs of a process instance, and returns those that it withheld.
    pub fn release(&mut self, process_instance: Key) -> BTreeSet<Key> {
        let free = self.withheld.remove(&process_instance).unwrap_or_default();
        for job in free.iter().filter_map(|key| self.by_key.get(key)) {
            enter(&mut self.activatable, job);
        }
        free
    }

    /// The set that holds a job while it is activatable, if workers must not get it.
    fn withheld_with(&mut self, job: &Job) -> Option<&mut BTreeSet<Key>> {
        self.withheld.get_mut(&job.process_instance).filter(|_| !job.ignores_suspension())
    }

    fn enter(&mut self, job: &Job, schedule: &mut Schedule) {
        match job.state {
            JobState::Activatable => match self.withheld_with(job) {
                Some(withheld) => drop(withheld.insert(job.key)),
                None => enter(&mut self.activatable, job),
            },
            JobState::Activated => {
                self.activated += 1;
                if let Some(deadline) = job.deadline {
                    schedule.add(deadline, Deadline::JobTimeout(job.key));
                }
            }
            JobState::Failed => {
                if let Some(at) = job.recurs_at {
                    schedule.add(at, Deadline::JobBackoff(job.key));
                }
            }
            JobState::ErrorThrown => {}
        }
    }

    fn leave(&mut self, job: &Job, schedule: &mut Schedule) {
        match job.state {
            JobState::Activatable => match self.withheld_with(job) {
                Some(withheld) => drop(withheld.remove(&job.key)),
                None => leave(&mut self.activatable, job),
            },
            JobState::Activated => {
                self.activated -= 1;
                if let Some(deadline) = job.deadline {
                    schedule.remove(deadline, Deadline::JobTimeout(job.key));
                }
            }
            JobState::Failed => {
                if let Some(at) = job.recurs_at {
                    schedule.remove(at, Deadline::JobBackoff(job.key));
                }
            }
            JobState::ErrorThrown => {}
        }
    }
}

fn enter(activatable: &mut Activatable, job: &Job) {
    let by_tenant = activatable.entry(job.job_type.clone()).or_default();
    by_tenant.entry(job.definition.tenant.clone()).or_default().insert(job.rank());
}

/// Empty sets are dropped: job types come from clients and may be many.
fn leave(activatable: &mut Activatable, job: &Job) {
    let Some(by_tenant) = activatable.get_mut(&job.job_type) else { return };
    if let Some(keys) = by_tenant.get_mut(&job.definition.tenant) {
        keys.remove(&job.rank());
        if keys.is_empty() {
            by_tenant.remove(&job.definition.tenant);
        }
    }
    if by_tenant.is_empty() {
        activatable.remove(&job.job_type);
    }
}
