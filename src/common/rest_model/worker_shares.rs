//! Divides a worker's jobs among its tenants. Teams share worker names such as `default`, and one
//! team's jobs must neither hide another's problem nor be blamed on it.

use std::collections::{BTreeMap, BTreeSet};

use crate::recent_jobs::RecentJobs;
use crate::workers::{JobTypeReport, WorkerReport};
use beegate_model::DEFAULT_TENANT;

/// All that a worker has of one tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Share {
    pub in_progress: u64,
    pub last_minute: RecentJobs,
}

impl WorkerReport {
    /// The share of each tenant that it asks for, or has had jobs of.
    pub fn shares(&self) -> BTreeMap<&str, Share> {
        let tenants = self.tenant_names();
        let mut shares = BTreeMap::new();
        for tenant in &tenants {
            let share = if tenants.len() == 1 {
                // This includes the results of jobs that were activated before a restart.
                Share { in_progress: self.jobs.in_progress, last_minute: self.last_minute.clone() }
            } else {
                Share {
                    in_progress: self.in_progress_of(tenant),
                    last_minute: self.last_minute.for_tenant(tenant),
                }
            };
            shares.insert(*tenant, share);
        }
        shares
    }

    /// Its jobs of the last minute: those of each tenant, and then all together.
    pub fn recent_parts(&self) -> impl Iterator<Item = RecentJobs> {
        let shares = (!self.last_minute.tenants.is_empty()).then(|| self.shares());
        let parts = shares.into_iter().flatten().map(|(_, share)| share.last_minute);
        parts.chain([self.last_minute.clone()])
    }

    fn tenant_names(&self) -> BTreeSet<&str> {
        let clients = self.clients.iter().map(|report| &report.client);
        let asked = clients.clone().flat_map(|client| &client.tenants);
        let named = asked.chain(self.tenants.keys()).chain(self.last_minute.tenants.keys());
        let mut names = BTreeSet::from_iter(named.map(String::as_str));
        if names.is_empty() || clients.clone().any(|client| client.may_have_unlisted_tenants()) {
            names.insert(DEFAULT_TENANT);
        }
        names
    }

    fn in_progress_of(&self, tenant: &str) -> u64 {
        if tenant != DEFAULT_TENANT {
            return self.tenants.get(tenant).map_or(0, |jobs| jobs.in_progress);
        }
        let others = self.tenants.values().map(|jobs| jobs.in_progress);
        others.fold(self.jobs.in_progress, u64::saturating_sub)
    }
}

impl JobTypeReport {
    /// The jobs in progress that a limit counts: those of its tenant, or all.
    pub fn in_progress_of(&self, tenant: Option<&str>) -> u64 {
        let Some(tenant) = tenant else { return self.jobs.in_progress };
        let shares = self.workers.iter().filter_map(|worker| worker.shares().remove(tenant));
        shares.map(|share| share.in_progress).sum()
    }
}
