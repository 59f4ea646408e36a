//! Joining inclusive gateways, which wait as long as another token can still arrive.

use std::collections::BTreeSet;

use super::gateway::is_join;
use super::lifecycle;
use super::paths::{back_flows, downstream, upstream};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Phase, Step};
use beegate_bpmn::{Element, ElementIndex, ElementKind, FlowIndex};
use beegate_model::Key;

/// Whether an element is an inclusive gateway with several incoming flows.
pub fn is_inclusive_join(element: &Element) -> bool {
    matches!(element.kind, ElementKind::InclusiveGateway(_)) && element.incoming.len() > 1
}

/// Queues a check of each join with waiting tokens, after an element ended that could have sent
/// another token.
pub fn recheck(tx: &mut Transaction<'_>, scope: Key) {
    let Some(container) = tx.state.elements.get(scope) else { return };
    if container.phase != Phase::Active {
        return;
    }
    let process = &container.definition.process;
    let waiting = container.tokens.keys().map(|flow| process.flow(*flow).target);
    let joins: BTreeSet<ElementIndex> =
        waiting.filter(|element| is_inclusive_join(process.element(*element))).collect();
    for element in joins {
        tx.push(Step::Join { element, scope });
    }
}

/// Activates the gateway if no further token can reach it.
pub fn join(tx: &mut Transaction<'_>, element: ElementIndex, scope: Key) {
    let Some(container) = tx.state.elements.get(scope) else { return };
    let incoming = &container.definition.process.element(element).incoming;
    let taken = |flow: &FlowIndex| container.tokens.contains_key(flow);
    let (consumed, missing): (Vec<_>, Vec<_>) = incoming.iter().copied().partition(taken);
    if !consumed.is_empty() && !can_arrive(container, element, &missing, &[]) {
        lifecycle::activate(tx, element, scope, consumed, None);
    }
}

/// Whether a token can still arrive on one of these flows, other than from one instance of each
/// of `ignored`.
pub(super) fn can_arrive(
    container: &ElementInstance,
    join: ElementIndex,
    flows: &[FlowIndex],
    ignored: &[ElementIndex],
) -> bool {
    if flows.is_empty() {
        return false;
    }
    let process = &container.definition.process;
    let sources = upstream(process, flows, join, &BTreeSet::new());
    let targets = container.tokens.keys().map(|flow| process.flow(*flow).target);
    // An excused token continues only with another branch, which is counted by itself.
    let are_excused = container.excused_tokens > 0 && !container.awaits_parallel_joins();
    let (waiting, moving): (Vec<_>, Vec<_>) = targets
        .filter(|element| *element != join)
        .filter(|element| !(are_excused && is_join(process.element(*element))))
        .partition(|element| is_inclusive_join(process.element(*element)));
    let running = container.running.iter().filter_map(|(element, count)| {
        (count > ignored.iter().filter(|it| **it == element).count()).then_some(element)
    });
    let moving: Vec<_> = running.chain(moving).collect();
    let comes = |elements: &[ElementIndex]| elements.iter().any(|e| sources.contains(e));
    if !moving.is_empty() {
        return comes(&moving) || comes(&waiting);
    }
    // Joins in a loop that wait only for each other would deadlock, so the earlier one goes first.
    comes(&waiting) && {
        let back = back_flows(process);
        let earlier = upstream(process, flows, join, &back);
        let later = downstream(process, &[join], &back);
        waiting.iter().any(|element| earlier.contains(element) && !later.contains(element))
    }
}
