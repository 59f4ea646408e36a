//! `POST /v2/job-types/status`: why the jobs of a type wait. This decides what a caller may ask
//! about. The diagnosis of the admin port supplies the status.

use std::collections::BTreeSet;

use super::super::exchange::Exchange;
use super::super::job_status::Viewer;
use super::super::problem::Problem;
use crate::call::access;
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::items::Items;
use beegate_rest_model::job_status::{JobTypeStatus, JobTypes};

/// Maximum number of types in a request.
const TYPES_MAX: usize = 200;

/// Leaves out repeated types, and those that the caller may not work on.
pub(in crate::http) async fn status(
    exchange: &Exchange<'_>,
    body: &[u8],
) -> Result<Items<JobTypeStatus>, Problem> {
    let JobTypes { mut job_types, tenant_id } = serde_json::from_slice(body)
        .map_err(|error| Problem::bad_request(format!("Failed to read request: {error}")))?;
    if job_types.len() > TYPES_MAX {
        return Err(Problem::bad_request(format!("There are more than {TYPES_MAX} job types")));
    }
    let caller = exchange.caller();
    let tenant = tenant_id.unwrap_or_else(|| DEFAULT_TENANT.to_owned());
    let tenant = caller.own_tenant("Get Job Type Status", &tenant)?;
    let mut seen = BTreeSet::new();
    job_types.retain(|job_type| {
        seen.insert(job_type.clone())
            && access::may_work(exchange.gateway(), caller, job_type, &tenant)
    });
    let viewer = Viewer {
        name: caller.name().map(|name| &**name),
        physical_tenant: exchange.gateway().physical_tenant(),
        tenant: &tenant,
        has_multi_tenancy: caller.has_multi_tenancy(),
    };
    Ok(Items { items: exchange.frontend.job_status.statuses(job_types, viewer).await })
}
