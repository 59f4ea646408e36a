//! The facts that are logged for exporters alone, and only while somebody reads them.

use bytes::Bytes;
use serde::Deserialize;

use super::transaction::Transaction;
use crate::api::{CommandInput, Response};
use crate::state::{Event, Note, VariableSource};
use beegate_model::{Key, ValueType};

/// Logs a note.
pub fn add(tx: &mut Transaction<'_>, note: impl FnOnce() -> Note) {
    if tx.config.keep_details {
        tx.emit(Event::Noted { note: Box::new(note()) });
    }
}

/// Runs `set`, and notes the source of the variables that it changes.
pub fn with_source(
    tx: &mut Transaction<'_>,
    source: VariableSource,
    set: impl FnOnce(&mut Transaction<'_>),
) {
    let after = tx.state.position;
    set(tx);
    add(tx, || Note::VariableSource { source, after });
}

/// Notes the record of a command on the element instance `scope`.
pub fn command(
    tx: &mut Transaction<'_>,
    (value_type, intent): (ValueType, &str),
    scope: Key,
    value: impl FnOnce() -> Bytes,
) {
    add(tx, || Note::Command {
        value_type: value_type.to_wire(),
        intent: intent.into(),
        scope,
        value: value(),
    });
}

/// Notes a response, if it is the only record of its command.
pub fn response(tx: &mut Transaction<'_>, response: &Response) {
    let Response::Event { key, value_type, value, .. } = response else { return };
    let intent = match value_type {
        ValueType::ProcessInstanceModification => "MODIFIED",
        ValueType::ProcessInstanceMigration => "MIGRATED",
        ValueType::AdHocSubProcessInstruction => "ACTIVATED",
        ValueType::ConditionalEvaluation => "EVALUATED",
        _ => return,
    };
    command(tx, (*value_type, intent), *key, || value.clone());
}

/// The batch operation that sent a command. It is in the record, because the protocol's header has
/// no field for it.
pub fn batch_operation(command: &CommandInput) -> Option<Key> {
    #[derive(Deserialize)]
    struct Item {
        #[serde(rename = "batchOperationReference")]
        batch: i64,
    }
    rmp_serde::from_slice(&command.value).ok().map(|item: Item| Key(item.batch))
}
