//! Reliable delivery of commands between partitions.
//!
//! Commands to one peer are numbered from 1 and executed in that order, exactly once. The sender
//! stores a command and resends it until it is acknowledged. The receiver acknowledges duplicates
//! and ignores commands that arrive early. The shell may therefore lose, duplicate and reorder
//! messages.

use crate::api::supervisor::Work;
use crate::execution::supervision;
use crate::execution::transaction::Transaction;
use crate::partitions::{backpressure, deletion};
use crate::state::{Event, PartitionMessage, RemoteCommand};
use crate::trigger;
use crate::trigger::correlation;
use crate::trigger::start_event;
use beegate_model::{Millis, PartitionId};

/// Handles a message from another partition.
pub fn receive(tx: &mut Transaction<'_>, from: PartitionId, message: PartitionMessage) {
    match message {
        PartitionMessage::Acknowledge { through } => {
            if tx.state.channels.unacknowledged(from).next().is_some_and(|(n, _)| n <= through) {
                tx.emit(Event::CommandsAcknowledged { by: from, through });
                backpressure::release(tx);
            }
        }
        PartitionMessage::Command { sequence, command } => {
            let received = tx.state.channels.received(from);
            if sequence == received + 1 {
                tx.emit(Event::CommandExecuted { from, sequence });
                execute(tx, from, command);
            }
            // Acknowledge only up to a gap: the sender resends from there.
            let through = tx.state.channels.received(from);
            tx.send_unreliable(from, PartitionMessage::Acknowledge { through });
        }
    }
}

/// Executes a command from `from`, which may be this partition.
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
        RemoteCommand::Broadcast(command) => {
            if supervision::admits(tx, || Work::Signal(command.name.clone())) {
                trigger::signal(tx, &command);
            }
        }
        RemoteCommand::QueryRunning { deletion, definition } => {
            deletion::on_query(tx, from, deletion, definition);
        }
        RemoteCommand::ReportRunning { deletion, running } => {
            deletion::on_report(tx, from, deletion, running);
        }
        RemoteCommand::Subscribe(command) => correlation::subscribe(tx, from, *command),
        RemoteCommand::Unsubscribe(id) => correlation::unsubscribe(tx, &id),
        RemoteCommand::MigrateSubscription { id, process_id, interrupting } => {
            tx.emit(Event::SubscriptionMigrated { id, process_id, interrupting });
        }
        RemoteCommand::Correlate(command) => {
            supervision::announce(tx, command.id.element_instance, None);
            correlation::deliver(tx, from, *command);
        }
        RemoteCommand::Correlated { id, message } => correlation::accepted(tx, id, message),
        RemoteCommand::NotCorrelated { id, message, process_id } => {
            correlation::declined(tx, id, message, process_id);
        }
        RemoteCommand::PauseSubscription { id, message, process_id } => {
            correlation::pause(tx, id, message, process_id);
        }
        RemoteCommand::ResumeSubscription(id) => correlation::resume(tx, &id),
    }
}

/// Maximum number of commands per resend; the rest follow once these are acknowledged.
const RESEND_BATCH: usize = 256;

/// Resends the commands that `to` has not acknowledged.
pub fn resend(tx: &mut Transaction<'_>, to: PartitionId) {
    let next = tx.now + Millis(tx.config.resend_after_ms);
    let commands: Vec<_> = tx
        .state
        .channels
        .unacknowledged(to)
        .take(RESEND_BATCH)
        .map(|(sequence, command)| (sequence, command.clone()))
        .collect();
    for (sequence, command) in commands {
        tx.send_unreliable(to, PartitionMessage::Command { sequence, command });
    }
    tx.emit(Event::CommandsResent { to, next });
}
