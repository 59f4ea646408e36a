//! The index of variables by value. It only narrows the rows that a filter is tested on.

use rusqlite::types::Value;
use serde_json::{Map, Value as Json, json};

use super::columns::Table;
use super::query::Condition;
use super::tables::VARIABLES;

/// The indexed part of a value: its start, without the end in which `350` and `350.0` differ.
const INDEXED: &str = "rtrim(substr(value, 1, 64), '.0')";
/// The properties of filters that list variables of the row's process instance.
const LISTS: [&str; 3] = ["variables", "processInstanceVariables", "localVariables"];
/// The properties that select fewer rows than a value, which many instances may share.
const KEYS: [&str; 3] = ["processInstanceKey", "parentProcessInstanceKey", "userTaskKey"];
/// Maximum number of variables that one search looks up.
const LOOKUPS: usize = 4;

/// The SQL that creates the index.
pub fn schema() -> String {
    format!("CREATE INDEX \"variables by value\" ON variables ({INDEXED}, name)")
}

/// Makes the condition of a filter begin at the index, if the filter asks for exact values.
pub fn narrow(table: &Table, filter: &Map<String, Json>, matching: Condition) -> Condition {
    let property = |name| filter.get(name).unwrap_or(&Json::Null);
    if KEYS.into_iter().any(|name| !property(name).is_null()) {
        return matching;
    }
    if table.name == VARIABLES.name {
        return Condition::and(lookup(property("value")).into_iter().chain([matching]));
    }
    let variables = LISTS.into_iter().filter_map(|name| property(name).as_array()).flatten();
    let mut parts: Vec<_> = variables.filter_map(instances_with).take(LOOKUPS).collect();
    if parts.is_empty() {
        return matching;
    }
    // The `+` keeps SQLite from preferring another index, such as that of the process id.
    parts.push(Condition::new(format!("+({})", matching.sql), matching.values));
    Condition::and(parts)
}

/// The condition that the row's process instance may have this variable.
fn instances_with(variable: &Json) -> Option<Condition> {
    let named = Condition::new("name = ?", [Value::Text(variable["name"].as_str()?.to_owned())]);
    let Condition { sql, values } = Condition::and([lookup(&variable["value"])?, named]);
    let instances = format!("SELECT processInstanceKey FROM variables WHERE {sql}");
    Some(Condition::new(format!("t.processInstanceKey IN ({instances})"), values))
}

/// The condition that a variable may have one of the requested values, if those are exact.
fn lookup(requested: &Json) -> Option<Condition> {
    let wanted = match (requested.get("$eq").unwrap_or(requested), &requested["$in"]) {
        (Json::String(one), _) => json!([one]),
        (_, Json::Array(several)) if !several.is_empty() => json!(several),
        _ => return None,
    };
    let sql = format!("{INDEXED} IN (SELECT {INDEXED} FROM json_each(?))");
    Some(Condition::new(sql, [Value::Text(wanted.to_string())]))
}
