//! Commands that publish and correlate messages.

use std::collections::BTreeSet;

use super::outcome::{Outcome, Processed, check_size, event, reject};
use crate::api::CommandInput;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::records::change::Change;
use crate::state::{Address, Event, Message, entries};
use crate::trigger::correlation;
use beegate_model::intent::message;
use beegate_model::{Millis, RejectionType, ValueType};
use beegate_wire::record::{BusinessIdRecord, MessageCorrelationRecord, MessageRecord, Record};

/// MESSAGE PUBLISH.
pub fn publish(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = MessageRecord::from_bytes(&command.value)?;
    entries(&record.variables)?;
    check_size(tx, &record.variables)?;
    let address = Address {
        tenant: record.tenant_id.as_str().into(),
        name: record.name.as_str().into(),
        correlation_key: record.correlation_key.as_str().into(),
    };
    if !record.message_id.is_empty() && tx.state.messages.has_id(&address, &record.message_id) {
        let reason = format!(
            "Expected to publish a new message with id '{}', but a message with that id was \
             already published",
            record.message_id
        );
        return reject(RejectionType::AlreadyExists, reason);
    }
    // A huge time to live means forever. In a JVM broker the deadline overflows and the message
    // expires at once (recorded: grpc/publish-message-big-ttl).
    let deadline = tx.now + Millis(record.time_to_live);
    record.deadline = deadline.0;
    let key = tx.new_key();
    let message = Message {
        key,
        address,
        message_id: record.message_id.clone(),
        variables: record.variables.clone(),
        expires: (record.time_to_live > 0).then_some(deadline),
        correlated: BTreeSet::new(),
        pending: 0,
        request: None,
        business_id: BusinessIdRecord::from_bytes(&command.value)?.business_id,
    };
    correlation::publish(tx, message);
    event(key, ValueType::Message, message::PUBLISHED, &record)
}

/// MESSAGE_CORRELATION CORRELATE: responds when an instance has accepted the message.
pub fn correlate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = MessageCorrelationRecord::from_bytes(&command.value)?;
    entries(&record.variables)?;
    check_size(tx, &record.variables)?;
    let address = Address {
        tenant: record.tenant_id.as_str().into(),
        name: record.name.as_str().into(),
        correlation_key: record.correlation_key.as_str().into(),
    };
    let message = Message {
        key: tx.new_key(),
        address,
        message_id: String::new(),
        variables: record.variables,
        expires: None,
        correlated: BTreeSet::new(),
        pending: 0,
        request: Some(command.request),
        business_id: BusinessIdRecord::from_bytes(&command.value)?.business_id,
    };
    let Message { address, business_id, correlated, .. } = &message;
    if correlation::candidates(tx, &message).is_empty()
        && element::ready_start_subscriptions(tx, address, business_id, correlated).is_empty()
    {
        let reason = correlation::no_subscription(tx, address);
        // Its record needs a key.
        tx.emit(Event::KeyUsed { key: message.key });
        tx.explain(|_| Some(Change::MessageRejected(Box::new(message))));
        return reject(RejectionType::NotFound, reason);
    }
    correlation::publish(tx, message);
    Ok(Outcome::Held)
}
