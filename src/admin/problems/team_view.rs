//! A job type as one caller may see it. Everything else is removed from the facts before a rule
//! reads them, so no sentence can quote it.

use crate::listing::job_type_of;
use beegate_actors::gateway::{JobTypeReport, Rule, Scope};
use beegate_api::http::Viewer;
use beegate_rest_model::admin::{Count, JobType};
use beegate_rest_model::worker_shares::Share;
use beegate_rest_model::workers::{Client, WorkerReport};

/// Stands for a name that the caller may not know.
const HIDDEN: &str = "<hidden>";
const MINUTE_MS: i64 = 60_000;

/// `count` must be that of the viewer's tenant.
pub(super) fn seen_by(
    viewer: Viewer<'_>,
    mut report: JobTypeReport,
    rules: &[Rule],
    count: Count,
) -> JobType {
    report.breaker_open_ms.retain(|tenant, _| tenant == viewer.tenant);
    report.long_locks.retain(|tenant, _| tenant == viewer.tenant);
    report.retrying.retain(|task| task.tenant == viewer.tenant);
    report.timed_out.retain(|job| job.tenant == viewer.tenant);
    // A cluster may have tenants that it has not revealed to this caller.
    let has_other = |worker: &WorkerReport| worker.shares().keys().any(|it| *it != viewer.tenant);
    if viewer.has_multi_tenancy || report.workers.iter().any(has_other) {
        keep_tenant(&mut report, viewer);
    }
    hide_other_callers(&mut report, viewer);
    let name = &report.name.job_type;
    let covering =
        rules.iter().filter(|it| it.scope.covers(viewer.physical_tenant, name, viewer.tenant));
    let rules = Vec::from_iter(covering.map(without_operator));
    job_type_of(report, &rules, count)
}

/// Anonymous callers cannot be distinguished, so none of them owns a client.
fn is_own(client: &Client, viewer: Viewer<'_>) -> bool {
    viewer.name.is_some() && client.caller.as_deref() == viewer.name
}

/// Removes the workers and jobs of other tenants.
fn keep_tenant(report: &mut JobTypeReport, viewer: Viewer<'_>) {
    for worker in &mut report.workers {
        keep_share(worker, viewer);
    }
    report.workers.retain(|worker| !worker.clients.is_empty());

    // The type's own times may stem from any tenant.
    let clients = report.workers.iter().flat_map(|worker| &worker.clients);
    let asked = clients.map(|it| if it.open_calls > 0 { 0 } else { it.last_seen_ms_ago });
    report.asked_ms_ago = asked.min();
    let finishing = report.workers.iter().filter(|worker| worker.last_minute.finished > 0);
    let finished_ms_ago = finishing.map(|worker| worker.last_seen_ms_ago).min();
    let standstill = report.finished_ms_ago.filter(|age| *age >= MINUTE_MS);
    report.finished_ms_ago = finished_ms_ago.or(standstill);
    report.announced_ms_ago = None;
    report.jobs = Default::default();
    *report = std::mem::take(report).summed();
}

fn keep_share(worker: &mut WorkerReport, viewer: Viewer<'_>) {
    let Share { in_progress, last_minute } =
        worker.shares().remove(viewer.tenant).unwrap_or_default();
    let has_had_jobs =
        in_progress + last_minute.finished + last_minute.failed + last_minute.timed_out > 0;
    // Only its jobs show that another caller serves a tenant which it does not name.
    let serves = |client: &Client| {
        let is_likely = has_had_jobs || client.caller.as_deref() == viewer.name;
        client.tenants.iter().any(|tenant| tenant == viewer.tenant)
            || (client.may_have_unlisted_tenants() && is_likely)
    };
    worker.clients.retain(|report| serves(&report.client));
    if in_progress == 0 {
        worker.longest_held_ms = 0;
    }
    worker.jobs.in_progress = in_progress;
    worker.last_minute = last_minute;
    worker.tenants.clear();
}

/// Removes the names, addresses and errors of other callers, and what reveals the gateways.
fn hide_other_callers(report: &mut JobTypeReport, viewer: Viewer<'_>) {
    let owns = |worker: &WorkerReport| worker.clients.iter().all(|it| is_own(&it.client, viewer));
    if report.workers.is_empty() || !report.workers.iter().all(owns) {
        for task in &mut report.retrying {
            task.process_id = HIDDEN.to_owned();
            task.element_id = HIDDEN.to_owned();
            task.job_error = HIDDEN.to_owned();
        }
        for job in &mut report.timed_out {
            job.job_key = HIDDEN.to_owned();
            job.process_instance_key = HIDDEN.to_owned();
        }
    }
    let own_names = Vec::from_iter(report.workers.iter().filter(|it| owns(it)).map(|it| &it.name));
    for name in report.timed_out.iter_mut().flat_map(|job| &mut job.workers) {
        if !own_names.contains(&&*name) {
            *name = HIDDEN.to_owned();
        }
    }
    for worker in &mut report.workers {
        if !owns(worker) {
            worker.last_minute.job_errors.clear();
        }
        if !worker.clients.iter().any(|it| is_own(&it.client, viewer)) {
            worker.name = HIDDEN.to_owned();
        }
        worker.timing_out_at.clear();
        for report in &mut worker.clients {
            report.client.tenants.clear();
            if !is_own(&report.client, viewer) {
                report.client.caller = None;
                report.client.address = None;
            }
        }
    }
}

/// A rule that covers the viewer's tenant. For the viewer, it covers all jobs of its type.
fn without_operator(rule: &Rule) -> Rule {
    let scope = Scope { tenant: None, ..rule.scope.clone() };
    Rule { scope, gateway: None, set_by: None, reason: None, ..rule.clone() }
}
