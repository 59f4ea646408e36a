//! `POST /v2/job-types/status`: what a client may know about the job types that it works on.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::admin::State;
use crate::problems::Severity;

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobTypes {
    /// At most 200.
    pub job_types: Vec<String>,
    pub tenant_id: Option<String>,
}

/// Why one tenant's jobs of a type wait.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobTypeStatus {
    pub job_type: String,
    pub state: State,
    /// A sentence about its rules or its workers.
    pub reason: String,
    /// Whether it has a rate, or has reached its limit on jobs in progress.
    pub is_limited: bool,
    /// Whether it needs no worker, or one has a job or has asked for one in the last 10 s.
    pub is_served: bool,
    /// The workers that have an open poll or stream.
    pub connected_workers: usize,
    /// Includes the jobs in progress. Null without a current count.
    pub open_jobs: Option<u64>,
    pub jobs_in_progress: u64,
    pub oldest_age_ms: Option<i64>,
    pub likely_cause: Option<LikelyCause>,
}

impl JobTypeStatus {
    /// Whether a job that needs a worker may not get one at once.
    pub fn has_obstacle(&self) -> bool {
        let is_busy = self.connected_workers == 0 && self.jobs_in_progress > 0;
        let is_stuck =
            matches!(self.state, State::Paused | State::Held | State::Failing | State::Stalled);
        is_busy || is_stuck || self.is_limited || !self.is_served
    }
}

/// A problem, as far as the caller may know it.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LikelyCause {
    pub kind: String,
    pub severity: Severity,
    pub summary: String,
    pub evidence: String,
    /// One of the errors of the caller's own workers.
    pub job_error: Option<String>,
    pub next_step: String,
}
