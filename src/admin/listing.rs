//! The job types of the fleet, each with its workers, rules and backlog.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::HttpRequest;
use actix_web::error::QueryPayloadError;
use actix_web::web::Query;
use serde::Deserialize;

use super::backlog::{Backlog, Count, State, TYPES_MAX, state_of};
use beegate_actors::gateway::{
    EffectFields, Gateway, JobTypeName, JobTypeReport, MemberOutcome, Report, Rule, RuleKind,
};
use beegate_metrics::{Exposition, Kind};
use beegate_model::{DEFAULT_PHYSICAL_TENANT, PHYSICAL_TENANT};
use beegate_request_log::iso_time;
use beegate_rest_model::admin::{JobType, Member, Reply, RuleReport};
use beegate_runtime::clock::wall;

/// Which gateways a request is about.
#[derive(Default, Deserialize, PartialEq)]
#[serde(rename_all = "snake_case")]
pub(super) enum Scope {
    #[default]
    Fleet,
    Local,
}

/// Whether a request that has only the parameter `scope` asks for the whole fleet.
pub(super) fn is_for_fleet(request: &HttpRequest) -> Result<bool, QueryPayloadError> {
    #[derive(Deserialize)]
    struct Scoped {
        #[serde(default)]
        scope: Scope,
    }
    Query::<Scoped>::from_query(request.query_string()).map(|query| query.scope == Scope::Fleet)
}

pub(super) struct Listing {
    pub(super) report: Report,
    /// How each gateway has responded.
    pub(super) gateways: Vec<Member>,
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

    /// A warning for a tenant that none of the type's workers and jobs is known to have.
    pub(super) fn tenant_warning(
        &self,
        name: &JobTypeName,
        tenant: &str,
        backlog: &Backlog,
    ) -> Option<String> {
        let mut known = backlog.count(name).tenants;
        let of_type = self.report.job_types.iter().filter(|report| report.name == *name);
        for worker in of_type.flat_map(|report| &report.workers) {
            known.extend(worker.clients.iter().flat_map(|it| it.client.tenants.iter().cloned()));
        }
        (!known.contains(tenant)).then(|| {
            format!(
                "the rule covers only the tenant '{tenant}', of which no worker or job is known{}",
                suggestion(tenant, known.iter().map(String::as_str))
            )
        })
    }
}

/// Like [`job_type_of`] for each report, with one pass over the rules.
pub(super) fn job_types_of(
    reports: impl IntoIterator<Item = JobTypeReport>,
    rules: &[Rule],
    backlog: &Backlog,
) -> Vec<JobType> {
    let mut by_type = BTreeMap::<_, Vec<Rule>>::new();
    for rule in rules {
        by_type.entry(name_of(rule)).or_default().push(rule.clone());
    }
    let job_type = |report: JobTypeReport| {
        let own = by_type.remove(&report.name).unwrap_or_default();
        let count = backlog.count(&report.name);
        job_type_of(report, &own, count)
    };
    reports.into_iter().map(job_type).collect()
}

pub(super) fn job_type_of(report: JobTypeReport, rules: &[Rule], count: Count) -> JobType {
    let rules: Vec<_> = rules.iter().filter(|rule| name_of(rule) == report.name).collect();
    let is_paused =
        rules.iter().any(|rule| rule.kind() == RuleKind::Pause && rule.scope.tenant.is_none());
    let is_failing = report
        .workers
        .iter()
        .flat_map(|worker| worker.recent_parts())
        .any(|jobs| jobs.is_failing());
    let state = match state_of(&report, &count, is_paused) {
        State::Paused => State::Paused,
        _ if report.held_ms().is_some() => State::Held,
        _ if is_failing => State::Failing,
        state => state,
    };
    JobType { state, rules: rules.into_iter().map(rule_report).collect(), backlog: count, report }
}

/// Exposes which types have the state `no_worker`, judging by this gateway's own `report`. Of too
/// many types, those come first, and then those with open jobs, which every gateway has.
pub(super) fn expose_unserved(report: Report, backlog: &Backlog, out: &mut Exposition) {
    let help = "Whether jobs wait that no worker of this gateway asks for.";
    out.family("beegate_job_type_without_worker", Kind::Gauge, help);
    let listing = Listing { report, gateways: Vec::new() }.with(backlog.types());
    let mut types = Vec::from_iter(listing.report.job_types.iter().map(|report| {
        let count = backlog.count(&report.name);
        (state_of(report, &count, false) == State::NoWorker, count.open > Some(0), &report.name)
    }));
    types.sort_by_key(|(is_unserved, has_jobs, _)| (!is_unserved, !has_jobs));
    for (is_unserved, _, JobTypeName { job_type, physical_tenant }) in
        types.into_iter().take(TYPES_MAX)
    {
        let mut labels = vec![("type", job_type.as_str())];
        labels.extend(
            (physical_tenant != DEFAULT_PHYSICAL_TENANT)
                .then_some((PHYSICAL_TENANT, &**physical_tenant)),
        );
        out.sample(&labels, u8::from(is_unserved));
    }
}

pub(super) fn type_name(job_type: &str, physical_tenant: Option<&str>) -> JobTypeName {
    let physical_tenant = physical_tenant.unwrap_or(DEFAULT_PHYSICAL_TENANT).to_owned();
    JobTypeName { job_type: job_type.to_owned(), physical_tenant }
}

pub(super) fn name_of(rule: &Rule) -> JobTypeName {
    type_name(&rule.scope.job_type, Some(&rule.scope.physical_tenant))
}

pub(super) fn rule_report(rule: &Rule) -> RuleReport {
    let word = |variant: serde_json::Value| variant.as_str().unwrap_or_default().to_owned();
    let EffectFields { jobs_per_second, concurrent, breaker, grace, timeouts } = rule.effect.into();
    RuleReport {
        name: name_of(rule),
        tenant: rule.scope.tenant.clone(),
        kind: word(serde_json::json!(rule.kind())),
        jobs_per_second,
        concurrent,
        timeouts,
        after: breaker.map(|breaker| breaker.after),
        rate: breaker.map(|breaker| breaker.rate),
        grace_ms: grace.map(|grace| grace.0),
        expires_at: rule.expires_at.map(iso_time),
        expires_in_ms: rule.expires_at.map(|at| (at - wall()).0.max(0)),
        source: word(serde_json::json!(rule.source)),
        gateway: rule.gateway.clone(),
        set_by: rule.set_by.clone(),
        reason: rule.reason.clone(),
        stored: rule.is_stored,
    }
}

pub(super) fn member(
    MemberOutcome { member_id, own, error, admin_url, .. }: MemberOutcome,
) -> Member {
    Member { member_id, own, reply: Reply::Report { responded: error.is_none(), admin_url }, error }
}

/// Whether each gateway has applied a change.
pub(super) fn confirmations(outcomes: Vec<MemberOutcome>) -> Vec<Member> {
    let entry = |MemberOutcome { member_id, own, error, .. }| Member {
        member_id,
        own,
        reply: Reply::Change { applied: error.is_none() },
        error,
    };
    outcomes.into_iter().map(entry).collect()
}

/// The end of a message about an unknown name: a question if it is close to a known one.
pub(super) fn suggestion<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let closest = beegate_model::text::similar(name, known.into_iter());
    closest.map(|other| format!("; did you mean '{other}'?")).unwrap_or_default()
}
