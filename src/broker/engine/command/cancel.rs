//! Cancelling process instances.

use super::outcome::{Processed, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::state::Phase;
use beegate_model::intent::process_instance;
use beegate_model::{RejectionType, ValueType};
use beegate_wire::record::{ProcessInstanceRecord, Record};

/// PROCESS_INSTANCE CANCEL.
pub fn cancel(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    ProcessInstanceRecord::from_bytes(&command.value)?;
    let key = command.key;
    let instance = tx
        .state
        .elements
        .get(key)
        .filter(|instance| instance.scope.is_none() && instance.phase != Phase::Terminating);
    let Some(instance) = instance else {
        let reason = format!(
            "Expected to cancel a process instance with key '{key}', but no such process was found"
        );
        return reject(RejectionType::NotFound, reason);
    };
    if instance.caller.is_some() {
        let root = tx.state.root_of(key);
        let reason = format!(
            "Expected to cancel a process instance with key '{key}', but it is created by a parent \
             process instance. Cancel the root process instance '{root}' instead."
        );
        return reject(RejectionType::InvalidState, reason);
    }
    let record = suspension::record(instance);
    element::terminate(tx, key, None);
    event(key, ValueType::ProcessInstance, process_instance::ELEMENT_TERMINATING, &record)
}
