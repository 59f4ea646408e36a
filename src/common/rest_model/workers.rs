//! What a gateway reports about its workers, and how the reports of a fleet add up.
//!
//! Gateways send these types to each other as JSON. Times are ages, so clocks need not agree.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::recent_jobs::RecentJobs;
use crate::timeouts::JobTimeouts;
use beegate_model::Millis;

/// A worker may pause for this long between two polls before its job type counts as unserved.
const POLL_GAP_MS: i64 = 10_000;

/// A job that has had its slot for this long may be stuck.
pub const SLOT_HELD: Millis = Millis(20_000);

/// The user agent of `beegate verify`, and the start of its process ids and job types.
pub const VERIFY: &str = "beegate-verify";

/// How many entries one gateway lists.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// Job types.
    pub job_types: usize,
    /// Pairs of job type and worker name.
    pub workers: usize,
    /// Clients of all workers.
    pub clients: usize,
}

/// The limits of every gateway.
pub const LIMITS: Limits = Limits { job_types: 1_000, workers: 2_000, clients: 5_000 };

/// How a worker gets its jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// It polls.
    Polling,
    /// It has a job stream.
    Streaming,
}

/// Identifies a job type.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JobTypeName {
    /// The type.
    pub job_type: String,
    /// Its physical tenant.
    pub physical_tenant: String,
}

impl JobTypeName {
    /// Whether it belongs to a run of `beegate verify`, which abandons its jobs on purpose.
    pub fn is_of_verify(&self) -> bool {
        self.job_type.starts_with(VERIFY)
    }

    /// Whether people complete these jobs in a task list, which does not activate them.
    pub fn is_user_task(&self) -> bool {
        self.job_type == crate::items::USER_TASK_JOB
    }
}

/// What became of a worker's jobs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobCounts {
    /// Activated for it.
    pub activated: u64,
    /// Completed.
    pub completed: u64,
    /// Failed.
    pub failed: u64,
    /// Ended with a BPMN error.
    pub errors_thrown: u64,
    /// Those of these results that may be from another worker, which had timed out with the job.
    pub uncertain: u64,
    /// Without a result at their deadline.
    pub timed_out: u64,
    /// Returned to the broker, because the worker did not receive them.
    pub returned: u64,
    /// Currently without a result, and before their deadline.
    pub in_progress: u64,
}

impl JobCounts {
    /// Adds the counts of `other`.
    pub fn add(&mut self, other: &Self) {
        let add = |total: &mut u64, count: u64| *total = total.saturating_add(count);
        add(&mut self.activated, other.activated);
        add(&mut self.completed, other.completed);
        add(&mut self.failed, other.failed);
        add(&mut self.errors_thrown, other.errors_thrown);
        add(&mut self.uncertain, other.uncertain);
        add(&mut self.timed_out, other.timed_out);
        add(&mut self.returned, other.returned);
        add(&mut self.in_progress, other.in_progress);
    }
}

/// A program that asks for jobs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Client {
    /// Whether it polls or streams.
    pub mode: Mode,
    /// `grpc` or `rest`.
    pub protocol: String,
    /// Its address, as a trusted proxy reported it if there is one.
    pub address: Option<IpAddr>,
    /// Its authenticated name.
    pub caller: Option<String>,
    /// Its user agent.
    pub library: Option<String>,
    /// The tenants that it asks for.
    pub tenants: Vec<String>,
}

impl Client {
    /// Maximum number of tenants that are listed.
    pub const TENANTS_MAX: usize = 16;

    /// Whether it asks for those that are assigned to it, or for more than are listed.
    pub fn may_have_unlisted_tenants(&self) -> bool {
        self.tenants.is_empty() || self.tenants.len() >= Self::TENANTS_MAX
    }
}

/// A client at one gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientReport {
    /// Who it is.
    #[serde(flatten)]
    pub client: Client,
    /// The gateway that it calls.
    pub gateway: String,
    /// Its open polls or streams.
    pub open_calls: usize,
    /// The time since it last had one.
    pub last_seen_ms_ago: i64,
}

/// A worker name of a job type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkerReport {
    /// The name.
    pub name: String,
    /// Whether it has an open poll or stream.
    pub connected: bool,
    /// The time since its last poll, stream or result.
    pub last_seen_ms_ago: i64,
    /// Its jobs.
    pub jobs: JobCounts,
    /// Its jobs of the last minute.
    pub last_minute: RecentJobs,
    /// For how long it has had its oldest job in progress.
    pub longest_held_ms: i64,
    /// The gateways at which many of its jobs have timed out in the last minute.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub timing_out_at: Vec<String>,
    /// The jobs of each tenant but the default one, which has the rest.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tenants: BTreeMap<String, TenantJobs>,
    /// The programs that use this name.
    pub clients: Vec<ClientReport>,
}

/// One tenant's part of a worker's `jobs.in_progress`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantJobs {
    pub in_progress: u64,
}

/// The jobs of one task that are held or in their grace period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Retrying {
    pub tenant: String,
    pub process_id: String,
    pub element_id: String,
    pub jobs: u64,
    /// For how long the oldest has been retried.
    pub longest_ms: i64,
    /// The first line of a recent error.
    pub job_error: String,
}

impl Retrying {
    fn task(&self) -> [&str; 3] {
        [&self.tenant, &self.process_id, &self.element_id]
    }

    /// Leaves one entry for each task, the longest first.
    fn add_up(tasks: &mut Vec<Self>) {
        tasks.sort_by(|a, b| a.task().cmp(&b.task()));
        tasks.dedup_by(|next, all| {
            let is_same = next.task() == all.task();
            if is_same {
                all.jobs = all.jobs.saturating_add(next.jobs);
                all.longest_ms = all.longest_ms.max(next.longest_ms);
            }
            is_same
        });
        tasks.sort_by_key(|task| Reverse(task.longest_ms));
    }
}

/// A job type and its workers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobTypeReport {
    /// Which one.
    #[serde(flatten)]
    pub name: JobTypeName,
    /// Whether brokers have announced jobs and no worker has asked since.
    pub without_worker: bool,
    /// The time since a broker last announced jobs.
    pub announced_ms_ago: Option<i64>,
    /// The time since a worker last had a poll or stream open.
    pub asked_ms_ago: Option<i64>,
    /// The time since a worker last completed a job or threw an error for one.
    pub finished_ms_ago: Option<i64>,
    /// The tenants whose circuit breaker holds jobs, each with for how long it has.
    pub breaker_open_ms: BTreeMap<String, i64>,
    /// The tasks whose jobs are being retried, the longest first.
    pub retrying: Vec<Retrying>,
    /// The jobs that have timed out most often since they last failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub timed_out: Vec<JobTimeouts>,
    /// For each tenant, the jobs that have had their slot for a while, with a lock of over an hour.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub long_locks: BTreeMap<String, u64>,
    /// The jobs of the listed workers.
    pub jobs: JobCounts,
    /// The workers, by name.
    pub workers: Vec<WorkerReport>,
}

/// The workers of a gateway or a fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The job types, by name.
    pub job_types: Vec<JobTypeReport>,
    /// Whether entries were recently dropped because of the [`LIMITS`].
    pub truncated: bool,
}

/// Whether brokers have announced jobs, and no worker has asked since.
fn is_without_worker(
    name: &JobTypeName,
    announced_ms_ago: Option<i64>,
    asked_ms_ago: Option<i64>,
) -> bool {
    announced_ms_ago.is_some_and(|announced| match asked_ms_ago {
        Some(asked) => asked > announced && asked >= POLL_GAP_MS,
        None => !name.is_user_task(),
    })
}

impl Report {
    /// Adds up reports. A job type or worker that occurs several times becomes one entry.
    pub fn merge(reports: impl IntoIterator<Item = Self>) -> Self {
        let mut types = BTreeMap::<JobTypeName, JobTypeReport>::new();
        let mut truncated = false;
        let latest = |a: Option<i64>, b: Option<i64>| a.into_iter().chain(b).min();
        for report in reports {
            truncated |= report.truncated;
            for one in report.job_types {
                let all = types.entry(one.name.clone()).or_default();
                all.name = one.name;
                all.announced_ms_ago = latest(all.announced_ms_ago, one.announced_ms_ago);
                all.asked_ms_ago = latest(all.asked_ms_ago, one.asked_ms_ago);
                all.finished_ms_ago = latest(all.finished_ms_ago, one.finished_ms_ago);
                for (tenant, open_ms) in one.breaker_open_ms {
                    let longest = all.breaker_open_ms.entry(tenant).or_default();
                    *longest = open_ms.max(*longest);
                }
                for (tenant, count) in one.long_locks {
                    let sum = all.long_locks.entry(tenant).or_default();
                    *sum = sum.saturating_add(count);
                }
                all.retrying.extend(one.retrying);
                all.timed_out.extend(one.timed_out);
                all.workers.extend(one.workers);
            }
        }
        Self { job_types: types.into_values().map(JobTypeReport::summed).collect(), truncated }
    }
}

impl JobTypeReport {
    /// Whether it needs a worker, and none asks for jobs, has one, or has just finished one.
    pub fn is_unserved(&self) -> bool {
        match self.asked_ms_ago.into_iter().chain(self.finished_ms_ago).min() {
            Some(age) => age >= POLL_GAP_MS && self.jobs.in_progress == 0,
            None => !self.name.is_user_task(),
        }
    }

    /// Whether a worker asks for its jobs, or may be between two polls.
    pub fn was_just_asked_for(&self) -> bool {
        self.asked_ms_ago.is_some_and(|age| age < POLL_GAP_MS)
    }

    /// For how long a circuit breaker has been holding jobs, of any tenant.
    pub fn held_ms(&self) -> Option<i64> {
        self.breaker_open_ms.values().copied().max()
    }

    /// Adds its workers' jobs to its own, and joins the entries that have the same name.
    pub fn summed(mut self) -> Self {
        Retrying::add_up(&mut self.retrying);
        JobTimeouts::add_up(&mut self.timed_out);
        self.without_worker =
            is_without_worker(&self.name, self.announced_ms_ago, self.asked_ms_ago);
        self.workers.iter().for_each(|worker| self.jobs.add(&worker.jobs));
        self.workers.sort_by(|a, b| a.name.cmp(&b.name));
        self.workers.dedup_by(|next, all| {
            let is_same = next.name == all.name;
            if is_same {
                all.last_seen_ms_ago = all.last_seen_ms_ago.min(next.last_seen_ms_ago);
                all.jobs.add(&next.jobs);
                all.last_minute.add(&next.last_minute);
                all.longest_held_ms = all.longest_held_ms.max(next.longest_held_ms);
                all.timing_out_at.append(&mut next.timing_out_at);
                for (tenant, jobs) in std::mem::take(&mut next.tenants) {
                    let sum = all.tenants.entry(tenant).or_default();
                    sum.in_progress = sum.in_progress.saturating_add(jobs.in_progress);
                }
                all.clients.append(&mut next.clients);
            }
            is_same
        });
        for worker in &mut self.workers {
            worker.connected = worker.clients.iter().any(|client| client.open_calls > 0);
        }
        self
    }
}
