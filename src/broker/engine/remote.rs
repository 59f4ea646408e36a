//! Takes in and sends again what the engines of different partitions say to each other.
//!
//! Commands to one peer are numbered from 1 and executed by it in that order, each exactly once:
//! the sender keeps a command until it is acknowledged and sends it again after a while; the
//! receiver acknowledges what it has seen already and ignores what comes too early. So a shell may
//! lose, repeat and reorder these messages.

use super::correlation;
use super::deletion;
use super::event::Event;
pub use super::remote_command::{
    BroadcastCommand, CorrelateCommand, PartitionMessage, RemoteCommand, SubscribeCommand,
};
use super::signal;
use super::start_event;
use super::transaction::Transaction;
use beegate_model::{Millis, PartitionId};

/// The partition that holds the subscriptions of a correlation key (command-api §3.3).
#[must_use]
pub fn partition_of_correlation_key(key: &str, partitions: u16) -> PartitionId {
    let hash = key
        .bytes()
        .fold(0_i32, |hash, byte| hash.wrapping_mul(31).wrapping_add(i32::from(byte as i8)));
    let remainder = hash % i32::from(partitions.max(1));
    PartitionId(remainder.unsigned_abs() as u16 + 1)
}

/// Takes in what `from` said.
pub fn receive(tx: &mut Transaction<'_>, from: PartitionId, message: PartitionMessage) {
    match message {
        PartitionMessage::Acknowledge { through } => {
            if tx.state.channels.unacknowledged(from).next().is_some_and(|(n, _)| n <= through) {
                tx.emit(Event::CommandsAcknowledged { by: from, through });
            }
        }
        PartitionMessage::Command { sequence, command } => {
            let received = tx.state.channels.received(from);
            if sequence == received + 1 {
                tx.emit(Event::CommandExecuted { from, sequence });
                execute(tx, from, command);
            }
            // A gap is not acknowledged beyond its begin: the sender will repeat from there.
            let through = tx.state.channels.received(from);
            tx.tell(from, PartitionMessage::Acknowledge { through });
        }
    }
}

/// Does what `from`, maybe this very partition, asks.
pub fn execute(tx: &mut Transaction<'_>, from: PartitionId, command: RemoteCommand) {
    match command {
        RemoteCommand::AddDefinitions(definitions) => {
            for definition in definitions {
                start_event::add_definition(tx, definition);
            }
        }
        RemoteCommand::AddResources(resources) => {
            for resource in resources {
                tx.emit(Event::ResourceAdded { resource });
            }
        }
        RemoteCommand::DeleteResource(key) => tx.emit(Event::ResourceDeleted { key }),
        RemoteCommand::DeleteDefinition(key) => start_event::delete_definition(tx, key),
        RemoteCommand::Broadcast(command) => signal::receive(tx, &command),
        RemoteCommand::AskIfRunning { deletion, definition } => {
            deletion::asked(tx, from, deletion, definition);
        }
        RemoteCommand::TellIfRunning { deletion, running } => {
            deletion::told(tx, from, deletion, running);
        }
        RemoteCommand::Subscribe(command) => correlation::subscribe(tx, from, *command),
        RemoteCommand::Unsubscribe(id) => correlation::unsubscribe(tx, &id),
        RemoteCommand::Correlate(command) => correlation::deliver(tx, from, *command),
        RemoteCommand::Correlated { id, message } => correlation::accepted(tx, id, message),
        RemoteCommand::NotCorrelated { id, message, process_id } => {
            correlation::declined(tx, id, message, process_id);
        }
        RemoteCommand::NotNow { id, message, process_id } => {
            correlation::put_off(tx, id, message, process_id);
        }
        RemoteCommand::ListenAgain(id) => correlation::listen_again(tx, &id),
    }
}

/// Commands repeated at once; the acknowledgement of these brings on the next ones.
const RESENT_AT_ONCE: usize = 256;

/// Sends again what `to` has not acknowledged.
pub fn resend(tx: &mut Transaction<'_>, to: PartitionId) {
    let next = tx.now + Millis(tx.config.resend_after_ms);
    let commands: Vec<_> = tx
        .state
        .channels
        .unacknowledged(to)
        .take(RESENT_AT_ONCE)
        .map(|(sequence, command)| (sequence, command.clone()))
        .collect();
    for (sequence, command) in commands {
        tx.tell(to, PartitionMessage::Command { sequence, command });
    }
    tx.emit(Event::CommandsResent { to, next });
}
