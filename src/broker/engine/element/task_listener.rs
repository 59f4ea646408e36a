//! Task listeners, which run when a user task is created, assigned, updated, completed or canceled.
//! The change and its request wait for them, and they may correct or deny it.

use super::context::{Context, Failure};
use super::listener as execution_listener;
use super::{job_task, lifecycle, user_task};
use crate::api::Response;
use crate::api::cluster_wide::TaskListener;
use crate::execution::transaction::Transaction;
use crate::execution::{incident, notes};
use crate::state::{
    Entries, Event, Job, ListenerEvent, TASK_ATTRIBUTES, UserTask, UserTaskChange, VariableUpdate,
    entries,
};
use crate::variables::scope;
use beegate_bpmn::{ElementKind, Listener, TaskEvent};
use beegate_model::intent::{user_task as intents, variable_document};
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{JobResult, Record, UserTaskRecord, VariableDocumentRecord};

/// Changes a task, after its listeners.
pub fn change(tx: &mut Transaction<'_>, task: UserTask, change: UserTaskChange) {
    let key = task.key;
    note_variables(tx, &change, "UPDATING");
    store(tx, task, change);
    call_next(tx, key);
}

fn store(tx: &mut Transaction<'_>, task: UserTask, change: UserTaskChange) {
    let task = UserTask { change: Some(Box::new(change)), ..task };
    tx.emit(Event::UserTaskChanged { task: Box::new(task) });
}

/// The next listener to call, with the context of its element.
fn listener(
    tx: &Transaction<'_>,
    task: &UserTask,
    change: &UserTaskChange,
) -> Option<(Context, Listener)> {
    let context = Context::of(tx.state.elements.get(task.element_instance)?);
    let ElementKind::UserTask(model) = &context.element().kind else { return None };
    let own = model.listeners.iter().filter(|(event, _)| *event == change.event);
    let of_all = |is_last| {
        let called =
            move |one: &&TaskListener| one.is_last == is_last && one.events.contains(&change.event);
        task.listeners.iter().filter(called).map(TaskListener::to_model)
    };
    let own = own.map(|(_, listener)| listener.clone());
    let listener = of_all(false).chain(own).chain(of_all(true)).nth(change.listeners_done)?;
    Some((context, listener))
}

/// Creates the job of the next listener of a task's pending change, or applies the change.
pub fn call_next(tx: &mut Transaction<'_>, key: Key) {
    let Some(task) = tx.state.user_tasks.get(key).cloned() else { return };
    let Some(change) = task.change.as_deref() else { return };
    match listener(tx, &task, change) {
        None => finish(tx, &task, change),
        Some((context, listener)) => {
            if let Err(Failure { kind, message }) = call(tx, &context, &task, change, &listener) {
                incident::raise(tx, context.key, kind, message, None);
            }
        }
    }
}

/// Creates a listener's job. If its expressions fail, all listeners of the change run again once
/// the incident is resolved.
fn call(
    tx: &mut Transaction<'_>,
    context: &Context,
    task: &UserTask,
    change: &UserTaskChange,
    listener: &Listener,
) -> Result<(), Failure> {
    let evaluated = job_task::type_and_retries(tx, context, &listener.job_type, &listener.retries);
    if evaluated.is_err() {
        store(tx, task.clone(), UserTaskChange { listeners_done: 0, ..change.clone() });
    }
    let (job_type, retries) = evaluated?;
    let headers = user_task::listener_headers(context.element(), task, change);
    let headers = execution_listener::headers(tx, &headers, listener);
    let job = job_task::job(context, &job_type, retries, &headers);
    job_task::create(tx, Job { listener: Some(ListenerEvent::Task(change.event)), ..job });
    Ok(())
}

/// Checks that a worker's result is valid for this event.
///
/// # Errors
/// The reason for the rejection.
pub fn check(
    tx: &Transaction<'_>,
    job: &Job,
    event: TaskEvent,
    result: &JobResult,
    has_variables: bool,
) -> Result<(), String> {
    const EXPECTED: &str = "Expected to complete task listener job";
    let corrected = &result.corrected_attributes;
    // While a task is being created, its stored assignee is that of the model.
    let task = tx.state.user_tasks.at(job.element_instance);
    let overrides_model = event == TaskEvent::Creating
        && task.is_some_and(|task| !task.assignee.is_empty())
        && corrected.iter().any(|name| name == "assignee");
    let unknown = corrected.iter().find(|name| !TASK_ATTRIBUTES.contains(&name.as_str()));
    let problem = if has_variables {
        "Task Listener job completion with variables payload provided is not yet supported".into()
    } else if result.denied && matches!(event, TaskEvent::Creating | TaskEvent::Canceling) {
        format!("Denying result is not supported for '{}' task listener jobs", event.name())
    } else if result.denied && !corrected.is_empty() {
        format!("{EXPECTED} with corrections, but the job result is denied")
    } else if overrides_model {
        format!(
            "{EXPECTED}, but correcting the assignee on 'CREATING' event is not supported when the \
             user task has an assignee defined in the model"
        )
    } else if let Some(name) = unknown {
        format!("{EXPECTED} with a corrections result, but property '{name}' cannot be corrected")
    } else {
        return Ok(());
    };
    Err(format!(
        "{problem} (job key '{}', type '{}', processInstanceKey '{}').",
        job.key, job.job_type, job.process_instance
    ))
}

/// Applies a worker's corrections.
fn correct(task: &UserTask, change: &mut UserTaskChange, result: JobResult) {
    let JobResult { corrections: new, corrected_attributes, .. } = result;
    if corrected_attributes.is_empty() {
        return;
    }
    let corrected = |name: &str| corrected_attributes.iter().any(|corrected| corrected == name);
    let after = &mut *change.after;
    let texts = [
        ("assignee", &mut after.assignee, new.assignee),
        ("dueDate", &mut after.due_date, new.due_date),
        ("followUpDate", &mut after.follow_up_date, new.follow_up_date),
    ];
    let lists = [
        ("candidateGroupsList", &mut after.candidate_groups, new.candidate_groups),
        ("candidateUsersList", &mut after.candidate_users, new.candidate_users),
    ];
    texts.into_iter().filter(|(name, ..)| corrected(name)).for_each(|(_, old, new)| *old = new);
    lists.into_iter().filter(|(name, ..)| corrected(name)).for_each(|(_, old, new)| *old = new);
    if corrected("priority") {
        after.priority = new.priority;
    }
    change.changed_attributes = change.differences(task);
}

/// Handles the completion of a task listener's job.
pub fn completed(tx: &mut Transaction<'_>, job: &Job, result: JobResult) {
    let Some(mut task) = tx.state.user_tasks.at(job.element_instance).cloned() else { return };
    let Some(mut change) = task.change.take() else { return };
    if result.denied {
        return deny(tx, task, &change, job.key, result.denied_reason);
    }
    correct(&task, &mut change, result);
    change.listeners_done += 1;
    let key = task.key;
    let event = change.event;
    store(tx, task, *change);
    match event {
        TaskEvent::Canceling => lifecycle::terminated(tx, job.element_instance),
        _ => call_next(tx, key),
    }
}

/// Discards a denied change.
fn deny(
    tx: &mut Transaction<'_>,
    mut task: UserTask,
    change: &UserTaskChange,
    job: Key,
    reason: String,
) {
    let of_task = |name: &str| format!("{name} of the User Task with key '{}'", task.key);
    let what = match change.event {
        _ if change.variable_update.is_some() => {
            format!("Variable update for user task instance with key '{}'", task.element_instance)
        }
        TaskEvent::Completing => of_task("Completion"),
        TaskEvent::Updating => of_task("Update"),
        _ => of_task("Assignment"),
    };
    if change.event == TaskEvent::Assigning && change.request.is_none() {
        // Earlier releases stored the model's assignee before its listeners had run.
        task.assignee.clear();
    }
    let message = format!("{what} was denied by Task Listener. Reason to deny: '{reason}'");
    refuse(tx, &task, change, message);
    tx.emit(Event::UserTaskChangeDenied { task: Box::new(task), job, reason });
    note_variables(tx, change, "UPDATE_DENIED");
}

/// The record of the command that began a change, if it sets variables.
fn variable_record(change: &UserTaskChange) -> Option<VariableDocumentRecord> {
    let semantics = match change.variable_update? {
        VariableUpdate::Local => "LOCAL",
        VariableUpdate::Propagate => "PROPAGATE",
    };
    Some(VariableDocumentRecord {
        scope_key: change.after.element_instance.0,
        update_semantics: semantics.into(),
        variables: change.variables.clone(),
    })
}

fn note_variables(tx: &mut Transaction<'_>, change: &UserTaskChange, intent: &str) {
    let Some(record) = variable_record(change) else { return };
    let scope = change.after.element_instance;
    notes::command(tx, (ValueType::VariableDocument, intent), scope, || record.to_bytes());
}

/// Rejects the request that waits for a change, if there is one.
fn refuse(tx: &mut Transaction<'_>, task: &UserTask, change: &UserTaskChange, reason: String) {
    let Some(request) = change.request else { return };
    let of_task = |intent| (ValueType::UserTask, intent, task.to_record().to_bytes());
    let (value_type, intent, value) = match (variable_record(change), change.event) {
        (Some(record), _) => {
            (ValueType::VariableDocument, variable_document::UPDATE, record.to_bytes())
        }
        (None, TaskEvent::Completing) => of_task(intents::COMPLETE),
        (None, TaskEvent::Updating) => of_task(intents::UPDATE),
        (None, _) => of_task(intents::ASSIGN),
    };
    let rejection = RejectionType::InvalidState;
    let key = task.key;
    tx.reply(request, Response::Rejection { rejection, reason, value, key, value_type, intent });
}

/// Creates the job of the next canceling listener. If all are done, removes the task and returns
/// false.
pub fn cancel(tx: &mut Transaction<'_>, context: &Context) -> Result<bool, Failure> {
    let Some(task) = tx.state.user_tasks.at(context.key).cloned() else { return Ok(false) };
    let next = task.change.as_deref().and_then(|change| {
        let (_, listener) = listener(tx, &task, change)?;
        Some((change, listener))
    });
    match next {
        Some((change, listener)) => call(tx, context, &task, change, &listener).map(|()| true),
        None => {
            tx.emit(Event::UserTaskRemoved { key: task.key });
            Ok(false)
        }
    }
}

/// Retries a change whose listener's expressions could not be evaluated.
pub fn retry(tx: &mut Transaction<'_>, element_instance: Key) {
    if let Some(key) = tx.state.user_tasks.of_element_instance(element_instance) {
        call_next(tx, key);
    }
}

/// Applies a change whose listeners are done.
fn finish(tx: &mut Transaction<'_>, before: &UserTask, change: &UserTaskChange) {
    let after = (*change.after).clone();
    let element_instance = after.element_instance;
    // The command was rejected if its document was unreadable.
    let variables: Entries = entries(&change.variables).unwrap_or_default();
    match change.event {
        // The model's assignee is assigned once the task exists.
        TaskEvent::Creating if !before.assignee.is_empty() => {
            let created = UserTask { assignee: String::new(), ..after.clone() };
            tx.emit(Event::UserTaskChanged { task: Box::new(created.clone()) });
            self::change(tx, created, UserTaskChange::new(TaskEvent::Assigning, after));
        }
        TaskEvent::Completing => {
            tx.emit(Event::UserTaskRemoved { key: after.key });
            respond(tx, &after, change);
            lifecycle::complete(tx, element_instance, variables);
        }
        TaskEvent::Creating | TaskEvent::Assigning | TaskEvent::Updating | TaskEvent::Canceling => {
            if let Some(update) = change.variable_update {
                scope::update(tx, element_instance, update, variables);
            }
            tx.emit(Event::UserTaskChanged { task: Box::new(after.clone()) });
            note_variables(tx, change, "UPDATED");
            respond(tx, &after, change);
        }
    }
}

/// Responds to the request that waits for a change, if there is one.
fn respond(tx: &mut Transaction<'_>, task: &UserTask, change: &UserTaskChange) {
    let Some(request) = change.request else { return };
    if let Some(record) = variable_record(change) {
        let key = tx.new_key();
        tx.emit(Event::KeyUsed { key });
        let value_type = ValueType::VariableDocument;
        let intent = variable_document::UPDATED;
        let value = record.to_bytes();
        return tx.reply(request, Response::Event { key, value_type, intent, value });
    }
    let (intent, action) = match change.event {
        TaskEvent::Completing => (intents::COMPLETED, change.action.clone()),
        TaskEvent::Updating => (intents::UPDATED, change.action.clone()),
        // The response names no action (recorded: rest/ut-assign).
        _ => (intents::ASSIGNED, String::new()),
    };
    let record = UserTaskRecord {
        action,
        changed_attributes: change.changed_attributes.clone(),
        variables: change.variables.clone(),
        ..task.to_record()
    };
    let value_type = ValueType::UserTask;
    let value = record.to_bytes();
    tx.reply(request, Response::Event { key: task.key, value_type, intent, value });
}

/// Begins to cancel the task of a terminating element instance, and rejects its pending change.
pub fn discard(tx: &mut Transaction<'_>, element_instance: Key) {
    let Some(mut task) = tx.state.user_tasks.at(element_instance).cloned() else { return };
    if let Some(pending) = task.change.take() {
        let action = match pending.event {
            TaskEvent::Completing => "complete",
            TaskEvent::Updating => "update",
            TaskEvent::Creating | TaskEvent::Assigning | TaskEvent::Canceling => "assign",
        };
        let reason = format!(
            "Expected to {action} user task with key '{}', but it was cancelled before its \
             listeners were done",
            task.key
        );
        refuse(tx, &task, &pending, reason);
    }
    let cancellation = UserTaskChange::new(TaskEvent::Canceling, task.clone());
    store(tx, task, cancellation);
}
