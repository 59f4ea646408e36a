//! A scope that notes what expressions read from it, for explanations.

use std::cell::RefCell;

use beegate_model::Release;

use crate::error::FeelError;
use crate::model::function::Function;
use crate::model::scope::Scope;
use crate::model::value::Value;

/// Maximum number of variables that are noted.
const READS_MAX: usize = 32;

/// A scope that notes each variable that is read from it.
pub struct Watched<'a> {
    scope: &'a dyn Scope,
    reads: RefCell<Vec<(String, Option<Value>)>>,
}

impl<'a> Watched<'a> {
    /// Watches `scope`.
    #[must_use]
    pub fn new(scope: &'a dyn Scope) -> Self {
        Self { scope, reads: RefCell::default() }
    }

    /// The names that were read, in order, each with its value if there is such a variable.
    #[must_use]
    pub fn into_reads(self) -> Vec<(String, Option<Value>)> {
        self.reads.into_inner()
    }
}

impl std::fmt::Debug for Watched<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watched").field("reads", &self.reads).finish_non_exhaustive()
    }
}

impl Scope for Watched<'_> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        let found = self.scope.variable(name)?;
        let mut reads = self.reads.borrow_mut();
        if reads.len() < READS_MAX && reads.iter().all(|(known, _)| known != name) {
            reads.push((name.to_owned(), found.clone()));
        }
        Ok(found)
    }

    fn function(&self, name: &str) -> Option<Function> {
        self.scope.function(name)
    }

    fn random(&self) -> u64 {
        self.scope.random()
    }

    fn release(&self) -> Option<Release> {
        self.scope.release()
    }
}
