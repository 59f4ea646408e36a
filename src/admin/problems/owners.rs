//! Finds the tenants that a problem of jobs concerns, so that its alert reaches no other.

use std::collections::BTreeSet;

use super::facts::{Facts, Finding};
use super::hanging;
use super::kinds::Kind;
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::admin::JobType;
use beegate_rest_model::problems::Severity;
use beegate_rest_model::worker_shares::Share;

/// Empty if they are unknown.
pub(super) fn tenants(finding: &Finding, job_type: &JobType, facts: &Facts) -> BTreeSet<String> {
    let JobType { report, backlog, rules, .. } = job_type;
    let affected = |is_affected: &dyn Fn(&Share) -> bool| -> BTreeSet<String> {
        let shares = report.workers.iter().flat_map(|worker| worker.shares());
        shares.filter(|(_, share)| is_affected(share)).map(|(it, _)| it.to_owned()).collect()
    };
    // Several tenants together may reach a threshold that none does alone.
    let mut tenants = match finding.kind {
        Kind::JobsFailing => {
            let many = match finding.severity {
                Severity::Critical => affected(&|it| it.last_minute.causes_incidents()),
                _ => affected(&|it| it.last_minute.is_failing()),
            };
            if many.is_empty() { affected(&|it| it.last_minute.failed > 0) } else { many }
        }
        Kind::JobsTimingOut => {
            let mut many = affected(&|it| it.last_minute.is_timing_out());
            many.extend(hanging::jobs(job_type, facts).map(|job| job.tenant.clone()));
            if many.is_empty() { affected(&|it| it.last_minute.timed_out > 0) } else { many }
        }
        Kind::SlotsHeld => {
            let limits = rules.iter().filter(|rule| rule.concurrent.is_some());
            let mut holders = affected(&|it| it.in_progress > 0);
            holders.retain(|tenant| {
                limits.clone().any(|rule| rule.tenant.as_ref().is_none_or(|it| it == tenant))
            });
            holders
        }
        Kind::PauseBypassed => finding.tenants.clone(),
        Kind::BreakerOpen => report.breaker_open_ms.keys().cloned().collect(),
        Kind::JobsRetrying => {
            let lasting = report.retrying.iter().filter(|task| task.longest_ms * 2 > finding.age.0);
            lasting.map(|task| task.tenant.clone()).collect()
        }
        Kind::Paused | Kind::RuleUnused => {
            rules.iter().filter_map(|rule| rule.tenant.clone()).collect()
        }
        _ if backlog.tenants.is_empty() => {
            let clients = report.workers.iter().flat_map(|worker| &worker.clients);
            clients.flat_map(|report| report.client.tenants.clone()).collect()
        }
        _ => backlog.tenants.clone(),
    };
    if tenants.is_empty() && !facts.has_multi_tenancy {
        tenants.insert(DEFAULT_TENANT.to_owned());
    }
    tenants
}
