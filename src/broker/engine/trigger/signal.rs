//! Signal subscriptions and broadcasts.

use std::sync::Arc;

use crate::api::access::{Access, CREATE_INSTANCE, Permission, UPDATE_INSTANCE};
use crate::execution::transaction::Transaction;
use crate::state::{BroadcastCommand, Event, RemoteCommand, SignalWait, State};
use beegate_bpmn::ElementIndex;
use beegate_model::{Key, PartitionId};
use beegate_wire::record::Document;

/// Subscribes to a signal.
pub fn wait(
    tx: &mut Transaction<'_>,
    owner: Key,
    event: ElementIndex,
    tenant: Arc<str>,
    name: &str,
) {
    let key = tx.new_key();
    let wait = SignalWait { key, owner, event, tenant, name: name.into() };
    tx.emit(Event::SignalAwaited { wait });
}

/// Sends a signal to all partitions, including this one, and returns its key.
pub fn broadcast(
    tx: &mut Transaction<'_>,
    tenant: &str,
    name: &str,
    variables: &Document,
    sender: &Access,
) -> Key {
    let key = tx.new_key();
    tx.emit(Event::SignalBroadcast {
        key,
        tenant: tenant.into(),
        name: name.into(),
        variables: tx.exported(variables),
    });
    for partition in (1..=tx.config.partitions).map(PartitionId) {
        let command = BroadcastCommand {
            tenant: tenant.into(),
            name: name.into(),
            variables: variables.clone(),
            may_start: sender.ids(CREATE_INSTANCE),
            may_update: sender.ids(UPDATE_INSTANCE),
        };
        tx.send(partition, RemoteCommand::Broadcast(Box::new(command)));
    }
    key
}

/// The permission that a sender needs to trigger a subscription, and the id of its process.
pub fn receiver<'a>(state: &'a State, wait: &SignalWait) -> Option<(Permission, &'a str)> {
    Some(match state.elements.get(wait.owner) {
        Some(instance) => (UPDATE_INSTANCE, instance.definition.process_id()),
        None => (CREATE_INSTANCE, state.definitions.of_any_tenant(wait.owner)?.process_id()),
    })
}

/// Whether the sender of a signal may trigger a subscription.
pub fn is_permitted(state: &State, command: &BroadcastCommand, wait: &SignalWait) -> bool {
    receiver(state, wait).is_none_or(|(permission, process)| {
        let starts = permission == CREATE_INSTANCE;
        let ids = if starts { &command.may_start } else { &command.may_update };
        ids.as_ref().is_none_or(|ids| ids.iter().any(|id| id == process))
    })
}
