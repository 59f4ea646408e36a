//! Deferral of steps while a process instance is suspended. Nothing activates or completes, but
//! terminations proceed so that the instance can be canceled.

use crate::execution::supervision;
use crate::execution::transaction::Transaction;
use crate::state::{Event, Phase, State, Step};
use beegate_model::Key;

/// The process instance of an element instance, if it is suspended.
pub fn of(state: &State, element_instance: Key) -> Option<Key> {
    let process_instance = state.elements.get(element_instance)?.process_instance;
    state.suspensions.contains(process_instance).then_some(process_instance)
}

/// Defers a step if its process instance is suspended; otherwise returns it.
pub fn pass(tx: &mut Transaction<'_>, step: Step) -> Option<Step> {
    let Some(advanced) = advanced_instance(tx.state, &step) else { return Some(step) };
    let activated = if let Step::Activate { element, .. } = &step { Some(*element) } else { None };
    supervision::announce(tx, advanced, activated);
    let Some(process_instance) = of(tx.state, advanced) else { return Some(step) };
    if !tx.state.suspensions.has(&step) {
        tx.emit(Event::StepHeld { process_instance, step: Box::new(step) });
    }
    None
}

/// The element instance that a step advances.
fn advanced_instance(state: &State, step: &Step) -> Option<Key> {
    match step {
        Step::Activate { scope, .. } | Step::Join { scope, .. } => Some(*scope),
        Step::CheckCondition { wait } => Some(wait.owner),
        Step::Prepare { key }
        | Step::Complete { key }
        | Step::Finish { key }
        | Step::Iterate { key }
        | Step::CompleteWith { key, .. }
        | Step::Return { key, .. } => Some(*key),
        Step::CheckScope { key } => {
            let scope = state.elements.get(*key)?;
            (scope.phase != Phase::Terminating).then_some(*key)
        }
        Step::Terminate { .. }
        | Step::Execute(_)
        | Step::Release
        | Step::Offer { .. }
        | Step::ResumeSubscription { .. } => None,
    }
}

/// Resumes a process instance if it is suspended.
pub fn end(tx: &mut Transaction<'_>, process_instance: Key) {
    if tx.state.suspensions.contains(process_instance) {
        tx.emit(Event::InstanceResumed { process_instance, at: tx.now });
    }
}
