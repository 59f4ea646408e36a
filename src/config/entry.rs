//! A value, or an entry of a list, that is parsed when the configuration is loaded.

use std::ops::Deref;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The parsed value, with the text that messages and the printed configuration show.
#[derive(Clone, Debug)]
pub struct Entry<T> {
    text: String,
    value: T,
}

impl<T> Entry<T> {
    /// The entry as it was written.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Parses an entry. The error continues a sentence that begins with the key.
    pub(crate) fn new(
        text: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<Self, String> {
        let value = parse(text).map_err(|why| format!("has `{text}`: {why}"))?;
        Ok(Self { text: text.to_owned(), value })
    }
}

impl<T> PartialEq for Entry<T> {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl<T> Eq for Entry<T> {}

impl<T> Deref for Entry<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: FromStr<Err = String>> FromStr for Entry<T> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::new(text, str::parse)
    }
}

impl<'de, T: FromStr<Err = String>> Deserialize<'de> for Entry<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from)?.parse().map_err(de::Error::custom)
    }
}

impl<T> Serialize for Entry<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.text.serialize(to)
    }
}
