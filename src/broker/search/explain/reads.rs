//! The variables that an expression read, as gateways and decisions show them.

use rusqlite::{Connection, params};

use super::text::{self, VALUE_CHARS};
use beegate_rest_model::explanation::{Read, Reads};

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

/// The variables with their values. A missing one has the most similar of `names` instead.
pub fn of(variables: &[beegate_engine::Read], warnings: &[String], names: &[String]) -> Reads {
    let short = |text: &String| text::prefix(text, VALUE_CHARS).to_owned();
    let variable = |read: &beegate_engine::Read| {
        let whole = read.value.as_ref().map(text::json);
        let value = whole.as_ref().map(short);
        let candidates = names.iter().map(String::as_str).filter(|_| whole.is_none());
        let similar_name = text::similar(&read.name, candidates).map(str::to_owned);
        Read { name: read.name.to_string(), is_truncated: value != whole, value, similar_name }
    };
    let variables = variables.iter().map(variable).collect();
    Reads { variables, warnings: warnings.iter().map(short).collect() }
}
