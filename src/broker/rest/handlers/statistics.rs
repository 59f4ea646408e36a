//! Statistics of processes, incidents, jobs and usage.

use rusqlite::Connection;
use serde_json::{Map, Value as Json};

use crate::rest::call::Call;
use crate::rest::entity::Entity;
use crate::rest::request::{ApiResponse, ApiResult};
use crate::search::job_statistics::{self, Grouping, window};
use crate::search::paging::{self, Rows};
use crate::search::query::Invalid;
use crate::search::tables::PROCESS_INSTANCES;
use crate::search::{filter, statistics, waits};

/// Searches computed rows. `rows` removes the fields that it applies from the filter, and the others
/// apply to its result.
fn search(
    database: &Connection,
    call: &Call,
    rows: impl FnOnce(&mut Map<String, Json>) -> Result<Rows<'static>, Invalid>,
) -> ApiResult {
    let mut request = paging::request(&call.request.body)?;
    let rows = rows(request.filter.get_or_insert_default())?;
    Ok(ApiResponse::Json(paging::search(database, request, rows, false)?))
}

/// The active instances of each process.
pub fn by_process(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |_| Ok(statistics::by_process()))
}

/// The active instances of each version of a process.
pub fn by_version(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |filter| {
        filter::required(filter, "processDefinitionId")?;
        Ok(statistics::by_version())
    })
}

/// The message subscriptions of each version of a process.
pub fn subscriptions(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |filter| statistics::by_subscriptions(&std::mem::take(filter)))
}

/// The instances that each error blocks.
pub fn by_error(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |_| Ok(statistics::by_error()))
}

/// The instances of each version of a process that one error blocks.
pub fn of_error(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, statistics::of_error)
}

/// The instances of each element of a process.
pub fn definition_elements(database: &Connection, call: &Call) -> ApiResult {
    let definition = call.key()?;
    let filter = paging::request(&call.request.body)?.filter.unwrap_or_default();
    Ok(ApiResponse::Json(statistics::elements_of(database, definition, &filter)?))
}

/// The instances of each element in a process instance.
pub fn instance_elements(database: &Connection, call: &Call) -> ApiResult {
    Ok(ApiResponse::Json(statistics::elements(database, call.key()?)?))
}

/// The waiting instances of each element in a process instance.
pub fn wait_states(database: &Connection, call: &Call) -> ApiResult {
    Entity::of(&PROCESS_INSTANCES, call)?.read(database)?;
    Ok(ApiResponse::Json(waits::counts(database, call.key()?)?))
}

/// The totals of all jobs, or of one type.
pub fn all_jobs(database: &Connection, Call { request, .. }: &Call) -> ApiResult {
    let range = window(|name| request.parameter(name), ["from", "to"])?;
    Ok(ApiResponse::Json(job_statistics::all(database, range, request.parameter("jobType"))?))
}

/// The jobs of each type.
pub fn jobs_by_type(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |filter| job_statistics::rows(Grouping::Type, filter))
}

/// The jobs of each worker.
pub fn jobs_by_worker(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |filter| job_statistics::rows(Grouping::Worker, filter))
}

/// The jobs of each interval.
pub fn jobs_by_time(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |filter| job_statistics::rows(Grouping::Time, filter))
}

/// The errors of jobs.
pub fn jobs_by_error(database: &Connection, call: &Call) -> ApiResult {
    search(database, call, |filter| job_statistics::rows(Grouping::Error, filter))
}

/// Usage metrics.
pub fn usage(database: &Connection, Call { request, .. }: &Call) -> ApiResult {
    let range = window(|name| request.parameter(name), ["startTime", "endTime"])?;
    let with_tenants = request.flag("withTenants") == Some(true);
    let usage = statistics::usage(database, range, request.parameter("tenantId"), with_tenants)?;
    Ok(ApiResponse::Json(usage))
}
