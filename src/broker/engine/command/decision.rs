//! Evaluating decisions for clients.

use super::outcome::{Processed, event, reject};
use super::variables_scope::CommandScope;
use crate::api::CommandInput;
use crate::execution::decision;
use crate::execution::transaction::Transaction;
use crate::state::{DeployedDecision, Event, entries};
use beegate_model::intent::decision_evaluation;
use beegate_model::{Behaviour, Key, RejectionType, ValueType};
use beegate_wire::record::{DecisionEvaluationRecord, Record};

/// DECISION_EVALUATION EVALUATE.
pub fn evaluate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = DecisionEvaluationRecord::from_bytes(&command.value)?;
    let Some(found) = find(tx, &record).cloned() else {
        let (by, name) = match record.decision_id.is_empty() {
            false => ("id", record.decision_id),
            true => ("key", record.decision_key.to_string()),
        };
        let reason = format!(
            "Expected to evaluate decision '{name}', but no decision found for {by} '{name}'"
        );
        let is_newer = tx.config.has(Behaviour::DecisionNotFound);
        let code = if is_newer { RejectionType::NotFound } else { RejectionType::InvalidArgument };
        return reject(code, reason);
    };
    let variables = entries(&record.variables)?;
    let tenant = &record.tenant_id;
    let scope = CommandScope { tx, variables: &variables, scope: Key::NONE, tenant };
    let (evaluation, traces) = decision::evaluate(tx, &found, &scope);
    let intent = match evaluation.failed_decision_id.is_empty() {
        true => decision_evaluation::EVALUATED,
        false => decision_evaluation::FAILED,
    };
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    tx.evaluated(key, &evaluation);
    let given = variables.iter().map(|(name, _)| name.0.to_string()).collect();
    decision::explain(tx, key, traces, given);
    event(key, ValueType::DecisionEvaluation, intent, &evaluation)
}

/// The decision that an evaluation names. An id takes precedence over a key.
pub fn find<'a>(
    tx: &'a Transaction<'_>,
    record: &DecisionEvaluationRecord,
) -> Option<&'a DeployedDecision> {
    let resources = &tx.state.resources;
    let tenant = record.tenant_id.as_str();
    match record.decision_id.as_str() {
        "" => {
            resources.decision(Key(record.decision_key)).filter(|it| *it.resource.tenant == *tenant)
        }
        id => resources.decisions(tenant, id).next(),
    }
}
