//! Turns a job that has timed out too often into an incident, whether it was polled or pushed.

use super::delivery::ActivatedJob;
use super::job_return::{JobReturn, JobReturner, ReturnReason};
use super::lock::JobLock;
use crate::shared::Shared;
use beegate_jobs::workers::JobTimeouts;
use beegate_model::{Millis, event};
use beegate_request_log::iso_time;
use beegate_runtime::clock::wall;

/// Returns whether a worker may get the job. If not, its failure is on its way to the broker. If
/// that is lost, the job comes back after its timeout, and is failed then.
pub(super) fn admit_or_fail(
    job: &ActivatedJob,
    lock: JobLock,
    shared: &Shared,
    returner: &JobReturner,
) -> bool {
    let physical_tenant = shared.physical_tenant();
    let ActivatedJob { key, record, .. } = job;
    let limits = &shared.job_rules().timeout_limits;
    let Some(limit) = limits.of(physical_tenant, &record.job_type, &record.tenant_id) else {
        return true;
    };
    let seen = shared.workers().offered(physical_tenant, job, lock.timeout);
    let Some(seen) = seen.filter(|seen| seen.timeouts >= limit) else { return true };
    event!(
        Warn,
        "job_timeout_limit_reached",
        key,
        instance = record.process_instance_key,
        job_type = escaped(&record.job_type),
        timeouts = seen.timeouts
    );
    let message = message(&record.job_type, limit, &seen, wall());
    returner.jobs(ReturnReason::TimeoutLimit, [JobReturn::without_retries(job, lock)], &message);
    false
}

/// The incident's message. Its time makes it differ from the job's previous error, which ends the
/// count at every gateway.
fn message(job_type: &str, limit: u32, seen: &JobTimeouts, wall: Millis) -> String {
    let count = match seen.timeouts {
        1 => "once".to_owned(),
        count => format!("{count} times"),
    };
    let refused =
        seen.refusal.map(|it| format!(" The broker refused its result as {}.", it.reason()));
    format!(
        "The job timed out {count}, most recently at {}.{} Workers: '{}'. beegate failed it under the \
         rule '{job_type} timeouts={limit}'. Resolve the incident to run it again.",
        iso_time(wall - Millis(seen.last_ms_ago)),
        refused.unwrap_or_default(),
        seen.workers.join("', '")
    )
}
