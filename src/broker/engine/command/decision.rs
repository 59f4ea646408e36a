//! Evaluating decisions for clients.

use super::outcome::{Processed, event, reject};
use super::variables_scope::CommandScope;
use crate::api::CommandInput;
use crate::decision;
use crate::state::{Event, entries};
use crate::transaction::Transaction;
use beegate_model::intent::decision_evaluation;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{DecisionEvaluationRecord, Record};

/// DECISION_EVALUATION EVALUATE. An id takes precedence over a key.
pub fn evaluate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = DecisionEvaluationRecord::from_bytes(&command.value)?;
    let (id, key) = (&record.decision_id, record.decision_key);
    let resources = &tx.state.resources;
    let (found, requested) = match id.is_empty() {
        false => (resources.decisions(&record.tenant_id, id).next(), ("id", id.clone())),
        true => {
            let found = resources.decision(Key(key));
            let own = found.filter(|found| *found.resource.tenant == *record.tenant_id);
            (own, ("key", key.to_string()))
        }
    };
    let Some(found) = found.cloned() else {
        let (by, name) = requested;
        let reason = format!(
            "Expected to evaluate decision '{name}', but no decision found for {by} '{name}'"
        );
        return reject(RejectionType::InvalidArgument, reason);
    };
    let scope = CommandScope { tx, variables: &entries(&record.variables)?, scope: Key::NONE };
    let evaluation = decision::evaluate(tx, &found, &scope);
    let intent = match evaluation.failed_decision_id.is_empty() {
        true => decision_evaluation::EVALUATED,
        false => decision_evaluation::FAILED,
    };
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    tx.evaluated(key, &evaluation);
    event(key, ValueType::DecisionEvaluation, intent, &evaluation)
}
