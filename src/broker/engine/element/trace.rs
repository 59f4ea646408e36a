//! Evaluation of an expression that also reports what it read.

use super::context::Failure;
use super::expression;
use crate::execution::transaction::Transaction;
use crate::records::explanation::{Read, Trace};
use beegate_feel::{Expression, Value, Warning, Watched};
use beegate_model::{Behaviour, Key};

/// Evaluates a condition in a scope. Returns whether it is true, and the trace.
pub fn condition(
    tx: &Transaction<'_>,
    scope: Key,
    condition: &Expression,
) -> (Result<bool, Failure>, Trace) {
    let visible = expression::visible(tx, scope);
    let watched = Watched::new(&visible);
    let evaluated = expression::evaluate_in(tx, &watched, condition);
    let reads = watched.into_reads().into_iter().map(|read| Read::new(tx.state, read)).collect();
    match evaluated {
        Ok(evaluated) => {
            expression::explain_missed(tx, scope, &visible, &evaluated);
            let warnings = evaluated.warnings.iter().map(Warning::to_string).collect();
            let result = Ok(expression::bytes(&evaluated.value));
            let is_true = match evaluated.boolean() {
                // As in a recording of 8.6.0.
                Err(_) if !tx.config.has(Behaviour::BooleanConditions) => Ok(false),
                is_true => is_true,
            };
            (is_true, Trace { result, reads, warnings })
        }
        Err(failure) => {
            let result = Err(failure.message.clone());
            (Err(failure), Trace { result, reads, warnings: Vec::new() })
        }
    }
}

/// Evaluates a script or the source of a mapping, and explains a null or a missed object that FEEL
/// warns about.
pub fn assigned(
    tx: &Transaction<'_>,
    scope: Key,
    pending: &[(String, Value)],
    source: &Expression,
    target: impl FnOnce() -> String,
) -> Result<Value, Failure> {
    let visible = expression::visible_after(tx, scope, pending);
    let evaluated = expression::evaluate_in(tx, &visible, source)?;
    if evaluated.has_missed() || (!evaluated.warnings.is_empty() && has_null(&evaluated.value)) {
        expression::explain(tx, scope, &visible, &evaluated, target);
    }
    Ok(evaluated.value)
}

/// FEEL limits the depth of values.
fn has_null(value: &Value) -> bool {
    match value {
        Value::List(items) => items.iter().any(has_null),
        Value::Context(entries) => entries.values().any(has_null),
        other => other.is_null(),
    }
}
