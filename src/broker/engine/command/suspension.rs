//! Commands that suspend and resume process instances, and the check that guards suspended ones.

use super::outcome::{Processed, Refusal, event, reject};
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::execution::{deadlines, suspension};
use crate::state::{ElementInstance, Event, Phase};
use beegate_model::intent::process_instance;
use beegate_model::{Behaviour, Key, RejectionType, ValueType};
use beegate_wire::record::{ProcessInstanceRecord, Record};

/// PROCESS_INSTANCE SUSPEND.
pub fn suspend(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = record(running(tx, command, "suspend")?);
    let key = command.key;
    if tx.state.suspensions.contains(key) {
        let reason = format!(
            "Expected to suspend a process instance with key '{key}', but it is already suspended"
        );
        return reject(RejectionType::InvalidState, reason);
    }
    tx.emit(Event::InstanceSuspended { process_instance: key });
    event(key, ValueType::ProcessInstance, process_instance::SUSPENDED, &record)
}

/// PROCESS_INSTANCE RESUME.
pub fn resume(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = record(running(tx, command, "resume")?);
    let key = command.key;
    if !tx.state.suspensions.contains(key) {
        let reason = format!(
            "Expected to resume a process instance with key '{key}', but it is not suspended"
        );
        return reject(RejectionType::InvalidState, reason);
    }
    deadlines::resume(tx, key);
    event(key, ValueType::ProcessInstance, process_instance::RESUMED, &record)
}

/// The process instance that a command addresses, unless it is being terminated.
pub fn running<'a>(
    tx: &'a Transaction<'_>,
    command: &CommandInput,
    action: &str,
) -> Result<&'a ElementInstance, Refusal> {
    ProcessInstanceRecord::from_bytes(&command.value)?;
    let key = command.key;
    let found = tx.state.elements.get(key).filter(|instance| instance.scope.is_none());
    let (rejection, problem) = match found {
        Some(instance) if instance.phase != Phase::Terminating => return Ok(instance),
        Some(_) if tx.config.has(Behaviour::TerminatingConflicts) => {
            (RejectionType::InvalidState, "it is already being terminated")
        }
        _ => (RejectionType::NotFound, "no such process was found"),
    };
    let reason = format!("Expected to {action} a process instance with key '{key}', but {problem}");
    reject(rejection, reason)
}

/// The record of a process instance, for responses.
pub fn record(instance: &ElementInstance) -> ProcessInstanceRecord {
    ProcessInstanceRecord {
        bpmn_element_type: "PROCESS".into(),
        element_id: instance.definition.process_id().to_owned(),
        bpmn_process_id: instance.definition.process_id().to_owned(),
        version: instance.definition.version,
        process_definition_key: instance.definition.key.0,
        process_instance_key: instance.key.0,
        tenant_id: instance.definition.tenant.to_string(),
        ..ProcessInstanceRecord::default()
    }
}

/// Rejects a command on an element instance if its process instance is suspended. Commands on a
/// terminating element pass, because the termination may wait for them.
pub fn check(tx: &Transaction<'_>, element_instance: Key) -> Result<(), Refusal> {
    let Some(key) = suspension::of(tx.state, element_instance) else { return Ok(()) };
    let instance = tx.state.elements.get(element_instance);
    if instance.is_some_and(|instance| instance.phase == Phase::Terminating) {
        return Ok(());
    }
    let reason = format!(
        "Expected to process command for process instance with key '{key}', but the process \
         instance is suspended."
    );
    reject(RejectionType::InvalidState, reason)
}
