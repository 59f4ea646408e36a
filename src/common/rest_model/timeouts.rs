//! The jobs that time out again and again.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

/// How long a job that has timed out may wait for its next worker, and still count as current.
const WAIT_MS: i64 = 60_000;

/// Why a broker has refused the result of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResultRefusal {
    TooLarge,
    #[serde(other)]
    Invalid,
}

impl ResultRefusal {
    /// Completes "refused as".
    pub fn reason(self) -> &'static str {
        match self {
            Self::TooLarge => "too large",
            Self::Invalid => "invalid",
        }
    }
}

/// The timeouts of one job since it last failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobTimeouts {
    pub job_key: String,
    pub process_instance_key: String,
    pub tenant: String,
    pub timeouts: u32,
    /// The names of its last workers.
    pub workers: Vec<String>,
    /// The time since its last timeout.
    pub last_ms_ago: i64,
    /// How long that attempt took.
    pub timeout_ms: i64,
    /// Set if a broker has refused the result of that attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<ResultRefusal>,
}

impl JobTimeouts {
    /// How many of a job's workers a gateway names.
    pub const WORKERS_MAX: usize = 5;
    /// How many jobs of a type a gateway lists.
    pub const LISTED_MAX: usize = 20;

    /// Whether the attempt after such a timeout may still be running.
    pub fn is_recent(last_ms_ago: i64, timeout_ms: i64) -> bool {
        last_ms_ago <= timeout_ms.saturating_add(WAIT_MS)
    }

    /// Whether it may still be timing out. A canceled job, for example, gets no result.
    pub fn is_current(&self) -> bool {
        Self::is_recent(self.last_ms_ago, self.timeout_ms)
    }

    /// Leaves one entry for each job, the one with the most timeouts first.
    pub(crate) fn add_up(jobs: &mut Vec<Self>) {
        jobs.sort_by(|a, b| (&a.job_key, a.last_ms_ago).cmp(&(&b.job_key, b.last_ms_ago)));
        jobs.dedup_by(|next, all| {
            let is_same = next.job_key == all.job_key;
            if is_same {
                all.timeouts = all.timeouts.saturating_add(next.timeouts);
                next.workers.retain(|name| !all.workers.contains(name));
                all.workers.append(&mut next.workers);
            }
            is_same
        });
        jobs.sort_by_key(|job| Reverse(job.timeouts));
    }
}
