//! Process instances that messages start: one at a time per process and correlation key.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::process;
use crate::message::settle;
use crate::state::{Address, Event, Message, StartLock, StartSubscription, entries};
use crate::transaction::Transaction;
use beegate_model::Key;

/// Starts an instance of each subscribed process that has not received the message. Returns the
/// first instance.
pub fn message_published(tx: &mut Transaction<'_>, message: Key) -> Option<Key> {
    let content = tx.state.messages.get(message)?.clone();
    let ready = ready(tx, &content.address, &content.correlated);
    let mut first = None;
    for subscription in ready {
        let started = begin(tx, &content, &subscription);
        first = first.or(started);
    }
    first
}

/// The start subscriptions that a message to this address would trigger now.
pub fn ready(
    tx: &Transaction<'_>,
    address: &Address,
    correlated: &BTreeSet<Arc<str>>,
) -> Vec<StartSubscription> {
    let starts = &tx.state.starts;
    let free = |subscription: &&StartSubscription| {
        let process_id = subscription.process_id.clone();
        !correlated.contains(&process_id)
            && !starts.is_locked(&StartLock { process_id, address: address.clone() })
    };
    starts.listening(&address.tenant, &address.name).filter(free).cloned().collect()
}

fn begin(tx: &mut Transaction<'_>, message: &Message, start: &StartSubscription) -> Option<Key> {
    let definition = tx.state.definitions.of_any_tenant(start.definition)?.clone();
    // Publishing rejects unreadable documents.
    let variables = entries(&message.variables).ok()?;
    let process_id = start.process_id.clone();
    tx.emit(Event::MessageTaken { message: message.key, process_id: process_id.clone() });
    let instance = process::start_by_event(tx, &definition, start.event, variables);
    let (process_instance, event) = (instance, start.event);
    tx.emit(Event::MessageStartedInstance { message: message.key, process_instance, event });
    if !message.business_id.is_empty() {
        let business_id = message.business_id.clone();
        tx.emit(Event::BusinessIdAssigned { process_instance: instance, business_id });
    }
    if !message.address.correlation_key.is_empty() {
        let lock = StartLock { process_id, address: message.address.clone() };
        tx.emit(Event::StartLocked { process_instance: instance, lock });
    }
    Some(instance)
}

/// Releases the lock of an ended instance, and starts another one for the next buffered message.
pub fn instance_ended(tx: &mut Transaction<'_>, process_instance: Key) {
    let Some(lock) = tx.state.starts.lock_of(process_instance).cloned() else { return };
    tx.emit(Event::StartUnlocked { process_instance });
    let StartLock { process_id, address } = &lock;
    let listens = |s: &&StartSubscription| s.process_id == *process_id;
    let start = tx.state.starts.listening(&address.tenant, &address.name).find(listens).cloned();
    let message = tx.state.messages.next_for(address, process_id).cloned();
    if let (Some(start), Some(message)) = (start, message) {
        begin(tx, &message, &start);
        settle(tx, message.key);
    }
}
