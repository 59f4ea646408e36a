//! What triggers catch events. This file fires timers, signals and conditions.

pub mod condition;
pub mod correlation;
pub mod message;
pub mod signal;
pub mod start_event;

use self::signal::is_permitted;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::execution::{incident, overload, suspension};
use crate::state::{
    BroadcastCommand, ConditionWait, Entries, Event, Phase, Repetition, Timer, entries,
};
use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// Fires a timer.
pub fn timer(tx: &mut Transaction<'_>, key: Key) {
    let Some(timer) = tx.state.timers.get(key).cloned() else { return };
    tx.emit(Event::TimerFired { key });
    if overload::pauses(tx, &timer) {
        return;
    }
    repeat(tx, &timer);
    trigger_owner(tx, timer.owner, timer.event, Entries::new());
}

fn repeat(tx: &mut Transaction<'_>, timer: &Timer) {
    let Some(Repetition { every, left }) = timer.repetition else { return };
    let (due, failure) = element::next_firing(tx, timer, every);
    if let Some((failure, owner)) = failure.zip(tx.state.elements.get(timer.owner)) {
        incident::raise_once(tx, owner.process_instance, failure.message);
    }
    let Some(due) = due else { return };
    let repetition = match left {
        None => timer.repetition,
        Some(1) => None,
        Some(left) => Some(Repetition { every, left: Some(left - 1) }),
    };
    let key = tx.new_key();
    tx.emit(Event::TimerCreated { timer: Timer { key, due, repetition, ..timer.clone() } });
}

/// Triggers this partition's subscriptions to a signal.
pub fn signal(tx: &mut Transaction<'_>, command: &BroadcastCommand) {
    // Broadcasting rejects unreadable documents.
    let Ok(variables) = entries(&command.variables) else { return };
    for wait in tx.state.signals.waiting(&command.tenant, &command.name) {
        // Signals are not buffered for suspended instances.
        if suspension::of(tx.state, wait.owner).is_some() || !is_permitted(tx.state, command, &wait)
        {
            continue;
        }
        trigger_owner(tx, wait.owner, wait.event, variables.clone());
    }
}

/// Triggers a conditional event if its subscription is still open and its condition is true.
pub fn condition(tx: &mut Transaction<'_>, wait: &ConditionWait) {
    let waits = tx.state.conditions.of_owner(wait.process_instance, wait.owner);
    let condition = condition::model(tx, wait).filter(|_| waits.contains(wait));
    let Some(expression) = condition.map(|condition| condition.expression.clone()) else { return };
    // Evaluation is top-down and stops at a scope that an event has interrupted.
    let is_interrupted = |key: Key| {
        let scope = tx.state.elements.get(key);
        scope.is_some_and(|it| it.phase == Phase::Terminating || it.interruption.is_some())
    };
    if tx.state.elements.enclosing(wait.owner).skip(1).any(is_interrupted) {
        return;
    }
    let owner = tx.state.elements.get(wait.owner);
    let is_active = owner.is_some_and(|owner| owner.phase == Phase::Active);
    if is_active && element::holds(tx, wait.scope, &expression) {
        tx.emit(Event::ConditionTriggered { wait: wait.clone() });
        trigger_owner(tx, wait.owner, wait.event, Entries::new());
    }
}

/// Triggers an event of `owner`, which is an element instance or a definition.
fn trigger_owner(tx: &mut Transaction<'_>, owner: Key, event: ElementIndex, variables: Entries) {
    if tx.state.elements.get(owner).is_some() {
        element::trigger(tx, owner, event, variables);
    } else if let Some(definition) = tx.state.definitions.of_any_tenant(owner).cloned() {
        element::start_process_by_event(tx, &definition, event, variables, None);
    }
}
