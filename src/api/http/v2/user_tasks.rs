//! `/v2/user-tasks`, also under `/v1`.

use super::super::input::Input;
use super::super::json::{Variables, document, request};
use super::super::problem::{Problem, Violations};
use crate::call::user_task::check_dates;
use beegate_model::{Command, CommandKind};
use beegate_wire::record::UserTaskRecord;

request! {
    struct CompleteRequest<'a> {
        variables: Variables<'a> = "variables";
        action: String = "action";
    }

    struct AssignRequest<'a> {
        assignee: String = "assignee", Required, NotEmpty;
        /// Assign the task even if it already has an assignee.
        allow_override: bool = "allowOverride" or true;
        /// By default `assign`.
        action: String = "action";
    }

    struct UpdateRequest<'a> {
        /// An action or at least one change is required.
        changeset: Changeset<'a> = "changeset";
        action: String = "action";
    }

    struct Changeset<'a> {
        /// An empty list clears the candidates.
        candidate_groups: Vec<String> = "candidateGroups";
        /// An empty list clears the candidates.
        candidate_users: Vec<String> = "candidateUsers";
        /// Date and time with offset; an empty string clears it.
        due_date: String = "dueDate";
        /// Date and time with offset; an empty string clears it.
        follow_up_date: String = "followUpDate";
        priority: i32 = "priority", Min(0), Max(100);
    }
}

fn record(input: &Input<'_>) -> UserTaskRecord {
    UserTaskRecord { user_task_key: input.key.0, ..UserTaskRecord::default() }
}

pub(super) fn complete(input: &Input<'_>) -> Result<Command, Problem> {
    let request: CompleteRequest<'_> = input.optional()?;
    let record = UserTaskRecord {
        variables: document(request.variables)?,
        action: request.action.unwrap_or_default(),
        ..record(input)
    };
    Ok(input.keyed(&record))
}

/// Without `allowOverride` the task is claimed, which fails if it already has an assignee.
pub(super) fn assign(input: &Input<'_>) -> Result<Command, Problem> {
    let request: AssignRequest<'_> = input.required()?;
    let assignee = request.assignee.unwrap_or_default();
    if assignee.trim().is_empty() {
        return Err(Problem::invalid("No assignee provided"));
    }
    let action = request.action.filter(|action| !action.trim().is_empty());
    let record = UserTaskRecord {
        assignee,
        action: action.unwrap_or_else(|| "assign".to_owned()),
        ..record(input)
    };
    let kind = match request.allow_override {
        Some(false) => CommandKind::ClaimUserTask,
        Some(true) | None => CommandKind::AssignUserTask,
    };
    Ok(Command { kind, ..input.keyed(&record) })
}

pub(super) fn unassign(input: &Input<'_>) -> Result<Command, Problem> {
    let record = UserTaskRecord { action: "unassign".to_owned(), ..record(input) };
    Ok(input.keyed(&record))
}

pub(super) fn update(input: &Input<'_>) -> Result<Command, Problem> {
    let request: UpdateRequest<'_> = input.optional()?;
    let mut changes = request.changeset.unwrap_or_default();
    let empty = changes.candidate_groups.is_none()
        && changes.candidate_users.is_none()
        && changes.due_date.is_none()
        && changes.follow_up_date.is_none()
        && changes.priority.is_none();
    let mut violations = Violations::default();
    if request.action.is_none() && empty {
        violations.add(
            "No update data provided. Provide at least an \"action\" or a non-null value for a \
             supported attribute in the \"changeset\"",
        );
    }
    for violation in check_dates(&mut changes.due_date, &mut changes.follow_up_date) {
        violations.add(violation);
    }
    if let Some(priority) = changes.priority.filter(|p| !(0..=100).contains(p)) {
        violations.value("priority", priority, "within the [0,100] range");
    }
    violations.check()?;
    let mut record = record(input);
    record.action = request.action.unwrap_or_default();
    apply(changes, &mut record);
    Ok(input.keyed(&record))
}

/// Sets the changed attributes and lists their names, in the JVM gateway's order (command-api
/// §2.7).
fn apply(changes: Changeset<'_>, record: &mut UserTaskRecord) {
    let mut changed = |name: &str| record.changed_attributes.push(name.to_owned());
    if let Some(groups) = changes.candidate_groups {
        changed("candidateGroupsList");
        record.candidate_groups_list = groups;
    }
    if let Some(users) = changes.candidate_users {
        changed("candidateUsersList");
        record.candidate_users_list = users;
    }
    if let Some(date) = changes.due_date {
        changed("dueDate");
        record.due_date = date;
    }
    if let Some(date) = changes.follow_up_date {
        changed("followUpDate");
        record.follow_up_date = date;
    }
    if let Some(priority) = changes.priority {
        changed("priority");
        record.priority = priority;
    }
}
