//! Entries: the data in a partition's log that no engine owns, such as users and the clock.

use serde_json::{Map, Value as Json};

/// The fields of an entry, by name.
pub type Fields = Map<String, Json>;

/// The table and the id of the clock's entry, which is the only one that survives a purge.
pub const CLOCK: &str = "clock";

/// An entry, or its deletion.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// The collection that it belongs to.
    pub table: String,
    /// Its id in that collection.
    pub id: String,
    /// All its fields; `None` deletes it.
    pub fields: Option<Fields>,
}

impl Entry {
    /// Creates or replaces an entry.
    pub fn put(table: &str, id: impl ToString, fields: Fields) -> Self {
        Self { table: table.to_owned(), id: id.to_string(), fields: Some(fields) }
    }

    /// Deletes an entry.
    pub fn delete(table: &str, id: impl ToString) -> Self {
        Self { table: table.to_owned(), id: id.to_string(), fields: None }
    }
}

/// Builds fields from pairs of name and value.
pub fn fields<const N: usize>(pairs: [(&str, Json); N]) -> Fields {
    pairs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Like [`fields`], without those that are null.
pub fn present_fields<const N: usize>(pairs: [(&str, Json); N]) -> Fields {
    let present = pairs.into_iter().filter(|(_, value)| !value.is_null());
    present.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// A string field; empty if it is missing.
pub fn text<'a>(fields: &'a Fields, name: &str) -> &'a str {
    fields.get(name).and_then(Json::as_str).unwrap_or_default()
}

/// A string field; `None` if it is missing.
pub fn optional_text(fields: &Fields, name: &str) -> Option<String> {
    fields.get(name)?.as_str().map(str::to_owned)
}
