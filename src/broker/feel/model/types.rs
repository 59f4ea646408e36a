//! Types, as used by `instance of` and parameter declarations.

use super::budget::Budget;
use super::value::Value;
use crate::error::FeelError;

/// A type.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Type {
    /// `number`, `date and time`, or a name that no value has.
    Named(String),
    /// `list<number>`.
    List(Box<Type>),
    /// `range<number>`.
    Range(Box<Type>),
    /// `context<a: number>`.
    Context(Vec<(String, Type)>),
    /// `function<number, string> -> boolean`. Only the number of parameters is checked.
    Function(usize),
}

impl Type {
    /// Whether a value has this type. Null has no type.
    pub fn fits(&self, value: &Value, budget: &mut Budget) -> Result<bool, FeelError> {
        Ok(match (self, value) {
            (Type::Named(name), value) => match name.as_str() {
                "Any" => !value.is_null(),
                "date time" => value.type_name() == "date and time",
                name => value.type_name() == name,
            },
            (Type::List(kind), Value::List(items)) => {
                for item in items.iter() {
                    if !kind.allows(item, budget)? {
                        return Ok(false);
                    }
                }
                true
            }
            (Type::Range(kind), Value::Range(range)) => {
                kind.allows(&range.low, budget)? && kind.allows(&range.high, budget)?
            }
            (Type::Context(declared), Value::Context(entries)) => {
                for (name, kind) in declared {
                    budget.read(name.len())?;
                    let Some(value) = entries.get(name) else { return Ok(false) };
                    if !kind.allows(value, budget)? {
                        return Ok(false);
                    }
                }
                true
            }
            (Type::Function(count), Value::Function(function)) => {
                function.parameters().len() == *count
            }
            _ => false,
        })
    }

    /// Whether an item, entry or argument of this type may have the value. It may always be null.
    pub fn allows(&self, value: &Value, budget: &mut Budget) -> Result<bool, FeelError> {
        budget.step()?;
        Ok(value.is_null() || self.fits(value, budget)?)
    }
}
