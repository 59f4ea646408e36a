//! Evaluation of an expression that also reports what it read.

use std::cell::RefCell;

use super::expression;
use crate::execution::transaction::Transaction;
use crate::records::explanation::{Read, Trace};
use beegate_feel::{Budget, Expression, FeelError, Scope, Value, Warning};
use beegate_model::Key;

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
}

/// Evaluates a condition in a scope. Returns whether it is true, and the trace.
pub fn condition(tx: &Transaction<'_>, scope: Key, condition: &Expression) -> (bool, Trace) {
    let watched = Watched { scope: expression::visible(tx, scope), reads: RefCell::default() };
    let mut budget = Budget::default();
    let evaluated = condition.evaluate_within(&watched, tx.now, &mut budget);
    tx.spend(budget.used());
    let reads = watched.reads.into_inner();
    match evaluated {
        Ok(found) => {
            let warnings = found.warnings.iter().map(Warning::to_string).collect();
            let result = Ok(expression::bytes(&found.value));
            (found.value.as_bool() == Some(true), Trace { result, reads, warnings })
        }
        Err(error) => {
            (false, Trace { result: Err(condition.failure(&error)), reads, warnings: Vec::new() })
        }
    }
}
