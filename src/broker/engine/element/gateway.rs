//! Selection of outgoing flows, forks and parallel joins.

use super::context::{Context, Failure};
use super::trace;
use crate::execution::transaction::Transaction;
use crate::records::change::Change;
use crate::records::explanation::FlowChoice;
use crate::state::{ElementInstance, IncidentKind};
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

/// Camunda's engine reads an element's flows from last to first, although its manual says otherwise.
pub fn reads_last_to_first(tx: &Transaction<'_>) -> bool {
    !tx.config.options.conditions_in_file_order
}

/// The flows a completing element takes.
pub fn flows_to_take(tx: &Transaction<'_>, context: &Context) -> Result<Vec<FlowIndex>, Failure> {
    let element = context.element();
    match &element.kind {
        // Like any element without outgoing flows, a gateway then ends its path.
        _ if element.outgoing.is_empty() => Ok(Vec::new()),
        ElementKind::ExclusiveGateway(branching) => choose(tx, context, *branching, first),
        ElementKind::InclusiveGateway(branching) => choose(tx, context, *branching, every),
        // The triggered event was activated instead of the gateway's flows.
        ElementKind::EventBasedGateway => Ok(Vec::new()),
        _ if reads_last_to_first(tx) => Ok(element.outgoing.iter().rev().copied().collect()),
        _ => Ok(element.outgoing.clone()),
    }
}

/// Evaluates the conditions of a gateway, selects its flows and records the choice. An exclusive
/// gateway needs no condition after the first true one; they are evaluated for the record.
fn choose(
    tx: &Transaction<'_>,
    context: &Context,
    branching: Branching,
    select: fn(&[&Candidate]) -> Result<Vec<FlowIndex>, Failure>,
) -> Result<Vec<FlowIndex>, Failure> {
    let candidate = |flow: &FlowIndex| {
        let is_default = Some(*flow) == branching.default;
        let condition = context.definition.process.flow(*flow).condition.as_ref();
        let evaluated = condition.filter(|_| !is_default);
        let (is_true, trace) = evaluated.map(|it| trace::condition(tx, context.key, it)).unzip();
        Candidate {
            is_true,
            choice: FlowChoice { flow: *flow, is_default, is_taken: false, trace },
        }
    };
    let candidates: Vec<Candidate> = context.element().outgoing.iter().map(candidate).collect();
    let mut ordered = Vec::from_iter(&candidates);
    if reads_last_to_first(tx) {
        ordered.reverse();
    }
    let taken = select(&ordered).and_then(|flows| match flows.is_empty() {
        true => branching.default.map(|default| vec![default]).ok_or_else(no_flow),
        false => Ok(flows),
    });
    let is_taken = |flow| taken.as_ref().is_ok_and(|taken| taken.contains(&flow));
    let choices = candidates
        .into_iter()
        .map(|Candidate { choice, .. }| FlowChoice { is_taken: is_taken(choice.flow), ..choice });
    tx.explain(|state| {
        let element_ref = state.element_ref_of(context.key)?;
        Some(Change::GatewayEvaluated { element_ref, choices: choices.collect() })
    });
    taken
}

/// An outgoing flow with its evaluated condition.
struct Candidate {
    choice: FlowChoice,
    is_true: Option<Result<bool, Failure>>,
}

impl Candidate {
    /// Whether its condition is true; `None` without one.
    fn holds(&self) -> Result<Option<bool>, Failure> {
        self.is_true.clone().transpose()
    }
}

/// The first flow whose condition is true. A flow without a condition is taken only if it is the
/// only one.
fn first(candidates: &[&Candidate]) -> Result<Vec<FlowIndex>, Failure> {
    for candidate in candidates {
        if candidate.holds()?.unwrap_or(candidates.len() == 1) {
            return Ok(vec![candidate.choice.flow]);
        }
    }
    Ok(Vec::new())
}

/// All flows whose condition is true or absent, except the default flow.
fn every(candidates: &[&Candidate]) -> Result<Vec<FlowIndex>, Failure> {
    let mut flows = Vec::new();
    for candidate in candidates {
        if candidate.holds()?.unwrap_or(!candidate.choice.is_default) {
            flows.push(candidate.choice.flow);
        }
    }
    Ok(flows)
}

fn no_flow() -> Failure {
    let message = "Expected at least one condition to evaluate to true, or to have a default flow";
    Failure::new(IncidentKind::Condition, message)
}
