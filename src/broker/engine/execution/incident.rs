//! Raising and discarding incidents, and their records.

use crate::records::change::CallPath;
use crate::state::{Definition, Event, Incident, IncidentKind, State};

use crate::execution::transaction::Transaction;
use beegate_model::Key;
use beegate_wire::record::IncidentRecord;

/// Raises an incident that blocks an element instance or its job.
pub fn raise(
    tx: &mut Transaction<'_>,
    element_instance: Key,
    kind: IncidentKind,
    message: String,
    job: Option<Key>,
) {
    let key = tx.new_key();
    let incident =
        Incident { key, kind, message, element_instance, job, variable_scope: element_instance };
    tx.emit(Event::IncidentCreated { incident: Box::new(incident) });
}

/// Raises an incident that concerns a process instance as a whole, unless it has one.
pub fn raise_once(tx: &mut Transaction<'_>, process_instance: Key, message: String) {
    if tx.state.incidents.of_element_instance(process_instance).is_empty() {
        raise(tx, process_instance, IncidentKind::Unknown, message, None);
    }
}

/// Removes the incidents of a terminating element instance.
pub fn discard(tx: &mut Transaction<'_>, element_instance: Key) {
    for key in tx.state.incidents.of_element_instance(element_instance) {
        tx.emit(Event::IncidentRemoved { key });
    }
}

/// The record of an incident, for responses.
pub fn record(state: &State, incident: &Incident) -> IncidentRecord {
    let mut record = IncidentRecord {
        error_type: incident.kind.name().into(),
        error_message: incident.message.clone(),
        element_instance_key: incident.element_instance.0,
        job_key: incident.job.map_or(-1, |job| job.0),
        variable_scope_key: incident.variable_scope.0,
        ..IncidentRecord::default()
    };
    if let Some(instance) = state.elements.get(incident.element_instance) {
        let definition: &Definition = &instance.definition;
        record.bpmn_process_id = definition.process_id().to_owned();
        record.process_definition_key = definition.key.0;
        record.process_instance_key = instance.process_instance.0;
        record.element_id = definition.process.element(instance.element).id.to_string();
        record.tenant_id = definition.tenant.to_string();
        let path = CallPath::of(state, instance.key);
        record.element_instance_path = path.element_instances;
        record.process_definition_path = path.definitions;
        record.calling_element_path = path.calling_elements;
    }
    record
}
