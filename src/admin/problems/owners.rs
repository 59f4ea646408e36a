//! Finds the tenants that a problem of jobs concerns, so that its alert reaches no other.

use std::collections::BTreeSet;

use super::facts::{Facts, Finding};
use super::kinds::Kind;
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::admin::JobType;
use beegate_rest_model::problems::Severity;
use beegate_rest_model::workers::WorkerReport;

/// Empty if they are unknown.
pub(super) fn tenants(finding: &Finding, job_type: &JobType, facts: &Facts) -> BTreeSet<String> {
    let JobType { report, backlog, rules, .. } = job_type;
    let of_workers = |is_affected: fn(&WorkerReport) -> bool| -> BTreeSet<String> {
        let workers = report.workers.iter().filter(|worker| is_affected(worker));
        let clients = workers.flat_map(|worker| &worker.clients);
        clients.flat_map(|report| report.client.tenants.clone()).collect()
    };
    let mut tenants = match finding.kind {
        Kind::JobsFailing => {
            let failing = failing_tenants(&report.workers, finding.severity);
            if failing.is_empty() { of_workers(|it| it.last_minute.is_failing()) } else { failing }
        }
        Kind::JobsTimingOut => {
            let many = of_workers(|worker| worker.last_minute.is_timing_out());
            if many.is_empty() { of_workers(|it| !it.timeouts_ms_ago.is_empty()) } else { many }
        }
        Kind::SlotsHeld => of_workers(|worker| worker.jobs.in_progress > 0),
        Kind::BreakerOpen => report.breaker_open_ms.keys().cloned().collect(),
        Kind::JobsRetrying => {
            let lasting = report.retrying.iter().filter(|task| task.longest_ms * 2 > finding.age.0);
            lasting.map(|task| task.tenant.clone()).collect()
        }
        Kind::Paused | Kind::RuleUnused => {
            rules.iter().filter_map(|rule| rule.tenant.clone()).collect()
        }
        _ if backlog.tenants.is_empty() => of_workers(|_| true),
        _ => backlog.tenants.clone(),
    };
    if tenants.is_empty() && !facts.has_multi_tenancy {
        tenants.insert(DEFAULT_TENANT.to_owned());
    }
    tenants
}

/// The tenants whose failures alone are a problem of this severity.
fn failing_tenants(workers: &[WorkerReport], severity: Severity) -> BTreeSet<String> {
    let mut tenants = BTreeSet::new();
    for WorkerReport { last_minute, .. } in workers {
        for tenant in last_minute.tenants.keys() {
            let jobs = last_minute.for_tenant(tenant);
            if jobs.causes_incidents() || (severity != Severity::Critical && jobs.is_failing()) {
                tenants.insert(tenant.clone());
            }
        }
    }
    tenants
}
