//! Limits on the steps, memory and depth of an evaluation.
//!
//! Each node costs a step, and each list item or string byte produced costs a unit of memory. An
//! evaluation that exceeds its budget fails. Related evaluations, such as those of one decision,
//! share a budget.

use super::value::Value;
use crate::error::FeelError;

/// Maximum number of steps: tens of milliseconds of work.
const MAX_STEPS: usize = 1_000_000;
/// Maximum number of list items and string bytes produced: four times the message limit.
const MAX_UNITS: usize = 16 * 1024 * 1024;
const UNITS: &str = "items and bytes";
/// Items and bytes whose production takes as long as one step.
const UNITS_PER_STEP: usize = 4;
/// String bytes that a function reads in the time of one step.
const BYTES_READ_PER_STEP: usize = 256;
/// Maximum nesting of a constructed value.
pub(crate) const MAX_VALUE_DEPTH: usize = 200;
/// Maximum evaluation depth, including function calls.
const MAX_DEPTH: usize = 400;

/// Depth charged for a function call.
const LEVELS_PER_CALL: usize = 5;

/// The remaining budget of an evaluation.
#[derive(Clone, Debug)]
pub struct Budget {
    steps: usize,
    units: usize,
    depth: usize,
}

impl Default for Budget {
    fn default() -> Budget {
        Budget { steps: MAX_STEPS, units: MAX_UNITS, depth: 0 }
    }
}

impl Budget {
    /// Charges one step.
    ///
    /// # Errors
    /// If no steps remain.
    pub fn step(&mut self) -> Result<(), FeelError> {
        self.steps(1)
    }

    /// Charges `count` steps.
    pub(crate) fn steps(&mut self, count: usize) -> Result<(), FeelError> {
        match self.steps.checked_sub(count) {
            Some(left) => self.steps = left,
            None => return Err(FeelError::Exhausted { limit: MAX_STEPS, unit: "steps" }),
        }
        Ok(())
    }

    /// Charges for reading `bytes` of a string.
    pub(crate) fn read(&mut self, bytes: usize) -> Result<(), FeelError> {
        self.steps(bytes / BYTES_READ_PER_STEP)
    }

    /// The budget used so far, in steps.
    #[must_use]
    pub fn used(&self) -> usize {
        (MAX_STEPS - self.steps) + (MAX_UNITS - self.units) / UNITS_PER_STEP
    }

    /// Charges for `units` list items or string bytes.
    pub(crate) fn spend(&mut self, units: usize) -> Result<(), FeelError> {
        match self.units.checked_sub(units) {
            Some(left) => self.units = left,
            None => return Err(FeelError::Exhausted { limit: MAX_UNITS, unit: UNITS }),
        }
        Ok(())
    }

    /// Charges for every part of a value, and returns its depth. Otherwise a short expression could
    /// share parts to build a value that exhausts memory when serialized.
    pub(crate) fn weigh(&mut self, value: &Value) -> Result<usize, FeelError> {
        match value.measure(&mut self.units) {
            None => Err(FeelError::Exhausted { limit: MAX_UNITS, unit: UNITS }),
            Some(depth) if depth > MAX_VALUE_DEPTH => {
                Err(FeelError::Exhausted { limit: MAX_VALUE_DEPTH, unit: "levels of nesting" })
            }
            Some(depth) => Ok(depth),
        }
    }

    /// Charges for a value that the caller retains.
    ///
    /// # Errors
    /// If it is too large or too deeply nested.
    pub fn hold(&mut self, value: &Value) -> Result<(), FeelError> {
        self.weigh(value).map(drop)
    }

    /// Enters a nesting level. [`Budget::leave`] exits it.
    ///
    /// # Errors
    /// If the nesting is too deep for the stack.
    pub fn enter(&mut self) -> Result<(), FeelError> {
        self.descend(1)
    }

    fn descend(&mut self, levels: usize) -> Result<(), FeelError> {
        self.depth += levels;
        if self.depth > MAX_DEPTH {
            return Err(FeelError::Exhausted { limit: MAX_DEPTH, unit: "levels of nesting" });
        }
        Ok(())
    }

    /// Exits a nesting level.
    pub fn leave(&mut self) {
        self.depth -= 1;
    }

    /// Enters a function call, which uses more stack than a node.
    pub(crate) fn enter_call(&mut self) -> Result<(), FeelError> {
        self.descend(LEVELS_PER_CALL)
    }

    /// Exits a function call.
    pub(crate) fn leave_call(&mut self) {
        self.depth -= LEVELS_PER_CALL;
    }
}
