//! Message correlation across partitions.
//!
//! The partition of the correlation key holds the messages and subscriptions; the partition of the
//! process instance holds the wait. A message goes to the oldest subscription of each process, once
//! per process. The response from the instance's partition settles the correlation.

use std::sync::Arc;

use crate::api::Response;
use crate::element;
use crate::execution::suspension;
use crate::execution::transaction::Transaction;
use crate::state::{
    Address, CorrelateCommand, Delivery, Event, Message, Phase, RemoteCommand, StartLock, Step,
    SubscribeCommand, Subscription, SubscriptionId, entries,
};
use crate::trigger::message::settle;
use beegate_model::intent::message_correlation;
use beegate_model::{Key, PartitionId, RejectionType, ValueType};
use beegate_wire::record::{MessageCorrelationRecord, Record};

/// Opens a subscription and correlates a buffered message to it, if there is one.
pub fn subscribe(tx: &mut Transaction<'_>, from: PartitionId, command: SubscribeCommand) {
    if tx.state.messages.subscription(&command.id).is_some() {
        return;
    }
    let id = command.id.clone();
    let subscription = Subscription {
        key: tx.new_key(),
        id: command.id,
        address: command.address,
        partition: from,
        process_instance: command.process_instance,
        process_id: command.process_id,
        interrupting: command.interrupting,
        correlating: None,
        business_id: command.business_id,
    };
    tx.emit(Event::SubscriptionOpened { subscription: Box::new(subscription) });
    serve(tx, &id);
}

/// Closes a subscription.
pub fn unsubscribe(tx: &mut Transaction<'_>, id: &SubscriptionId) {
    if tx.state.messages.subscription(id).is_some() {
        tx.emit(Event::SubscriptionClosed { id: id.clone() });
    }
}

/// If the subscription is free, sends it the oldest buffered message that its process has not
/// received.
fn serve(tx: &mut Transaction<'_>, id: &SubscriptionId) {
    let messages = &tx.state.messages;
    let Some(subscription) = messages.subscription(id).filter(|s| s.correlating.is_none()) else {
        return;
    };
    let is_accepted = |message: &Message| subscription.accepts(&message.business_id);
    let message = messages.next_for(&subscription.address, &subscription.process_id, is_accepted);
    if let Some(message) = message.map(|message| message.key) {
        begin(tx, id, message);
    }
}

fn begin(tx: &mut Transaction<'_>, id: &SubscriptionId, message: Key) {
    let messages = &tx.state.messages;
    let (Some(subscription), Some(content)) = (messages.subscription(id), messages.get(message))
    else {
        return;
    };
    let to = subscription.partition;
    let process_id = subscription.process_id.clone();
    let command = CorrelateCommand {
        id: id.clone(),
        message,
        process_id: process_id.clone(),
        variables: content.variables.clone(),
    };
    tx.emit(Event::CorrelationBegun { id: id.clone(), message, process_id });
    tx.send(to, RemoteCommand::Correlate(Box::new(command)));
}

/// The oldest free subscription of each process that has not received the message.
pub fn candidates(tx: &Transaction<'_>, message: &Message) -> Vec<SubscriptionId> {
    let Message { address, business_id, correlated, .. } = message;
    let free = tx.state.messages.free(address, business_id);
    let mut chosen: Vec<_> =
        free.filter(|subscription| !correlated.contains(&subscription.process_id)).collect();
    chosen.sort_unstable_by_key(|subscription| subscription.key);
    chosen.into_iter().map(|subscription| subscription.id.clone()).collect()
}

/// Publishes a message: buffers it and sends it to the matching subscriptions.
pub fn publish(tx: &mut Transaction<'_>, message: Message) {
    let key = message.key;
    let receivers = candidates(tx, &message);
    tx.emit(Event::MessagePublished { message: Box::new(message) });
    for id in receivers {
        begin(tx, &id, key);
    }
    if let Some(process_instance) = element::start_by_message(tx, key) {
        respond(tx, key, Some(process_instance));
    }
    settle(tx, key);
}

/// Delivers a message to an element instance of this partition.
pub fn deliver(tx: &mut Transaction<'_>, from: PartitionId, command: CorrelateCommand) {
    let CorrelateCommand { id, message, process_id, variables: document } = command;
    if let Some(process_instance) = suspension::of(tx.state, id.element_instance) {
        let step = Box::new(Step::ResumeSubscription { to: from, id: id.clone() });
        tx.emit(Event::StepHeld { process_instance, step });
        return tx.send(from, RemoteCommand::PauseSubscription { id, message, process_id });
    }
    let wait = tx.state.waits.get(&id).cloned();
    let instance = tx.state.elements.get(id.element_instance);
    let waits = instance.is_some_and(|instance| instance.phase == Phase::Active);
    // Publishing rejects unreadable documents.
    let variables = entries(&document).ok();
    match (wait, variables) {
        (Some(wait), Some(variables)) if waits => {
            // The subscription is closed when its partition receives the acceptance.
            tx.send(from, RemoteCommand::Correlated { id: id.clone(), message });
            let delivery = Box::new(Delivery { message, variables: tx.exported(&document) });
            tx.emit(Event::MessageDelivered { id, delivery });
            element::trigger(tx, wait.id.element_instance, wait.event, variables);
        }
        _ => tx.send(from, RemoteCommand::NotCorrelated { id, message, process_id }),
    }
}

/// Handles the acceptance of a message by an element instance.
pub fn accepted(tx: &mut Transaction<'_>, id: SubscriptionId, message: Key) {
    tx.emit(Event::CorrelationEnded { id: id.clone(), message });
    let subscription = tx.state.messages.subscription(&id);
    let process_instance = subscription.map_or(Key::NONE, |s| s.process_instance);
    if subscription.is_some_and(|subscription| subscription.interrupting) {
        tx.emit(Event::SubscriptionConsumed { id });
    } else {
        serve(tx, &id);
    }
    respond(tx, message, Some(process_instance));
    settle(tx, message);
}

/// Handles a rejected correlation: the element instance is gone, so try another instance.
pub fn declined(tx: &mut Transaction<'_>, id: SubscriptionId, message: Key, process_id: Arc<str>) {
    tx.emit(Event::CorrelationEnded { id: id.clone(), message });
    unsubscribe(tx, &id);
    try_others(tx, message, process_id);
}

/// Pauses a subscription whose process instance is suspended, and tries another instance.
pub fn pause(tx: &mut Transaction<'_>, id: SubscriptionId, message: Key, process_id: Arc<str>) {
    tx.emit(Event::SubscriptionPaused { id, message });
    try_others(tx, message, process_id);
}

/// Resumes a paused subscription.
pub fn resume(tx: &mut Transaction<'_>, id: &SubscriptionId) {
    if tx.state.messages.subscription(id).is_some() {
        tx.emit(Event::SubscriptionResumed { id: id.clone() });
        serve(tx, id);
    }
}

/// Sends a returned message to another subscription of the same process, if there is one.
fn try_others(tx: &mut Transaction<'_>, message: Key, process_id: Arc<str>) {
    tx.emit(Event::CorrelationUndone { message, process_id: process_id.clone() });
    let Some(content) = tx.state.messages.get(message) else { return };
    let next = candidates(tx, content).into_iter().find(|candidate| {
        let subscription = tx.state.messages.subscription(candidate);
        subscription.is_some_and(|subscription| subscription.process_id == process_id)
    });
    match next {
        Some(next) => begin(tx, &next, message),
        None if tx.state.messages.get(message).is_some_and(|m| m.pending == 0) => {
            respond(tx, message, None);
        }
        None => {}
    }
    settle(tx, message);
}

/// Responds to the request that waits for the message's correlation, if there is one.
fn respond(tx: &mut Transaction<'_>, key: Key, reached: Option<Key>) {
    let Some(message) = tx.state.messages.get(key) else { return };
    let Some(request) = message.request else { return };
    let mut record = MessageCorrelationRecord {
        name: message.address.name.to_string(),
        correlation_key: message.address.correlation_key.to_string(),
        variables: message.variables.clone(),
        tenant_id: message.address.tenant.to_string(),
        ..MessageCorrelationRecord::default()
    };
    let response = match reached {
        Some(process_instance) => {
            record.message_key = key.0;
            record.process_instance_key = process_instance.0;
            Response::Event {
                key: Key::NONE,
                value_type: ValueType::MessageCorrelation,
                intent: message_correlation::CORRELATED,
                value: record.to_bytes(),
            }
        }
        None => Response::Rejection {
            rejection: RejectionType::NotFound,
            reason: no_subscription(tx, &message.address),
            value: record.to_bytes(),
            key: Key::NONE,
            value_type: ValueType::MessageCorrelation,
            intent: message_correlation::CORRELATE,
        },
    };
    tx.emit(Event::CorrelationResponseSent { message: key });
    tx.reply(request, response);
}

/// The rejection reason for a message without subscription (recorded: rest/correlate-not-found).
/// The patch releases of 8.6 and later also name the processes whose instance blocks a start.
pub fn no_subscription(tx: &Transaction<'_>, address: &Address) -> String {
    let mut blocked = Vec::new();
    for start in tx.state.starts.listening(&address.tenant, &address.name) {
        let lock = StartLock { process_id: start.process_id.clone(), address: address.clone() };
        if tx.state.starts.is_locked(&lock) {
            blocked.push(lock.process_id);
        }
    }
    let expected = format!(
        "Expected to find subscription for message with name '{}' and correlation key '{}'",
        address.name, address.correlation_key
    );
    if blocked.is_empty() {
        return format!("{expected}, but none was found.");
    }
    format!(
        "{expected}, but no active subscription was found. A process instance with this \
         correlation key is already active for a message start event with this message name in \
         process IDs [{}]. Only one active process instance per correlation key is allowed for \
         message start events.",
        blocked.join(", ")
    )
}
