//! Encodes the ActivateJobs command and decodes its response.

use std::sync::Arc;

use bytes::Bytes;

use super::activated::Activated;
use crate::jobs::delivery::ActivatedJob;
use crate::jobs::job_return::{JobReturner, ReturnReason};
use crate::jobs::lock::JobLock;
use crate::jobs::tenants::TENANT_FILTER;
use beegate_error::GatewayError;
use beegate_limits::response_bytes::Reservation;
use beegate_model::{ActivateJobs, Authorization, ErrorCode, Key, Reply};
use beegate_wire::record::{JobBatchRecord, Record as _, with_properties};

/// A partition's response.
pub(super) struct Batch {
    /// `None` if they found no memory, and went back.
    pub(super) jobs: Option<Activated>,
    /// Their average size in memory, if there are any.
    pub(super) job_bytes: Option<usize>,
    pub(super) truncated: bool,
}

/// Decodes a reply, and counts its size in place of the `reservation`.
pub(super) fn read(
    reply: &Reply,
    reservation: Option<Reservation>,
    lock: JobLock,
    returner: JobReturner,
) -> Result<Batch, GatewayError> {
    let batch = JobBatchRecord::from_bytes(&reply.value)
        .map_err(|e| GatewayError::Internal(format!("unreadable job batch: {e}")))?;
    let jobs = batch.job_keys.into_iter().zip(batch.jobs);
    let jobs: Vec<_> = jobs.map(|(key, record)| ActivatedJob::new(Key(key), record)).collect();
    let bytes = reply.value.len() + size_of_val(&jobs[..]);
    let job_bytes = bytes.checked_div(jobs.len());
    let memory = job_bytes.and(reservation).and_then(|it| it.settle(bytes)).map(Arc::new);
    let fits = memory.is_some() || jobs.is_empty();
    let why = if fits { ReturnReason::Late } else { ReturnReason::NotSent };
    let jobs = Activated { jobs, slots: Vec::new(), lock, memory, why, returner };
    Ok(Batch { jobs: fits.then_some(jobs), job_bytes, truncated: batch.truncated })
}

/// The record and the authorization of the command (command-api §2.7).
pub(super) fn command(request: &ActivateJobs, max_jobs: i32) -> (Bytes, Authorization) {
    let record = JobBatchRecord {
        job_type: request.job_type.clone(),
        worker: request.worker.clone(),
        timeout: request.timeout_ms,
        max_jobs_to_activate: max_jobs,
        variables: request.fetch_variables.clone(),
        tenant_ids: request.tenant_ids.clone(),
        ..Default::default()
    };
    let record = with_properties(&record.to_bytes(), &request.extra_properties).expect("a record");
    (record, request.authorization.clone())
}

/// The request for only these tenants.
pub(super) fn restricted(request: &ActivateJobs, tenant_ids: Vec<String>) -> ActivateJobs {
    let mut request = ActivateJobs { tenant_ids, ..request.clone() };
    request.extra_properties.retain(|(name, _)| *name != TENANT_FILTER);
    request
}

/// Whether a partition is overloaded rather than unreachable.
pub(super) fn is_exhausted(error: &GatewayError) -> bool {
    matches!(
        error,
        GatewayError::Broker { code: ErrorCode::ResourceExhausted, .. }
            | GatewayError::Overloaded { .. }
    )
}
