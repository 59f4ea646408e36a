//! The attempts at the jobs of a process instance, as the fleet has recorded them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Key;

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Attempts {
    /// The oldest first.
    pub items: Vec<Attempt>,
    /// An attempt that began before this time may be missing.
    pub complete_since: String,
    /// The gateways whose attempts are missing, whenever they began.
    pub missing_gateways: Vec<MissingGateway>,
    /// Says which attempts no gateway of the fleet can see, unless the brokers are embedded.
    pub notice: Option<String>,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MissingGateway {
    pub member_id: String,
    pub reason: String,
}

/// The time from the activation of a job to its result or timeout.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    pub job_key: Key,
    pub element_id: String,
    pub element_instance_key: Key,
    pub r#type: String,
    pub worker: String,
    pub start_time: String,
    /// Null while it is running.
    pub end_time: Option<String>,
    /// When it times out, if it is running.
    pub deadline: Option<String>,
    /// The deadline that it began with, by the broker's clock, if it is running.
    pub broker_deadline: Option<String>,
    /// So far, if it is running.
    pub duration_ms: i64,
    pub outcome: AttemptOutcome,
    /// Whether the result may be that of another worker, whose earlier attempt has timed out.
    #[serde(default)]
    pub uncertain: bool,
    /// What the outcome alone does not say.
    pub note: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AttemptOutcome {
    Running,
    Completed,
    Failed,
    Error,
    TimedOut,
    Returned,
    /// One of beegate's pages or commands has sent the result.
    EndedByOperator,
    /// Its element ended first. Only the times of a task have it, because a gateway cannot tell.
    NoResult,
}

/// Where the time of an element instance went.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskTimes {
    /// How long no worker had one of its jobs. Null if that is unknown.
    pub waiting_ms: Option<i64>,
    /// How long a worker had one. Null if that is unknown.
    pub working_ms: Option<i64>,
    /// If not, attempts may be missing, so it has waited at most and worked at least that long.
    pub is_complete: bool,
    /// The latest, of which the oldest is first.
    pub attempts: Vec<Attempt>,
    pub omitted_attempts: usize,
}
