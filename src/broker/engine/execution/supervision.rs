//! Sets aside the work that the [`Supervisor`](crate::Supervisor) does not admit.

use crate::api::supervisor::Work;
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::state::{Event, IncidentKind};
use beegate_bpmn::ElementIndex;
use beegate_model::Key;

const MESSAGE: &str = "The partition crashed twice while it executed this process instance, so the \
    instance is suspended. Cancel it, or correct its variables and resume it.";

/// Whether the work may run.
pub fn admits(tx: &Transaction<'_>, work: impl FnOnce() -> Work) -> bool {
    tx.config.supervisor.as_ref().is_none_or(|supervisor| supervisor.admits(&work()))
}

/// Announces work on an element instance, or on an element that is about to be activated in it.
/// Suspends the process instance if that is not admitted.
pub fn announce(tx: &mut Transaction<'_>, element_instance: Key, activated: Option<ElementIndex>) {
    let Some(supervisor) = &tx.config.supervisor else { return };
    let Some(instance) = tx.state.elements.get(element_instance) else { return };
    let process_instance = instance.process_instance;
    let work = if process_instance < tx.first_key {
        Work::Instance(process_instance)
    } else {
        let element = activated.unwrap_or(instance.element);
        Work::NewInstance { definition: instance.definition.key, element }
    };
    if !tx.state.suspensions.contains(process_instance) && !supervisor.admits(&work) {
        incident::raise(tx, process_instance, IncidentKind::Unknown, MESSAGE.to_owned(), None);
        tx.emit(Event::InstanceSuspended { process_instance });
    }
}
