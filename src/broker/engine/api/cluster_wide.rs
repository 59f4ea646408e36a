//! Cluster-wide settings. They are not logged: events hold the results and listeners derived from
//! them.

use beegate_bpmn::{Listener, TaskEvent};
use beegate_feel::Expression;
use serde::{Deserialize, Serialize};

use crate::api::cluster_variables::{ClusterVariables, VariableChange};
use crate::api::groups::Groups;

/// Settings that apply to all processes.
#[derive(Clone, Debug, Default)]
pub struct ClusterSettings {
    /// The cluster variables.
    pub variables: ClusterVariables,
    /// Global task listeners, in call order.
    pub task_listeners: Vec<TaskListener>,
    /// The stored groups.
    pub groups: Groups,
}

/// A change of the [`ClusterSettings`].
#[derive(Clone, Debug)]
pub enum ClusterWide {
    /// Replaces all cluster variables.
    Variables(ClusterVariables),
    /// Sets or deletes one cluster variable.
    Variable(VariableChange),
    /// Replaces the global task listeners.
    TaskListeners(Vec<TaskListener>),
    /// Replaces all groups.
    Groups(Groups),
    /// Sets the name of the group with this id, or deletes the group.
    Group(String, Option<String>),
}

impl ClusterSettings {
    /// Applies a change.
    pub fn apply(&mut self, change: &ClusterWide) {
        match change {
            ClusterWide::Variables(variables) => self.variables.clone_from(variables),
            ClusterWide::Variable(variable) => self.variables.apply(variable),
            ClusterWide::TaskListeners(listeners) => self.task_listeners.clone_from(listeners),
            ClusterWide::Groups(groups) => self.groups.clone_from(groups),
            ClusterWide::Group(id, name) => self.groups.set(id, name.as_deref()),
        }
    }
}

/// A global task listener. It applies to the user tasks created while it exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskListener {
    /// The job type.
    pub job_type: String,
    /// The job's retries.
    pub retries: i32,
    /// The events it listens to.
    pub events: Vec<TaskEvent>,
    /// Whether it runs after the model's listeners.
    pub is_last: bool,
}

impl TaskListener {
    /// Converts it to a listener as a model would define it.
    pub fn to_model(&self) -> Listener {
        Listener {
            job_type: Expression::fixed(&self.job_type),
            retries: Expression::fixed(&self.retries.to_string()),
            headers: Vec::new(),
        }
    }
}
