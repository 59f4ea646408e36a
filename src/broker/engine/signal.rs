//! Signal subscriptions and broadcasts.

use std::sync::Arc;

use super::state::{BroadcastCommand, Event, RemoteCommand, SignalWait};

use super::transaction::Transaction;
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

/// Sends a signal to all partitions, including this one.
pub fn broadcast(tx: &mut Transaction<'_>, tenant: &str, name: &str, variables: &Document) {
    for partition in (1..=tx.config.partitions).map(PartitionId) {
        let command = BroadcastCommand {
            tenant: tenant.into(),
            name: name.into(),
            variables: variables.clone(),
        };
        tx.send(partition, RemoteCommand::Broadcast(Box::new(command)));
    }
}
