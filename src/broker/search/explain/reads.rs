//! The variables that an expression read, as gateways and decisions show them.

use rusqlite::{Connection, params};
use serde_json::{Value as Json, json};

use super::text::{self, VALUE_CHARS};
use beegate_engine::Read;

/// Maximum number of variable names that are compared with a misspelt one.
const NAMES_MAX: i64 = 1_000;

/// The names of the variables in two scopes.
pub fn variable_names(
    database: &Connection,
    [outer, inner]: [Option<i64>; 2],
) -> rusqlite::Result<Vec<String>> {
    let sql = "SELECT name FROM variables WHERE scopeKey IN (?, ?) LIMIT ?";
    let mut select = database.prepare_cached(sql)?;
    select.query_map(params![outer, inner, NAMES_MAX], |row| row.get(0))?.collect()
}

/// A variable with its value. A missing one has the most similar of `names` instead.
pub fn variable(read: &Read, names: &[String]) -> Json {
    let Some(value) = read.value.as_ref().map(text::json) else {
        let similar = text::similar(&read.name, names.iter().map(String::as_str));
        return json!({"name": read.name, "value": null, "isTruncated": false, "similarName": similar});
    };
    let start = text::prefix(&value, VALUE_CHARS);
    let is_truncated = start.len() < value.len();
    json!({"name": read.name, "value": start, "isTruncated": is_truncated, "similarName": null})
}
