//! Deletion of process definitions.
//!
//! From 8.8 on, a definition drains: it starts nothing new, and its running instances keep it until
//! they end. Earlier releases reject the deletion while any partition runs an instance.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::api::Response;
use crate::api::request::RequestId;
use crate::execution::transaction::Transaction;
use crate::state::{Deletion, Event, RemoteCommand};
use crate::trigger::start_event;
use beegate_model::intent::resource_deletion;
use beegate_model::{Behaviour, Key, PartitionId, RejectionType, ValueType};

/// Deletes a definition at once, or after all partitions have reported that they do not run it.
/// For one that is already deleted, their reports show whether it still drains.
pub fn begin(tx: &mut Transaction<'_>, definition: Key, request: RequestId, value: Bytes) {
    let key = tx.new_key();
    let partitions: BTreeSet<_> = (1..=tx.config.partitions).map(PartitionId).collect();
    let deletion = Deletion { key, definition, request, value, awaited: partitions.clone() };
    let is_deployed = tx.state.definitions.of_any_tenant(definition).is_some();
    if is_deployed && tx.config.has(Behaviour::DrainingDeletion) {
        tx.emit(Event::KeyUsed { key });
        return finish(tx, deletion);
    }
    tx.emit(Event::DeletionBegun { deletion: Box::new(deletion) });
    for partition in partitions {
        tx.send(partition, RemoteCommand::QueryRunning { deletion: key, definition });
    }
}

/// Reports to a partition whether instances of the definition run here.
pub fn on_query(tx: &mut Transaction<'_>, from: PartitionId, deletion: Key, definition: Key) {
    let running = tx.state.elements.instances_of(definition).is_some();
    tx.send(from, RemoteCommand::ReportRunning { deletion, running });
}

/// Handles a partition's report. The definition is deleted after the last one.
pub fn on_report(tx: &mut Transaction<'_>, from: PartitionId, key: Key, running: bool) {
    let Some(deletion) = tx.state.deletions.get(&key).cloned() else { return };
    if !running && deletion.awaited.iter().any(|partition| *partition != from) {
        return tx.emit(Event::UnusedReported { key, partition: from });
    }
    tx.emit(Event::DeletionEnded { key });
    let definition = deletion.definition;
    let is_deployed = tx.state.definitions.of_any_tenant(definition).is_some();
    let reason = match (is_deployed, running) {
        (true, false) => return finish(tx, deletion),
        (false, true) if tx.config.has(Behaviour::RepeatedDeletion) => return accept(tx, deletion),
        (true, true) => format!(
            "Expected to delete resource with key `{definition}` but there are still running \
             instances"
        ),
        (false, true) => format!(
            "Expected to delete process definition with key `{definition}`, but it is already \
             being deleted."
        ),
        (false, false) => not_found(definition),
    };
    let response = Response::Rejection {
        rejection: if running { RejectionType::InvalidState } else { RejectionType::NotFound },
        reason,
        value: deletion.value,
        key: Key::NONE,
        value_type: ValueType::ResourceDeletion,
        intent: resource_deletion::DELETE,
    };
    tx.reply(deletion.request, response);
}

/// The reason for rejecting the deletion of an unknown resource.
pub fn not_found(resource: Key) -> String {
    format!("Expected to delete resource but no resource found with key `{resource}`")
}

fn finish(tx: &mut Transaction<'_>, deletion: Deletion) {
    start_event::delete_definition(tx, deletion.definition);
    tx.distribute(&RemoteCommand::DeleteDefinition(deletion.definition));
    accept(tx, deletion);
}

fn accept(tx: &mut Transaction<'_>, Deletion { key, request, value, .. }: Deletion) {
    let response = Response::Event {
        key,
        value_type: ValueType::ResourceDeletion,
        intent: resource_deletion::DELETING,
        value,
    };
    tx.reply(request, response);
}
