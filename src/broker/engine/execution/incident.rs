//! Raising and discarding incidents, and their records.

use crate::state::{Definition, ElementInstance, Event, Incident, IncidentKind, State};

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
        for (process, innermost) in calls(state, incident.element_instance) {
            record.process_definition_path.push(process.definition.key.0);
            record.element_instance_path.push(path(state, innermost));
            if let Some(call) = process.caller.and_then(|caller| state.elements.get(caller)) {
                record.calling_element_path.push(call.definition.process.call_number(call.element));
            }
        }
    }
    record
}

/// The call hierarchy of an element instance, outermost first. Each process instance is paired with
/// its element instance on the path.
fn calls(state: &State, element_instance: Key) -> Vec<(&ElementInstance, Key)> {
    let process_of = |key: Key| {
        let process = state.elements.get(state.elements.get(key)?.process_instance)?;
        Some((process, key))
    };
    let innermost = process_of(element_instance);
    let upwards = std::iter::successors(innermost, |(process, _)| process_of(process.caller?));
    let mut calls: Vec<_> = upwards.collect();
    calls.reverse();
    calls
}

/// Keys from the process instance down to an element instance.
fn path(state: &State, element_instance: Key) -> Vec<i64> {
    let mut keys: Vec<i64> = state.elements.enclosing(element_instance).map(|key| key.0).collect();
    keys.reverse();
    keys
}
