//! The rule for a command whose outcome is unknown, after a timeout or a lost connection.
//!
//! Some official SDKs send a command again by themselves after the usual status for that. If a
//! second execution would have an effect, they get a status that they do not repeat. Each frontend
//! knows which clients those are, and has that status.

use bytes::Bytes;

use super::idempotency::applies_to;
use beegate_actors::gateway::Gateway;
use beegate_model::CommandKind;
use beegate_request_log::{Blame, note};
use beegate_wire::record::{MessageRecord, Record as _};

/// What a client would send again.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Repeated<'a> {
    Command {
        kind: CommandKind,
        /// The record, if the gateway has it. Only that of a message matters.
        record: Option<&'a Bytes>,
    },
    /// A change that only the cluster's REST API knows, such as a batch operation.
    UnknownChange,
}

/// Whether a client must be kept from sending this again, although it may have been executed.
#[cold]
pub(crate) fn must_not_repeat(repeated: Repeated<'_>, gateway: &Gateway) -> bool {
    if gateway.config().compatibility.exact {
        return false;
    }
    let Repeated::Command { kind, record } = repeated else { return true };
    let mut has_key = false;
    note(|note| has_key = note.has_idempotency_key);
    if has_key {
        // The retry gets the first response, but it may arrive at any gateway.
        return !gateway.shares_idempotency_keys();
    }
    acts_twice(kind, record)
}

/// Records a timeout that the call's status no longer shows.
pub(crate) fn note_timeout() {
    note(|note| {
        if note.blame == Blame::Unknown {
            note.blame = Blame::Timeout;
        }
    });
}

/// Whether a second execution would have an effect of its own. The brokers refuse the copy of a
/// message with an id, but only while the first one lives.
fn acts_twice(kind: CommandKind, record: Option<&Bytes>) -> bool {
    let message = record.filter(|_| kind == CommandKind::PublishMessage);
    match message.map(MessageRecord::from_bytes) {
        Some(Ok(message)) => message.message_id.is_empty() || message.time_to_live <= 0,
        _ => applies_to(kind),
    }
}
