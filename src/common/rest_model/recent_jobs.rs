//! What recently became of a worker's jobs.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::error_message::without_ids;

/// How many different error messages are counted.
const ERRORS_MAX: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecentJobs {
    /// Completed, or ended with a BPMN error.
    pub finished: u64,
    pub failed: u64,
    /// The failures that left no retries.
    pub incidents: u64,
    pub timed_out: u64,
    /// Error messages with an upper bound of their number, the most common first.
    pub job_errors: Vec<(String, u64)>,
}

impl RecentJobs {
    pub fn add(&mut self, other: &Self) {
        self.finished += other.finished;
        self.failed += other.failed;
        self.incidents += other.incidents;
        self.timed_out += other.timed_out;
        other.job_errors.iter().for_each(|(message, count)| self.count_error(message, *count));
    }

    /// Messages that differ only in their ids count as one. In a full list, a new one inherits
    /// the count of the rarest, so that a common one cannot be kept out (Space-Saving).
    pub fn count_error(&mut self, message: &str, count: u64) {
        let is_alike =
            |known: &str| known == message || without_ids(known).eq(without_ids(message));
        let errors = &mut self.job_errors;
        if let Some((_, total)) = errors.iter_mut().find(|(known, _)| is_alike(known)) {
            *total += count;
        } else {
            let rarest = if errors.len() < ERRORS_MAX { None } else { errors.pop() };
            errors.push((message.to_owned(), count + rarest.map_or(0, |(_, total)| total)));
        }
        errors.sort_by_key(|(_, total)| Reverse(*total));
    }

    /// Whether many jobs become incidents, or retries hardly help.
    pub fn is_failing(&self) -> bool {
        self.causes_incidents() || (self.failed >= 10 && self.failed / 4 > self.finished)
    }

    pub fn causes_incidents(&self) -> bool {
        self.is_common(self.incidents)
    }

    pub fn is_timing_out(&self) -> bool {
        self.is_common(self.timed_out)
    }

    fn is_common(&self, count: u64) -> bool {
        count >= 3 && count >= self.finished / 10
    }
}
