//! The variables that the expressions of a decision see.

use std::cell::RefCell;
use std::collections::HashMap;

use beegate_feel::{Budget, Context, FeelError, Function, Scope, Value};
use beegate_model::Release;

/// The caller's variables. Each is decoded once, however many rules read it.
pub(super) struct CachedScope<'a> {
    outer: &'a dyn Scope,
    variables: RefCell<HashMap<String, Option<Value>>>,
}

impl<'a> CachedScope<'a> {
    pub fn new(outer: &'a dyn Scope) -> Self {
        CachedScope { outer, variables: RefCell::default() }
    }
}

impl Scope for CachedScope<'_> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        if let Some(value) = self.variables.borrow().get(name) {
            return Ok(value.clone());
        }
        let value = self.outer.variable(name)?;
        self.variables.borrow_mut().insert(name.to_owned(), value.clone());
        Ok(value)
    }

    fn function(&self, name: &str) -> Option<Function> {
        self.outer.function(name)
    }

    fn random(&self) -> u64 {
        self.outer.random()
    }

    fn release(&self) -> Release {
        self.outer.release()
    }
}

/// Local variables on top of an outer scope.
pub(super) struct LocalScope<'a> {
    pub locals: &'a Context,
    pub outer: &'a dyn Scope,
}

impl Scope for LocalScope<'_> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        match self.locals.get(name) {
            Some(value) => Ok(Some(value.clone())),
            None => self.outer.variable(name),
        }
    }

    fn function(&self, name: &str) -> Option<Function> {
        match self.locals.get(name) {
            Some(Value::Function(function)) => Some(function.clone()),
            _ => self.outer.function(name),
        }
    }

    fn random(&self) -> u64 {
        self.outer.random()
    }

    fn release(&self) -> Release {
        self.outer.release()
    }

    fn is_decision(&self) -> bool {
        true
    }
}

/// Adds a local variable, and charges for it.
pub(super) fn bind(
    locals: &mut Context,
    name: &str,
    value: Value,
    budget: &mut Budget,
) -> Result<(), FeelError> {
    budget.step()?;
    budget.read(name.len())?;
    locals.insert(name.to_owned(), value);
    Ok(())
}
