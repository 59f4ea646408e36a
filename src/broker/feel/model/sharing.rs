//! Charges an evaluation once for a part that many of its values share.
//!
//! A loop may put one large table into a context or a function for each item, which copies nothing.
//! Only serializing a value expands its shared parts. So each value's expanded size is limited, and
//! the result of the evaluation is charged in full.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use super::budget::Budget;
use super::value::Value;
use crate::error::FeelError;

/// A part that costs fewer units is measured again instead of remembered.
const UNITS_TO_REMEMBER: usize = 64;

/// The size of a value with its shared parts expanded, and its depth.
#[derive(Clone, Copy)]
pub(crate) struct Extent {
    pub size: usize,
    pub depth: usize,
}

/// The parts that an evaluation has been charged for.
#[derive(Default)]
pub(crate) struct SharedParts {
    /// By address. The weak pointer keeps other values from getting that address.
    known: BTreeMap<*const (), (Weak<dyn Any>, Extent)>,
    /// The units that sharing has saved.
    saved: usize,
}

impl SharedParts {
    /// Charges for the parts of a value that are new.
    pub fn charge(&mut self, value: &Value, budget: &mut Budget) -> Result<Extent, FeelError> {
        let shared: Weak<dyn Any> = match value {
            Value::List(items) if Arc::strong_count(items) > 1 => Arc::downgrade(items) as _,
            Value::Context(map) if Arc::strong_count(map) > 1 => Arc::downgrade(map) as _,
            // Whatever built the string was charged for it.
            Value::String(text)
                if text.len() >= UNITS_TO_REMEMBER && Arc::strong_count(text) > 1 =>
            {
                return self.reuse(Extent { size: 1 + text.len(), depth: 0 }, budget);
            }
            _ => return self.charge_new(value, budget),
        };
        let address = shared.as_ptr().cast();
        if let Some(&(_, extent)) = self.known.get(&address) {
            return self.reuse(extent, budget);
        }
        let saved_before = self.saved;
        let extent = self.charge_new(value, budget)?;
        if extent.size - (self.saved - saved_before) >= UNITS_TO_REMEMBER {
            self.known.insert(address, (shared, extent));
        }
        Ok(extent)
    }

    fn reuse(&mut self, extent: Extent, budget: &mut Budget) -> Result<Extent, FeelError> {
        budget.spend(1)?;
        self.saved = self.saved.saturating_add(extent.size - 1);
        Ok(extent)
    }

    fn charge_new(&mut self, value: &Value, budget: &mut Budget) -> Result<Extent, FeelError> {
        let size = value.own_size();
        budget.spend(size)?;
        let mut whole = Extent { size, depth: 0 };
        let mut add = |part| {
            let part = self.charge(part, budget)?;
            whole = Extent { size: whole.size + part.size, depth: whole.depth.max(part.depth + 1) };
            budget.allow_size(whole.size)
        };
        match value {
            Value::List(items) => items.iter().try_for_each(add)?,
            Value::Context(entries) => entries.values().try_for_each(add)?,
            Value::Range(range) => add(&range.low).and_then(|()| add(&range.high))?,
            Value::Function(function) => whole.depth = function.depth(),
            _ => {}
        }
        budget.allow_depth(whole.depth)?;
        Ok(whole)
    }

    /// Charges for the size of the evaluation's result, up to what sharing has saved.
    pub fn charge_result(&self, result: &Value, budget: &mut Budget) -> Result<(), FeelError> {
        let mut left = self.saved;
        match result.measure(&mut left) {
            Some(_) => budget.spend(self.saved - left),
            None => budget.spend(self.saved),
        }
    }
}
