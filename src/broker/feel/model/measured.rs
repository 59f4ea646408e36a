//! Lists and contexts remember their size.
//!
//! A loop may name one large order for each of its lines, which copies nothing. So the order is
//! measured and charged once, by the first evaluation that needs its size. Only serializing a value
//! expands its shared parts, so the expanded size of each value is limited.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

use super::value::Value;

/// A shorter string is charged each time, even if it is shared.
const SHARED_STRING_MIN: usize = 64;

/// The items of a list or the entries of a context, with their size once it is known.
#[derive(Clone, Default)]
pub struct Measured<T> {
    parts: T,
    extent: OnceLock<Extent>,
    pub(crate) origin: Origin,
}

/// What made a context, which decides whether `list contains` finds it.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Origin {
    /// A function, a decision table or a boxed expression.
    #[default]
    Built,
    Literal,
    Variable,
}

/// The serialized size of a value, with shared parts counted each time, and its depth.
#[derive(Clone, Copy)]
pub(crate) struct Extent {
    pub size: usize,
    pub depth: usize,
}

impl Value {
    /// Measures the value. Adds to `new` the size of the parts that are measured for the first
    /// time, and 1 for each of the others.
    pub(crate) fn measure(&self, new: &mut usize) -> Extent {
        let remembered = match self {
            Value::List(items) => &items.extent,
            Value::Context(entries) => &entries.extent,
            // Whatever built the string was charged for it.
            Value::String(text)
                if text.len() >= SHARED_STRING_MIN && Arc::strong_count(text) > 1 =>
            {
                *new += 1;
                return Extent { size: self.own_size(), depth: 0 };
            }
            _ => return self.measure_parts(new),
        };
        if let Some(extent) = remembered.get() {
            *new += 1;
            return *extent;
        }
        *remembered.get_or_init(|| self.measure_parts(new))
    }

    fn measure_parts(&self, new: &mut usize) -> Extent {
        let mut whole = Extent { size: self.own_size(), depth: 0 };
        *new += whole.size;
        let add = |part: &Value| {
            let part = part.measure(new);
            whole.size = whole.size.saturating_add(part.size);
            whole.depth = whole.depth.max(part.depth + 1);
        };
        match self {
            Value::List(items) => items.iter().for_each(add),
            Value::Context(entries) => entries.values().for_each(add),
            Value::Range(range) => [&range.low, &range.high].into_iter().for_each(add),
            Value::Function(function) => whole.depth = function.depth(),
            _ => {}
        }
        whole
    }
}

impl<T> Measured<T> {
    pub(crate) fn new(parts: T, origin: Origin) -> Self {
        Self { parts, extent: OnceLock::new(), origin }
    }
}

impl<T> From<T> for Measured<T> {
    fn from(parts: T) -> Self {
        Self::new(parts, Origin::Built)
    }
}

impl<T> Deref for Measured<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.parts
    }
}

/// A change clears the size.
impl<T> DerefMut for Measured<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.extent.take();
        &mut self.parts
    }
}

impl<T: PartialEq> PartialEq for Measured<T> {
    fn eq(&self, other: &Self) -> bool {
        self.parts == other.parts
    }
}

impl<T: fmt::Debug> fmt::Debug for Measured<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parts.fmt(f)
    }
}
