//! Cancelling process instances.

use super::outcome::{Processed, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element;
use crate::execution::notes;
use crate::execution::transaction::Transaction;
use crate::state::Note;
use beegate_model::intent::process_instance;
use beegate_model::{RejectionType, ValueType};

/// PROCESS_INSTANCE CANCEL.
pub fn cancel(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let key = command.key;
    let instance = suspension::running(tx, command, "cancel")?;
    if instance.caller.is_some() {
        let root = tx.state.root_of(key);
        let reason = format!(
            "Expected to cancel a process instance with key '{key}', but it is created by a parent \
             process instance. Cancel the root process instance '{root}' instead."
        );
        return reject(RejectionType::InvalidState, reason);
    }
    let record = suspension::record(instance);
    notes::add(tx, || Note::Canceling { process_instance: key });
    element::terminate(tx, key, None);
    event(key, ValueType::ProcessInstance, process_instance::ELEMENT_TERMINATING, &record)
}
