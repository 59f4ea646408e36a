//! Selection of outgoing flows, forks and parallel joins.

use super::context::{Context, Failure};
use super::expression;
use crate::state::{ElementInstance, IncidentKind};
use crate::transaction::Transaction;
use beegate_bpmn::{Branching, Element, ElementKind, FlowIndex};

/// Whether an element waits for a token on each of its incoming flows.
pub fn is_join(element: &Element) -> bool {
    matches!(element.kind, ElementKind::ParallelGateway) && element.incoming.len() > 1
}

/// Whether the tokens that an element consumes are present. They are missing if a terminate end
/// event discarded them, or if two tokens on one flow queued the same join twice.
pub fn tokens_present(container: &ElementInstance, consumed: &[FlowIndex]) -> bool {
    consumed.iter().all(|flow| container.tokens.contains_key(flow))
}

/// The flows a completing element takes.
pub fn flows_to_take(tx: &Transaction<'_>, context: &Context) -> Result<Vec<FlowIndex>, Failure> {
    let element = context.element();
    match &element.kind {
        // Like any element without outgoing flows, a gateway then ends its path.
        _ if element.outgoing.is_empty() => Ok(Vec::new()),
        ElementKind::ExclusiveGateway(branching) => Ok(vec![first(tx, context, *branching)?]),
        ElementKind::InclusiveGateway(branching) => every(tx, context, *branching),
        // The triggered event was activated instead of the gateway's flows.
        ElementKind::EventBasedGateway => Ok(Vec::new()),
        _ => Ok(element.outgoing.clone()),
    }
}

/// Whether the condition of a flow is true; `None` without a condition. A non-boolean counts as
/// false.
fn holds(
    tx: &Transaction<'_>,
    context: &Context,
    flow: FlowIndex,
) -> Result<Option<bool>, Failure> {
    match &context.definition.process.flow(flow).condition {
        Some(condition) => {
            let value = expression::value_after(tx, context.key, &[], condition)?;
            Ok(Some(value.as_bool() == Some(true)))
        }
        None => Ok(None),
    }
}

/// The first flow whose condition is true, or else the default flow. A flow without a condition is
/// taken only if it is the only one.
fn first(
    tx: &Transaction<'_>,
    context: &Context,
    branching: Branching,
) -> Result<FlowIndex, Failure> {
    let outgoing = &context.element().outgoing;
    if let [only] = outgoing.as_slice()
        && context.definition.process.flow(*only).condition.is_none()
    {
        return Ok(*only);
    }
    for flow in outgoing.iter().copied().filter(|flow| Some(*flow) != branching.default) {
        if holds(tx, context, flow)? == Some(true) {
            return Ok(flow);
        }
    }
    branching.default.ok_or_else(no_flow)
}

/// All flows whose condition is true, or else the default flow.
fn every(
    tx: &Transaction<'_>,
    context: &Context,
    branching: Branching,
) -> Result<Vec<FlowIndex>, Failure> {
    let outgoing = &context.element().outgoing;
    let mut flows = Vec::new();
    for flow in outgoing.iter().copied().filter(|flow| Some(*flow) != branching.default) {
        if holds(tx, context, flow)?.unwrap_or(true) {
            flows.push(flow);
        }
    }
    match (flows.is_empty(), branching.default) {
        (false, _) => Ok(flows),
        (true, Some(default)) => Ok(vec![default]),
        (true, None) => Err(no_flow()),
    }
}

fn no_flow() -> Failure {
    let message = "Expected at least one condition to evaluate to true, or to have a default flow";
    Failure::new(IncidentKind::Condition, message)
}
