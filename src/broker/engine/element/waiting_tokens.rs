//! What a modification does to the tokens that wait at joins.

use std::collections::BTreeSet;

use super::gateway::is_join;
use super::inclusive_join::{can_arrive, is_inclusive_join};
use super::moves::Move;
use super::paths::are_in_sequence;
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Event, State};
use beegate_bpmn::{ElementIndex, ElementKind, FlowIndex};
use beegate_model::Key;

/// An element that a modification has activated in a scope with waiting tokens.
struct Activation {
    element: ElementIndex,
    scope: Key,
    /// All elements that the modification has activated in that scope.
    all: Vec<ElementIndex>,
    /// The elements of that scope in which the modification has terminated something.
    terminated: Vec<ElementIndex>,
    /// The flows from which it has taken a token.
    consumed: Vec<FlowIndex>,
}

/// Settles the waiting tokens beside the element instances that a modification has activated.
/// `terminated` has the scope and element of those that it has terminated, and of those around them.
pub fn settle_tokens(
    tx: &mut Transaction<'_>,
    activated: &[Key],
    terminated: &[(Key, ElementIndex)],
) {
    for key in activated {
        let Some(mut activation) = Activation::of(tx, *key, activated, terminated) else {
            continue;
        };
        activation.consume_stranded(tx);
        activation.excuse(tx);
        // An outer join may have waited for the tokens that are now settled.
        while activation.consume_stranded(tx) {}
    }
}

/// The sub-process around `scope` that a modification has left for an element before or after it, if
/// only tokens at inclusive joins remain inside. They would otherwise continue the instance too.
pub fn left_sub_process(state: &State, scope: Key, activated: &[Key]) -> Option<Key> {
    let instance = |key: Key| state.elements.get(key);
    for (depth, around) in state.elements.enclosing(scope).filter_map(instance).enumerate() {
        // Each outer scope has the inner one as a child.
        if around.children > depth.min(1) || around.awaits_parallel_joins() {
            return None;
        }
        let process = &around.definition.process;
        let mut new = activated.iter().copied().filter_map(instance);
        if new.any(|it| {
            it.scope == around.scope && are_in_sequence(process, it.element, around.element)
        }) {
            return Some(around.key);
        }
    }
    None
}

impl Activation {
    fn of(
        tx: &Transaction<'_>,
        key: Key,
        activated: &[Key],
        terminated: &[(Key, ElementIndex)],
    ) -> Option<Self> {
        let elements = &tx.state.elements;
        let instance = elements.get(key)?;
        let container = elements.get(instance.scope?).filter(|it| !it.tokens.is_empty())?;
        let all = activated.iter().filter_map(|key| elements.get(*key));
        let terminated = terminated.iter().filter(|(scope, _)| *scope == container.key);
        Some(Self {
            element: instance.element,
            scope: container.key,
            all: all.filter(|it| it.scope == instance.scope).map(|it| it.element).collect(),
            terminated: terminated.map(|(_, element)| *element).collect(),
            consumed: Vec::new(),
        })
    }

    /// Returns whether there were any.
    fn consume_stranded(&mut self, tx: &mut Transaction<'_>) -> bool {
        let Some(container) = tx.state.elements.get(self.scope) else { return false };
        let process = &container.definition.process;
        let joins = container.tokens.keys().map(|flow| process.flow(*flow).target);
        let stranded =
            BTreeSet::from_iter(joins).into_iter().flat_map(|it| self.stranded(container, it));
        let flows = Vec::from_iter(stranded.filter(|flow| !self.consumed.contains(flow)));
        if flows.is_empty() {
            return false;
        }
        self.consumed.extend(&flows);
        tx.emit(Event::TokensConsumed { scope: self.scope, flows });
        true
    }

    /// Camunda subtracts the tokens that the element would have needed, wherever in the scope they
    /// wait. Those at inclusive joins need no excuse, because they continue once no branch can come.
    fn excuse(&self, tx: &mut Transaction<'_>) {
        let scope = self.scope;
        let Some(container) = tx.state.elements.get(scope) else { return };
        let element = container.definition.process.element(self.element);
        let needed = match element.kind {
            ElementKind::ParallelGateway | ElementKind::InclusiveGateway(_) => {
                element.incoming.iter().filter(|flow| !self.consumed.contains(flow)).count()
            }
            ElementKind::EventSubProcess if interrupts(container, self.element) => {
                container.tokens_at_parallel_joins()
            }
            ElementKind::EventSubProcess => 0,
            // A link's catch event has no incoming flow.
            ElementKind::IntermediateCatchEvent(_) => element.incoming.len().min(1),
            _ => 1,
        };
        for _ in 0..needed {
            if tx.state.elements.get(scope).is_some_and(ElementInstance::awaits_parallel_joins) {
                tx.emit(Event::TokenExcused { scope });
            }
        }
    }

    /// The waiting tokens whose place the element takes, if the join's other branches can no longer
    /// come. An inclusive join would otherwise fire for those tokens too.
    fn stranded(&self, container: &ElementInstance, join: ElementIndex) -> Vec<FlowIndex> {
        let process = &container.definition.process;
        let gateway = process.element(join);
        let (waiting, missing): (Vec<_>, Vec<_>) =
            gateway.incoming.iter().partition(|flow| container.tokens.contains_key(flow));
        if !is_inclusive_join(gateway) {
            let is_its_join = join == self.element && is_join(gateway);
            let are_taken = is_its_join && !can_arrive(container, join, &missing, &[]);
            return if are_taken { waiting } else { Vec::new() };
        }
        let Some(moved) = Move::of(process, join, &waiting, &missing, &self.terminated) else {
            return Vec::new();
        };
        let replaced = |element: ElementIndex| {
            if interrupts(container, element) {
                waiting.clone()
            } else {
                moved.replaced_by(element, &waiting)
            }
        };
        let tokens = replaced(self.element);
        // They may also lead to a missing branch, but only in a new round.
        let ignored =
            || Vec::from_iter(self.all.iter().copied().filter(|it| !replaced(*it).is_empty()));
        if tokens.is_empty() || can_arrive(container, join, &missing, &ignored()) {
            return Vec::new();
        }
        tokens
    }
}

/// Whether an event sub-process of this scope has an interrupting start event.
fn interrupts(container: &ElementInstance, sub_process: ElementIndex) -> bool {
    let process = &container.definition.process;
    let starts = process.element(container.element).event_sub_processes.iter();
    let mut starts = starts.map(|start| process.element(*start));
    starts.any(|start| start.flow_scope == Some(sub_process) && start.interrupts())
}
