//! Evaluation of an expression that also reports what it read.

use super::context::Failure;
use super::expression;
use crate::execution::transaction::Transaction;
use crate::records::explanation::{Read, Trace};
use beegate_feel::{Expression, Warning, Watched};
use beegate_model::{Key, Release};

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
            let warnings = evaluated.warnings.iter().map(Warning::to_string).collect();
            let result = Ok(expression::bytes(&evaluated.value));
            let is_true = match evaluated.boolean() {
                // As in a recording of 8.6.0.
                Err(_) if tx.config.release == Some(Release::V8_6) => Ok(false),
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
