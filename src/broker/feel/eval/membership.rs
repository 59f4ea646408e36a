//! Whether a list has a value, for `list contains` and `in`.
//!
//! Unlike `=`, Camunda compares the JVM's objects here. So whether it finds an equal context
//! depends on what made that context.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::evaluator::{Evaluator, Result};
use crate::model::budget::Budget;
use crate::model::measured::{Measured, Origin};
use crate::model::outcome::WarningKind;
use crate::model::value::{Context, Value};

const MISSED: &str = "The list has an equal object, but Camunda's 'list contains' and 'in' do not \
                      compare the entries of objects. Write 'some y in list satisfies y = x'";

/// Camunda decodes new objects each time that it reads a variable, or an entry of a variable's
/// object. Here they are shared, so this notes which would exist more than once.
#[derive(Default)]
pub(crate) struct Decodings {
    /// How often each container was read, by its address. The evaluator keeps variables alive.
    reads: BTreeMap<usize, usize>,
    /// The containers that were read twice, and whose objects are not in `copied` yet.
    pending: Vec<Value>,
    /// The addresses of the objects that Camunda has decoded more than once.
    copied: BTreeSet<usize>,
}

impl Decodings {
    pub fn read_variable(&mut self, value: &Value) {
        let address = match value {
            Value::List(items) => Arc::as_ptr(items).addr(),
            Value::Context(entries) => Arc::as_ptr(entries).addr(),
            _ => return,
        };
        let reads = self.reads.entry(address).or_default();
        *reads += 1;
        if *reads == 2 {
            self.pending.push(value.clone());
        }
    }

    pub fn read_entry(&mut self, object: &Measured<Context>, entry: &Value) {
        if object.origin == Origin::Variable {
            self.read_variable(entry);
        }
    }

    /// Completes `copied`. Most evaluations never need that, so they do not walk the lists.
    fn settle(&mut self, budget: &mut Budget) -> Result<()> {
        while let Some(value) = self.pending.pop() {
            match &value {
                Value::List(items) => {
                    budget.steps(items.len())?;
                    self.pending.extend(items.iter().cloned());
                }
                Value::Context(entries) if entries.origin == Origin::Variable => {
                    self.copied.insert(Arc::as_ptr(entries).addr());
                }
                _ => {}
            }
        }
        Ok(())
    }
}

impl Evaluator<'_> {
    /// Whether Camunda finds `value` among `items`. Warns if it misses an equal item. `equal`
    /// compares an item with the value, and charges for that.
    pub fn contains(
        &mut self,
        items: &[Value],
        value: &Value,
        equal: fn(&mut Self, &Value, &Value) -> Result<bool>,
    ) -> Result<bool> {
        let mut has_equal = false;
        for item in items {
            if equal(self, item, value)? {
                if value.is_container() {
                    self.decodings.settle(self.budget)?;
                }
                if self.is_found(item, value, self.scope.is_decision()) {
                    return Ok(true);
                }
                has_equal = true;
            }
        }
        if has_equal && self.warnings.iter().all(|it| it.kind != WarningKind::ObjectNotFound) {
            self.warn(WarningKind::ObjectNotFound, || MISSED.to_owned());
        }
        Ok(false)
    }

    /// Whether the JVM takes two equal values for the same. `are_maps` says that variables are
    /// plain data, as in a decision or inside a context that a function built.
    fn is_found(&self, item: &Value, value: &Value, are_maps: bool) -> bool {
        let is_map = |origin| origin == Origin::Built || (origin == Origin::Variable && are_maps);
        match (item, value) {
            (Value::List(a), Value::List(b)) => {
                a.iter().zip(b.iter()).all(|(a, b)| self.is_found(a, b, are_maps))
            }
            (Value::Context(a), Value::Context(b)) if is_map(a.origin) && is_map(b.origin) => {
                a.iter().all(|(key, a)| b.get(key).is_some_and(|b| self.is_found(a, b, true)))
            }
            (Value::Context(a), Value::Context(b)) => {
                Arc::ptr_eq(a, b) && !self.decodings.copied.contains(&Arc::as_ptr(a).addr())
            }
            _ => true,
        }
    }
}
