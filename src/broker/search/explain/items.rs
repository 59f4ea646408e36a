//! Reads the rows of the search tables as the API's types.

use rusqlite::types::{FromSqlError, Value};
use rusqlite::{Connection, OptionalExtension as _};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::search::columns::Table;
use crate::search::paging;
use crate::search::query::{Condition, QueryResult};
use beegate_rest_model::Key;

/// SQL for the numbers in a parameter that [`list`] made.
pub const LIST: &str = "(SELECT value FROM json_each(?))";

/// The parameter for [`LIST`].
pub fn list(keys: impl Iterator<Item = i64>) -> Value {
    Value::Text(Json::from_iter(keys).to_string())
}

/// Converts what a search returned.
pub fn typed<T: DeserializeOwned>(json: impl Into<Json>) -> rusqlite::Result<T> {
    serde_json::from_value(json.into()).map_err(|error| FromSqlError::Other(error.into()).into())
}

/// The rows that meet a condition.
pub fn select<T: DeserializeOwned>(
    database: &Connection,
    table: &Table,
    within: Condition,
) -> QueryResult<Vec<T>> {
    Ok(typed(paging::items(database, table, within)?)?)
}

/// The XML of a process definition; empty if it is gone.
pub fn model(database: &Connection, definition: Key) -> rusqlite::Result<String> {
    let sql = "SELECT xml FROM \"process-definitions\" WHERE processDefinitionKey = ?";
    let xml = database.prepare_cached(sql)?.query_row([definition.0], |row| row.get(0));
    Ok(xml.optional()?.and_then(|xml: Option<String>| xml).unwrap_or_default())
}
