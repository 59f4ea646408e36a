//! Open incidents.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use beegate_model::Key;

/// The error type of an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IncidentKind {
    /// An input or output mapping failed.
    IoMapping,
    /// A job has no retries left.
    JobNoRetries,
    /// A condition failed, or none is true and there is no default flow.
    Condition,
    /// An expression returned a value of the wrong type.
    ExtractValue,
    /// The decision that a task calls does not exist.
    CalledDecision,
    /// A decision failed.
    DecisionEvaluation,
    /// A user task names a form that does not exist.
    FormNotFound,
    /// An error was thrown that nothing catches.
    UnhandledErrorEvent,
    /// A job does not fit into one message.
    MessageSizeExceeded,
    /// The process that an activity calls cannot be run.
    CalledElement,
    /// The engine's own limits were reached.
    Unknown,
    /// The job of an execution listener has no retries left.
    ExecutionListenerNoRetries,
    /// The job of a task listener has no retries left.
    TaskListenerNoRetries,
    /// The job of an ad-hoc sub-process has no retries left.
    AdHocSubProcessNoRetries,
    /// A task links to a resource that does not exist.
    ResourceNotFound,
    /// A job cannot be given a secret that it refers to.
    SecretResolution,
}

impl IncidentKind {
    /// The kind's name in records.
    pub fn name(self) -> &'static str {
        match self {
            Self::IoMapping => "IO_MAPPING_ERROR",
            Self::JobNoRetries => "JOB_NO_RETRIES",
            Self::Condition => "CONDITION_ERROR",
            Self::ExtractValue => "EXTRACT_VALUE_ERROR",
            Self::CalledDecision => "CALLED_DECISION_ERROR",
            Self::DecisionEvaluation => "DECISION_EVALUATION_ERROR",
            Self::FormNotFound => "FORM_NOT_FOUND",
            Self::UnhandledErrorEvent => "UNHANDLED_ERROR_EVENT",
            Self::MessageSizeExceeded => "MESSAGE_SIZE_EXCEEDED",
            Self::CalledElement => "CALLED_ELEMENT_ERROR",
            Self::Unknown => "UNKNOWN",
            Self::ExecutionListenerNoRetries => "EXECUTION_LISTENER_NO_RETRIES",
            Self::TaskListenerNoRetries => "TASK_LISTENER_NO_RETRIES",
            Self::AdHocSubProcessNoRetries => "AD_HOC_SUB_PROCESS_NO_RETRIES",
            Self::ResourceNotFound => "RESOURCE_NOT_FOUND",
            Self::SecretResolution => "SECRET_RESOLUTION_ERROR",
        }
    }
}

/// An open incident.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Incident {
    /// Its key.
    pub key: Key,
    /// The error type.
    pub kind: IncidentKind,
    /// The error message.
    pub message: String,
    /// The blocked element instance.
    pub element_instance: Key,
    /// The failed job, if any.
    pub job: Option<Key>,
    /// The scope whose variables may need correcting.
    pub variable_scope: Key,
}

/// All open incidents of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Incidents {
    by_key: BTreeMap<Key, Incident>,
    by_element_instance: BTreeSet<(Key, Key)>,
    bytes: usize,
}

impl Incidents {
    /// The incident with this key.
    pub fn get(&self, key: Key) -> Option<&Incident> {
        self.by_key.get(&key)
    }

    /// Keys of the incidents of an element instance.
    pub fn of_element_instance(&self, element_instance: Key) -> Vec<Key> {
        let range = (element_instance, Key(i64::MIN))..=(element_instance, Key(i64::MAX));
        self.by_element_instance.range(range).map(|(_, incident)| *incident).collect()
    }

    /// All incidents, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Incident> {
        self.by_key.values()
    }

    /// The number of incidents.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// The size of their messages.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds an incident.
    pub fn insert(&mut self, incident: Incident) {
        self.by_element_instance.insert((incident.element_instance, incident.key));
        self.bytes += incident.message.len();
        self.by_key.insert(incident.key, incident);
    }

    /// Removes an incident.
    pub fn remove(&mut self, key: Key) {
        if let Some(incident) = self.by_key.remove(&key) {
            self.bytes -= incident.message.len();
            self.by_element_instance.remove(&(incident.element_instance, key));
        }
    }
}
