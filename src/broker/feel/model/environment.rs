//! The local bindings of an expression, as a persistent list that closures can capture cheaply.

use std::sync::Arc;

use super::value::{Context, Value};

/// One level of bindings.
#[derive(Clone)]
pub(crate) enum Local {
    /// A name bound by `for`, `some`, `every` or a function's parameter.
    Bound(Arc<str>, Value),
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
}

impl Environment {
    /// Returns this environment with one more level.
    pub fn with(&self, local: Local) -> Environment {
        Environment(Some(Arc::new(Level { local, outer: self.clone() })))
    }

    /// The values of all levels.
    pub fn values(&self) -> Vec<Value> {
        let mut values = Vec::new();
        let mut next = self.0.as_deref();
        while let Some(level) = next {
            values.push(match &level.local {
                Local::Bound(_, value) | Local::Item(value) | Local::Input(value) => value.clone(),
                Local::Entries(entries) => Value::Context(entries.clone()),
            });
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
