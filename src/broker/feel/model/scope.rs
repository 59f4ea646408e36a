//! The interface through which an expression reads variables.

use beegate_model::Release;

use super::function::Function;
use super::value::{Context, Value};
use crate::error::FeelError;

/// The source of an expression's variables.
pub trait Scope {
    /// The value of a variable, or `None` if it does not exist.
    ///
    /// # Errors
    /// [`FeelError::Variable`] if it exists but cannot be decoded.
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError>;

    /// A function that takes precedence over the built-in ones.
    fn function(&self, name: &str) -> Option<Function> {
        let _ = name;
        None
    }

    /// Random bits for `uuid` and `random number`. The default implementation returns a constant.
    fn random(&self) -> u64 {
        0
    }

    /// The Camunda release whose functions are available.
    fn release(&self) -> Release {
        Release::default()
    }

    /// Whether the expression is part of a decision, to which Camunda passes variables as maps.
    fn is_decision(&self) -> bool {
        false
    }
}

impl Scope for Context {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        Ok(self.get(name).cloned())
    }
}
