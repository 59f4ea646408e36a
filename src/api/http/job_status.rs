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
#[derive(Clone, Copy, Debug)]
pub struct Viewer<'a> {
    /// Its name; `None` if it is anonymous.
    pub name: Option<&'a str>,
    /// The physical tenant that it calls.
    pub physical_tenant: &'a str,
    /// The tenant that it asks about.
    pub tenant: &'a str,
    /// Whether tenants other than the default one exist.
    pub has_multi_tenancy: bool,
}
