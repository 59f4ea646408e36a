//! Jobs: polls, streams and the commands on single jobs.

use super::document::variables;
use super::keyed;
use crate::call::fields::{BUSINESS_ID, PRIORITY};
use crate::call::job::{Corrections, result_type};
use crate::call::{Caller, VersionedFields, is_blank};
use beegate_error::GatewayError;
use beegate_model::{ActivateJobs, Command, CommandKind, Frontend, StreamJobs};
use beegate_proto::gateway as pb;
use beegate_wire::record::{ActivateElement, JobRecord, JobResult};

/// ActivateJobs. `max_message_size` limits each response, in bytes.
///
/// # Errors
/// Tenant errors.
pub fn activate(
    request: pb::ActivateJobsRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<ActivateJobs, GatewayError> {
    let assigned = is_assigned(request.tenant_filter, fields)?;
    let named = request.tenant_ids;
    let with_lease = request.with_lease;
    let tenant_ids = fields.activation("ActivateJobs", caller, named, assigned, with_lease)?;
    Ok(ActivateJobs {
        frontend: Frontend::Grpc,
        tenant_ids,
        extra_properties: Vec::new(),
        job_type: request.r#type,
        worker: request.worker,
        timeout_ms: request.timeout,
        max_jobs: request.max_jobs_to_activate,
        fetch_variables: request.fetch_variable,
        request_timeout_ms: request.request_timeout,
        authorization: caller.job_authorization(),
        requirement: None,
    })
}

/// Whether the tenant filter selects all tenants that are assigned to the caller.
fn is_assigned(filter: i32, fields: &VersionedFields) -> Result<bool, GatewayError> {
    match pb::TenantFilter::try_from(filter) {
        _ if fields.are_ignored() => Ok(false),
        Ok(filter) => Ok(filter == pb::TenantFilter::Assigned),
        Err(_) => Err(GatewayError::InvalidArgument(
            "Unrecognized tenantFilter option; expected one of ASSIGNED or PROVIDED.".to_owned(),
        )),
    }
}

/// StreamActivatedJobs. Tenants are checked before type and timeout (gateway-behaviour §9.1).
///
/// # Errors
/// As [`activate`]; a blank type or a timeout below 1 ms.
pub fn stream(
    request: pb::StreamActivatedJobsRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<StreamJobs, StreamRefused> {
    let assigned = is_assigned(request.tenant_filter, fields)?;
    let named = request.tenant_ids;
    let with_lease = request.with_lease;
    let tenant_ids =
        fields.activation("StreamActivatedJobs", caller, named, assigned, with_lease)?;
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
        extra_properties: Vec::new(),
        tenant_ids,
        authorization: caller.authorization(),
        requirement: None,
    })
}

/// Why a job stream cannot be opened. The two stream-specific errors have no status details
/// (gateway-behaviour §2).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamRefused {
    /// An error that all rpcs share.
    #[error(transparent)]
    Mapped(#[from] GatewayError),
    /// The job type is blank.
    #[error("Expected to stream activated jobs with type to be present, but it was blank")]
    BlankType,
    /// The job timeout is not positive.
    #[error(
        "Expected to stream activated jobs with timeout to be greater than zero, but it was {0}"
    )]
    Timeout(i64),
}

/// CompleteJob.
pub fn complete(
    request: pb::CompleteJobRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    fields.lease_token(request.job_lease_token);
    fields.business_id(&BUSINESS_ID, request.business_id);
    if let Some(result) = request.result.filter(|_| !fields.are_ignored()) {
        fields.job_result(&job_result(result)?);
    }
    let record = JobRecord { variables: variables(&request.variables)?, ..Default::default() };
    Ok(keyed(CommandKind::CompleteJob, request.job_key, &record, caller))
}

fn job_result(result: pb::JobResult) -> Result<JobResult, GatewayError> {
    let corrections = result.corrections.unwrap_or_default();
    let corrections = Corrections {
        assignee: corrections.assignee,
        due_date: corrections.due_date,
        follow_up_date: corrections.follow_up_date,
        candidate_users: corrections.candidate_users.map(|list| list.values),
        candidate_groups: corrections.candidate_groups.map(|list| list.values),
        priority: corrections.priority,
    };
    let elements = result.activate_elements.into_iter().map(|element| {
        let variables = variables(&element.variables)?;
        Ok(ActivateElement { element_id: element.element_id, variables })
    });
    Ok(JobResult {
        result_type: result_type(result.r#type.as_deref()),
        denied: result.denied.unwrap_or_default(),
        denied_reason: result.denied_reason.unwrap_or_default(),
        activate_elements: elements.collect::<Result<_, GatewayError>>()?,
        is_completion_condition_fulfilled: result.is_completion_condition_fulfilled == Some(true),
        is_cancel_remaining_instances: result.is_cancel_remaining_instances == Some(true),
        ..corrections.into_result()?
    })
}

/// FailJob.
pub fn fail(
    request: pb::FailJobRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    fields.lease_token(request.job_lease_token);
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
pub fn throw_error(
    request: pb::ThrowErrorRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    fields.lease_token(request.job_lease_token);
    let record = JobRecord {
        variables: variables(&request.variables)?,
        error_code: request.error_code,
        error_message: request.error_message,
        ..Default::default()
    };
    Ok(keyed(CommandKind::ThrowError, request.job_key, &record, caller))
}

/// UpdateJobRetries.
pub fn update_retries(
    request: pb::UpdateJobRetriesRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Command {
    fields.lease_token(request.job_lease_token);
    let record = JobRecord { retries: request.retries, ..Default::default() };
    keyed(CommandKind::UpdateJobRetries, request.job_key, &record, caller)
        .with_reference(request.operation_reference)
}

/// UpdateJobTimeout.
pub fn update_timeout(
    request: pb::UpdateJobTimeoutRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Command {
    fields.lease_token(request.job_lease_token);
    let record = JobRecord { timeout: request.timeout, ..Default::default() };
    keyed(CommandKind::UpdateJobTimeout, request.job_key, &record, caller)
        .with_reference(request.operation_reference)
}

/// UpdateJobPriority.
///
/// # Errors
/// The priority is absent. Sending 0 instead would reset the job's priority.
pub fn update_priority(
    request: pb::UpdateJobPriorityRequest,
    caller: &Caller,
    fields: &mut VersionedFields,
) -> Result<Command, GatewayError> {
    if request.priority.is_none() {
        let message = "Expected to update job priority, but priority must be provided";
        return Err(GatewayError::InvalidArgument(message.to_owned()));
    }
    fields.value(&PRIORITY, request.priority);
    fields.lease_token(request.job_lease_token);
    let record =
        JobRecord { changed_attributes: vec!["priority".to_owned()], ..Default::default() };
    Ok(keyed(CommandKind::UpdateJob, request.job_key, &record, caller)
        .with_reference(request.operation_reference))
}
