//! Jobs: polls, streams and the commands on single jobs.

use bytes::Bytes;

use super::document::variables;
use super::keyed;
use crate::call::{Caller, is_blank};
use crate::grpc::proto as pb;
use beegate_error::GatewayError;
use beegate_model::{ActivateJobs, Command, CommandKind, Frontend, StreamJobs};
use beegate_wire::record::JobRecord;

/// ActivateJobs, with what only newer brokers know of it. `max_message_size` bounds each answer, in
/// bytes.
///
/// # Errors
/// Tenant errors.
pub fn activate(
    request: pb::ActivateJobsRequest,
    newer: Vec<(&'static str, Bytes)>,
    caller: &Caller,
    max_message_size: usize,
) -> Result<ActivateJobs, GatewayError> {
    let filter = request.tenant_filter();
    let tenant_ids = tenants("ActivateJobs", filter, request.tenant_ids, &newer, caller)?;
    Ok(ActivateJobs {
        frontend: Frontend::Grpc,
        tenant_ids,
        newer,
        job_type: request.r#type,
        worker: request.worker,
        timeout_ms: request.timeout,
        max_jobs: request.max_jobs_to_activate,
        fetch_variables: request.fetch_variable,
        request_timeout_ms: request.request_timeout,
        authorization: caller.job_authorization(),
        max_response_bytes: Some(max_message_size),
    })
}

/// The tenants that jobs are taken from: none where brokers take those of the caller.
fn tenants(
    rpc: &str,
    filter: pb::TenantFilter,
    given: Vec<String>,
    newer: &[(&'static str, Bytes)],
    caller: &Caller,
) -> Result<Vec<String>, GatewayError> {
    // Exactly as 8.6 nothing is newer.
    match filter {
        pb::TenantFilter::Assigned if !newer.is_empty() => Ok(Vec::new()),
        _ => caller.job_tenants(rpc, given),
    }
}

/// StreamActivatedJobs, with what only newer brokers know of it. Tenants are checked before type and timeout (gateway-behaviour §9.1).
///
/// # Errors
/// As [`activate`]; a blank type or a timeout below 1 ms.
pub fn stream(
    request: pb::StreamActivatedJobsRequest,
    newer: Vec<(&'static str, Bytes)>,
    caller: &Caller,
) -> Result<StreamJobs, StreamRefused> {
    let filter = request.tenant_filter();
    let tenant_ids = tenants("StreamActivatedJobs", filter, request.tenant_ids, &newer, caller)
        .map_err(StreamRefused::Mapped)?;
    if is_blank(&request.r#type) {
        return Err(StreamRefused::BlankType);
    }
    if request.timeout < 1 {
        return Err(StreamRefused::Timeout(request.timeout));
    }
    Ok(StreamJobs {
        job_type: request.r#type,
        worker: request.worker,
        timeout_ms: request.timeout,
        fetch_variables: request.fetch_variable,
        newer,
        tenant_ids,
        authorization: caller.authorization(),
    })
}

/// Why a job stream cannot be opened. The two checks of its own answer without status details
/// (gateway-behaviour §2).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamRefused {
    /// An error of the common table.
    #[error(transparent)]
    Mapped(GatewayError),
    /// No job type.
    #[error("Expected to stream activated jobs with type to be present, but it was blank")]
    BlankType,
    /// No time to work on a job.
    #[error(
        "Expected to stream activated jobs with timeout to be greater than zero, but it was {0}"
    )]
    Timeout(i64),
}

/// CompleteJob.
///
/// # Errors
/// JSON errors.
pub fn complete(request: pb::CompleteJobRequest, caller: &Caller) -> Result<Command, GatewayError> {
    let record = JobRecord { variables: variables(&request.variables)?, ..Default::default() };
    Ok(keyed(CommandKind::CompleteJob, request.job_key, &record, caller))
}

/// FailJob.
///
/// # Errors
/// JSON errors.
pub fn fail(request: pb::FailJobRequest, caller: &Caller) -> Result<Command, GatewayError> {
    let record = JobRecord {
        retries: request.retries,
        retry_backoff: request.retry_back_off,
        variables: variables(&request.variables)?,
        error_message: request.error_message,
        ..Default::default()
    };
    Ok(keyed(CommandKind::FailJob, request.job_key, &record, caller))
}

/// ThrowError.
///
/// # Errors
/// JSON errors.
pub fn throw_error(
    request: pb::ThrowErrorRequest,
    caller: &Caller,
) -> Result<Command, GatewayError> {
    let record = JobRecord {
        variables: variables(&request.variables)?,
        error_code: request.error_code,
        error_message: request.error_message,
        ..Default::default()
    };
    Ok(keyed(CommandKind::ThrowError, request.job_key, &record, caller))
}

/// UpdateJobRetries.
#[must_use]
pub fn update_retries(request: &pb::UpdateJobRetriesRequest, caller: &Caller) -> Command {
    let record = JobRecord { retries: request.retries, ..Default::default() };
    keyed(CommandKind::UpdateJobRetries, request.job_key, &record, caller)
        .with_reference(request.operation_reference)
}

/// UpdateJobTimeout.
#[must_use]
pub fn update_timeout(request: &pb::UpdateJobTimeoutRequest, caller: &Caller) -> Command {
    let record = JobRecord { timeout: request.timeout, ..Default::default() };
    keyed(CommandKind::UpdateJobTimeout, request.job_key, &record, caller)
        .with_reference(request.operation_reference)
}

/// UpdateJobPriority; the priority itself is what only newer brokers know.
#[must_use]
pub fn update_priority(request: &pb::UpdateJobPriorityRequest, caller: &Caller) -> Command {
    let record =
        JobRecord { changed_attributes: vec!["priority".to_owned()], ..Default::default() };
    keyed(CommandKind::UpdateJob, request.job_key, &record, caller)
        .with_reference(request.operation_reference)
}
