//! A scope that notes what expressions read from it, for explanations.

use std::cell::RefCell;

use beegate_model::Release;

use crate::error::FeelError;
use crate::model::function::Function;
use crate::model::scope::Scope;
use crate::model::value::{Context, Value};

/// Maximum number of variables that are noted.
const READS_MAX: usize = 32;

/// A scope that notes each variable that is read from it.
pub struct Watched<'a> {
    scope: &'a dyn Scope,
    reads: RefCell<Vec<(String, Option<Value>)>>,
}

impl<'a> Watched<'a> {
    /// How many characters of a value's JSON an explanation may show.
    pub const SHOWN_CHARS: usize = 8191;

    /// Watches `scope`.
    pub fn new(scope: &'a dyn Scope) -> Self {
        Self { scope, reads: RefCell::default() }
    }

    /// The names that were read, in order, each with its value if there is such a variable. A value
    /// is cut off somewhere after [`Self::SHOWN_CHARS`], so that its size adds no cost.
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
            let shown = found.as_ref().map(|value| beginning(value, &mut (Self::SHOWN_CHARS + 1)));
            reads.push((name.to_owned(), shown));
        }
        Ok(found)
    }

    fn function(&self, name: &str) -> Option<Function> {
        self.scope.function(name)
    }

    fn random(&self) -> u64 {
        self.scope.random()
    }

    fn release(&self) -> Release {
        self.scope.release()
    }

    fn is_decision(&self) -> bool {
        self.scope.is_decision()
    }
}

/// A part of `value` whose JSON has the same first `left` characters. It subtracts from `left` at
/// most the length of that JSON.
fn beginning(value: &Value, left: &mut usize) -> Value {
    *left = left.saturating_sub(1);
    match value {
        Value::String(text) => {
            let end = text.char_indices().nth(*left).map_or(text.len(), |(end, _)| end);
            *left -= text[..end].chars().count();
            Value::string(&text[..end])
        }
        Value::List(items) => {
            let kept = items.iter().map_while(|item| (*left > 0).then(|| beginning(item, left)));
            Value::list(kept.collect())
        }
        Value::Context(entries) => {
            let mut kept = Context::new();
            for (key, entry) in entries.iter().filter(|(_, it)| !matches!(it, Value::Function(_))) {
                if *left == 0 {
                    break;
                }
                *left = left.saturating_sub(key.chars().count() + r#""":"#.len());
                kept.insert(key.clone(), beginning(entry, left));
            }
            Value::context(kept)
        }
        other => other.clone(),
    }
}
