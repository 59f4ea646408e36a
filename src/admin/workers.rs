//! `/workers`: lists the job types of the fleet with their workers, and disconnects a worker.
//! `/problems` takes the same parameters.

use actix_web::http::{Method, StatusCode};
use actix_web::web::Query;
use actix_web::{HttpRequest, HttpResponse};
use serde::{Deserialize, Serialize};

use super::audit;
use super::backlog::Backlog;
use super::listing::{Listing, Scope, confirmations, job_types_of, name_of, suggestion};
use super::problems::Diagnosis;
use super::responses::{bad_request, json as json_response, problem, wrong_method};
use beegate_actors::gateway::{Gateway, WORKER_LIMITS};
use beegate_request_log::{Operation, Status};
use beegate_rest_model::admin::{Disconnection, JobType, State, Workers};

/// How disconnecting a worker appears in the request and audit logs.
const DISCONNECT: Operation = Operation::of_operator("DELETE", "/workers/{name}");

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    job_type: Option<String>,
    #[serde(default)]
    scope: Scope,
    /// The most workers to list.
    limit: Option<usize>,
    /// Under a limit, the names that contain this come first.
    #[serde(default)]
    prefer: String,
}

impl Parameters {
    fn selects(&self, job_type: &str) -> bool {
        self.job_type.as_ref().is_none_or(|selected| selected == job_type)
    }
}

/// The workers of a job type that a limit has left out.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
struct Unlisted {
    workers: usize,
    connected: usize,
}

#[derive(Serialize)]
struct LimitedWorkers {
    #[serde(flatten)]
    listed: Workers,
    /// In the order of the job types.
    unlisted: Vec<Unlisted>,
}

/// Keeps `limit` workers: first those with a preferred name or type, then those of types in trouble.
fn keep_workers(job_types: &mut [JobType], limit: usize, prefer: &str) -> Vec<Unlisted> {
    let prefer = prefer.to_lowercase();
    let matches = |name: &str| name.to_lowercase().contains(&prefer);
    let mut ranked = Vec::new();
    for (index, JobType { report, state, .. }) in job_types.iter_mut().enumerate() {
        let is_fine =
            !matches!(state, State::Held | State::Failing | State::NoWorker | State::Stalled);
        for worker in report.workers.drain(..) {
            let is_other = !matches(&report.name.job_type) && !matches(&worker.name);
            ranked.push(((is_other, is_fine), index, worker));
        }
    }
    ranked.sort_by_key(|(rank, ..)| *rank);
    let mut unlisted = vec![Unlisted::default(); job_types.len()];
    for (place, (_, index, worker)) in ranked.into_iter().enumerate() {
        if place < limit {
            job_types[index].report.workers.push(worker);
        } else {
            unlisted[index].workers += 1;
            unlisted[index].connected += usize::from(worker.connected);
        }
    }
    unlisted
}

/// Responds within the timeout of the requests to other gateways.
pub(super) async fn all(
    request: &HttpRequest,
    gateway: &Gateway,
    backlog: &Backlog,
) -> HttpResponse {
    let parameters = match Query::<Parameters>::from_query(request.query_string()) {
        Ok(Query(parameters)) => parameters,
        Err(error) => return bad_request(request, &error),
    };
    let listing = Listing::read(gateway, backlog, parameters.scope == Scope::Fleet).await;
    let rules = gateway.workers().rules();
    // A job type with a rule is listed even if nothing else is known about it.
    let Listing { report, gateways } = listing.with(rules.iter().map(name_of));
    let selected =
        report.job_types.into_iter().filter(|report| parameters.selects(&report.name.job_type));
    let mut listed = Workers {
        job_types: job_types_of(selected, &rules, backlog),
        gateways,
        truncated: report.truncated,
        limits: WORKER_LIMITS,
    };
    let Some(limit) = parameters.limit else { return json_response(&listed) };
    let unlisted = keep_workers(&mut listed.job_types, limit, &parameters.prefer);
    json_response(&LimitedWorkers { listed, unlisted })
}

/// With a job type, it leaves out only the problems of other types: the rest may be the cause.
pub(super) async fn problems(request: &HttpRequest, diagnosis: &Diagnosis) -> HttpResponse {
    let parameters = match Query::<Parameters>::from_query(request.query_string()) {
        Ok(Query(parameters)) => parameters,
        Err(error) => return bad_request(request, &error),
    };
    let whole_fleet = parameters.scope == Scope::Fleet;
    json_response(&diagnosis.problems(whole_fleet, |name| parameters.selects(name)).await)
}

/// `DELETE /workers/{name}`.
pub(super) async fn delete(request: &HttpRequest, gateway: &Gateway, name: &str) -> HttpResponse {
    if request.method() != Method::DELETE {
        return wrong_method(request, Method::DELETE);
    }
    let mut entry = audit::begin(request, gateway, DISCONNECT, None);
    entry.note().name("worker", name);
    let response = match Query::from_query(request.query_string()) {
        Ok(Query(parameters)) => disconnect(request, gateway, name.to_owned(), parameters).await,
        Err(error) => bad_request(request, &error),
    };
    entry.end(Status::Http(response.status().as_u16()));
    response
}

/// Responds with 202, because the admin port does not wait for the sessions.
async fn disconnect(
    request: &HttpRequest,
    gateway: &Gateway,
    name: String,
    parameters: Parameters,
) -> HttpResponse {
    let whole_fleet = parameters.scope == Scope::Fleet;
    let (report, outcomes) = gateway.workers().report(whole_fleet).await;
    let selected =
        report.job_types.iter().filter(|report| parameters.selects(&report.name.job_type));
    let workers: Vec<_> = selected.flat_map(|report| &report.workers).collect();
    let named: Vec<_> = workers.iter().filter(|worker| worker.name == name).collect();
    let mut asked = outcomes.iter().filter(|outcome| !outcome.is_absent);
    let is_complete = !report.truncated && asked.all(|outcome| outcome.error.is_none());
    if named.is_empty() && is_complete {
        let similar = suggestion(&name, workers.iter().map(|worker| worker.name.as_str()));
        let of_type =
            parameters.job_type.as_ref().map(|job_type| format!(" of the type '{job_type}'"));
        let detail =
            format!("no worker{} has the name '{name}'{similar}", of_type.unwrap_or_default());
        return problem(request.path(), StatusCode::NOT_FOUND, "Not Found", detail);
    }
    let clients = named.iter().flat_map(|worker| &worker.clients);
    let open_calls: usize = clients.map(|client| client.open_calls).sum();
    let outcomes = gateway.workers().disconnect(&name, parameters.job_type, whole_fleet).await;
    let gateways = confirmations(outcomes);
    HttpResponse::Accepted().json(Disconnection { worker: name, open_calls, gateways })
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_rest_model::workers::WorkerReport;

    #[test]
    fn a_limit_keeps_preferred_workers_and_those_in_trouble_and_counts_the_others() {
        let mut types = [(State::Paused, ["a", "Pod-7"]), (State::Failing, ["c", "d"])].map(
            |(state, names)| {
                let mut job_type = JobType { state, ..JobType::default() };
                let worker = |name: &str| WorkerReport {
                    name: name.into(),
                    connected: name == "a",
                    ..Default::default()
                };
                job_type.report.workers = names.map(worker).into();
                job_type
            },
        );
        let unlisted = keep_workers(&mut types, 2, "pod");
        assert_eq!(unlisted, [1, 0].map(|connected| Unlisted { workers: 1, connected }));
        let workers = types.iter().flat_map(|job_type| &job_type.report.workers);
        assert_eq!(workers.map(|worker| &worker.name).collect::<Vec<_>>(), ["Pod-7", "c"]);
    }
}
