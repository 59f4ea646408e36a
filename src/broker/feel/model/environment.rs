//! The local bindings of an expression, as a persistent list that closures can capture cheaply.

use std::sync::Arc;

use super::ast::Lambda;
use super::value::{Context, Value};

/// One level of bindings.
#[derive(Clone)]
pub(crate) enum Local {
    /// A name bound by `for`, `some` or `every`.
    Bound(Arc<str>, Value),
    /// The arguments of a call, one for each parameter of the function.
    Arguments(Arc<Lambda>, Vec<Value>),
    /// The current item of a filter: `item`, and the item's entries if it is a context.
    Item(Value),
    /// The value under test: `?`.
    Input(Value),
    /// The earlier entries of a context literal.
    Entries(Arc<Context>),
}

/// An alias of `?`.
const INPUT: &str = "cellInput";

impl Local {
    fn get(&self, name: &str) -> Option<&Value> {
        match self {
            Local::Bound(bound, value) => (&**bound == name).then_some(value),
            Local::Arguments(lambda, values) => {
                values.get(lambda.parameters.iter().rposition(|parameter| parameter == name)?)
            }
            Local::Input(value) => (name == "?" || name == INPUT).then_some(value),
            Local::Entries(entries) => entries.get(name),
            Local::Item(value) => {
                let entry = match value {
                    Value::Context(entries) => entries.get(name),
                    _ => None,
                };
                entry.or_else(|| (name == "item").then_some(value))
            }
        }
    }
}

/// All levels, innermost first.
#[derive(Clone, Default)]
pub(crate) struct Environment(Option<Arc<Level>>);

struct Level {
    local: Local,
    outer: Environment,
    /// See [`Environment::probes`].
    probes: usize,
}

impl Drop for Level {
    /// Closures can chain more levels than the stack has room for frames.
    fn drop(&mut self) {
        while let Some(mut outer) = self.outer.0.take().and_then(Arc::into_inner) {
            self.outer = std::mem::take(&mut outer.outer);
        }
    }
}

impl Environment {
    /// Returns this environment with one more level.
    pub fn with(&self, local: Local) -> Environment {
        let own = if let Local::Arguments(_, values) = &local { values.len().max(1) } else { 1 };
        let level = Level { local, outer: self.clone(), probes: self.probes() + own };
        Environment(Some(Arc::new(level)))
    }

    /// How often a lookup compares or hashes a name, at most.
    pub fn probes(&self) -> usize {
        self.0.as_ref().map_or(0, |level| level.probes)
    }

    /// The values of all levels.
    pub fn values(&self) -> Vec<Value> {
        let mut values = Vec::new();
        let mut next = self.0.as_deref();
        while let Some(level) = next {
            match &level.local {
                Local::Bound(_, value) | Local::Item(value) | Local::Input(value) => {
                    values.push(value.clone());
                }
                Local::Arguments(_, arguments) => values.extend_from_slice(arguments),
                Local::Entries(entries) => values.push(Value::Context(entries.clone())),
            }
            next = level.outer.0.as_deref();
        }
        values
    }

    /// The value of a name.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.find(|local| local.get(name))
    }

    /// The function with this name and number of parameters.
    pub fn function(&self, name: &str, count: usize) -> Option<&Value> {
        self.find(|local| local.get(name).filter(|value| is_function(value, count)))
    }

    fn find<'a>(&'a self, find: impl Fn(&'a Local) -> Option<&'a Value>) -> Option<&'a Value> {
        let mut next = self.0.as_deref();
        while let Some(level) = next {
            let found = find(&level.local);
            if found.is_some() {
                return found;
            }
            next = level.outer.0.as_deref();
        }
        None
    }
}

/// Whether `value` is a function with `count` parameters.
pub(crate) fn is_function(value: &Value, count: usize) -> bool {
    matches!(value, Value::Function(function) if function.parameters().len() == count)
}
