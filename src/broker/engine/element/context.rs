//! The argument and error types of element behaviours.

use std::sync::Arc;

use crate::state::{Definition, ElementInstance, IncidentKind, Part};
use beegate_bpmn::{Element, ElementIndex};
use beegate_model::Key;

/// The reason why an element cannot continue. It becomes an incident.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// The incident's kind.
    pub kind: IncidentKind,
    /// The incident's message.
    pub message: String,
}

impl Failure {
    /// A failure of this kind.
    pub fn new(kind: IncidentKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// The same failure, with a sentence before its message.
    pub fn after(self, sentence: &str) -> Self {
        Self { message: format!("{sentence} {}", self.message), ..self }
    }
}

/// The data of the element instance that a behaviour works on. It is a copy, so the state can
/// change meanwhile.
#[derive(Clone, Debug)]
pub struct Context {
    /// The instance's key.
    pub key: Key,
    /// The element's index.
    pub index: ElementIndex,
    /// The process.
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// The containing scope.
    pub scope: Option<Key>,
    /// Which part of its activity it is.
    pub part: Part,
    /// Whether it is an event that was already triggered.
    pub triggered: bool,
}

impl Context {
    /// The context of an instance.
    pub fn of(instance: &ElementInstance) -> Self {
        Self {
            key: instance.key,
            index: instance.element,
            definition: instance.definition.clone(),
            process_instance: instance.process_instance,
            scope: instance.scope,
            part: instance.part,
            triggered: instance.triggered,
        }
    }

    /// The element.
    pub fn element(&self) -> &Element {
        self.definition.process.element(self.index)
    }
}
