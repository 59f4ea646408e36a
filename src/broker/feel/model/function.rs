//! Functions as values.

use std::fmt;
use std::sync::Arc;

use beegate_model::Millis;

use super::ast::Lambda;
use super::budget::Budget;
use super::environment::Environment;
use super::scope::Scope;
use super::value::Value;
use crate::error::FeelError;

/// A function implemented outside FEEL, such as a business knowledge model.
pub trait Callable: fmt::Debug + Send + Sync {
    /// The names of its parameters.
    fn parameters(&self) -> &[String];

    /// Calls the function with one argument per parameter. `scope` holds the caller's variables.
    ///
    /// # Errors
    /// As for evaluating an expression. [`FeelError::Failed`] makes the call's result null.
    fn call(
        &self,
        arguments: Vec<Value>,
        scope: &dyn Scope,
        now: Millis,
        budget: &mut Budget,
    ) -> Result<Value, FeelError>;
}

/// A function. Equal only to itself.
#[derive(Clone)]
pub struct Function(pub(crate) Arc<Kind>);

pub(crate) enum Kind {
    /// `function(a) a + 1`, with its captured bindings.
    Closure {
        lambda: Arc<Lambda>,
        environment: Environment,
        /// Its nesting depth, including the captured values.
        depth: usize,
    },
    /// A [`Callable`].
    Native(Box<dyn Callable>),
}

impl Function {
    /// Wraps `callable` as a function value.
    pub fn native(callable: impl Callable + 'static) -> Function {
        Function(Arc::new(Kind::Native(Box::new(callable))))
    }

    /// The names of its parameters.
    pub fn parameters(&self) -> &[String] {
        match &*self.0 {
            Kind::Closure { lambda, .. } => &lambda.parameters,
            Kind::Native(callable) => callable.parameters(),
        }
    }

    pub(crate) fn depth(&self) -> usize {
        match &*self.0 {
            Kind::Closure { depth, .. } => *depth,
            Kind::Native(_) => 1,
        }
    }
}

impl PartialEq for Function {
    fn eq(&self, other: &Function) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl fmt::Display for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "function({})", self.parameters().join(", "))
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
