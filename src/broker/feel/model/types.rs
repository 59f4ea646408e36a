//! Types, as used by `instance of` and parameter declarations.

use super::value::Value;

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
    pub fn fits(&self, value: &Value) -> bool {
        // An item or entry may be null, whatever its declared type.
        let part = |kind: &Type, value: &Value| value.is_null() || kind.fits(value);
        match (self, value) {
            (Type::Named(name), value) => match name.as_str() {
                "Any" => !value.is_null(),
                "date time" => value.type_name() == "date and time",
                name => value.type_name() == name,
            },
            (Type::List(kind), Value::List(items)) => items.iter().all(|item| part(kind, item)),
            (Type::Range(kind), Value::Range(range)) => {
                part(kind, &range.low) && part(kind, &range.high)
            }
            (Type::Context(entries), Value::Context(found)) => entries
                .iter()
                .all(|(name, kind)| found.get(name).is_some_and(|value| part(kind, value))),
            (Type::Function(count), Value::Function(function)) => {
                function.parameters().len() == *count
            }
            _ => false,
        }
    }
}
