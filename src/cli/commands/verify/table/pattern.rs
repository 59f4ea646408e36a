//! The values in the table, and how responses are matched against them.
//!
//! | form | meaning |
//! |---|---|
//! | `"$job"` | the variable `job`, also inside a string |
//! | `"?job"` | a key or token, which sets that variable |
//! | `"*text"` | a string that contains the text |
//! | `"!"` | not sent; absent, null or empty in a response |
//! | `"tags@8.8"` | a field that counts only under this condition |
//!
//! A response may have further fields, and lists in any order. Its `variables` must be equal.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

pub(crate) type Fields = Map<String, Value>;

/// The variables and conditions of one run of a scenario.
pub(crate) struct Scope {
    pub(crate) variables: BTreeMap<String, String>,
    /// The conditions that hold.
    pub(crate) conditions: Vec<String>,
    /// Other names under which a response may have a field.
    pub(crate) aliases: BTreeMap<String, Vec<String>>,
}

impl Scope {
    pub(crate) fn holds(&self, condition: &str) -> bool {
        self.conditions.iter().any(|known| known == condition)
    }

    /// Applies the conditions and variables. A later field replaces an earlier one.
    pub(crate) fn fill<'a>(&self, fields: impl Iterator<Item = (&'a String, &'a Value)>) -> Fields {
        let field = |(name, value): (&String, &Value)| {
            let mut parts = name.split('@');
            let name = parts.next()?.to_owned();
            parts.all(|condition| self.holds(condition)).then(|| (name, self.fill_value(value)))
        };
        fields.filter_map(field).collect()
    }

    fn fill_value(&self, value: &Value) -> Value {
        match value {
            Value::Object(fields) => self.fill(fields.iter()).into(),
            Value::Array(items) => items.iter().map(|item| self.fill_value(item)).collect(),
            Value::String(text) if text.contains('$') => {
                // In reverse order, `$tasks` comes before `$task`.
                let variables = self.variables.iter().rev();
                let replace = |text: String, (name, value): (_, &String)| {
                    text.replace(&format!("${name}"), value)
                };
                variables.fold(text.clone(), replace).into()
            }
            other => other.clone(),
        }
    }

    /// Matches a response and sets variables. The error describes the first mismatch.
    pub(crate) fn check(
        &mut self,
        path: &str,
        wanted: &Value,
        found: &Value,
    ) -> Result<(), String> {
        let matches = match (wanted, found) {
            _ if path.ends_with(".variables") => wanted == found,
            (Value::Object(wanted), Value::Object(found)) => {
                return wanted.iter().try_for_each(|(name, wanted)| {
                    let alias = || self.aliases.get(name)?.iter().find_map(|name| found.get(name));
                    let found = found.get(name).or_else(alias).unwrap_or(&Value::Null);
                    self.check(&format!("{path}.{name}"), wanted, found)
                });
            }
            (Value::Array(wanted), Value::Array(found)) if wanted.len() == found.len() => {
                return wanted.iter().zip(found).try_for_each(|(wanted, beside)| {
                    let other = found.iter().find(|item| self.check(path, wanted, item).is_ok());
                    self.check(path, wanted, other.unwrap_or(beside))
                });
            }
            (Value::String(wanted), _) => self.matches(wanted, &text(found)),
            _ => wanted == found,
        };
        if matches { Ok(()) } else { Err(format!("{path} is {found}, expected {wanted}")) }
    }

    fn matches(&mut self, pattern: &str, found: &str) -> bool {
        match pattern.split_at_checked(1) {
            Some(("!", "")) => found.is_empty(),
            Some(("*", part)) => found.contains(part),
            Some(("?", name)) => {
                self.variables.insert(name.to_owned(), found.to_owned());
                !matches!(found, "" | "0" | "-1")
            }
            _ => pattern == found,
        }
    }
}

/// A scalar without quotes, because a key is a number or a string, depending on the release.
pub(crate) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Visits the fields of all objects in a value, inner ones first.
pub(crate) fn visit(value: &mut Value, visitor: &mut impl FnMut(&str, &mut Value)) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                visit(value, visitor);
                visitor(name, value);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| visit(item, visitor)),
        _ => {}
    }
}
