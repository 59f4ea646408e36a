//! The response of `/problems` on the admin port. Gateways also send their problems to each other.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
pub struct Problems {
    /// The most severe first.
    pub problems: Vec<Problem>,
    /// The gateways whose problems are included.
    pub gateways: Vec<String>,
    /// The number of this gateway's problems that are left out, because their kind has too many.
    #[serde(default)]
    pub omitted: usize,
    /// Why this gateway is not set up to count open jobs, if it is not.
    pub without_job_counts: Option<String>,
    /// Whether this gateway has no searches to forward to.
    #[serde(default)]
    pub without_searches: bool,
    /// Whether this gateway has only just started, and still looks for its first broker.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_joining: bool,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Problem {
    pub kind: String,
    pub severity: Severity,
    /// Distinguishes the problems of one kind.
    pub subject: String,
    /// Identifies an access rule, whose number is the subject and may change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    pub job_type: Option<String>,
    pub summary: String,
    pub evidence: String,
    /// The number that the evidence begins with, if that of each gateway adds to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The error of a job or call. It is not part of the evidence, because it may quote variables.
    pub job_error: Option<String>,
    pub next_step: String,
    pub since: String,
    pub age_ms: i64,
    /// The gateways that report it.
    pub gateways: Vec<String>,
}

/// One gateway's part of a problem's count, even if it is too small to be a problem there.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct ProblemCount {
    pub kind: String,
    /// The problem's rule, or else its subject.
    pub id: String,
    pub count: u64,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Calls or jobs fail.
    Critical,
    /// Work is delayed, or some of it fails.
    Warning,
    /// No harm is known, or a client is at fault. It fires no alert.
    #[serde(other)]
    Notice,
}

impl Severity {
    pub const ALL: [Self; 3] = [Self::Critical, Self::Warning, Self::Notice];

    pub fn name(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
            Self::Notice => "notice",
        }
    }
}
