//! The records of user tasks: which lifecycle step an event stands for.

use crate::state::{Event, Owner, State, UserTask};
use beegate_bpmn::TaskEvent;
use beegate_model::Key;
use beegate_wire::record::UserTaskRecord;

/// A step in the lifecycle of a user task.
#[derive(Clone, Debug)]
pub struct TaskStep {
    /// The name of the intent, such as `ASSIGNING` or `ASSIGNED`.
    pub intent: &'static str,
    /// The name of the task's state after the step.
    pub state: &'static str,
    /// The task without its pending change, as searches show it.
    pub task: UserTask,
    /// The task with the change that the step belongs to, as it is exported.
    pub record: UserTaskRecord,
    /// Its process instance.
    pub owner: Owner,
    /// For a denial: the listener's job and the worker's reason.
    pub denial: Option<(Key, String)>,
}

impl TaskStep {
    /// A step after which the task is as given.
    pub(crate) fn new(state: &State, task: &UserTask, intent: &'static str) -> Self {
        let pending = task.change.as_ref().map(|change| change.event);
        let mut visible = UserTask { change: None, ..task.clone() };
        if pending == Some(TaskEvent::Creating) {
            // The model's assignee is assigned once the task exists.
            visible.assignee.clear();
        }
        Self {
            intent,
            state: pending.map_or("CREATED", TaskEvent::name),
            task: visible,
            record: record(task),
            owner: state.owner(task.process_instance, task.key),
            denial: None,
        }
    }

    /// The step that an event stands for. `state` is the state before the event.
    pub(crate) fn of(state: &State, event: &Event) -> Option<Self> {
        match event {
            Event::UserTaskCreated { task } => {
                Some(Self::new(state, task, task.change.as_ref().map_or("CREATED", |_| "CREATING")))
            }
            Event::UserTaskChanged { task } => changed(state, task),
            Event::UserTaskChangeDenied { task, job, reason } => {
                let intent = match state.user_tasks.get(task.key)?.change.as_ref()?.event {
                    TaskEvent::Completing => "COMPLETION_DENIED",
                    TaskEvent::Updating => "UPDATE_DENIED",
                    _ => "ASSIGNMENT_DENIED",
                };
                let denial = Some((*job, reason.clone()));
                Some(Self { denial, ..Self::new(state, task, intent) })
            }
            Event::UserTaskRemoved { key } => {
                let task = state.user_tasks.get(*key)?;
                let canceled = state.is_ending(task.element_instance);
                let end = if canceled { "CANCELED" } else { "COMPLETED" };
                let after = task.change.as_ref().map(|change| &*change.after);
                let step = Self::new(state, after.unwrap_or(task), end);
                Some(Self { state: end, record: record(task), ..step })
            }
            _ => None,
        }
    }
}

/// A listener that corrects nothing is no step of the task.
fn changed(state: &State, task: &UserTask) -> Option<TaskStep> {
    let before = state.user_tasks.get(task.key)?;
    let intent = match (before.change.as_deref(), task.change.as_deref()) {
        (Some(old), Some(new)) if old.event == new.event => {
            (old.after != new.after).then_some("CORRECTED")?
        }
        (_, Some(new)) if new.is_claim => "CLAIMING",
        (_, Some(new)) => new.event.name(),
        (Some(done), None) if done.event == TaskEvent::Creating => "CREATED",
        (Some(done), None) => {
            let intent = if done.event == TaskEvent::Assigning { "ASSIGNED" } else { "UPDATED" };
            return Some(TaskStep { record: record(before), ..TaskStep::new(state, task, intent) });
        }
        // Earlier releases logged a change without listeners as a single event.
        (None, None) => "UPDATED",
    };
    Some(TaskStep::new(state, task, intent))
}

/// The record of a task with its pending change.
fn record(task: &UserTask) -> UserTaskRecord {
    let Some(change) = &task.change else { return task.to_record() };
    UserTaskRecord {
        action: change.action.clone(),
        changed_attributes: change.differences(task),
        variables: change.variables.clone(),
        ..change.after.to_record()
    }
}
