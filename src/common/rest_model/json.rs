//! Lossless JSON, for variables and for whatever contains them.
//!
//! `serde_json::Value` rounds numbers and sorts members, and `json!` converts everything to it. So
//! a document with variables is built from structs or with `object!`.

use std::fmt::{self, Write as _};

use indexmap::IndexMap;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};

/// Deeper values are not indented further, or the output would grow with the square of the depth.
const INDENT_MAX: usize = 64;

/// A value as it was written; null by default. `{}` formats it on one line, and `{:#}` indents it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(transparent)]
pub struct Json(Box<RawValue>);

impl Json {
    /// Serializes plain data.
    pub fn of(value: &(impl Serialize + ?Sized)) -> Self {
        Self(to_raw_value(value).expect("plain data is JSON"))
    }

    /// The value that a text holds, or else that text as a string.
    pub fn from_text(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_else(|_| Self::of(text))
    }

    /// Reads it as a `T`.
    pub fn read<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
        serde_json::from_str(self.0.get())
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut depth = 0;
        let mut previous = ' ';
        let text = self.0.get();
        let mut characters = text.chars();
        while let Some(next) = characters.find(|c| !c.is_ascii_whitespace()) {
            let has_opened = matches!(previous, '{' | '[');
            let closes = matches!(next, '}' | ']');
            depth = depth + usize::from(has_opened) - usize::from(closes);
            if f.alternate() && (previous == ',' || has_opened != closes) {
                write!(f, "\n{}", "  ".repeat(depth.min(INDENT_MAX)))?;
            } else if f.alternate() && previous == ':' {
                f.write_char(' ')?;
            }
            if next == '"' {
                let start = text.len() - characters.as_str().len() - 1;
                // An escaped character cannot end the string.
                while characters.find(|c| matches!(c, '"' | '\\')) == Some('\\') {
                    characters.next();
                }
                // A gateway escapes emoji, which people want to read.
                let string = &text[start..text.len() - characters.as_str().len()];
                let plain = serde_json::from_str(string).map(|plain: String| Self::of(&plain));
                f.write_str(plain.as_ref().map_or(string, |plain| plain.0.get()))?;
            } else {
                f.write_char(next)?;
            }
            previous = next;
        }
        Ok(())
    }
}

/// The members of an object, in their order.
#[derive(Clone, Debug, Default)]
pub struct Object(pub IndexMap<String, Json>);

impl Object {
    /// Adds or replaces a member.
    pub fn with(mut self, name: &str, value: &(impl Serialize + ?Sized)) -> Self {
        self.0.insert(name.to_owned(), Json::of(value));
        self
    }

    /// Removes the members that are null.
    pub fn without_nulls(mut self) -> Self {
        self.0.retain(|_, value| value.0.get() != "null");
        self
    }

    /// A member, if it exists and is a `T`.
    pub fn member<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        self.0.get(name)?.read().ok()
    }
}

impl Serialize for Object {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(&self.0)
    }
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Object {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = members.next_entry()? {
            self.0.insert(name, value);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_and_order_are_kept() {
        let text = r#"{"z":{"b":1.10,"a":[1e400,-0.0]},"a":123456789012345678901234567890}"#;
        let variables: Object = serde_json::from_str(&text.replace(':', " :\n")).expect("valid");
        assert_eq!(
            Json::of(&crate::object! {"v": variables}).to_string(),
            format!(r#"{{"v":{text}}}"#)
        );
    }

    #[test]
    fn the_layout_is_that_of_serde_json() {
        let value = serde_json::json!({"a, \"{": [[], {}, [1, {"ü\\": " ]: "}], null], "": ""});
        assert_eq!(format!("{:#}", Json::of(&value)), format!("{value:#}"));
        assert_eq!(Json::from_text(&format!("{value:#}")).to_string(), value.to_string());
    }
}
