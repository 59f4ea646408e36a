//! The job types of the fleet, each with its workers, rules and backlog.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Value, json};

use super::backlog::{Backlog, Count, State};
use beegate_actors::gateway::{
    Gateway, JobTypeName, JobTypeReport, MemberOutcome, Report, Rule, RuleKind,
};
use beegate_model::DEFAULT_GROUP;
use beegate_request_log::iso_time;
use beegate_runtime::clock::wall;

#[derive(Serialize)]
pub(super) struct JobType {
    #[serde(flatten)]
    pub(super) report: JobTypeReport,
    pub(super) state: State,
    pub(super) backlog: Count,
    pub(super) rules: Vec<Value>,
}

pub(super) struct Listing {
    pub(super) report: Report,
    /// The gateways that were asked.
    pub(super) gateways: Vec<Value>,
}

impl Listing {
    /// Asks the fleet, or only this gateway, and the job search at the same time. It has the types
    /// that workers, brokers or the search know.
    pub(super) async fn read(gateway: &Gateway, backlog: &Backlog, whole_fleet: bool) -> Self {
        let physical_tenants = gateway.physical_tenants();
        let ((report, outcomes), ()) = tokio::join!(
            gateway.workers().report(whole_fleet),
            backlog.refresh(physical_tenants.iter().map(|name| &**name)),
        );
        Self { report, gateways: outcomes.into_iter().map(member).collect() }.with(backlog.types())
    }

    /// Adds the types that are not listed yet.
    pub(super) fn with(self, names: impl IntoIterator<Item = JobTypeName>) -> Self {
        let empty = |name| JobTypeReport { name, ..JobTypeReport::default() };
        let added = Report { job_types: names.into_iter().map(empty).collect(), truncated: false };
        Self { report: Report::merge([self.report, added]), ..self }
    }

    /// A warning for a type that is not listed, because its name may be misspelled.
    pub(super) fn warning(&self, name: &JobTypeName) -> Option<String> {
        let names = self.report.job_types.iter().map(|report| &report.name);
        let known: BTreeSet<&str> = names
            .filter(|known| known.physical_tenant == name.physical_tenant)
            .map(|known| known.job_type.as_str())
            .collect();
        let job_type = name.job_type.as_str();
        (!known.contains(job_type)).then(|| {
            format!(
                "no worker or job of the type '{job_type}' is known{}",
                suggestion(job_type, known)
            )
        })
    }
}

impl JobType {
    pub(super) fn new(report: JobTypeReport, rules: &[Rule], backlog: &Backlog) -> Self {
        let rules: Vec<_> = rules.iter().filter(|rule| name_of(rule) == report.name).collect();
        let is_paused =
            rules.iter().any(|rule| rule.kind() == RuleKind::Pause && rule.scope.tenant.is_none());
        let count = backlog.count(&report.name);
        Self {
            state: State::of(&report, &count, is_paused),
            rules: rules.into_iter().map(rule_json).collect(),
            backlog: count,
            report,
        }
    }
}

pub(super) fn type_name(job_type: &str, physical_tenant: Option<&str>) -> JobTypeName {
    let physical_tenant = physical_tenant.unwrap_or(DEFAULT_GROUP).to_owned();
    JobTypeName { job_type: job_type.to_owned(), physical_tenant }
}

pub(super) fn name_of(rule: &Rule) -> JobTypeName {
    type_name(&rule.scope.job_type, Some(&rule.scope.physical_tenant))
}

pub(super) fn rule_json(rule: &Rule) -> Value {
    let mut value = json!(rule);
    value["kind"] = json!(rule.kind());
    value["expires_at"] = json!(rule.expires_at.map(iso_time));
    value["expires_in_ms"] = json!(rule.expires_at.map(|at| (at - wall()).0.max(0)));
    value
}

fn member(MemberOutcome { member_id, own, error, admin_url }: MemberOutcome) -> Value {
    json!({
        "member_id": member_id,
        "own": own,
        "responded": error.is_none(),
        "error": error,
        "admin_url": admin_url,
    })
}

/// Whether each gateway has applied a change.
pub(super) fn confirmations(outcomes: Vec<MemberOutcome>) -> Vec<Value> {
    let entry = |MemberOutcome { member_id, own, error, .. }| json!({ "member_id": member_id, "own": own, "applied": error.is_none(), "error": error });
    outcomes.into_iter().map(entry).collect()
}

/// The end of a message about an unknown name: a question if it is close to a known one.
pub(super) fn suggestion<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let closest = beegate_model::text::similar(name, known.into_iter());
    closest.map(|other| format!("; did you mean '{other}'?")).unwrap_or_default()
}
