//! Subscriptions of conditional events. A condition is re-evaluated when one of its variables
//! changes.

use std::borrow::Cow;
use std::cmp::Reverse;

use crate::state::{ConditionWait, Event, Name, Step};
use crate::variables::references::paths;

use crate::execution::transaction::Transaction;
use beegate_bpmn::{Condition, ElementKind};
use beegate_model::Key;

/// Subscribes to a condition, which may already be true.
pub fn wait(tx: &mut Transaction<'_>, wait: ConditionWait) {
    tx.emit(Event::ConditionAwaited { wait: wait.clone() });
    tx.push(Step::CheckCondition { wait: Box::new(wait) });
}

/// The conditions that read these variables of a scope. Each name comes with whether the variable
/// exists already.
pub fn affected<'a>(
    tx: &Transaction<'_>,
    changed: Key,
    names: impl Iterator<Item = (&'a Name, bool)> + Clone,
) -> Vec<ConditionWait> {
    let mut affected = Vec::new();
    for mut group in tx.state.conditions.within(changed).map(Iterator::peekable) {
        let Some(condition) = group.peek().and_then(|wait| model(tx, wait)) else { continue };
        let changes = |(name, exists): (&Name, bool)| {
            let wanted = if exists { condition.on_update } else { condition.on_create };
            wanted && reads(&condition, name)
        };
        if names.clone().any(changes) {
            affected.extend(group.cloned());
        }
    }
    affected
}

/// Whether a condition refers to a variable.
pub fn reads(condition: &Condition, name: &Name) -> bool {
    paths(condition.expression.text()).any(|path| path.split('.').next() == Some(&*name.0))
}

/// Queues one check of each condition, in Camunda's order: outer scopes first, and in each its
/// event sub-processes, then its boundary events from the last to the first.
pub fn check(tx: &mut Transaction<'_>, mut waits: Vec<ConditionWait>) {
    let elements = &tx.state.elements;
    waits.sort_by_cached_key(|wait| {
        let is_boundary = elements.get(wait.owner).is_some_and(|owner| {
            let event = owner.definition.process.element(wait.event);
            matches!(event.kind, ElementKind::BoundaryEvent(_))
        });
        let depth = elements.enclosing(wait.owner).count();
        (depth, wait.owner, is_boundary.then_some(Reverse(wait.event)), wait.event)
    });
    waits.dedup();
    for wait in waits {
        tx.push(Step::CheckCondition { wait: Box::new(wait) });
    }
}

/// The model of the condition that a subscription waits for.
pub fn model<'a>(tx: &'a Transaction<'_>, wait: &ConditionWait) -> Option<Cow<'a, Condition>> {
    wait.condition(&tx.state.elements.get(wait.owner)?.definition.process)
}
