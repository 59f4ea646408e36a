//! Commands on a single job.

use super::outcome::{Outcome, Processed, Refusal, check_size, event, reject};
use super::{business_id, suspension};
use crate::api::CommandInput;
use crate::element::Thrown;
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::state::{Event, IncidentKind, Job, JobState, ListenerEvent, entries};
use crate::variables::scope;
use crate::{element, jobs};
use beegate_model::intent::job as intents;
use beegate_model::{Behaviour, Key, Millis, RejectionType, ValueType};
use beegate_wire::record::{Document, JobCompletion, JobRecord, Record};

/// The reply to a job command: the job as it is now, with the command's variables.
fn job_event(job: &Job, variables: Document, intent: u8) -> Processed {
    event(job.key, ValueType::Job, intent, &job.to_record(variables))
}

fn existing<'a>(
    tx: &'a Transaction<'_>,
    command: &CommandInput,
    action: &str,
) -> Result<&'a Job, Refusal> {
    match tx.state.jobs.get(command.key) {
        Some(job) => suspension::check(tx, job.element_instance).map(|()| job),
        None => {
            let key = command.key;
            let reason =
                format!("Expected to {action} job with key '{key}', but no such job was found");
            reject(RejectionType::NotFound, reason)
        }
    }
}

/// The job, if it can be completed or failed.
fn reportable<'a>(
    tx: &'a Transaction<'_>,
    command: &CommandInput,
    action: &str,
) -> Result<&'a Job, Refusal> {
    let job = existing(tx, command, action)?;
    match job.state {
        JobState::Activatable | JobState::Activated => Ok(job),
        state => {
            let lacks_secret = jobs::secrets::missing(&tx.config.secrets, job).is_some();
            let reason = format!(
                "Expected to {action} job with key '{}', but it is in state '{}'",
                job.key,
                if lacks_secret { "WAITING_FOR_SECRET_RESOLUTION" } else { state.name() }
            );
            reject(RejectionType::InvalidState, reason)
        }
    }
}

/// Rejects a command that lacks the current token of a leased job.
fn check_lease(job: &Job, token: &str) -> Result<(), Refusal> {
    if job.lease.is_empty() || job.lease == token {
        return Ok(());
    }
    let problem = match token {
        "" => "a matching lease token must be provided because the job is currently leased",
        _ => "the supplied lease token does not match the lease token of the job",
    };
    let reason = format!("Expected to process job with key '{}', but {problem}", job.key);
    reject(RejectionType::InvalidState, reason)
}

/// JOB COMPLETE.
pub fn complete(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = JobRecord::from_bytes(&command.value)?;
    let variables = entries(&record.variables)?;
    let job = reportable(tx, command, "complete")?.clone();
    check_size(tx, &record.variables)?;
    check_lease(&job, &record.job_lease_token)?;
    let JobCompletion { result, business_id } = JobCompletion::from_bytes(&command.value)?;
    let named = match business_id.as_str() {
        "" => None,
        id => Some(business_id::assignment(tx, job.process_instance, id)?),
    };
    if let Some(ListenerEvent::Task(event)) = job.listener {
        element::check_task_result(tx, &job, event, &result, !variables.is_empty())
            .or_else(|reason| reject(RejectionType::InvalidArgument, reason))?;
        removed(tx, &job, named, &Document::empty());
        element::task_listener_completed(tx, &job, result);
        return job_event(&job, record.variables, intents::COMPLETED);
    }
    if job.for_ad_hoc {
        let scope = job.element_instance;
        let requested = &result.activate_elements;
        let done = result.is_completion_condition_fulfilled;
        // A result that neither activates nor completes has no effect.
        let cancel_rest = result.is_cancel_remaining_instances && (done || !requested.is_empty());
        let plan = element::plan_ad_hoc(tx, scope, requested, done, cancel_rest)
            .or_else(|(rejection, reason)| reject(rejection, reason))?;
        removed(tx, &job, named, &record.variables);
        scope::propagate(tx, scope, variables);
        element::execute_ad_hoc_plan(tx, scope, plan);
        return job_event(&job, record.variables, intents::COMPLETED);
    }
    removed(tx, &job, named, &record.variables);
    match job.listener {
        Some(event) => element::listener_completed(tx, job.element_instance, event, variables),
        None => element::complete(tx, job.element_instance, variables),
    }
    job_event(&job, record.variables, intents::COMPLETED)
}

/// Removes a completed job, after assigning the business id if there is one.
fn removed(tx: &mut Transaction<'_>, job: &Job, named: Option<Event>, variables: &Document) {
    if let Some(named) = named {
        tx.emit(named);
    }
    tx.emit(Event::JobRemoved { key: job.key, element_instance: job.element_instance });
    if !tx.config.has(Behaviour::CompletionOmitsVariables) {
        report_variables(tx, variables);
    }
}

/// Adds the command's variables to the record of the job's last event.
fn report_variables(tx: &mut Transaction<'_>, variables: &Document) {
    if tx.config.keep_details && !variables.is_empty() {
        tx.emit(Event::JobVariablesReported { variables: variables.clone() });
    }
}

/// JOB FAIL.
pub fn fail(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = JobRecord::from_bytes(&command.value)?;
    let variables = entries(&record.variables)?;
    let (key, element_instance) = {
        let job = reportable(tx, command, "fail")?;
        check_lease(job, &record.job_lease_token)?;
        (job.key, job.element_instance)
    };
    check_size(tx, &record.variables)?;
    let waits = record.retries > 0 && record.retry_backoff > 0;
    tx.emit(Event::JobFailed {
        key,
        retries: record.retries,
        backoff_ms: record.retry_backoff,
        recurs_at: waits.then(|| tx.now + Millis(record.retry_backoff)),
        message: shortened(record.error_message),
    });
    report_variables(tx, &record.variables);
    scope::set_local(tx, element_instance, variables);
    if record.retries <= 0 {
        no_retries(tx, key);
    }
    let Some(job) = tx.state.jobs.get(key) else { return Ok(Outcome::Held) };
    // Before the offer, because a push gives the job its next worker and deadline.
    let reply = job_event(job, record.variables, intents::FAILED);
    if record.retries > 0 && !waits {
        jobs::offer(tx, key);
    }
    reply
}

/// Maximum stored length of an error message. Stack traces can be huge, and many jobs fail.
const MESSAGE_CHARACTERS: usize = 10_000;

fn shortened(mut message: String) -> String {
    if let Some((end, _)) = message.char_indices().nth(MESSAGE_CHARACTERS) {
        message.replace_range(end.., "...");
        message.shrink_to_fit();
    }
    message
}

fn no_retries(tx: &mut Transaction<'_>, key: Key) {
    let Some(job) = tx.state.jobs.get(key) else { return };
    let element_instance = job.element_instance;
    let message = match job.error_message.as_str() {
        "" => "No more retries left.".to_owned(),
        message => message.to_owned(),
    };
    let kind = match job.listener {
        Some(ListenerEvent::Task(_)) => IncidentKind::TaskListenerNoRetries,
        Some(_) => IncidentKind::ExecutionListenerNoRetries,
        None if job.for_ad_hoc => IncidentKind::AdHocSubProcessNoRetries,
        None => IncidentKind::JobNoRetries,
    };
    incident::raise(tx, element_instance, kind, message, Some(key));
}

/// JOB THROW_ERROR.
pub fn throw_error(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = JobRecord::from_bytes(&command.value)?;
    let variables = entries(&record.variables)?;
    let mut job = reportable(tx, command, "throw an error for")?.clone();
    check_lease(&job, &record.job_lease_token)?;
    if let Some(event) = job.listener {
        let is_task_listener = matches!(event, ListenerEvent::Task(_));
        let kind = if is_task_listener { "TASK_LISTENER" } else { "EXECUTION_LISTENER" };
        let reason = format!(
            "Cannot throw BPMN error from {kind} job with key '{}', type '{}' and \
             processInstanceKey '{}'",
            job.key, job.job_type, job.process_instance
        );
        return reject(RejectionType::InvalidState, reason);
    }
    check_size(tx, &record.variables)?;
    job.error_code = record.error_code;
    job.error_message = shortened(record.error_message);
    match element::find_catcher(tx, job.element_instance, Thrown::Error(&job.error_code)) {
        Some(catcher) => {
            error_thrown(tx, &job);
            report_variables(tx, &record.variables);
            tx.emit(Event::JobRemoved { key: job.key, element_instance: job.element_instance });
            element::catch(tx, &catcher, variables);
        }
        None => {
            uncaught(tx, &job);
            report_variables(tx, &record.variables);
            // Recorded: grpc/throw-error-unhandled.
            job.element_id = "NO_CATCH_EVENT_FOUND".into();
        }
    }
    job_event(&job, record.variables, intents::ERROR_THROWN)
}

fn error_thrown(tx: &mut Transaction<'_>, job: &Job) {
    let code = job.error_code.clone();
    let message = job.error_message.clone();
    tx.emit(Event::JobErrorThrown { key: job.key, code, message });
}

fn uncaught(tx: &mut Transaction<'_>, job: &Job) {
    error_thrown(tx, job);
    let message = element::uncaught(tx, job.element_instance, &job.error_code, &job.error_message);
    let kind = IncidentKind::UnhandledErrorEvent;
    incident::raise(tx, job.element_instance, kind, message, Some(job.key));
}

/// The job of an update. Operators update jobs without a lease token, but a given one must be current.
fn updatable<'a>(
    tx: &'a Transaction<'_>,
    command: &CommandInput,
    record: &JobRecord,
) -> Result<&'a Job, Refusal> {
    let job = existing(tx, command, "update")?;
    if !record.job_lease_token.is_empty() {
        check_lease(job, &record.job_lease_token)?;
    }
    Ok(job)
}

fn check_retries(key: Key, retries: i32) -> Result<(), String> {
    if retries > 0 {
        return Ok(());
    }
    Err(format!(
        "Expected to update retries for job with key '{key}' with a positive amount of retries, \
         but the amount given was '{retries}'"
    ))
}

fn check_active(job: &Job) -> Result<(), String> {
    if job.state == JobState::Activated {
        return Ok(());
    }
    let key = job.key;
    Err(format!("Expected to update the timeout of job with key '{key}', but it is not active"))
}

/// JOB UPDATE_RETRIES.
pub fn update_retries(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = JobRecord::from_bytes(&command.value)?;
    let key = updatable(tx, command, &record)?.key;
    check_retries(key, record.retries)
        .or_else(|reason| reject(RejectionType::InvalidArgument, reason))?;
    let changes = Changes { retries: Some(record.retries), ..Changes::default() };
    updated(tx, key, changes, intents::RETRIES_UPDATED)
}

/// JOB UPDATE_TIMEOUT.
pub fn update_timeout(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = JobRecord::from_bytes(&command.value)?;
    let job = updatable(tx, command, &record)?;
    check_active(job).or_else(|reason| reject(RejectionType::InvalidState, reason))?;
    let changes = Changes { timeout: Some(record.timeout), ..Changes::default() };
    updated(tx, job.key, changes, intents::TIMEOUT_UPDATED)
}

/// JOB UPDATE: those of retries, timeout and priority that the changed attributes list.
pub fn update(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = JobRecord::from_bytes(&command.value)?;
    let job = updatable(tx, command, &record)?;
    let lists = |name: &str| record.changed_attributes.iter().any(|changed| changed == name);
    let changes = Changes {
        retries: lists("retries").then_some(record.retries),
        timeout: lists("timeout").then_some(record.timeout),
        priority: lists("priority").then_some(record.priority),
    };
    let mut problems = Vec::new();
    problems.extend(changes.retries.and_then(|retries| check_retries(job.key, retries).err()));
    problems.extend(changes.timeout.and_then(|_| check_active(job).err()));
    if !problems.is_empty() {
        return reject(RejectionType::InvalidArgument, problems.join(", "));
    }
    updated(tx, job.key, changes, intents::UPDATED)
}

/// The attributes to update.
#[derive(Default)]
struct Changes {
    retries: Option<i32>,
    timeout: Option<i64>,
    priority: Option<i32>,
}

fn updated(tx: &mut Transaction<'_>, key: Key, changes: Changes, intent: u8) -> Processed {
    let Changes { retries, timeout, priority } = changes;
    let deadline = timeout.map(|timeout| tx.now + Millis(timeout));
    tx.emit(Event::JobUpdated { key, retries, deadline, priority });
    let Some(job) = tx.state.jobs.get(key) else { return Ok(Outcome::Held) };
    job_event(job, Document::empty(), intent)
}
