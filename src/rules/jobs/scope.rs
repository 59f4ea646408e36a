//! The jobs that a job rule or a circuit breaker covers.

use serde::{Deserialize, Serialize};

/// The jobs that a rule covers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Scope {
    /// Their physical tenant.
    pub physical_tenant: String,
    /// Their type.
    pub job_type: String,
    /// Their tenant; `None` covers all tenants together.
    pub tenant: Option<String>,
}

impl Scope {
    /// Whether it includes such a job.
    pub fn covers(&self, physical_tenant: &str, job_type: &str, tenant: &str) -> bool {
        self.physical_tenant == physical_tenant
            && self.job_type == job_type
            && self.tenant.as_deref().is_none_or(|only| only == tenant)
    }
}
