//! Helpers for the items of searches, whose keys are strings.

use rusqlite::types::Value;
use serde_json::Value as Json;

/// SQL for the numbers in a parameter that [`list`] made.
pub const LIST: &str = "(SELECT value FROM json_each(?))";

/// The parameter for [`LIST`].
pub fn list(keys: impl Iterator<Item = i64>) -> Value {
    Value::Text(Json::from_iter(keys).to_string())
}

/// The number in a key field.
pub fn key_of(field: &Json) -> Option<i64> {
    field.as_str()?.parse().ok()
}

/// The text of a field; empty if it is null.
pub fn string(field: &Json) -> &str {
    field.as_str().unwrap_or_default()
}

/// The items of a list field; none if it is null.
pub fn array(field: &Json) -> &[Json] {
    field.as_array().map_or(&[], Vec::as_slice)
}
