//! Evaluation of an expression that also reports what it read.

use std::cell::RefCell;

use super::context::Failure;
use super::expression;
use crate::execution::transaction::Transaction;
use crate::records::explanation::{Read, Trace};
use beegate_feel::{Expression, FeelError, Scope, Value, Warning};
use beegate_model::{Key, Release};

/// Maximum number of variables in a trace.
const MAX_READS: usize = 32;

/// A scope that notes each variable that is read from it.
struct Watched<S> {
    scope: S,
    reads: RefCell<Vec<Read>>,
}

impl<S: Scope> Scope for Watched<S> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        let found = self.scope.variable(name)?;
        let mut reads = self.reads.borrow_mut();
        if reads.len() < MAX_READS && reads.iter().all(|read| read.name != name) {
            let value = found.as_ref().map(expression::bytes);
            reads.push(Read { name: name.to_owned(), value });
        }
        Ok(found)
    }

    fn random(&self) -> u64 {
        self.scope.random()
    }

    fn release(&self) -> Option<Release> {
        self.scope.release()
    }
}

/// Evaluates a condition in a scope. Returns whether it is true, and the trace.
pub fn condition(
    tx: &Transaction<'_>,
    scope: Key,
    condition: &Expression,
) -> (Result<bool, Failure>, Trace) {
    let watched = Watched { scope: expression::visible(tx, scope), reads: RefCell::default() };
    let evaluated = expression::evaluate_in(tx, &watched, condition);
    let reads = watched.reads.into_inner();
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
