//! What recently became of a worker's jobs.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::error_message::without_ids;
use beegate_model::DEFAULT_TENANT;

/// How many different error messages are counted.
const ERRORS_MAX: usize = 4;
/// For how many tenants the jobs are counted separately.
const TENANTS_MAX: usize = 256;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecentJobs {
    /// Completed, or ended with a BPMN error.
    pub finished: u64,
    pub failed: u64,
    /// The failures that left no retries.
    pub incidents: u64,
    pub timed_out: u64,
    /// Error messages with an upper bound of their number, the highest first. That one need not
    /// be the most common.
    pub job_errors: Vec<(String, u64)>,
    /// The counts by tenant, because teams share worker names such as `default`. The default
    /// tenant has only its failures here, so that its other jobs cost no lookup.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tenants: BTreeMap<String, TenantCounts>,
}

/// One tenant's part of the counts in [`RecentJobs`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantCounts {
    pub finished: u64,
    pub failed: u64,
    pub incidents: u64,
    pub timed_out: u64,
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

    pub fn count_for_tenant(&mut self, tenant: &str, counts: TenantCounts) {
        if let Some(total) = self.tenants.get_mut(tenant) {
            total.finished += counts.finished;
            total.failed += counts.failed;
            total.incidents += counts.incidents;
            total.timed_out += counts.timed_out;
        } else if self.tenants.len() < TENANTS_MAX {
            self.tenants.insert(tenant.to_owned(), counts);
        }
    }

    /// One tenant's counts, and the errors unless another tenant may have some of them.
    pub(crate) fn for_tenant(&self, tenant: &str) -> Self {
        let others = self.tenants.iter().filter(|(name, _)| *name != tenant).map(|(_, it)| it);
        let is_complete = self.tenants.len() < TENANTS_MAX;
        let mut own = self.tenants.get(tenant).copied().unwrap_or_default();
        let is_counted = tenant != DEFAULT_TENANT && self.tenants.contains_key(tenant);
        if !is_counted && !is_complete {
            // It may have finished any of the jobs.
            own.finished = self.finished;
        } else if tenant == DEFAULT_TENANT {
            own.finished = self.finished.saturating_sub(others.clone().map(|it| it.finished).sum());
            own.timed_out =
                self.timed_out.saturating_sub(others.clone().map(|it| it.timed_out).sum());
        }
        let has_all_errors = is_complete && others.clone().all(|it| it.failed == 0);
        let job_errors = if has_all_errors { self.job_errors.clone() } else { Vec::new() };
        let TenantCounts { finished, failed, incidents, timed_out } = own;
        Self { finished, failed, incidents, timed_out, job_errors, tenants: BTreeMap::new() }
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
