//! The permissions for changing a user task: on its process, on its key, or on a property that
//! names the caller.

use crate::api::access::{Access, Permission};
use crate::state::UserTask;
use beegate_model::CommandKind as Kind;

/// A permission type on the process, and its equivalent on the task.
type Action = (&'static str, &'static str);

const UPDATE: Action = ("UPDATE_USER_TASK", "UPDATE");
const CLAIM: Action = ("CLAIM_USER_TASK", "CLAIM");
const COMPLETE: Action = ("COMPLETE_USER_TASK", "COMPLETE");

/// The name of a property that a task has, and whether it names the caller.
type Property = (&'static str, bool);

/// Checks a command, whose record has this `assignee`. The error is the reason of the rejection.
pub fn check(access: &Access, task: &UserTask, kind: Kind, assignee: &str) -> Result<(), String> {
    let is_caller = |name: &String| access.username() == Some(name.as_str());
    let is_member = |group| access.grants.iter().any(|grants| grants.groups.contains(group));
    let groups = &task.candidate_groups;
    let users = &task.candidate_users;
    let properties = [
        (!task.assignee.is_empty()).then(|| ("assignee", is_caller(&task.assignee))),
        (!groups.is_empty()).then(|| ("candidateGroups", groups.iter().any(is_member))),
        (!users.is_empty()).then(|| ("candidateUsers", users.iter().any(is_caller))),
    ];
    let properties: Vec<_> = properties.into_iter().flatten().collect();
    match kind {
        Kind::CompleteUserTask => any_of(access, task, &[UPDATE, COMPLETE], &properties),
        Kind::ClaimUserTask => any_of(access, task, &[UPDATE, CLAIM], &properties),
        // Whoever may claim a task may give it back.
        Kind::AssignUserTask if assignee.is_empty() && is_caller(&task.assignee) => {
            any_of(access, task, &[UPDATE], &properties)
                .or_else(|_| any_of(access, task, &[CLAIM], &[("assignee", true)]))
        }
        _ => any_of(access, task, &[UPDATE], &properties),
    }
}

/// Requires one of the actions. As in Camunda, the error lists every alternative.
fn any_of(
    access: &Access,
    task: &UserTask,
    actions: &[Action],
    properties: &[Property],
) -> Result<(), String> {
    let process = task.definition.process_id();
    let key = task.key.to_string();
    let on_process = actions.iter().map(|(action, _)| Permission::process(action));
    let on_task = actions.iter().map(|(_, action)| Permission::new("USER_TASK", action));
    let covers_task = |permission| {
        access.allows(permission, &key)
            || properties.iter().any(|(name, holds)| *holds && access.allows_by(permission, name))
    };
    if on_process.clone().any(|permission| access.allows(permission, process))
        || on_task.clone().any(covers_task)
    {
        return Ok(());
    }
    let names: Vec<_> = properties.iter().map(|(name, _)| *name).collect();
    let constraints = match names.join(", ").as_str() {
        "" => String::new(),
        names => format!(" or resource must match property constraints '[{names}]'"),
    };
    let mut reasons: Vec<_> = on_process.map(|permission| permission.missing(process)).collect();
    reasons.extend(on_task.map(|permission| permission.missing(&key) + &constraints));
    Err(reasons.join("; and "))
}
