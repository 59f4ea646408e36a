//! Subscriptions of message, timer and signal start events. Only the latest version of a process is
//! subscribed.
//!
//! Message start events are subscribed on every partition, because a message goes to the partition
//! of its correlation key. Timers and signals start processes on the deployment partition only.

use std::sync::Arc;

use crate::element::{self, Failure};
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Event, StartSubscription, Timer};
use crate::trigger::signal;
use beegate_bpmn::{ElementIndex, Process, Trigger};
use beegate_model::{Key, PartitionId};

/// Checks that the start events can be subscribed, before a process is deployed.
///
/// # Errors
/// The first start event that cannot, with the reason.
pub fn check(tx: &Transaction<'_>, process: &Process) -> Result<(), (ElementIndex, Failure)> {
    for (event, start) in process.triggered_starts() {
        let checked = match start {
            Trigger::Message(message) => element::event_name(tx, &message.name).map(drop),
            Trigger::Signal(name) => element::event_name(tx, name).map(drop),
            Trigger::Timer(timer) => {
                element::timer_firing(tx, timer).map(drop).map_err(|failure| Failure {
                    message: timer.rejection(&failure.message),
                    ..failure
                })
            }
            _ => Ok(()),
        };
        checked.map_err(|failure| (event, failure))?;
    }
    Ok(())
}

/// Adds a definition and unsubscribes the previous version.
pub fn add_definition(tx: &mut Transaction<'_>, definition: Arc<Definition>) {
    let latest = tx.state.definitions.latest(&definition.tenant, definition.process_id());
    if let Some(previous) = latest.map(|previous| previous.key) {
        stop_listening(tx, previous);
    }
    tx.emit(Event::DefinitionAdded { definition: definition.clone() });
    listen(tx, &definition);
}

/// Deletes a definition and subscribes the previous version again.
pub fn delete_definition(tx: &mut Transaction<'_>, key: Key) {
    let Some(definition) = tx.state.definitions.of_any_tenant(key).cloned() else { return };
    stop_listening(tx, key);
    tx.emit(Event::DefinitionDeleted { key });
    let latest = tx.state.definitions.latest(&definition.tenant, definition.process_id());
    if let Some(latest) = latest.filter(|latest| latest.version < definition.version).cloned() {
        listen(tx, &latest);
    }
}

fn stop_listening(tx: &mut Transaction<'_>, definition: Key) {
    tx.emit(Event::StartSubscriptionsClosed { definition });
    element::stop_waiting(tx, definition, |_| true);
}

fn listen(tx: &mut Transaction<'_>, definition: &Arc<Definition>) {
    for (event, start) in definition.process.triggered_starts() {
        match start {
            Trigger::Message(message) => {
                // Checked before the process was deployed.
                let Ok(name) = element::event_name(tx, &message.name) else { continue };
                let subscription = StartSubscription {
                    definition: definition.key,
                    event,
                    tenant: definition.tenant.clone(),
                    process_id: definition.process_id().into(),
                    name: name.into(),
                };
                tx.emit(Event::StartSubscriptionOpened { subscription });
            }
            Trigger::Signal(name) if tx.config.partition == PartitionId::DEPLOYMENT => {
                let Ok(name) = element::event_name(tx, name) else { continue };
                signal::wait(tx, definition.key, event, definition.tenant.clone(), &name);
            }
            Trigger::Timer(timer) if tx.config.partition == PartitionId::DEPLOYMENT => {
                let Ok((due, repetition)) = element::timer_firing(tx, timer) else { continue };
                let key = tx.new_key();
                let timer = Timer { key, owner: definition.key, event, due, repetition };
                tx.emit(Event::TimerCreated { timer });
            }
            _ => {}
        }
    }
}
