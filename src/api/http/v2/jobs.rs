//! `/v2/jobs`.

use super::super::input::{Input, constant};
use super::super::json::{Array, Object, Style, Variables, document, object, request};
use super::super::problem::{Problem, Violations};
use crate::call::fields::{
    BUSINESS_ID, LEASE_TOKEN, LEASE_TOKEN_ALIAS, PRIORITY, RESULT, TENANT_FILTER, WITH_LEASE,
};
use crate::call::job::{Corrections, check_request_size, result_type};
use crate::call::{UserTask, job_bytes};
use beegate_actors::gateway::ActivatedJob;
use beegate_model::{ActivateJobs, Command, Frontend};
use beegate_request_log::{About, about};
use beegate_wire::DecodeError;
use beegate_wire::record::{ActivateElement, JobRecord, JobResult};

/// The usual size of a job's record without its variables and headers, in bytes.
const JOB_FIELDS: usize = 400;

const TENANT_FILTERS: [&str; 2] = ["PROVIDED", "ASSIGNED"];
const RESULT_TYPES: [&str; 2] = ["userTask", "adHocSubProcess"];

request! {
    struct ActivateRequest<'a> {
        job_type: String = "type", Required, NotEmpty;
        /// Name of the worker, for operators.
        worker: String = "worker";
        /// How long the jobs stay locked, in milliseconds.
        timeout: i64 = "timeout", Required, Min(1);
        max_jobs_to_activate: i32 = "maxJobsToActivate", Required, Min(1);
        /// The variables to return; empty means all.
        fetch_variable: Vec<String> = "fetchVariable";
        /// How long to wait for jobs, in milliseconds. 0 uses the gateway's default; a negative
        /// number disables long polling.
        request_timeout: i64 = "requestTimeout";
        tenant_ids: Vec<String> = "tenantIds";
        tenant_filter: String = TENANT_FILTER, OneOf(&TENANT_FILTERS);
        /// Return a lease token with each job, which its completion must include.
        with_lease: bool = WITH_LEASE;
    }

    struct CompleteRequest<'a> {
        variables: Variables<'a> = "variables";
        /// The decision of a task listener, or of an ad-hoc sub-process's worker.
        result: ResultRequest<'a> = RESULT;
        business_id: String = BUSINESS_ID;
        job_lease_token: String = LEASE_TOKEN;
        lease_token: String = LEASE_TOKEN_ALIAS;
    }

    struct ResultRequest<'a> {
        result_type: String = "type", OneOf(&RESULT_TYPES);
        denied: bool = "denied" or false;
        denied_reason: String = "deniedReason" or String::new();
        corrections: CorrectionsRequest<'a> = "corrections";
        activate_elements: Vec<Element<'a>> = "activateElements";
        is_completion_condition_fulfilled: bool = "isCompletionConditionFulfilled" or false;
        is_cancel_remaining_instances: bool = "isCancelRemainingInstances" or false;
    }

    struct CorrectionsRequest<'a> {
        assignee: String = "assignee";
        due_date: String = "dueDate";
        follow_up_date: String = "followUpDate";
        candidate_users: Vec<String> = "candidateUsers";
        candidate_groups: Vec<String> = "candidateGroups";
        priority: i32 = "priority";
    }

    struct Element<'a> {
        element_id: String = "elementId";
        variables: Variables<'a> = "variables";
    }

    struct FailRequest<'a> {
        /// Retries left; 0 raises an incident.
        retries: i32 = "retries" or 0;
        error_message: String = "errorMessage";
        /// Milliseconds until the job can be activated again.
        retry_back_off: i64 = "retryBackOff" or 0;
        variables: Variables<'a> = "variables";
        job_lease_token: String = LEASE_TOKEN;
        lease_token: String = LEASE_TOKEN_ALIAS;
    }

    struct ErrorRequest<'a> {
        error_code: String = "errorCode", Required, NotEmpty;
        error_message: String = "errorMessage";
        variables: Variables<'a> = "variables";
        job_lease_token: String = LEASE_TOKEN;
        lease_token: String = LEASE_TOKEN_ALIAS;
    }

    struct UpdateRequest<'a> {
        /// At least one field is required.
        changeset: Changeset<'a> = "changeset", Required;
        // Added to the API in 8.8, but brokers of 8.6 accept a reference with every command.
        operation_reference: i64 = "operationReference";
        job_lease_token: String = LEASE_TOKEN;
        lease_token: String = LEASE_TOKEN_ALIAS;
    }

    struct Changeset<'a> {
        retries: i32 = "retries";
        /// Milliseconds from now.
        timeout: i64 = "timeout";
        priority: i32 = PRIORITY;
    }
}

/// A poll for jobs. The JVM gateway of 8.6 neither checks its tenants nor sends the caller to the
/// brokers (rest-v2 §4). Brokers with multi-tenancy then return only jobs of the default tenant
/// (command-api §2.6), and others those of any tenant. beegate does both for authenticated callers.
pub(in crate::http) fn activation(input: &Input<'_>) -> Result<ActivateJobs, Problem> {
    check_request_size(input.body.len())?;
    let request: ActivateRequest<'_> = input.required()?;
    let job_type = request.job_type.unwrap_or_default();
    about(About::JobType, &job_type);
    let mut violations = Violations::default();
    if job_type.trim().is_empty() {
        violations.missing("type");
    }
    match request.timeout {
        None => violations.missing("timeout"),
        Some(timeout) if timeout < 1 => {
            violations.value("timeout", timeout, "greater than 0");
        }
        Some(_) => {}
    }
    match request.max_jobs_to_activate {
        None => violations.missing("maxJobsToActivate"),
        // The JVM gateway prints the timeout here, and clients may compare the message.
        Some(max) if max < 1 => {
            let printed = request.timeout.map_or_else(|| "null".to_owned(), |t| t.to_string());
            violations.value("maxJobsToActivate", printed, "greater than 0");
        }
        Some(_) => {}
    }
    let filter = request.tenant_filter.filter(|_| !input.is_exact);
    let filter = filter.map(|filter| constant(filter, TENANT_FILTERS));
    let assigned = filter.as_deref() == Some("ASSIGNED");
    if let Some(other) = filter.filter(|filter| !assigned && filter != "PROVIDED") {
        violations.value("tenantFilter", other, "PROVIDED or ASSIGNED");
    }
    violations.check()?;
    let mut fields = input.versioned();
    let caller = input.caller;
    let named = request.tenant_ids.unwrap_or_default();
    let (tenant_ids, authorization) = if input.is_exact {
        (named, caller.default_tenant_authorization())
    } else {
        let with_lease = request.with_lease == Some(true);
        let tenants = fields.activation("Activate Jobs", caller, named, assigned, with_lease);
        // Camunda's engine also rejects an activation in a foreign tenant with 401.
        let tenants = tenants.map_err(|error| Problem::from(error).with_401_for_tenant())?;
        (tenants, caller.job_authorization())
    };
    let mut requirement = None;
    let extra_properties = fields.properties(input.cluster, &authorization, &mut requirement)?;
    Ok(ActivateJobs {
        frontend: Frontend::Rest,
        job_type,
        worker: request.worker.unwrap_or_default(),
        timeout_ms: request.timeout.unwrap_or_default(),
        max_jobs: request.max_jobs_to_activate.unwrap_or_default(),
        fetch_variables: request.fetch_variable.unwrap_or_default(),
        tenant_ids,
        extra_properties,
        request_timeout_ms: request.request_timeout.unwrap_or_default(),
        authorization,
        requirement,
    })
}

/// The response to a poll, with the jobs of each delivery.
pub(in crate::http) fn activation_result(
    batches: &[Vec<ActivatedJob>],
    style: Style,
    physical_tenant: &str,
) -> Result<Vec<u8>, Problem> {
    let bytes = batches.iter().map(|jobs| job_bytes(jobs) + jobs.len() * JOB_FIELDS).sum();
    Ok(object(bytes, style, |fields| {
        fields.array("jobs", |out| {
            batches.iter().flatten().try_for_each(|job| activated(out, job, physical_tenant))
        })
    })?)
}

/// Appends an activated job. 8.6.1 renamed `key` to `jobKey`; 8.8 added the kind of job.
fn activated(
    jobs: &mut Array<'_>,
    job: &ActivatedJob,
    physical_tenant: &str,
) -> Result<(), DecodeError> {
    let record = &job.record;
    jobs.object(|o| {
        o.job_key(job.key.0);
        o.string("type", &record.job_type);
        o.key("processInstanceKey", record.process_instance_key);
        o.string("processDefinitionId", &record.bpmn_process_id);
        o.int("processDefinitionVersion", record.process_definition_version);
        o.key("processDefinitionKey", record.process_definition_key);
        o.string("elementId", &record.element_id);
        o.key("elementInstanceKey", record.element_instance_key);
        o.msgpack("customHeaders", &record.custom_headers.0)?;
        o.string("worker", &record.worker);
        o.int("retries", record.retries);
        o.int("deadline", record.deadline);
        o.msgpack("variables", record.variables.as_msgpack())?;
        o.string("tenantId", &record.tenant_id);
        o.newer_string("kind", &record.job_kind);
        o.newer_string("listenerEventType", &record.job_listener_event_type);
        if !o.all() {
            return Ok(());
        }
        match UserTask::of(record)? {
            Some(task) => o.object("userTask", |o| user_task(o, &task))?,
            None => o.raw("userTask", "null"),
        }
        o.strings("tags", &record.tags);
        o.key_or_null("rootProcessInstanceKey", Some(record.root_process_instance_key));
        o.string_or_null("businessId", &record.business_id);
        o.int("priority", record.priority);
        o.string("physicalTenantId", physical_tenant);
        o.lease_token(&record.job_lease_token);
        Ok(())
    })
}

fn user_task(o: &mut Object<'_>, task: &UserTask) -> Result<(), DecodeError> {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    o.string("action", &text(&task.action));
    o.string_or_null("assignee", &text(&task.assignee));
    o.strings("candidateGroups", &task.candidate_groups);
    o.strings("candidateUsers", &task.candidate_users);
    o.strings("changedAttributes", &task.changed_attributes);
    o.string_or_null("dueDate", &text(&task.due_date));
    o.string_or_null("followUpDate", &text(&task.follow_up_date));
    o.key_or_null("formKey", task.form_key);
    match task.priority {
        Some(priority) => o.int("priority", priority),
        None => o.raw("priority", "null"),
    }
    o.key_or_null("userTaskKey", task.user_task_key);
    Ok(())
}

pub(super) fn complete(input: &Input<'_>) -> Result<Command, Problem> {
    let request: CompleteRequest<'_> = input.optional()?;
    let mut fields = input.versioned();
    if let Some(result) = request.result.filter(|_| !input.is_exact) {
        fields.job_result(&job_result(result)?);
    }
    fields.business_id(&BUSINESS_ID, request.business_id);
    fields.lease_token(request.job_lease_token.or(request.lease_token));
    let record = JobRecord { variables: document(request.variables)?, ..JobRecord::default() };
    input.with(fields, input.keyed(&record))
}

fn job_result(result: ResultRequest<'_>) -> Result<JobResult, Problem> {
    let mut violations = Violations::default();
    let name = result.result_type.as_deref();
    if let Some(other) = name.filter(|name| !RESULT_TYPES.contains(name)) {
        violations.value("result.type", other, "userTask or adHocSubProcess");
    }
    violations.check()?;
    let corrections = result.corrections.unwrap_or_default();
    let corrections = Corrections {
        assignee: corrections.assignee,
        due_date: corrections.due_date,
        follow_up_date: corrections.follow_up_date,
        candidate_users: corrections.candidate_users,
        candidate_groups: corrections.candidate_groups,
        priority: corrections.priority,
    };
    let elements = result.activate_elements.unwrap_or_default().into_iter().map(|element| {
        let variables = document(element.variables)?;
        Ok(ActivateElement { element_id: element.element_id.unwrap_or_default(), variables })
    });
    Ok(JobResult {
        result_type: result_type(name),
        denied: result.denied.unwrap_or_default(),
        denied_reason: result.denied_reason.unwrap_or_default(),
        activate_elements: elements.collect::<Result<_, Problem>>()?,
        is_completion_condition_fulfilled: result.is_completion_condition_fulfilled == Some(true),
        is_cancel_remaining_instances: result.is_cancel_remaining_instances == Some(true),
        ..corrections.into_result()?
    })
}

/// A command for a job, with its lease token if the request has one.
fn leased(
    input: &Input<'_>,
    token: Option<String>,
    record: &JobRecord,
) -> Result<Command, Problem> {
    let mut fields = input.versioned();
    fields.lease_token(token);
    input.with(fields, input.keyed(record))
}

pub(super) fn fail(input: &Input<'_>) -> Result<Command, Problem> {
    let request: FailRequest<'_> = input.optional()?;
    let record = JobRecord {
        retries: request.retries.unwrap_or_default(),
        retry_backoff: request.retry_back_off.unwrap_or_default(),
        variables: document(request.variables)?,
        error_message: request.error_message.unwrap_or_default(),
        ..JobRecord::default()
    };
    leased(input, request.job_lease_token.or(request.lease_token), &record)
}

pub(super) fn throw_error(input: &Input<'_>) -> Result<Command, Problem> {
    let request: ErrorRequest<'_> = input.required()?;
    let error_code = request.error_code.unwrap_or_default();
    let mut violations = Violations::default();
    if error_code.trim().is_empty() {
        violations.missing("errorCode");
    }
    violations.check()?;
    let record = JobRecord {
        variables: document(request.variables)?,
        error_message: request.error_message.unwrap_or_default(),
        error_code,
        ..JobRecord::default()
    };
    leased(input, request.job_lease_token.or(request.lease_token), &record)
}

pub(super) fn update(input: &Input<'_>) -> Result<Command, Problem> {
    let request: UpdateRequest<'_> = input.required()?;
    let changes = request.changeset.unwrap_or_default();
    let mut violations = Violations::default();
    let priority = changes.priority.filter(|_| !input.is_exact);
    if changes.retries.is_none() && changes.timeout.is_none() && priority.is_none() {
        violations.add("At least one of [retries, timeout] is required");
    }
    let operation_reference = request.operation_reference.filter(|_| !input.is_exact);
    violations.operation_reference(operation_reference);
    violations.check()?;
    let mut record = JobRecord::default();
    if let Some(retries) = changes.retries {
        record.retries = retries;
        record.changed_attributes.push("retries".to_owned());
    }
    if let Some(timeout) = changes.timeout {
        record.timeout = timeout;
        record.changed_attributes.push("timeout".to_owned());
    }
    let mut fields = input.versioned();
    if priority.is_some() {
        record.changed_attributes.push("priority".to_owned());
    }
    fields.value(&PRIORITY, priority);
    fields.lease_token(request.job_lease_token.or(request.lease_token));
    let command = input.with(fields, input.keyed(&record))?;
    Ok(Command { operation_reference, ..command })
}

#[cfg(test)]
mod tests;
