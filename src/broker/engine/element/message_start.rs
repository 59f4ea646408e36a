//! Process instances that messages start: one at a time per process and correlation key.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::process;
use crate::execution::transaction::Transaction;
use crate::state::{
    Address, Definition, Event, Labels, Message, StartLock, StartSubscription, entries,
};
use crate::trigger::message::settle;
use beegate_bpmn::Trigger;
use beegate_model::Key;

/// Starts an instance of each subscribed process that has not received the message. Returns the
/// first instance.
pub fn message_published(tx: &mut Transaction<'_>, message: Key) -> Option<Key> {
    let content = tx.state.messages.get(message)?.clone();
    let ready = ready(tx, &content.address, &content.business_id, &content.correlated);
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
    business_id: &str,
    correlated: &BTreeSet<Arc<str>>,
) -> Vec<StartSubscription> {
    let starts = &tx.state.starts;
    let free = |subscription: &&StartSubscription| {
        let process_id = subscription.process_id.clone();
        !correlated.contains(&process_id)
            && !process::is_business_id_taken(tx, &address.tenant, &process_id, business_id)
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
    let labels = Labels::new(Vec::new(), message.business_id.clone());
    let instance = process::start_by_event(tx, &definition, start.event, variables, labels);
    let process_instance = instance;
    let event = start.event;
    tx.emit(Event::MessageStartedInstance { message: message.key, process_instance, event });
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
    let Some(latest) = tx.state.definitions.latest(&address.tenant, process_id) else { return };
    let may_start = |message: &Message| {
        !process::is_business_id_taken(tx, &address.tenant, process_id, &message.business_id)
    };
    // The lock held back the messages of all start events.
    let buffered = tx.state.starts.of_definition(latest.key).filter_map(|start| {
        let address = Address { name: start.name.clone(), ..address.clone() };
        Some((start, tx.state.messages.next_for(&address, process_id, may_start)?))
    });
    if let Some((start, message)) = buffered.min_by_key(|(_, message)| message.key) {
        let start = start.clone();
        let message = message.clone();
        begin(tx, &message, &start);
        settle(tx, message.key);
    }
}

/// Starts a process for the oldest buffered message that a unique business id held back.
pub fn business_id_freed(tx: &mut Transaction<'_>, process_id: &str, business_id: &str) {
    let start_for = |message: &Message| {
        let mut starts = ready(tx, &message.address, business_id, &message.correlated).into_iter();
        Some((starts.find(|start| *start.process_id == *process_id)?, message.clone()))
    };
    let has_id = |message: &&Message| message.business_id == business_id;
    let next = tx.state.messages.iter().filter(has_id).find_map(start_for);
    if let Some((start, message)) = next {
        begin(tx, &message, &start);
    }
}

/// Moves the lock of an instance that is migrated to another process.
///
/// # Errors
/// The reason, as the end of a rejection sentence. The state is then unchanged.
pub fn migrate_lock(
    tx: &mut Transaction<'_>,
    process_instance: Key,
    target: &Definition,
) -> Result<(), String> {
    let old = tx.state.starts.lock_of(process_instance);
    let Some(old) = old.filter(|lock| *lock.process_id != *target.process_id()) else {
        return Ok(());
    };
    let lock = StartLock { process_id: target.process_id().into(), address: old.address.clone() };
    let starts_by_message = target
        .process
        .triggered_starts()
        .any(|(_, trigger)| matches!(trigger, Trigger::Message(_)));
    if starts_by_message && tx.state.starts.is_locked(&lock) {
        return Err(format!(
            "target process definition '{}' has an active instance triggered by a message start \
             event with correlation key '{}'. Only one instance per correlation key is allowed for \
             message start events.",
            target.key, lock.address.correlation_key
        ));
    }
    instance_ended(tx, process_instance);
    if starts_by_message {
        tx.emit(Event::StartLocked { process_instance, lock });
    }
    Ok(())
}
