//! Tasks that are implemented by job workers.

use std::borrow::Cow;
use std::sync::Arc;

use super::context::{Context, Failure};
use super::{expression, linked, user_task};
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::jobs;
use crate::records::change::derived_key;
use crate::state::{Event, Job, JobState, SecretUse};
use beegate_bpmn::{Element, ElementKind, JobTask, UserTask};
use beegate_feel::Expression;
use beegate_model::{Behaviour, Key};
use beegate_wire::msgpack::Writer;

/// The header that lists the resources of a job.
const LINKED_RESOURCES: &str = "linkedResources";
/// The header that instructs a worker to report to an agent instance.
const AGENT_DEFINITION: &str = "io.camunda.zeebe:agentDefinitionKey";

/// Builds the job of a task, without a key.
pub fn new_job(tx: &Transaction<'_>, context: &Context, task: &JobTask) -> Result<Job, Failure> {
    let (job_type, retries) = type_and_retries(tx, context, &task.job_type, &task.retries)?;
    let priority = match &task.priority {
        Some(priority) if tx.config.has(Behaviour::JobPriorities) => {
            expression::evaluate(tx, context.key, priority)?.integer()?
        }
        _ => 0,
    };
    let mut headers = Cow::from(&task.headers);
    if !task.linked_resources.is_empty() && tx.config.has(Behaviour::LinkedResources) {
        let links = linked::resources(tx, context, &task.linked_resources)?;
        headers.to_mut().retain(|(name, _)| name != LINKED_RESOURCES);
        headers.to_mut().push((LINKED_RESOURCES.to_owned(), links));
    }
    if let Some(header) = agent_header(tx, context) {
        headers.to_mut().push(header);
    }
    let secrets = secrets(tx, context);
    Ok(Job { priority, secrets, ..job(context, &job_type, retries, &headers) })
}

/// The secrets that the worker gets in place of the references in the element's inputs.
fn secrets(tx: &Transaction<'_>, context: &Context) -> Box<[SecretUse]> {
    let inputs = &context.element().io_mapping.inputs;
    let secrets = jobs::secrets::of_inputs(tx.config, &context.definition.tenant, inputs);
    if !secrets.is_empty() && expression::hides_camunda(tx, context.key) {
        return Box::default();
    }
    secrets
}

/// The header for all jobs of an element that defines an agent.
pub fn agent_header(tx: &Transaction<'_>, context: &Context) -> Option<(String, String)> {
    let element = context.element();
    (element.agent_type().is_some() && tx.config.has(Behaviour::Agents)).then(|| {
        (AGENT_DEFINITION.to_owned(), derived_key(context.definition.key, &element.id).to_string())
    })
}

/// Evaluates the type and the retries of a task's or a listener's job.
pub fn type_and_retries(
    tx: &Transaction<'_>,
    context: &Context,
    job_type: &Expression,
    retries: &Expression,
) -> Result<(String, i32), Failure> {
    let evaluated = expression::evaluate(tx, context.key, job_type)?;
    let job_type = evaluated.string()?;
    if job_type.is_empty() {
        return Err(evaluated.unexpected("a not-empty string", "an empty string"));
    }
    Ok((job_type.to_owned(), expression::evaluate(tx, context.key, retries)?.truncated()?))
}

/// Builds the job of a job-based user task, without a key.
pub fn new_user_task_job(
    tx: &Transaction<'_>,
    context: &Context,
    task: &UserTask,
) -> Result<Job, Failure> {
    let details = user_task::details(tx, context, task)?;
    let headers = user_task::headers(task, &details);
    let secrets = secrets(tx, context);
    Ok(Job { secrets, ..job(context, user_task::JOB_TYPE, user_task::RETRIES, &headers) })
}

/// Builds a job for an element, without a key.
pub fn job(context: &Context, job_type: &str, retries: i32, headers: &[(String, String)]) -> Job {
    Job {
        key: Key::NONE,
        state: JobState::Activatable,
        job_type: job_type.into(),
        retries,
        listener: None,
        headers: encode_headers(headers),
        worker: Arc::default(),
        deadline: None,
        backoff_ms: 0,
        recurs_at: None,
        error_message: String::new(),
        error_code: String::new(),
        definition: context.definition.clone(),
        process_instance: context.process_instance,
        element_id: context.element().id.as_str().into(),
        element_instance: context.key,
        for_ad_hoc: false,
        priority: 0,
        lease: String::new(),
        secrets: Box::default(),
    }
}

/// The task headers of an element.
pub fn headers_of(element: &Element) -> &[(String, String)] {
    match &element.kind {
        ElementKind::JobTask(task) => &task.headers,
        ElementKind::UserTask(task) => &task.headers,
        ElementKind::AdHocSubProcess(model) => {
            model.worker.as_ref().map_or(&[], |task| &task.headers)
        }
        _ => &[],
    }
}

/// Headers as a MsgPack map.
pub fn encode_headers(headers: &[(String, String)]) -> bytes::Bytes {
    let mut out = Writer::default();
    out.map(headers.len());
    for (key, value) in headers {
        out.str(key);
        out.str(value);
    }
    out.finish()
}

/// Cancels the job of an element instance that stays active, and resolves the job's incident.
pub fn cancel(tx: &mut Transaction<'_>, element_instance: Key) {
    let Some(key) = tx.state.elements.get(element_instance).and_then(|it| it.job) else { return };
    tx.emit(Event::JobCanceled { key, element_instance });
    incident::discard(tx, element_instance);
}

/// Creates the job and offers it to workers.
pub fn create(tx: &mut Transaction<'_>, job: Job) {
    let key = tx.new_key();
    tx.emit(Event::JobCreated { job: Box::new(Job { key, ..job }) });
    jobs::offer(tx, key);
}
