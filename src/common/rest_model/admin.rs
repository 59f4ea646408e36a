//! The responses of `/workers` and `/job-types` on the admin port.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::workers::{JobTypeName, JobTypeReport, Limits};

#[derive(Debug, Deserialize, Serialize)]
pub struct Workers {
    pub job_types: Vec<JobType>,
    pub gateways: Vec<Member>,
    pub truncated: bool,
    pub limits: Limits,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub struct JobType {
    #[serde(flatten)]
    pub report: JobTypeReport,
    pub state: State,
    pub backlog: Count,
    pub rules: Vec<RuleReport>,
}

impl JobType {
    /// Whether workers ask for this type in vain, while `other` has jobs and a similar name.
    pub fn may_misspell(&self, other: &Self) -> bool {
        let name = std::iter::once(self.report.name.job_type.as_str());
        !self.report.workers.is_empty()
            && !self.has_had_jobs()
            && other.has_had_jobs()
            && beegate_model::text::similar(&other.report.name.job_type, name).is_some()
    }

    /// Whether a pause or a limit makes jobs wait on purpose.
    pub fn is_restricted(&self) -> bool {
        self.rules.iter().any(|rule| !rule.is_breaker() && rule.timeouts.is_none())
    }

    /// Whether a worker or a job of this type is known.
    pub fn is_used(&self) -> bool {
        !self.report.workers.is_empty() || self.has_had_jobs()
    }

    fn has_had_jobs(&self) -> bool {
        let Self { report, backlog, .. } = self;
        report.announced_ms_ago.is_some() || report.jobs.activated > 0 || backlog.open > Some(0)
    }
}

/// The state of a job type.
// `docs/concepts/observability.md` explains them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "JobTypeState")]
pub enum State {
    Paused,
    /// A circuit breaker is open.
    Held,
    /// A worker fails its jobs.
    Failing,
    NoWorker,
    /// Jobs wait without progress, and the oldest is not new.
    Stalled,
    /// Jobs wait without progress, but they are new or wait for people.
    Waiting,
    /// Jobs wait, and there is progress.
    Busy,
    /// Workers have all open jobs, and have not finished one recently.
    Running,
    Ok,
    /// There is no current count.
    #[default]
    #[serde(other)]
    Unknown,
}

/// What is known about the open jobs of a type.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Count {
    /// Includes the jobs in progress. `None` if it is unknown.
    pub open: Option<u64>,
    /// Whether the search stopped counting, so that there are more.
    pub capped: bool,
    /// Whether it could not be refreshed.
    pub stale: bool,
    pub oldest_age_ms: Option<i64>,
    pub counted_ms_ago: Option<i64>,
    /// Why it is unknown or stale.
    pub error: Option<String>,
    /// The tenants of the oldest open jobs.
    #[serde(skip)]
    pub tenants: BTreeSet<String>,
}

impl Count {
    pub fn unknown(reason: &str) -> Self {
        Self { error: Some(reason.to_owned()), ..Self::default() }
    }

    /// The number of open jobs, unless it is unknown or stale.
    pub fn current(&self) -> Option<u64> {
        self.open.filter(|_| !self.stale)
    }
}

/// A pause, a limit or a circuit breaker.
#[derive(Debug, Deserialize, Serialize)]
pub struct RuleReport {
    #[serde(flatten)]
    pub name: JobTypeName,
    pub tenant: Option<String>,
    pub kind: String,
    pub jobs_per_second: Option<f64>,
    pub concurrent: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeouts: Option<u32>,
    /// The settings of a circuit breaker.
    pub after: Option<u32>,
    pub rate: Option<u32>,
    pub grace_ms: Option<i64>,
    pub expires_at: Option<String>,
    pub expires_in_ms: Option<i64>,
    pub source: String,
    pub gateway: Option<String>,
    pub set_by: Option<String>,
    pub reason: Option<String>,
    /// Whether the gateway keeps this rule from a command in a file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stored: bool,
}

impl RuleReport {
    pub fn is_breaker(&self) -> bool {
        self.kind == "breaker"
    }
}

#[derive(Debug, Deserialize, Serialize)]
pub struct Rules {
    pub rules: Vec<RuleReport>,
}

#[derive(Debug, Deserialize, Serialize)]
pub struct RuleChange {
    pub job_type: String,
    pub rules: Vec<RuleReport>,
    pub gateways: Vec<Member>,
    pub warning: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
pub struct Disconnection {
    pub worker: String,
    pub open_calls: usize,
    pub gateways: Vec<Member>,
}

/// A gateway that a report or a change concerns.
#[derive(Debug, Deserialize, Serialize)]
pub struct Member {
    pub member_id: String,
    pub own: bool,
    pub error: Option<String>,
    #[serde(flatten)]
    pub reply: Reply,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum Reply {
    Report { responded: bool, admin_url: Option<String> },
    Change { applied: bool },
}
