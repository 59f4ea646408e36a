//! Migration of a job-based user task to a native one.

use super::context::Context;
use super::{job_task, user_task};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Event, UserTask};
use beegate_bpmn::{ElementKind, Form};
use beegate_model::Key;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;

/// The prefix of the job headers that carry the task's properties.
const RESERVED: &str = "io.camunda.zeebe:";

/// The task that replaces the job of `instance`, if its target is a native user task. It keeps the
/// job's candidates, dates, form and headers, and has the target's assignee and priority.
///
/// # Errors
/// The reason, as the end of a rejection sentence.
pub fn convert(
    tx: &Transaction<'_>,
    instance: &ElementInstance,
    target: &Context,
) -> Result<Option<UserTask>, String> {
    let source = instance.definition.process.element(instance.element);
    let job = instance.job.and_then(|key| tx.state.jobs.get(key));
    let job = job.filter(|job| job.listener.is_none());
    let (Some(job), ElementKind::UserTask(old), ElementKind::UserTask(new)) =
        (job, &source.kind, &target.element().kind)
    else {
        return Ok(None);
    };
    if !new.native {
        return Ok(None);
    }
    if !tx.state.incidents.of_element_instance(instance.key).is_empty() {
        return Err(format!(
            "active user task with id '{}' has an incident. Resolve it before migrating to a \
             Camunda user task.",
            source.id
        ));
    }
    let headers = decode(&job.headers)
        .map_err(|error| format!("the headers of '{}' cannot be read: {error}", source.id))?;
    let (reserved, custom): (Vec<_>, Vec<_>) =
        headers.into_iter().partition(|(name, _)| name.starts_with(RESERVED));
    let header = |wanted: &str| {
        let found = reserved.iter().find(|(name, _)| name.strip_prefix(RESERVED) == Some(wanted));
        found.map(|(_, value)| value.clone()).unwrap_or_default()
    };
    // An absent header is an empty list.
    let names = |wanted| serde_json::from_str(&header(wanted)).unwrap_or_default();
    let task = user_task::new_task(tx, target, new).map_err(|failure| failure.message)?;
    let form_key = header("formKey");
    let (form, external_form) = match &old.form {
        Some(Form::Linked { .. }) => (form_key.parse().map_or(Key::NONE, Key), String::new()),
        // Native user tasks have no embedded forms, so the target's form is used.
        _ if form_key.to_lowercase().contains("bpmn:usertaskform") => {
            (task.form, task.external_form.clone())
        }
        _ => (Key::NONE, form_key),
    };
    Ok(Some(UserTask {
        candidate_groups: names("candidateGroups"),
        candidate_users: names("candidateUsers"),
        due_date: header("dueDate"),
        follow_up_date: header("followUpDate"),
        form,
        external_form,
        headers: job_task::encode_headers(&custom),
        ..task
    }))
}

fn decode(headers: &bytes::Bytes) -> Result<Vec<(String, String)>, DecodeError> {
    let mut input = Reader::new(headers);
    (0..input.map()?).map(|_| Ok((input.str()?.to_owned(), input.str()?.to_owned()))).collect()
}

/// Cancels the job of a migrated element and creates its task. No task listeners are called.
pub fn replace_job(tx: &mut Transaction<'_>, task: UserTask) {
    job_task::cancel(tx, task.element_instance);
    let task = UserTask { key: tx.new_key(), ..task };
    tx.emit(Event::UserTaskCreated { task: Box::new(task) });
}
