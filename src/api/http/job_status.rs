//! How the REST frontend asks for the status of job types, which the admin crate knows.

use std::fmt::Debug;

use futures::future::LocalBoxFuture;

use beegate_rest_model::job_status::JobTypeStatus;

/// Knows the state of job types, and the likely cause of their problems.
pub trait JobStatusSource: Debug + Send + Sync {
    /// The status of each type, without anything that the viewer may not know.
    fn statuses<'a>(
        &'a self,
        job_types: Vec<String>,
        viewer: Viewer<'a>,
    ) -> LocalBoxFuture<'a, Vec<JobTypeStatus>>;
}

/// A caller that asks about the jobs of one tenant.
#[derive(Clone, Copy)]
pub struct Viewer<'a> {
    /// Its name; `None` if it is anonymous.
    pub name: Option<&'a str>,
    /// The physical tenant that it calls.
    pub physical_tenant: &'a str,
    /// The tenant that it asks about.
    pub tenant: &'a str,
    /// Whether tenants other than the default one exist.
    pub has_multi_tenancy: bool,
    /// Whether it may work on a job type, for a tenant.
    pub may_work: &'a dyn Fn(&str, &str) -> bool,
}

impl Debug for Viewer<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Viewer").field("tenant", &self.tenant).finish_non_exhaustive()
    }
}
