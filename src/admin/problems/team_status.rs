//! Reports the state of a client's job types and the likely cause, by the rules of the admin port.

use futures::FutureExt as _;
use futures::future::LocalBoxFuture;

use super::diagnosis::Diagnosis;
use super::facts::Facts;
use super::kinds::Kind;
use super::{jobs, team_view};
use crate::listing::{name_of, type_name};
use beegate_actors::gateway::{Effect, JobTypeReport, Rule};
use beegate_api::http::{JobStatusSource, Viewer};
use beegate_rest_model::admin::{JobType, State};
use beegate_rest_model::items::is_connector_type;
use beegate_rest_model::job_status::{JobTypeStatus, LikelyCause};
use beegate_rest_model::problems::{Problem, Severity};

impl JobStatusSource for Diagnosis {
    fn statuses<'a>(
        &'a self,
        job_types: Vec<String>,
        viewer: Viewer<'a>,
    ) -> LocalBoxFuture<'a, Vec<JobTypeStatus>> {
        statuses(self, job_types, viewer).boxed_local()
    }
}

async fn statuses(
    diagnosis: &Diagnosis,
    job_types: Vec<String>,
    viewer: Viewer<'_>,
) -> Vec<JobTypeStatus> {
    let Diagnosis { gateway, backlog, .. } = diagnosis;
    let (fleet, counts) = tokio::join!(
        gateway.workers().report_for_clients(|name| job_types.contains(&name.job_type)),
        backlog.count_for_tenant(viewer.physical_tenant, viewer.tenant, &job_types),
    );
    let rules = gateway.workers().rules();
    let problems = gateway.workers().problems().load();
    let facts = Facts {
        may_wait: gateway.config().workers.may_wait.clone(),
        without_job_counts: backlog.obstacle(),
        ..Facts::default()
    };
    let mut statuses = Vec::new();
    for (job_type, count) in job_types.iter().zip(counts) {
        let name = type_name(job_type, Some(viewer.physical_tenant));
        let report = fleet.job_types.iter().find(|report| report.name == name).cloned();
        let report = report.unwrap_or(JobTypeReport { name, ..JobTypeReport::default() });
        let limit = binding_limit(&report, &rules, viewer.tenant);
        let view = team_view::seen_by(viewer, report, &rules, count);
        let mut status = status(&view, limit, &facts);
        if fleet.truncated {
            doubt_absent_workers(&mut status);
        }
        status.likely_cause = outage(&problems).or(status.likely_cause);
        statuses.push(status);
    }
    statuses
}

pub(super) fn status(view: &JobType, limit: Option<String>, facts: &Facts) -> JobTypeStatus {
    let JobType { report, state, backlog, .. } = view;
    let likely_cause = jobs::likely_cause(view, facts).map(|finding| LikelyCause {
        kind: finding.kind.definition().name.to_owned(),
        severity: finding.severity,
        summary: finding.summary,
        evidence: finding.evidence,
        job_error: finding.job_error,
        next_step: finding.next_step.to_owned(),
    });
    JobTypeStatus {
        job_type: report.name.job_type.clone(),
        state: *state,
        reason: reason(view, limit.as_deref()),
        is_limited: limit.is_some(),
        is_served: !report.is_unserved(),
        connected_workers: report.workers.iter().filter(|worker| worker.connected).count(),
        open_jobs: backlog.current(),
        jobs_in_progress: report.jobs.in_progress,
        oldest_age_ms: backlog.current().and(backlog.oldest_age_ms),
        likely_cause,
    }
}

/// The limit that makes a tenant's jobs wait, in words. Other tenants may hold its slots.
fn binding_limit(report: &JobTypeReport, rules: &[Rule], tenant: &str) -> Option<String> {
    let covers = |rule: &&Rule| {
        name_of(rule) == report.name && rule.scope.tenant.as_ref().is_none_or(|it| it == tenant)
    };
    rules.iter().filter(covers).find_map(|rule| match rule.effect {
        Effect::Limit(rate) => Some(format!("{rate} per second")),
        Effect::Concurrency(most)
            if report.in_progress_of(rule.scope.tenant.as_deref()) >= u64::from(most) =>
        {
            Some(format!("{most} at a time"))
        }
        _ => None,
    })
}

fn reason(JobType { report, state, .. }: &JobType, limit: Option<&str>) -> String {
    let job_type = &report.name.job_type;
    let jobs = format!("jobs of type '{job_type}'");
    let is_connected = report.workers.iter().any(|worker| worker.connected);
    match (state, limit) {
        (State::Paused, _) => format!(
            "The job type '{job_type}' is paused, so no worker gets its jobs. \
             `beegate job-types resume` or the admin page ends a pause."
        ),
        _ if report.name.is_user_task() => {
            "These jobs are user tasks, which need no worker.".to_owned()
        }
        _ if report.is_unserved() && is_connector_type(job_type) => {
            format!("No connector runtime is asking beegate for {jobs}.")
        }
        _ if report.is_unserved() => format!("No worker is asking beegate for {jobs}. Start one."),
        (State::Held, _) => format!(
            "A circuit breaker has been holding the retries of failing {jobs} for {} s. \
             They continue when a job of their task is completed.",
            report.held_ms().unwrap_or(0) / 1_000
        ),
        (_, Some(limit)) => format!("A rule limits {jobs} to {limit}."),
        (State::Failing, _) => format!("A worker fails many {jobs}."),
        (State::Stalled, _) if is_connected => {
            format!("A worker is connected, but no {jobs} were finished in the last minute.")
        }
        _ if is_connected => format!("A worker is connected for {jobs}."),
        _ if report.jobs.in_progress > 0 => format!(
            "No worker is asking for more {jobs}. Those that took some are busy, or have stopped."
        ),
        _ if report.was_just_asked_for() => {
            format!("A worker for {jobs} was connected a few seconds ago.")
        }
        _ => format!("No worker is asking beegate for {jobs}, but one has just been finished."),
    }
}

/// Only a report from every gateway can show that no worker asks.
fn doubt_absent_workers(status: &mut JobTypeStatus) {
    let is_explained = matches!(status.state, State::Paused | State::Held | State::Failing);
    if status.connected_workers == 0 && status.has_obstacle() && !is_explained {
        status.state = State::Unknown;
        status.likely_cause = None;
        status.reason = format!(
            "No worker is known to ask for jobs of type '{}', but not every gateway has reported \
             all its workers.",
            status.job_type
        );
    }
}

/// A problem that stops all jobs. Its evidence names brokers, so a client learns only its kind.
pub(super) fn outage(problems: &[Problem]) -> Option<LikelyCause> {
    let stops_jobs = |problem: &&Problem| {
        let mut kinds = Kind::ALL.iter();
        problem.severity != Severity::Notice
            && kinds.any(|kind| kind.is_of(problem) && kind.hides(Kind::JobsStalled))
    };
    let problem = problems.iter().find(stops_jobs)?;
    Some(LikelyCause {
        kind: problem.kind.clone(),
        severity: problem.severity,
        summary: "The cluster has an outage".to_owned(),
        evidence: format!("It began at {}.", problem.since),
        job_error: None,
        next_step: "Tell the gateway's operators. `beegate doctor` shows them the details."
            .to_owned(),
    })
}
