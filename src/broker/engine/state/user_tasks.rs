//! Native user tasks.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use super::variables::entries;
use crate::api::cluster_wide::TaskListener;
use crate::api::request::RequestId;
use beegate_bpmn::TaskEvent;
use beegate_model::{Key, Millis};
use beegate_wire::record::{Document, RawValue, UserTaskRecord};

/// An open user task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UserTask {
    /// Its key.
    pub key: Key,
    /// The assignee; empty if unassigned.
    pub assignee: String,
    /// The candidate groups.
    pub candidate_groups: Vec<String>,
    /// The candidate users.
    pub candidate_users: Vec<String>,
    /// The due date; may be empty.
    pub due_date: String,
    /// The follow-up date; may be empty.
    pub follow_up_date: String,
    /// From 0 to 100.
    pub priority: i32,
    /// The deployed form, or [`Key::NONE`].
    pub form: Key,
    /// The external form reference; may be empty.
    pub external_form: String,
    /// The custom headers, as a MsgPack map.
    pub headers: Bytes,
    /// When it was created.
    pub created: Millis,
    /// The process.
    #[serde(with = "super::stored_definition::by_key")]
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// Id of the element it was created for.
    pub element_id: Arc<str>,
    /// The instance of that element.
    pub element_instance: Key,
    /// The change whose listeners are running.
    pub change: Option<Box<UserTaskChange>>,
    /// The global task listeners at the time of its creation.
    #[serde(default)]
    pub listeners: Vec<TaskListener>,
}

/// A change to a user task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UserTaskChange {
    /// The kind of change.
    pub event: TaskEvent,
    /// The task after the change.
    pub after: Box<UserTask>,
    /// The variables of a completion or of a variable update.
    pub variables: Document,
    /// The changed attributes that the response names.
    pub changed_attributes: Vec<String>,
    /// The action named in the command.
    pub action: String,
    /// The request to respond to when it is done.
    pub request: Option<RequestId>,
    /// The number of completed listeners.
    pub listeners_done: usize,
    /// Set if the change is a command that sets variables on the task's element instance.
    #[serde(default)]
    pub variable_update: Option<VariableUpdate>,
    /// Whether an assignment is a claim.
    #[serde(default)]
    pub is_claim: bool,
}

/// Where a command sets its variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VariableUpdate {
    /// In the scope itself.
    Local,
    /// In the innermost scope that has the variable, or else in the process instance.
    Propagate,
}

/// The attributes that a listener can correct, by their names in records.
pub const TASK_ATTRIBUTES: [&str; 6] = [
    "assignee",
    "candidateGroupsList",
    "candidateUsersList",
    "dueDate",
    "followUpDate",
    "priority",
];

impl UserTaskChange {
    /// A change without a client request.
    pub fn new(event: TaskEvent, after: UserTask) -> Self {
        Self {
            event,
            after: Box::new(after),
            variables: Document::empty(),
            changed_attributes: Vec::new(),
            action: String::new(),
            request: None,
            listeners_done: 0,
            variable_update: None,
            is_claim: false,
        }
    }

    /// The attributes whose values differ from those of `before`, corrections included.
    pub fn differences(&self, before: &UserTask) -> Vec<String> {
        let after = &self.after;
        let differs = [
            before.assignee != after.assignee,
            before.candidate_groups != after.candidate_groups,
            before.candidate_users != after.candidate_users,
            before.due_date != after.due_date,
            before.follow_up_date != after.follow_up_date,
            before.priority != after.priority,
        ];
        let sets_variables = self.variable_update.is_some()
            && entries(&self.variables).is_ok_and(|all| !all.is_empty());
        let all = TASK_ATTRIBUTES.into_iter().zip(differs).chain([("variables", sets_variables)]);
        all.filter(|(_, differs)| *differs).map(|(name, _)| name.to_owned()).collect()
    }
}

impl UserTask {
    /// The task's record, for responses.
    pub fn to_record(&self) -> UserTaskRecord {
        UserTaskRecord {
            user_task_key: self.key.0,
            assignee: self.assignee.clone(),
            candidate_groups_list: self.candidate_groups.clone(),
            candidate_users_list: self.candidate_users.clone(),
            due_date: self.due_date.clone(),
            follow_up_date: self.follow_up_date.clone(),
            form_key: self.form.0,
            external_form_reference: self.external_form.clone(),
            variables: Document::empty(),
            custom_headers: RawValue(self.headers.clone()),
            bpmn_process_id: self.definition.process_id().to_owned(),
            process_definition_version: self.definition.version,
            process_definition_key: self.definition.key.0,
            process_instance_key: self.process_instance.0,
            element_id: self.element_id.to_string(),
            element_instance_key: self.element_instance.0,
            tenant_id: self.definition.tenant.to_string(),
            changed_attributes: Vec::new(),
            action: String::new(),
            creation_timestamp: self.created.0,
            priority: self.priority,
        }
    }
}

/// All open user tasks of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UserTasks {
    by_key: BTreeMap<Key, UserTask>,
    by_element_instance: BTreeMap<Key, Key>,
    bytes: usize,
}

impl UserTasks {
    /// The task with this key.
    pub fn get(&self, key: Key) -> Option<&UserTask> {
        self.by_key.get(&key)
    }

    /// The key of an element instance's task.
    pub fn of_element_instance(&self, element_instance: Key) -> Option<Key> {
        self.by_element_instance.get(&element_instance).copied()
    }

    /// The task of an element instance.
    pub fn at(&self, element_instance: Key) -> Option<&UserTask> {
        self.get(self.of_element_instance(element_instance)?)
    }

    /// All tasks, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &UserTask> {
        self.by_key.values()
    }

    /// The number of tasks.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// The size of the variables in changes that wait for a listener.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds or replaces a task.
    pub fn insert(&mut self, task: UserTask) {
        self.by_element_instance.insert(task.element_instance, task.key);
        self.bytes += pending_bytes(&task);
        self.bytes -= self.by_key.insert(task.key, task).as_ref().map_or(0, pending_bytes);
    }

    /// Removes a task.
    pub fn remove(&mut self, key: Key) {
        if let Some(task) = self.by_key.remove(&key) {
            self.bytes -= pending_bytes(&task);
            self.by_element_instance.remove(&task.element_instance);
        }
    }
}

fn pending_bytes(task: &UserTask) -> usize {
    task.change.as_ref().map_or(0, |change| change.variables.as_msgpack().len())
}
