//! Reads a job's record for its circuit breaker.

use super::delivery::NOT_SENT;
use beegate_jobs::breaker::JobFacts;
use beegate_model::{Key, Millis};
use beegate_wire::record::JobRecord;

pub(crate) fn facts<'a>(physical_tenant: &'a str, key: Key, job: &'a JobRecord) -> JobFacts<'a> {
    JobFacts {
        key,
        physical_tenant,
        job_type: &job.job_type,
        tenant: &job.tenant_id,
        process: &job.bpmn_process_id,
        element: &job.element_id,
        retries: job.retries,
        backoff: Millis(job.retry_backoff),
        // This is the message of a gateway, so the job may still await its first attempt.
        error: if job.error_message == NOT_SENT { "" } else { &job.error_message },
    }
}
