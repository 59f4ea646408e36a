//! Flow control between partitions.
//!
//! An endless loop around a signal or a message subscription sends commands faster than other
//! partitions execute them. So while a channel is full, such elements wait to be activated. All
//! other elements continue.

use crate::execution::transaction::Transaction;
use crate::state::{Event, Step};
use beegate_bpmn::{ElementIndex, ElementKind, Process, Throw, Trigger};

/// The number of unacknowledged commands at which a channel is full.
pub const CHANNEL_COMMANDS: usize = 1_024;

/// Makes a step wait if it would add to a full channel; otherwise returns it.
pub fn pass(tx: &mut Transaction<'_>, step: Step) -> Option<Step> {
    let Step::Activate { element, scope, .. } = &step else { return Some(step) };
    let container = tx.state.elements.get(*scope).filter(|_| room(tx) == 0);
    if !container.is_some_and(|container| sends(&container.definition.process, *element)) {
        return Some(step);
    }
    tx.emit(Event::StepThrottled { step: Box::new(step) });
    None
}

/// Continues as many waiting steps as the channels have room for.
pub fn release(tx: &mut Transaction<'_>) {
    let count = room(tx).min(tx.state.throttled.len());
    if count > 0 {
        tx.emit(Event::StepsReleased { count });
    }
}

/// How many more commands the fullest channel takes.
fn room(tx: &Transaction<'_>) -> usize {
    CHANNEL_COMMANDS.saturating_sub(tx.state.channels.longest())
}

/// Whether an element throws a signal or subscribes to a message.
fn sends(process: &Process, index: ElementIndex) -> bool {
    let element = process.element(index);
    let is_message = |event: &ElementIndex| {
        matches!(process.element(*event).trigger(), Some(Trigger::Message(_)))
    };
    let has_message_events = |index| {
        let owner = process.element(index);
        owner.boundary_events.iter().chain(&owner.event_sub_processes).any(is_message)
    };
    match &element.kind {
        ElementKind::EndEvent(throw) | ElementKind::IntermediateThrowEvent(throw) => {
            matches!(throw, Throw::Signal(_))
        }
        ElementKind::ReceiveTask(_) => true,
        ElementKind::StartEvent(_) => element.flow_scope.is_some_and(has_message_events),
        ElementKind::EventBasedGateway => {
            element.outgoing.iter().any(|flow| is_message(&process.flow(*flow).target))
        }
        _ => is_message(&index) || has_message_events(index),
    }
}
