//! `POST /v2/job-types/status`: why the jobs of a type wait. Only gateways know the job rules and
//! the workers. The response names no worker and no operator, because every caller may ask.
//!
//! | `state` | meaning |
//! |---|---|
//! | `PAUSED` | the type is paused for this tenant |
//! | `NO_WORKER` | no worker of this tenant has a job, or has asked for one in the last 10 s |
//! | `HELD` | a circuit breaker of this tenant is open |
//! | `LIMITED` | the type has a rate, or has reached its limit on jobs in progress |
//! | `BUSY` | workers have jobs, and none asks for more. They may also have stopped |
//! | `READY` | a worker is connected, or was in the last 10 s |
//! | `UNKNOWN` | a gateway of the fleet has not reported all its workers |

use super::super::problem::Problem;
use crate::call::Caller;
use beegate_actors::gateway::{Effect, Gateway, JobTypeName, JobTypeReport, Rule, RuleKind};
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::items::{Items, is_connector_type};
use beegate_rest_model::tree::{JobTypeStatus, JobTypes, Supply as State};

/// Maximum number of types in a request.
const TYPES_MAX: usize = 200;

pub(in crate::http) async fn status(
    gateway: &Gateway,
    caller: &Caller,
    body: &[u8],
) -> Result<Items<JobTypeStatus>, Problem> {
    let JobTypes { job_types, tenant_id } = serde_json::from_slice(body)
        .map_err(|error| Problem::bad_request(format!("Failed to read request: {error}")))?;
    if job_types.len() > TYPES_MAX {
        return Err(Problem::bad_request(format!("There are more than {TYPES_MAX} job types")));
    }
    let tenant = tenant_id.unwrap_or_else(|| DEFAULT_TENANT.to_owned());
    let tenant = caller.own_tenant("Get Job Type Status", &tenant)?;
    let fleet = gateway.workers().report_for_clients(|it| job_types.contains(&it.job_type)).await;
    let rules = gateway.workers().rules();
    let status = |job_type: String| {
        let name = JobTypeName { job_type, physical_tenant: gateway.physical_tenant().to_string() };
        let unknown = JobTypeReport { name, ..JobTypeReport::default() };
        let report = fleet.job_types.iter().find(|it| it.name == unknown.name).unwrap_or(&unknown);
        let (state, reason) = match judge(report, &rules, &tenant) {
            // Both say that no worker asks, which only a complete report can show.
            (State::NoWorker | State::Busy, _) if fleet.truncated => {
                let reason = format!(
                    "No worker is known to ask for jobs of type '{}', but not every gateway has \
                     reported all its workers.",
                    unknown.name.job_type
                );
                (State::Unknown, reason)
            }
            judged => judged,
        };
        JobTypeStatus { job_type: unknown.name.job_type, state, reason }
    };
    Ok(Items { items: job_types.into_iter().map(status).collect() })
}

fn judge(report: &JobTypeReport, rules: &[Rule], tenant: &str) -> (State, String) {
    let JobTypeName { job_type, physical_tenant } = &report.name;
    let mut rules =
        rules.iter().filter(|rule| rule.scope.covers(physical_tenant, job_type, tenant));
    if rules.clone().any(|rule| rule.kind() == RuleKind::Pause) {
        let reason = format!(
            "The job type '{job_type}' is paused, so no worker gets its jobs. \
             `beegate job-types resume` or the admin page ends a pause."
        );
        return (State::Paused, reason);
    }
    if report.name.is_user_task() {
        return (State::Ready, "These jobs are user tasks, which need no worker.".to_owned());
    }
    let jobs = format!("jobs of type '{job_type}'");
    // A client that lists no tenants gets the jobs of those that are assigned to it.
    let mut clients = report.workers.iter().flat_map(|worker| &worker.clients).filter(|it| {
        it.client.tenants.is_empty() || it.client.tenants.iter().any(|known| known == tenant)
    });
    if report.is_unserved() || clients.clone().next().is_none() {
        let reason = match is_connector_type(job_type) {
            true => format!("No connector runtime is asking beegate for {jobs}."),
            false => format!("No worker is asking beegate for {jobs}. Start one."),
        };
        return (State::NoWorker, reason);
    }
    if let Some(open_ms) = report.breaker_open_ms.get(tenant) {
        let reason = format!(
            "A circuit breaker has been holding the retries of failing {jobs} for {} s. \
             They continue when a job of their task is completed.",
            open_ms / 1_000
        );
        return (State::Held, reason);
    }
    let in_progress = report.jobs.in_progress;
    let limit = rules.find_map(|rule| match rule.effect {
        Effect::Limit(rate) => Some(format!("{rate} per second")),
        Effect::Concurrency(most) if in_progress >= u64::from(most) => {
            Some(format!("{most} at a time"))
        }
        _ => None,
    });
    if let Some(limit) = limit {
        (State::Limited, format!("A rule limits {jobs} to {limit}."))
    } else if clients.any(|client| client.open_calls > 0) {
        (State::Ready, format!("A worker is connected for {jobs}."))
    } else if in_progress > 0 {
        let reason = format!(
            "No worker is asking for more {jobs}. Those that took some are busy, or have stopped."
        );
        (State::Busy, reason)
    } else {
        (State::Ready, format!("A worker for {jobs} was connected a few seconds ago."))
    }
}
