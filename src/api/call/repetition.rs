//! The rule for a command whose outcome is unknown, after a timeout or a lost connection.
//!
//! Some official SDKs send a command again by themselves after the usual status for that. If a
//! second execution would have an effect, they get a status that they do not repeat. Each frontend
//! knows which clients those are, and has that status.

use bytes::Bytes;

use super::idempotency::unique_for;
use beegate_actors::gateway::Gateway;
use beegate_model::CommandKind;
use beegate_request_log::{Blame, note};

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

/// Whether a second execution would have an effect of its own. The brokers refuse the other
/// commands the second time, or arrive at the same state.
fn acts_twice(kind: CommandKind, record: Option<&Bytes>) -> bool {
    match kind {
        CommandKind::PublishMessage => record.is_none_or(|it| unique_for(kind, it).is_zero()),
        CommandKind::ModifyProcessInstance
        | CommandKind::MigrateProcessInstance
        | CommandKind::ActivateAdHocActivities => true,
        _ => kind.starts_instances(),
    }
}
