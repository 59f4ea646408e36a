//! Commands on user tasks.

use super::outcome::{Outcome, Processed, Refusal, check_size, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::state::{UserTask, UserTaskChange, VariableUpdate, entries};
use beegate_bpmn::TaskEvent;
use beegate_model::{CommandKind, RejectionType};
use beegate_wire::record::{Document, Record, UserTaskRecord};

/// The attributes that an update can change, as the command names them.
const CANDIDATE_GROUPS: &str = "candidateGroupsList";
const CANDIDATE_USERS: &str = "candidateUsersList";
const DUE_DATE: &str = "dueDate";
const FOLLOW_UP_DATE: &str = "followUpDate";
const PRIORITY: &str = "priority";

fn existing(
    tx: &Transaction<'_>,
    command: &CommandInput,
    action: &str,
) -> Result<UserTask, Refusal> {
    let Some(task) = tx.state.user_tasks.get(command.key) else {
        let reason = format!(
            "Expected to {action} user task with key '{}', but no such user task was found",
            command.key
        );
        return reject(RejectionType::NotFound, reason);
    };
    check_changeable(tx, task, action)?;
    Ok(task.clone())
}

fn check_changeable(tx: &Transaction<'_>, task: &UserTask, action: &str) -> Result<(), Refusal> {
    suspension::check(tx, task.element_instance)?;
    let Some(pending) = &task.change else { return Ok(()) };
    let key = task.key;
    let state = pending.event.name();
    let reason =
        format!("Expected to {action} user task with key '{key}', but it is in state '{state}'");
    reject(RejectionType::InvalidState, reason)
}

/// The action of the command, or the default.
fn action(record: &UserTaskRecord, default: &str) -> String {
    match record.action.as_str() {
        "" => default.to_owned(),
        action => action.to_owned(),
    }
}

/// Starts a change. The response is sent when it is done.
fn change(
    tx: &mut Transaction<'_>,
    command: &CommandInput,
    task: UserTask,
    change: UserTaskChange,
) -> Processed {
    let change = UserTaskChange { request: Some(command.request), ..change };
    element::change_user_task(tx, task, change);
    Ok(Outcome::Held)
}

/// USER_TASK ASSIGN: replaces any previous assignee.
pub fn assign(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = UserTaskRecord::from_bytes(&command.value)?;
    let task = existing(tx, command, "assign")?;
    assigned(tx, command, task, action(&record, "assign"), record.assignee)
}

/// USER_TASK CLAIM: only if the task has no other assignee. A user claims only for themselves.
pub fn claim(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = UserTaskRecord::from_bytes(&command.value)?;
    let task = existing(tx, command, "claim")?;
    if record.assignee.trim().is_empty() {
        let reason = format!(
            "Expected to claim user task with key '{}', but provided assignee is empty",
            task.key
        );
        return reject(RejectionType::InvalidState, reason);
    }
    if let Some(user) = command.access.username().filter(|user| *user != record.assignee) {
        let reason = format!(
            "Expected to claim user task with key '{}', but the assignee '{}' does not match the \
             calling user '{user}'",
            task.key, record.assignee
        );
        return reject(RejectionType::Forbidden, reason);
    }
    if !task.assignee.is_empty() && task.assignee != record.assignee {
        let reason = format!(
            "Expected to claim user task with key '{}', but it has already been assigned",
            task.key
        );
        return reject(RejectionType::InvalidState, reason);
    }
    assigned(tx, command, task, action(&record, "claim"), record.assignee)
}

fn assigned(
    tx: &mut Transaction<'_>,
    command: &CommandInput,
    task: UserTask,
    action: String,
    assignee: String,
) -> Processed {
    let after = UserTask { assignee, ..task.clone() };
    let new = UserTaskChange::new(TaskEvent::Assigning, after);
    let is_claim = command.intent == CommandKind::ClaimUserTask.intent();
    change(tx, command, task, UserTaskChange { action, is_claim, ..new })
}

/// USER_TASK UPDATE: the attributes that the command names.
pub fn update(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = UserTaskRecord::from_bytes(&command.value)?;
    let task = existing(tx, command, "update")?;
    let mut after = task.clone();
    let action = action(&record, "update");
    for attribute in &record.changed_attributes {
        match attribute.as_str() {
            CANDIDATE_GROUPS => after.candidate_groups.clone_from(&record.candidate_groups_list),
            CANDIDATE_USERS => after.candidate_users.clone_from(&record.candidate_users_list),
            DUE_DATE => after.due_date.clone_from(&record.due_date),
            FOLLOW_UP_DATE => after.follow_up_date.clone_from(&record.follow_up_date),
            PRIORITY => after.priority = record.priority,
            other => {
                let reason = format!(
                    "Expected to update user task with key '{}', but it has no attribute '{other}' \
                     that can be updated",
                    task.key
                );
                return reject(RejectionType::InvalidArgument, reason);
            }
        }
    }
    let changed_attributes = record.changed_attributes;
    let new = UserTaskChange::new(TaskEvent::Updating, after);
    change(tx, command, task, UserTaskChange { action, changed_attributes, ..new })
}

/// USER_TASK COMPLETE.
pub fn complete(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = UserTaskRecord::from_bytes(&command.value)?;
    entries(&record.variables)?;
    let task = existing(tx, command, "complete")?;
    check_size(tx, &record.variables)?;
    let action = action(&record, "complete");
    let new = UserTaskChange::new(TaskEvent::Completing, task.clone());
    let variables = record.variables;
    change(tx, command, task, UserTaskChange { action, variables, ..new })
}

/// Sets variables on the element instance of a task. This is an update of the task, so its
/// listeners see the variables first and may deny them.
pub fn update_variables(
    tx: &mut Transaction<'_>,
    command: &CommandInput,
    task: UserTask,
    update: VariableUpdate,
    variables: Document,
) -> Processed {
    check_changeable(tx, &task, "trigger update transition for")?;
    let new = UserTaskChange::new(TaskEvent::Updating, task.clone());
    change(tx, command, task, UserTaskChange { variables, variable_update: Some(update), ..new })
}
