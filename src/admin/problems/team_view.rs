//! A job type as one caller may see it. Everything else is removed from the facts before a rule
//! reads them, so no sentence can quote it.

use crate::listing::job_type_of;
use beegate_actors::gateway::{JobTypeReport, Rule, Scope};
use beegate_api::http::Viewer;
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::admin::{Count, JobType};
use beegate_rest_model::workers::{Client, WorkerReport};

/// Stands for a name that the caller may not know.
const HIDDEN: &str = "<hidden>";

pub(super) struct TeamView {
    pub(super) job_type: JobType,
    /// Whether its workers' counts may include jobs that the caller must not know of. Except
    /// for failures, jobs are counted by worker name and not by tenant.
    pub(super) has_foreign_jobs: bool,
}

impl TeamView {
    /// `count` must be that of the viewer's tenant.
    pub(super) fn new(
        mut report: JobTypeReport,
        rules: &[Rule],
        count: Count,
        viewer: Viewer<'_>,
    ) -> Self {
        let name = report.name.job_type.clone();
        let mut has_foreign_jobs = false;
        for worker in &report.workers {
            let mut clients = worker.clients.iter().map(|report| &report.client);
            has_foreign_jobs |= clients.clone().any(|client| serves(client, viewer))
                && clients.any(|client| has_foreign_tenant(client, &name, viewer));
        }
        keep_tenant(&mut report, viewer);
        hide_other_callers(&mut report, viewer);
        let covering =
            rules.iter().filter(|it| it.scope.covers(viewer.physical_tenant, &name, viewer.tenant));
        let rules = Vec::from_iter(covering.map(without_operator));
        Self { job_type: job_type_of(report, &rules, count), has_foreign_jobs }
    }
}

/// Whether a client may get the jobs of the viewer's tenant.
fn serves(client: &Client, viewer: Viewer<'_>) -> bool {
    client.may_have_unlisted_tenants() || client.tenants.iter().any(|it| it == viewer.tenant)
}

/// Whether a client may get jobs that the viewer may not work on.
fn has_foreign_tenant(client: &Client, job_type: &str, viewer: Viewer<'_>) -> bool {
    if client.tenants.is_empty() && !viewer.has_multi_tenancy {
        return !(viewer.may_work)(job_type, DEFAULT_TENANT);
    }
    // The viewer's own client has only the viewer's tenants.
    (client.may_have_unlisted_tenants() && !is_own(client, viewer))
        || client.tenants.iter().any(|tenant| !(viewer.may_work)(job_type, tenant))
}

/// Anonymous callers cannot be distinguished, so none of them owns a client.
fn is_own(client: &Client, viewer: Viewer<'_>) -> bool {
    viewer.name.is_some() && client.caller.as_deref() == viewer.name
}

/// Removes the workers, breakers and retries of other tenants.
fn keep_tenant(report: &mut JobTypeReport, viewer: Viewer<'_>) {
    let mut has_other_tenants = false;
    for worker in &mut report.workers {
        let all = worker.clients.len();
        worker.clients.retain(|it| serves(&it.client, viewer));
        worker.last_minute = worker.last_minute.for_tenant(viewer.tenant);
        has_other_tenants |= worker.clients.len() < all;
    }
    report.workers.retain(|worker| !worker.clients.is_empty());
    report.breaker_open_ms.retain(|tenant, _| tenant == viewer.tenant);
    report.retrying.retain(|task| task.tenant == viewer.tenant);
    // The type's own times may stem from the other tenants.
    if has_other_tenants {
        let clients = report.workers.iter().flat_map(|worker| &worker.clients);
        let asked = clients.map(|it| if it.open_calls > 0 { 0 } else { it.last_seen_ms_ago });
        report.asked_ms_ago = asked.min();
        let finishing = report.workers.iter().filter(|worker| worker.last_minute.finished > 0);
        report.finished_ms_ago = finishing.map(|worker| worker.last_seen_ms_ago).min();
        report.announced_ms_ago = None;
    }
    report.jobs = Default::default();
    *report = std::mem::take(report).summed();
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
