//! What a modification does to the tokens that wait at joins.

use super::gateway::is_join;
use super::inclusive_join::{can_arrive, is_inclusive_join};
use super::paths::{back_flows, back_flows_to, downstream, is_behind, leads_to, upstream};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Event, State};
use beegate_bpmn::{ElementIndex, ElementKind, FlowIndex};
use beegate_model::Key;

/// An element that a modification has activated in a scope with waiting tokens.
struct Activation<'a> {
    element: ElementIndex,
    scope: Key,
    /// All elements that the modification has activated in that scope.
    all: Vec<ElementIndex>,
    /// The elements whose instances the modification has terminated.
    terminated: &'a [ElementIndex],
    /// The flows from which it has taken a token.
    consumed: Vec<FlowIndex>,
}

/// Settles the waiting tokens beside the element instances that a modification has activated.
pub fn settle_tokens(tx: &mut Transaction<'_>, activated: &[Key], terminated: &[ElementIndex]) {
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
        let is_on_its_path = |element: ElementIndex| {
            let back = back_flows(process);
            element == around.element
                || leads_to(process, element, around.element, &back)
                || leads_to(process, around.element, element, &back)
        };
        let mut new = activated.iter().copied().filter_map(instance);
        if new.any(|it| it.scope == around.scope && is_on_its_path(it.element)) {
            return Some(around.key);
        }
    }
    None
}

impl<'a> Activation<'a> {
    fn of(
        tx: &Transaction<'_>,
        key: Key,
        activated: &[Key],
        terminated: &'a [ElementIndex],
    ) -> Option<Self> {
        let elements = &tx.state.elements;
        let instance = elements.get(key)?;
        let container = elements.get(instance.scope?).filter(|it| !it.tokens.is_empty())?;
        let all = activated.iter().filter_map(|key| elements.get(*key));
        Some(Self {
            element: instance.element,
            scope: container.key,
            all: all.filter(|it| it.scope == instance.scope).map(|it| it.element).collect(),
            terminated,
            consumed: Vec::new(),
        })
    }

    /// Returns whether there were any.
    fn consume_stranded(&mut self, tx: &mut Transaction<'_>) -> bool {
        let Some(container) = tx.state.elements.get(self.scope) else { return false };
        let waiting = container.tokens.keys().copied().filter(|flow| !self.consumed.contains(flow));
        let flows: Vec<_> = waiting.filter(|flow| self.strands(container, *flow)).collect();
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

    /// Whether the element takes the place of a waiting token whose other branches can no longer
    /// come. An inclusive join would otherwise fire for that token too.
    fn strands(&self, container: &ElementInstance, flow: FlowIndex) -> bool {
        let process = &container.definition.process;
        let join = process.flow(flow).target;
        let gateway = process.element(join);
        let incoming = gateway.incoming.iter().copied();
        let missing = Vec::from_iter(incoming.filter(|flow| !container.tokens.contains_key(flow)));
        if !is_inclusive_join(gateway) {
            let is_its_join = join == self.element && is_join(gateway);
            return is_its_join && !can_arrive(container, join, &missing, &[]);
        }
        // In a loop, each element would otherwise come both before and after the join.
        let back = back_flows_to(process, join);
        let after = downstream(process, join, &back);
        // Neither a restart nor a move behind the join removes a branch that the token waits for.
        let only_behind = self.terminated.iter().all(|element| after.contains(element));
        if self.terminated.contains(&self.element) || (only_behind && !self.terminated.is_empty()) {
            return false;
        }
        let own_branch = upstream(process, &[flow], join, &back);
        let other_branches = upstream(process, &missing, join, &back);
        // An element of another branch can lead to the token's branch too, without replacing it.
        let is_before_the_fork = |element| {
            let ahead = downstream(process, element, &back);
            is_behind(process, flow, ahead.intersection(&other_branches).copied())
        };
        let takes_its_place = |element: &ElementIndex| {
            after.contains(element)
                || interrupts(container, *element)
                || own_branch.contains(element)
                    && (!other_branches.contains(element) || is_before_the_fork(*element))
        };
        // They may also lead to a missing branch, but only in a new round.
        let ignored = || Vec::from_iter(self.all.iter().copied().filter(takes_its_place));
        takes_its_place(&self.element) && !can_arrive(container, join, &missing, &ignored())
    }
}

/// Whether an event sub-process of this scope has an interrupting start event.
fn interrupts(container: &ElementInstance, sub_process: ElementIndex) -> bool {
    let process = &container.definition.process;
    let starts = process.element(container.element).event_sub_processes.iter();
    let mut starts = starts.map(|start| process.element(*start));
    starts.any(|start| start.flow_scope == Some(sub_process) && start.interrupts())
}
