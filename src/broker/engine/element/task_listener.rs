//! Task listeners, which run when a user task is created, assigned, updated, completed or canceled.
//! The change and its request wait for them, and they may correct or deny it.

use super::context::{Context, Failure};
use super::listener as execution_listener;
use super::{expression, job_task, lifecycle, user_task};
use crate::api::Response;
use crate::cluster_wide::TaskListener;
use crate::incident;
use crate::request::RequestId;
use crate::state::{Entries, Event, Job, ListenerEvent, UserTask, UserTaskChange, entries};
use crate::transaction::Transaction;
use beegate_bpmn::{ElementKind, Listener, TaskEvent};
use beegate_model::intent::user_task as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{JobResult, Record, UserTaskRecord};

/// Changes a task, after its listeners.
pub fn change(tx: &mut Transaction<'_>, task: UserTask, change: UserTaskChange) {
    if listener(tx, &task, &change).is_none() {
        return finish(tx, change);
    }
    let key = task.key;
    let task = UserTask { change: Some(Box::new(change)), ..task };
    tx.emit(Event::UserTaskChanged { task: Box::new(task) });
    call_next(tx, key);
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

fn call_next(tx: &mut Transaction<'_>, key: Key) {
    let Some(task) = tx.state.user_tasks.get(key).cloned() else { return };
    let Some(change) = task.change.as_deref() else { return };
    match listener(tx, &task, change) {
        None => finish(tx, change.clone()),
        Some((context, listener)) => {
            if let Err(Failure { kind, message }) = call(tx, &context, change, &listener) {
                incident::raise(tx, context.key, kind, message, None);
            }
        }
    }
}

fn call(
    tx: &mut Transaction<'_>,
    context: &Context,
    change: &UserTaskChange,
    listener: &Listener,
) -> Result<(), Failure> {
    let job_type = expression::string(tx, context.key, &listener.job_type)?;
    let retries = expression::integer(tx, context.key, &listener.retries)?;
    let headers = user_task::listener_headers(context.element(), change);
    let headers = execution_listener::headers(&headers, listener);
    let job = job_task::job(context, &job_type, retries, &headers);
    job_task::create(tx, Job { listener: Some(ListenerEvent::Task(change.event)), ..job });
    Ok(())
}

/// Checks that a worker's result is valid for this event.
///
/// # Errors
/// The reason, as the end of a rejection sentence.
pub fn check(event: TaskEvent, result: &JobResult) -> Result<(), String> {
    if result.denied && matches!(event, TaskEvent::Creating | TaskEvent::Canceling) {
        return Err(format!(
            "denying is not supported for task listeners of type '{}'",
            event.name()
        ));
    }
    if result.denied && !result.corrected_attributes.is_empty() {
        return Err("it denies the change and corrects it at once".to_owned());
    }
    let mut corrected = result.corrected_attributes.iter();
    match corrected.find(|name| !ATTRIBUTES.contains(&name.as_str())) {
        Some(other) => Err(format!("a user task has no attribute '{other}' that can be corrected")),
        None => Ok(()),
    }
}

/// The attributes that a listener can correct, by their names in records.
const ATTRIBUTES: [&str; 6] = [
    "assignee",
    "candidateGroupsList",
    "candidateUsersList",
    "dueDate",
    "followUpDate",
    "priority",
];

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
    // An attribute that was corrected back to its old value no longer counts as changed.
    let differs = [
        task.assignee != after.assignee,
        task.candidate_groups != after.candidate_groups,
        task.candidate_users != after.candidate_users,
        task.due_date != after.due_date,
        task.follow_up_date != after.follow_up_date,
        task.priority != after.priority,
    ];
    let changed = ATTRIBUTES.iter().zip(differs).filter(|(_, differs)| *differs);
    change.changed_attributes = changed.map(|(name, _)| (*name).to_owned()).collect();
}

/// Handles the completion of a task listener's job.
pub fn completed(tx: &mut Transaction<'_>, element_instance: Key, result: JobResult) {
    let key = tx.state.user_tasks.of_element_instance(element_instance);
    let Some(mut task) = key.and_then(|key| tx.state.user_tasks.get(key)).cloned() else {
        return;
    };
    let Some(mut change) = task.change.take() else { return };
    if result.denied {
        return deny(tx, task, &change, &result.denied_reason);
    }
    correct(&task, &mut change, result);
    change.listeners_done += 1;
    let (key, event) = (task.key, change.event);
    let task = UserTask { change: Some(change), ..task };
    tx.emit(Event::UserTaskChanged { task: Box::new(task) });
    match event {
        TaskEvent::Canceling => lifecycle::terminated(tx, element_instance),
        _ => call_next(tx, key),
    }
}

/// Discards a denied change.
fn deny(tx: &mut Transaction<'_>, task: UserTask, change: &UserTaskChange, reason: &str) {
    let mut task = task;
    let (name, intent) = match change.event {
        TaskEvent::Completing => ("Completion", intents::COMPLETE),
        TaskEvent::Updating => ("Update", intents::UPDATE),
        _ => ("Assignment", intents::ASSIGN),
    };
    if change.event == TaskEvent::Assigning && change.request.is_none() {
        // The assignment came from the model, so the task had no assignee before.
        task.assignee.clear();
    }
    tx.emit(Event::UserTaskChanged { task: Box::new(task.clone()) });
    let Some(request) = change.request else { return };
    let mut text =
        format!("{name} of the User Task with key '{}' was denied by Task Listener", task.key);
    if !reason.is_empty() {
        text.push_str(&format!(". Reason to deny: '{reason}'"));
    }
    refuse(tx, request, &task, intent, text);
}

fn refuse(
    tx: &mut Transaction<'_>,
    request: RequestId,
    task: &UserTask,
    intent: u8,
    reason: String,
) {
    let response = Response::Rejection {
        rejection: RejectionType::InvalidState,
        reason,
        value: task.to_record().to_bytes(),
        key: task.key,
        value_type: ValueType::UserTask,
        intent,
    };
    tx.reply(request, response);
}

/// Creates the job of the next canceling listener. If all are done, removes the task and returns
/// false.
pub fn cancel(tx: &mut Transaction<'_>, context: &Context) -> Result<bool, Failure> {
    let key = tx.state.user_tasks.of_element_instance(context.key);
    let Some(task) = key.and_then(|key| tx.state.user_tasks.get(key)).cloned() else {
        return Ok(false);
    };
    let next = task.change.as_deref().and_then(|change| {
        let (_, listener) = listener(tx, &task, change)?;
        Some((change, listener))
    });
    match next {
        Some((change, listener)) => call(tx, context, change, &listener).map(|()| true),
        None => {
            tx.emit(Event::UserTaskRemoved { key: task.key });
            Ok(false)
        }
    }
}

/// Retries a listener whose expressions could not be evaluated.
pub fn retry(tx: &mut Transaction<'_>, element_instance: Key) {
    if let Some(key) = tx.state.user_tasks.of_element_instance(element_instance) {
        call_next(tx, key);
    }
}

fn finish(tx: &mut Transaction<'_>, change: UserTaskChange) {
    let UserTaskChange { event, after, variables, .. } = &change;
    let element_instance = after.element_instance;
    match event {
        TaskEvent::Completing => tx.emit(Event::UserTaskRemoved { key: after.key }),
        _ => tx.emit(Event::UserTaskChanged { task: after.clone() }),
    }
    if let Some(request) = change.request {
        let record = UserTaskRecord {
            action: change.action.clone(),
            changed_attributes: change.changed_attributes.clone(),
            variables: variables.clone(),
            ..after.to_record()
        };
        let intent = match event {
            TaskEvent::Completing => intents::COMPLETED,
            TaskEvent::Updating => intents::UPDATED,
            TaskEvent::Creating | TaskEvent::Assigning | TaskEvent::Canceling => intents::ASSIGNED,
        };
        let value = record.to_bytes();
        let value_type = ValueType::UserTask;
        tx.reply(request, Response::Event { key: after.key, value_type, intent, value });
    }
    match event {
        TaskEvent::Completing => {
            // The command was rejected if its document was unreadable.
            let variables: Entries = entries(variables).unwrap_or_default();
            lifecycle::complete(tx, element_instance, variables);
        }
        TaskEvent::Creating if !after.assignee.is_empty() => {
            let task = (**after).clone();
            self::change(tx, task.clone(), UserTaskChange::new(TaskEvent::Assigning, task));
        }
        TaskEvent::Creating | TaskEvent::Assigning | TaskEvent::Updating | TaskEvent::Canceling => {
        }
    }
}

/// Removes the task of a terminating element instance, unless canceling listeners must run first.
pub fn discard(tx: &mut Transaction<'_>, element_instance: Key) {
    let key = tx.state.user_tasks.of_element_instance(element_instance);
    let Some(task) = key.and_then(|key| tx.state.user_tasks.get(key)).cloned() else { return };
    let cancellation = UserTaskChange::new(TaskEvent::Canceling, task.clone());
    if listener(tx, &task, &cancellation).is_some() {
        let cancelled = UserTask { change: Some(Box::new(cancellation)), ..task.clone() };
        tx.emit(Event::UserTaskChanged { task: Box::new(cancelled) });
    } else {
        tx.emit(Event::UserTaskRemoved { key: task.key });
    }
    let Some(change) = task.change.as_deref() else { return };
    let Some(request) = change.request else { return };
    let (action, intent) = match change.event {
        TaskEvent::Completing => ("complete", intents::COMPLETE),
        TaskEvent::Updating => ("update", intents::UPDATE),
        TaskEvent::Creating | TaskEvent::Assigning | TaskEvent::Canceling => {
            ("assign", intents::ASSIGN)
        }
    };
    let reason = format!(
        "Expected to {action} user task with key '{}', but it was cancelled before its listeners \
         were done",
        task.key
    );
    refuse(tx, request, &task, intent, reason);
}
