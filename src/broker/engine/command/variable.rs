//! The command that sets variables.

use super::outcome::{Processed, check_size, event, reject};
use super::user_task;
use crate::api::CommandInput;
use crate::execution::notes;
use crate::execution::transaction::Transaction;
use crate::state::{Event, VariableUpdate, entries};
use crate::variables::scope;
use beegate_model::intent::variable_document;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{Record, VariableDocumentRecord};

/// VARIABLE_DOCUMENT UPDATE.
pub fn update(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = VariableDocumentRecord::from_bytes(&command.value)?;
    let variables = entries(&record.variables)?;
    let scope = Key(record.scope_key);
    if tx.state.elements.get(scope).is_none() {
        let reason = format!(
            "Expected to update variables for element with key '{scope}', but no such element was \
             found"
        );
        return reject(RejectionType::NotFound, reason);
    }
    check_size(tx, &record.variables)?;
    let update = match record.update_semantics.as_ref() {
        "LOCAL" => VariableUpdate::Local,
        "PROPAGATE" => VariableUpdate::Propagate,
        other => {
            let reason = format!(
                "Expected to update variables with semantics LOCAL or PROPAGATE, but got '{other}'"
            );
            return reject(RejectionType::InvalidArgument, reason);
        }
    };
    if let Some(task) = tx.state.user_tasks.at(scope).cloned() {
        return user_task::update_variables(tx, command, task, update, record.variables);
    }
    scope::update(tx, scope, update, variables);
    notes::command(tx, (ValueType::VariableDocument, "UPDATED"), scope, || record.to_bytes());
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    event(key, ValueType::VariableDocument, variable_document::UPDATED, &record)
}
