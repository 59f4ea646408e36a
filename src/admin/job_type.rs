//! `GET /job-types/{type}`: the backlog of one job type.
//!
//! The admin port adds what the fleet knows about the type. The monitoring port serves only the
//! count, so that an autoscaler needs no access to the rules.

use actix_web::http::{Method, StatusCode};
use actix_web::web::Query;
use actix_web::{HttpRequest, HttpResponse};
use serde::{Deserialize, Serialize};

use super::backlog::{Backlog, Count, State};
use super::listing::{Listing, job_type_of, type_name};
use super::responses::{bad_request, json, problem, reads, wrong_method};
use beegate_actors::gateway::{Gateway, JobTypeName, JobTypeReport};
use beegate_config::JobRule;
use beegate_rest_model::admin::{JobType, Member, RuleReport};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    physical_tenant: Option<String>,
}

#[derive(Serialize)]
struct Counted {
    #[serde(flatten)]
    name: JobTypeName,
    #[serde(flatten)]
    count: Count,
}

#[derive(Serialize)]
struct Details {
    #[serde(flatten)]
    counted: Counted,
    in_progress: u64,
    state: State,
    rules: Vec<RuleReport>,
    gateways: Vec<Member>,
    warning: Option<String>,
}

/// The type that a request names, with its physical tenant.
fn requested(
    request: &HttpRequest,
    gateway: &Gateway,
    job_type: &str,
) -> Result<JobTypeName, String> {
    let Query(Parameters { physical_tenant }) =
        Query::from_query(request.query_string()).map_err(|error| error.to_string())?;
    let name = type_name(job_type, physical_tenant.as_deref());
    JobRule { job_type: job_type.to_owned(), physical_tenant, ..JobRule::default() }.check()?;
    if !gateway.physical_tenants().iter().any(|known| **known == name.physical_tenant) {
        return Err(format!("the physical tenant '{}' is unknown", name.physical_tenant));
    }
    Ok(name)
}

/// The response of the admin port.
pub(super) async fn details(
    request: &HttpRequest,
    gateway: &Gateway,
    backlog: &Backlog,
    job_type: &str,
) -> HttpResponse {
    if !reads(request) {
        return wrong_method(request, Method::GET);
    }
    let name = match requested(request, gateway, job_type) {
        Ok(name) => name,
        Err(detail) => return bad_request(request, &detail),
    };
    let listing = Listing::read(gateway, backlog, true).await;
    let warning = listing.warning(&name);
    let report = listing.report.job_types.into_iter().find(|report| report.name == name);
    let report = report.unwrap_or(JobTypeReport { name, ..JobTypeReport::default() });
    let count = backlog.count(&report.name);
    let JobType { report, state, backlog: count, rules } =
        job_type_of(report, &gateway.workers().rules(), count);
    let count =
        if backlog.omits(&report.name) { backlog.count_alone(&report.name).await } else { count };
    json(&Details {
        counted: Counted { name: report.name, count },
        in_progress: report.jobs.in_progress,
        state,
        rules,
        gateways: listing.gateways,
        warning,
    })
}

/// The response of the monitoring port. Without a current count it fails, because an autoscaler
/// would act on any number.
pub(super) async fn count(
    request: &HttpRequest,
    gateway: &Gateway,
    backlog: &Backlog,
    job_type: &str,
) -> HttpResponse {
    let name = match requested(request, gateway, job_type) {
        Ok(name) => name,
        Err(detail) => return bad_request(request, &detail),
    };
    let count = backlog.count_alone(&name).await;
    match count.error {
        Some(detail) => {
            problem(request.path(), StatusCode::SERVICE_UNAVAILABLE, "Service Unavailable", detail)
        }
        None => json(&Counted { name, count }),
    }
}
