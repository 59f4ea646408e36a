//! Indexing of published messages: all buffered ones, and the most recent others.

use rusqlite::{Connection, params};

use super::tables::MESSAGES;
use super::text;
use crate::search::row::Row;
use beegate_engine::{Message, TriggerStep};
use beegate_model::{Key, Millis};
use beegate_wire::msgpack::json::msgpack_to_json;

/// Maximum number of messages that are no longer buffered.
const ENDED_MAX: i64 = 10_000;
/// Maximum number of characters of each text of a message.
const CHARS_MAX: usize = 1_000;

type Written = rusqlite::Result<()>;

/// Follows the message of a record, if it has one.
pub fn write(database: &Connection, at: Millis, step: &TriggerStep) -> Written {
    match step {
        TriggerStep::Message { intent: "PUBLISHED", message } => published(database, at, message),
        TriggerStep::Message { message, .. } => ended(database, message),
        TriggerStep::Start { message, process_instance, .. } => {
            reached(database, message.key, *process_instance)
        }
        _ => Ok(()),
    }
}

/// Stores a message that was rejected, because it had to be correlated at once and nothing waited.
pub fn rejected(database: &Connection, at: Millis, message: &Message) -> Written {
    published(database, at, message)?;
    ended(database, message)
}

/// Notes that a message reached a process instance.
pub fn reached(database: &Connection, message: Key, process_instance: Key) -> Written {
    Row::new(&MESSAGES, message).set("reachedInstanceKey", process_instance).change(database)
}

/// Whether an instance has accepted the message.
fn is_delivered(message: &Message) -> bool {
    message.correlated.len() > message.pending
}

fn published(database: &Connection, at: Millis, message: &Message) -> Written {
    let short = |text| text::prefix(text, CHARS_MAX);
    let document = bytes::Bytes::copy_from_slice(message.variables.as_msgpack());
    let variables = msgpack_to_json(&document).unwrap_or_else(|_| "{}".to_owned());
    Row::new(&MESSAGES, message.key)
        .set("messageName", short(&message.address.name))
        .set("correlationKey", short(&message.address.correlation_key))
        .set("messageId", Some(short(&message.message_id)).filter(|id| !id.is_empty()))
        .set("variables", short(&variables))
        .set("publishDate", at)
        .set("expiryDate", message.expires)
        .set("isDelivered", is_delivered(message))
        .set("tenantId", &*message.address.tenant)
        .put(database)
}

fn ended(database: &Connection, message: &Message) -> Written {
    const LAST: &str = "(SELECT coalesce(max(endOrder), 0) FROM \"published-messages\")";
    // An instance may have declined the message after it was sent there.
    let end = format!(
        "UPDATE \"published-messages\" SET endOrder = {LAST} + 1, isDelivered = ?3, \
         reachedInstanceKey = iif(?2, reachedInstanceKey, NULL) WHERE messageKey = ?1"
    );
    database.prepare_cached(&end)?.execute(params![
        message.key.0,
        !message.correlated.is_empty(),
        is_delivered(message)
    ])?;
    let prune = format!("DELETE FROM \"published-messages\" WHERE endOrder <= {LAST} - ?");
    database.prepare_cached(&prune)?.execute(params![ENDED_MAX]).map(drop)
}
