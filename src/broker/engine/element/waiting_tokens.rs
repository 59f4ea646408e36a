//! What a modification does to the tokens that wait at joins.

use super::gateway::is_join;
use super::inclusive_join::{can_arrive, is_inclusive_join, upstream};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Event};
use beegate_bpmn::{ElementIndex, ElementKind, FlowIndex};
use beegate_model::Key;

/// Settles the waiting tokens beside the element instances that a modification has activated.
pub fn settle_tokens(tx: &mut Transaction<'_>, activated: &[Key]) {
    for key in activated {
        settle_beside(tx, *key, activated);
    }
}

fn settle_beside(tx: &mut Transaction<'_>, key: Key, all: &[Key]) {
    let Some(instance) = tx.state.elements.get(key) else { return };
    let Some(container) = instance.scope.and_then(|scope| tx.state.elements.get(scope)) else {
        return;
    };
    if container.tokens.is_empty() {
        return;
    }
    let scope = container.key;
    let all = all.iter().filter_map(|key| tx.state.elements.get(*key));
    let beside = Vec::from_iter(all.filter(|it| it.scope == Some(scope)).map(|it| it.element));
    let waiting = container.tokens.keys().copied();
    let flows: Vec<_> =
        waiting.filter(|flow| is_stranded(container, *flow, instance.element, &beside)).collect();
    // Camunda subtracts the tokens that the element would have needed, wherever in the scope they wait.
    // Those at inclusive joins need no excuse, because they continue once no branch can come.
    let element = instance.definition.process.element(instance.element);
    let needed = match element.kind {
        ElementKind::ParallelGateway | ElementKind::InclusiveGateway(_) => {
            element.incoming.iter().filter(|flow| !flows.contains(flow)).count()
        }
        ElementKind::EventSubProcess if interrupts(container, instance.element) => {
            container.tokens_at_parallel_joins()
        }
        ElementKind::EventSubProcess => 0,
        // A link's catch event has no incoming flow.
        ElementKind::IntermediateCatchEvent(_) => element.incoming.len().min(1),
        _ => 1,
    };
    if !flows.is_empty() {
        tx.emit(Event::TokensConsumed { scope, flows });
    }
    for _ in 0..needed {
        if tx.state.elements.get(scope).is_some_and(ElementInstance::awaits_parallel_joins) {
            tx.emit(Event::TokenExcused { scope });
        }
    }
}

/// Whether an event sub-process of this scope has an interrupting start event.
fn interrupts(container: &ElementInstance, sub_process: ElementIndex) -> bool {
    let process = &container.definition.process;
    let starts = process.element(container.element).event_sub_processes.iter();
    let mut starts = starts.map(|start| process.element(*start));
    starts.any(|start| start.flow_scope == Some(sub_process) && start.interrupts())
}

/// Whether the activated element takes the place of a waiting token, whose other branches can no
/// longer come. An inclusive join would otherwise fire for that token too. `beside` has all
/// elements that the modification has activated in this scope.
fn is_stranded(
    container: &ElementInstance,
    flow: FlowIndex,
    activated: ElementIndex,
    beside: &[ElementIndex],
) -> bool {
    let process = &container.definition.process;
    let join = process.flow(flow).target;
    let gateway = process.element(join);
    let incoming = gateway.incoming.iter().copied();
    let missing: Vec<_> = incoming.filter(|flow| !container.tokens.contains_key(flow)).collect();
    if !is_inclusive_join(gateway) {
        return join == activated
            && is_join(gateway)
            && !can_arrive(container, join, &missing, &[]);
    }
    // An element that leads to the token's own flow begins a new round, so it is no missing branch.
    let own_branch = upstream(process, join, &[flow]);
    let new_round = Vec::from_iter(beside.iter().copied().filter(|it| own_branch.contains(it)));
    let before = upstream(process, activated, &process.element(activated).incoming);
    let takes_its_place = join == activated
        || before.contains(&join)
        || own_branch.contains(&activated)
        || interrupts(container, activated);
    takes_its_place && !can_arrive(container, join, &missing, &new_round)
}
