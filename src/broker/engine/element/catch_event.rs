//! The effect of a triggered catch event on the element instance that subscribed to it.

use super::{event_sub_process, lifecycle};
use crate::execution::transaction::Transaction;
use crate::state::{Entries, Occurrence, Part, Phase};
use beegate_bpmn::{ElementIndex, ElementKind};
use beegate_model::Key;

/// Triggers an event of an element instance.
pub fn trigger(
    tx: &mut Transaction<'_>,
    element_instance: Key,
    event: ElementIndex,
    variables: Entries,
) {
    let Some(instance) = tx.state.elements.get(element_instance) else { return };
    if instance.phase != Phase::Active {
        return;
    }
    if event == instance.element {
        // In data of earlier releases, the body of a multi-instance receive task is subscribed too.
        let receiver = match instance.part {
            Part::Body => tx.state.elements.children(element_instance).first().copied(),
            _ => Some(element_instance),
        };
        if let Some(receiver) = receiver {
            lifecycle::complete(tx, receiver, variables);
        }
        return;
    }
    let scope = instance.scope;
    let occurrence = Occurrence { event, variables };
    match &instance.definition.process.element(event).kind {
        ElementKind::StartEvent(_) => {
            event_sub_process::trigger(tx, element_instance, occurrence);
        }
        ElementKind::BoundaryEvent(boundary) if !boundary.interrupting => {
            if let Some(scope) = scope {
                let Occurrence { event, variables } = occurrence;
                lifecycle::activate(tx, event, scope, Vec::new(), Some(variables));
            }
        }
        ElementKind::BoundaryEvent(_) => {
            lifecycle::terminate(tx, element_instance, Some(occurrence))
        }
        _ => lifecycle::leave_gateway(tx, element_instance, occurrence),
    }
}
