//! Finds the jobs that workers have got during a pause, and so from a gateway outside the fleet.
//!
//! A search does not show when a job was activated. So this finds only jobs that were created during
//! the pause, and only from 8.9 on, because earlier releases do not store when that was.

use serde_json::json;

use super::search::Connection;
use beegate_actors::gateway::{JobTypeName, Scope};
use beegate_model::{DEFAULT_TENANT, Millis};

/// Maximum number of pauses that one survey checks, with one search each.
pub(super) const PAUSES_MAX: usize = 20;
const JOBS_MAX: usize = 50;
/// Allows for the pause to reach every gateway, and for the difference to the brokers' clocks.
const MARGIN: Millis = Millis(2_000);
/// Older jobs are not reported, so that the problem ends once their worker has stopped.
const AGE_MAX: Millis = Millis(300_000);

/// A job that has run despite a pause.
#[derive(Clone, Debug)]
pub(crate) struct Bypass {
    pub(crate) job_type: JobTypeName,
    pub(crate) tenant: String,
    pub(crate) worker: String,
    pub(crate) created_at: Millis,
}

impl Bypass {
    /// Whether it is recent, and falls into this pause, which began at `since`.
    pub(super) fn defies(&self, (pause, since): &(Scope, Millis), now: Millis) -> bool {
        let JobTypeName { job_type, physical_tenant } = &self.job_type;
        pause.covers(physical_tenant, job_type, &self.tenant)
            && self.created_at > (*since + MARGIN).max(now - AGE_MAX)
    }
}

/// The newest jobs under a pause that a worker has had, whenever they were created.
pub(super) async fn candidates(
    connection: &Connection<'_>,
    pause: &Scope,
) -> Result<Vec<Bypass>, String> {
    let states = ["COMPLETED", "FAILED", "ERROR_THROWN", "TIMED_OUT"];
    let mut filter = json!({ "type": pause.job_type, "state": { "$in": states } });
    if let Some(tenant) = &pause.tenant {
        filter["tenantId"] = tenant.as_str().into();
    }
    let physical_tenant = &pause.physical_tenant;
    let jobs = connection.any_jobs(filter, JOBS_MAX).await?.items.into_iter();
    let bypasses = jobs.filter_map(|job| {
        Some(Bypass {
            created_at: job.created_at()?.millis(),
            // An operator can complete a job without activating it.
            worker: job.worker.filter(|name| !name.is_empty())?,
            tenant: job.tenant_id.unwrap_or_else(|| DEFAULT_TENANT.to_owned()),
            job_type: JobTypeName {
                job_type: job.job_type,
                physical_tenant: physical_tenant.clone(),
            },
        })
    });
    Ok(bypasses.collect())
}
