//! What a modification does to the tokens that wait at joins.

use super::gateway::is_join;
use super::inclusive_join::{can_arrive, is_inclusive_join, upstream};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Event};
use beegate_bpmn::{ElementIndex, ElementKind, FlowIndex};
use beegate_model::Key;

/// Settles the waiting tokens beside an element instance that a modification has activated.
pub fn settle_tokens(tx: &mut Transaction<'_>, activated: Key) {
    let Some(instance) = tx.state.elements.get(activated) else { return };
    let Some(container) = instance.scope.and_then(|scope| tx.state.elements.get(scope)) else {
        return;
    };
    let scope = container.key;
    let waiting = container.tokens.keys().copied();
    let flows: Vec<_> =
        waiting.filter(|flow| is_stranded(container, *flow, instance.element)).collect();
    // Camunda subtracts the tokens that the element would have needed, wherever in the scope they wait.
    let element = instance.definition.process.element(instance.element);
    let needed = match element.kind {
        ElementKind::ParallelGateway | ElementKind::InclusiveGateway(_) => {
            element.incoming.iter().filter(|flow| !flows.contains(flow)).count()
        }
        ElementKind::EventSubProcess if interrupts(container, instance.element) => {
            container.tokens_at_joins()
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
        if tx.state.elements.get(scope).is_some_and(ElementInstance::awaits_joins) {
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

/// Whether the activated element stands for the branches that a token waits for: none of them can
/// still come, and it is their join or follows their inclusive join, which would otherwise fire too.
fn is_stranded(container: &ElementInstance, flow: FlowIndex, activated: ElementIndex) -> bool {
    let process = &container.definition.process;
    let join = process.flow(flow).target;
    let gateway = process.element(join);
    let stands_for_join = if join == activated {
        is_join(gateway) || is_inclusive_join(gateway)
    } else {
        let before = || upstream(process, activated, &process.element(activated).incoming);
        is_inclusive_join(gateway) && before().contains(&join)
    };
    let incoming = gateway.incoming.iter().copied();
    let missing: Vec<_> = incoming.filter(|flow| !container.tokens.contains_key(flow)).collect();
    stands_for_join && !can_arrive(container, join, &missing)
}
