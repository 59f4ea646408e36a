//! User tasks: assignment, schedule, forms and headers.

use super::context::{Context, Failure};
use super::job_task::{encode_headers, headers_of};
use super::{expression, linked, task_listener};
use crate::execution::transaction::Transaction;
use crate::state::{Event, IncidentKind, UserTask as OpenTask, UserTaskChange};
use beegate_bpmn::{Element, Form, TaskEvent, UserTask};
use beegate_feel::{Expression, Value, iso_date_time};
use beegate_model::{Behaviour, Key};

/// The job type of job-based user tasks.
pub const JOB_TYPE: &str = "io.camunda.zeebe:userTask";
/// The retries of such a job.
pub const RETRIES: i32 = 1;

/// The evaluated properties of a user task.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Details {
    /// The assignee; empty if unassigned.
    pub assignee: String,
    /// The candidate groups.
    pub candidate_groups: Vec<String>,
    /// The candidate users.
    pub candidate_users: Vec<String>,
    /// The due date.
    pub due_date: String,
    /// The follow-up date.
    pub follow_up_date: String,
    /// The form key, for task lists.
    pub form_key: String,
}

/// Evaluates the properties of a user task.
pub fn details(
    tx: &Transaction<'_>,
    context: &Context,
    task: &UserTask,
) -> Result<Details, Failure> {
    let text = |expression: &Option<Expression>| match expression {
        Some(expression) => expression::string(tx, context.key, expression),
        None => Ok(String::new()),
    };
    Ok(Details {
        assignee: text(&task.assignee)?,
        candidate_groups: group_ids(tx, names(tx, context, task.candidate_groups.as_ref())?),
        candidate_users: names(tx, context, task.candidate_users.as_ref())?,
        due_date: date(tx, context, task.due_date.as_ref())?,
        follow_up_date: date(tx, context, task.follow_up_date.as_ref())?,
        form_key: match &task.form {
            Some(Form::Key(key)) => {
                let key = expression::evaluate(tx, context.key, key)?;
                if matches!(key.value, Value::Null) { "" } else { key.string()? }.to_owned()
            }
            Some(Form::Linked { id, binding }) => {
                linked::form(tx, context, id, binding)?.to_string()
            }
            _ => String::new(),
        },
    })
}

/// The job headers that carry the task's properties. Empty ones are omitted.
pub fn headers(task: &UserTask, details: &Details) -> Vec<(String, String)> {
    let reserved = [
        ("assignee", details.assignee.clone()),
        ("candidateGroups", json_list(&details.candidate_groups)),
        ("candidateUsers", json_list(&details.candidate_users)),
        ("dueDate", details.due_date.clone()),
        ("followUpDate", details.follow_up_date.clone()),
        ("formKey", details.form_key.clone()),
    ];
    with_reserved(&task.headers, reserved)
}

/// The headers of a listener's job, which describe the task after the change.
pub fn listener_headers(
    element: &Element,
    before: &OpenTask,
    change: &UserTaskChange,
) -> Vec<(String, String)> {
    let task = &change.after;
    let form = if task.form == Key::NONE { String::new() } else { task.form.to_string() };
    let reserved = [
        ("action", change.action.clone()),
        ("assignee", task.assignee.clone()),
        ("candidateGroups", json_list(&task.candidate_groups)),
        ("candidateUsers", json_list(&task.candidate_users)),
        ("changedAttributes", json_list(&change.differences(before))),
        ("dueDate", task.due_date.clone()),
        ("followUpDate", task.follow_up_date.clone()),
        ("formKey", form),
        ("priority", task.priority.to_string()),
        ("userTaskKey", task.key.to_string()),
    ];
    with_reserved(headers_of(element), reserved)
}

fn with_reserved<const N: usize>(
    headers: &[(String, String)],
    reserved: [(&str, String); N],
) -> Vec<(String, String)> {
    let set = reserved.into_iter().filter(|(_, value)| !value.is_empty());
    let reserved = set.map(|(name, value)| (format!("io.camunda.zeebe:{name}"), value));
    headers.iter().cloned().chain(reserved).collect()
}

/// The names as a JSON array, or an empty string if there are none.
fn json_list(names: &[String]) -> String {
    if names.is_empty() {
        return String::new();
    }
    let quoted: Vec<String> = names.iter().map(|name| quote(name)).collect();
    format!("[{}]", quoted.join(","))
}

fn quote(text: &str) -> String {
    let mut out = String::from("\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            control if control < ' ' => {
                out.push_str(&format!("\\u{:04X}", u32::from(control)));
            }
            other => out.push(other),
        }
    }
    out.push('"');
    out
}

/// Evaluates to a list of strings. A static value is comma-separated.
fn names(
    tx: &Transaction<'_>,
    context: &Context,
    expression: Option<&Expression>,
) -> Result<Vec<String>, Failure> {
    let Some(expression) = expression else { return Ok(Vec::new()) };
    if let Some(text) = expression.static_text() {
        let names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
        return Ok(names.map(str::to_owned).collect());
    }
    expression::evaluate(tx, context.key, expression)?.strings()
}

/// Replaces the names of stored groups by their ids.
fn group_ids(tx: &Transaction<'_>, candidates: Vec<String>) -> Vec<String> {
    if !tx.config.has(Behaviour::GroupNames) {
        return candidates;
    }
    let groups = &tx.config.cluster_wide.groups;
    candidates.into_iter().map(|name| groups.id_of(&name).cloned().unwrap_or(name)).collect()
}

fn date(
    tx: &Transaction<'_>,
    context: &Context,
    expression: Option<&Expression>,
) -> Result<String, Failure> {
    let Some(expression) = expression else { return Ok(String::new()) };
    let date = expression::evaluate(tx, context.key, expression)?;
    let is_blank = expression.static_text().is_some_and(|text| text.trim().is_empty());
    if is_blank || matches!(date.value, Value::Null) || date.value.as_str() == Some("") {
        return Ok(String::new());
    }
    date.instant("one of '[NULL, DATE_TIME, STRING]'")?;
    // FEEL's `@Europe/Berlin` is not ISO 8601, so clients could not read it.
    let text = date.value.as_str().filter(|text| !text.contains('@')).map(str::to_owned);
    text.or_else(|| iso_date_time(&date.value))
        .ok_or_else(|| date.unexpected("a date up to the year 9999", &format!("'{}'", date.value)))
}

/// Builds a native user task, without a key.
pub fn new_task(
    tx: &Transaction<'_>,
    context: &Context,
    task: &UserTask,
) -> Result<OpenTask, Failure> {
    let details = details(tx, context, task)?;
    let external_form = match &task.form {
        Some(Form::External(reference)) => expression::string(tx, context.key, reference)?,
        _ => String::new(),
    };
    let form = match &task.form {
        Some(Form::Linked { id, binding }) => linked::form(tx, context, id, binding)?,
        _ => Key::NONE,
    };
    Ok(OpenTask {
        key: Key::NONE,
        assignee: details.assignee,
        candidate_groups: details.candidate_groups,
        candidate_users: details.candidate_users,
        due_date: details.due_date,
        follow_up_date: details.follow_up_date,
        priority: priority(tx, context, task)?,
        form,
        external_form,
        headers: encode_headers(&task.headers),
        created: tx.now,
        definition: context.definition.clone(),
        process_instance: context.process_instance,
        element_id: context.element().id.as_str().into(),
        element_instance: context.key,
        change: None,
        listeners: tx.config.cluster_wide.task_listeners.clone(),
    })
}

/// Creates the task and runs its creating listeners.
pub fn create(tx: &mut Transaction<'_>, task: OpenTask) {
    let task = OpenTask { key: tx.new_key(), ..task };
    let change = UserTaskChange::new(TaskEvent::Creating, task.clone());
    let key = task.key;
    let change = Some(Box::new(change));
    tx.emit(Event::UserTaskCreated { task: Box::new(OpenTask { change, ..task }) });
    task_listener::call_next(tx, key);
}

fn priority(tx: &Transaction<'_>, context: &Context, task: &UserTask) -> Result<i32, Failure> {
    const DEFAULT: i32 = 50;
    let Some(expression) = &task.priority else { return Ok(DEFAULT) };
    let priority = expression::evaluate(tx, context.key, expression)?.integer()?;
    if (0..=100).contains(&priority) {
        return Ok(priority);
    }
    let message = format!("Expected priority to be in the range [0,100] but was '{priority}'.");
    Err(Failure::new(IncidentKind::ExtractValue, message))
}
