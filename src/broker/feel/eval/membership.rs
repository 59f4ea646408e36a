//! Whether a list has a value, for `list contains` and `in`.
//!
//! Unlike `=`, Camunda compares the JVM's objects here. So whether it finds an equal context
//! depends on what made that context.

use std::sync::Arc;

use super::evaluator::{Evaluator, Result};
use crate::model::measured::Origin;
use crate::model::outcome::WarningKind;
use crate::model::value::Value;

const MISSED: &str = "The list has an equal object, but Camunda's 'list contains' and 'in' do not \
                      compare the entries of objects. Write 'some y in list satisfies y = x'";

impl Evaluator<'_> {
    /// Whether Camunda finds `value` among `items`. Warns if it misses an equal item.
    pub fn contains(&mut self, items: &[Value], value: &Value) -> Result<bool> {
        let mut has_equal = false;
        for item in items {
            self.step()?;
            if self.same(item, value)? {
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
            // Each mention of a variable decodes new objects there.
            (Value::Context(a), Value::Context(b)) => {
                Arc::ptr_eq(a, b) && (a.origin == Origin::Literal || !self.has_reread)
            }
            _ => true,
        }
    }
}
