//! Event sub-processes, interrupting and non-interrupting.

use super::{job_task, lifecycle, subscriptions};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Entry, Event, Occurrence, Phase, Step};
use beegate_bpmn::{ElementIndex, ElementKind};
use beegate_model::Key;

/// Triggers the start event of an event sub-process in `scope`.
pub fn trigger(tx: &mut Transaction<'_>, scope: Key, occurrence: Occurrence) {
    let Some(container) = tx.state.elements.get(scope) else { return };
    if container.phase != Phase::Active || container.interrupted {
        return;
    }
    let process = &container.definition.process;
    let interrupting = match &process.element(occurrence.event).kind {
        ElementKind::StartEvent(start) => start.interrupting,
        _ => true,
    };
    if !interrupting {
        return begin(tx, scope, occurrence);
    }
    let starts = process.element(container.element).event_sub_processes.clone();

    tx.emit(Event::ScopeInterrupted { key: scope, interruption: occurrence });
    // An interrupted ad-hoc sub-process needs no more decisions from its worker.
    job_task::cancel(tx, scope);
    // The scope's boundary events stay subscribed.
    subscriptions::stop_waiting(tx, scope, |event: ElementIndex| starts.contains(&event));
    let children = tx.state.elements.children(scope);
    if children.is_empty() {
        return activate_interrupting(tx, scope);
    }
    for child in children {
        tx.push(Step::Terminate { key: child });
    }
}

/// Activates the interrupting sub-process once all other children of its scope have terminated.
pub fn activate_interrupting(tx: &mut Transaction<'_>, scope: Key) {
    let container = tx.state.elements.get(scope);
    if let Some(occurrence) =
        container.and_then(|container| container.interruption.as_deref().cloned())
    {
        begin(tx, scope, occurrence);
    }
}

fn begin(tx: &mut Transaction<'_>, scope: Key, occurrence: Occurrence) {
    let Some(container) = tx.state.elements.get(scope) else { return };
    let start = container.definition.process.element(occurrence.event);
    let Some(sub_process) = start.flow_scope else { return };
    let mut instance = ElementInstance::inside(container, sub_process);
    instance.entry = Entry::Event(Box::new(occurrence));
    lifecycle::begin(tx, Box::new(instance), Vec::new(), Vec::new());
}
