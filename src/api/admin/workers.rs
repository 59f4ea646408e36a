//! `/workers`: the job types of the fleet with their workers and rules.

use actix_web::http::StatusCode;
use actix_web::web::Query;
use actix_web::{HttpRequest, HttpResponse};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::job_types::rule_json;
use super::responses::{json as json_response, problem};
use beegate_actors::gateway::{
    Gateway, JobTypeName, JobTypeReport, MemberOutcome, Report, Rule, WORKER_LIMITS,
};

#[derive(Default, Deserialize, PartialEq)]
#[serde(rename_all = "snake_case")]
enum Scope {
    #[default]
    Fleet,
    Local,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    job_type: Option<String>,
    #[serde(default)]
    scope: Scope,
}

#[derive(Serialize)]
struct JobType {
    #[serde(flatten)]
    report: JobTypeReport,
    rules: Vec<serde_json::Value>,
}

fn name(rule: &Rule) -> JobTypeName {
    let (job_type, physical_tenant) = (&rule.scope.job_type, &rule.scope.physical_tenant);
    JobTypeName { job_type: job_type.clone(), physical_tenant: physical_tenant.clone() }
}

fn member(MemberOutcome { member_id, own, error, admin_url }: MemberOutcome) -> serde_json::Value {
    json!({
        "member_id": member_id,
        "own": own,
        "responded": error.is_none(),
        "error": error,
        "admin_url": admin_url,
    })
}

/// Responds within the timeout of the requests to other gateways.
pub(super) async fn all(request: &HttpRequest, gateway: &Gateway) -> HttpResponse {
    let Parameters { job_type, scope } = match Query::from_query(request.query_string()) {
        Ok(Query(parameters)) => parameters,
        Err(error) => {
            return problem(
                request.path(),
                StatusCode::BAD_REQUEST,
                "Bad Request",
                error.to_string(),
            );
        }
    };
    let (report, outcomes) = gateway.workers().report(scope == Scope::Fleet).await;
    let rules = gateway.workers().rules();
    // A job type with a rule is listed even if nothing else is known about it.
    let ruled = rules.iter().map(|rule| JobTypeReport { name: name(rule), ..Default::default() });
    let report = Report::merge([report, Report { job_types: ruled.collect(), truncated: false }]);
    let with_rules = |report: JobTypeReport| {
        let JobTypeName { job_type, physical_tenant } = &report.name;
        let own = rules.iter().filter(|Rule { scope, .. }| {
            scope.job_type == *job_type && scope.physical_tenant == *physical_tenant
        });
        JobType { rules: own.map(rule_json).collect(), report }
    };
    let wanted = |one: &JobTypeReport| job_type.as_ref().is_none_or(|it| *it == one.name.job_type);
    let job_types: Vec<_> = report.job_types.into_iter().filter(wanted).map(with_rules).collect();
    json_response(&json!({
        "job_types": job_types,
        "gateways": outcomes.into_iter().map(member).collect::<Vec<_>>(),
        "truncated": report.truncated,
        "limits": WORKER_LIMITS,
    }))
}
