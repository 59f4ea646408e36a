//! What recently became of a worker's jobs.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::error_message::without_ids;

/// How many different error messages are counted.
const ERRORS_MAX: usize = 4;
/// For how many tenants the failures are counted separately.
const TENANTS_MAX: usize = 64;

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
    /// The failures by tenant, because teams share worker names such as `default`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tenants: BTreeMap<String, TenantFailures>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantFailures {
    pub failed: u64,
    pub incidents: u64,
}

impl RecentJobs {
    pub fn add(&mut self, other: &Self) {
        self.finished += other.finished;
        self.failed += other.failed;
        self.incidents += other.incidents;
        self.timed_out += other.timed_out;
        other.job_errors.iter().for_each(|(message, count)| self.count_error(message, *count));
        other.tenants.iter().for_each(|(tenant, counts)| self.count_for_tenant(tenant, *counts));
    }

    pub fn count_for_tenant(&mut self, tenant: &str, counts: TenantFailures) {
        if let Some(total) = self.tenants.get_mut(tenant) {
            total.failed += counts.failed;
            total.incidents += counts.incidents;
        } else if self.tenants.len() < TENANTS_MAX {
            self.tenants.insert(tenant.to_owned(), counts);
        }
    }

    /// The same with only one tenant's failures, as far as they are known.
    #[must_use]
    pub fn for_tenant(&self, tenant: &str) -> Self {
        let is_complete = (1..TENANTS_MAX).contains(&self.tenants.len());
        match self.tenants.get(tenant).copied().or(is_complete.then(TenantFailures::default)) {
            Some(TenantFailures { failed, incidents }) => {
                Self { failed, incidents, ..self.clone() }
            }
            None => self.clone(),
        }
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
