//! The index of variables by value. It only narrows the rows that a filter is tested on.

use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use serde_json::{Map, Value as Json, json};

use super::columns::Table;
use super::filter::exact_values;
use super::query::Condition;
use super::tables::VARIABLES;

/// The indexed part of a value: its start, without the end in which `350` and `350.0` differ.
const INDEXED: &str = "rtrim(substr(value, 1, 64), '.0')";
/// The properties of filters that list variables of the row's process instance.
const LISTS: [&str; 3] = ["variables", "processInstanceVariables", "localVariables"];
/// The properties that select fewer rows than a value, which many instances may share.
const KEYS: [&str; 3] = ["processInstanceKey", "parentProcessInstanceKey", "userTaskKey"];
/// A value that more variables share narrows nothing, because the rest of the filter may do better.
const CANDIDATES_MAX: usize = 1_000;

/// The SQL that creates the index.
pub(super) fn schema() -> String {
    format!("CREATE INDEX \"variables by value\" ON variables ({INDEXED}, name)")
}

/// Makes the condition of a valid filter begin at the index, if the filter asks for exact values.
pub fn narrow(
    database: &Connection,
    table: &Table,
    filter: &Map<String, Json>,
    matching: Condition,
) -> rusqlite::Result<Condition> {
    let property = |name| filter.get(name).unwrap_or(&Json::Null);
    if KEYS.into_iter().any(|name| !property(name).is_null()) {
        return Ok(matching);
    }
    if table.name == VARIABLES.name {
        return Ok(Condition::and(lookup(property("value")).into_iter().chain([matching])));
    }
    let Some(keys) = candidates(database, filter)? else { return Ok(matching) };
    let keys = Value::Text(json!(keys).to_string());
    Ok(Condition::and([
        Condition::new("t.processInstanceKey IN (SELECT value FROM json_each(?))", [keys]),
        // SQLite would prefer another index, such as that of the process id.
        matching.unindexed(),
    ]))
}

/// The keys of all process instances that may match a filter, if its variables leave only few.
fn candidates(
    database: &Connection,
    filter: &Map<String, Json>,
) -> rusqlite::Result<Option<Vec<i64>>> {
    for variable in LISTS.into_iter().filter_map(|name| filter.get(name)?.as_array()).flatten() {
        if let Some(keys) = instances_with(database, variable)? {
            return Ok(Some(keys));
        }
    }
    let groups = match filter.get("$or") {
        Some(Json::Array(groups)) if !groups.is_empty() => groups,
        _ => return Ok(None),
    };
    let mut all: Vec<i64> = Vec::new();
    for group in groups.iter().filter_map(Json::as_object) {
        match candidates(database, group)? {
            Some(keys) if all.len() + keys.len() <= CANDIDATES_MAX => all.extend(keys),
            _ => return Ok(None),
        }
    }
    Ok(Some(all))
}

/// The keys of all process instances that may have this variable, if its value is exact and rare.
fn instances_with(database: &Connection, variable: &Json) -> rusqlite::Result<Option<Vec<i64>>> {
    let (Some(name), Some(value)) = (variable["name"].as_str(), lookup(&variable["value"])) else {
        return Ok(None);
    };
    let named = Condition::new("name = ?", [Value::Text(name.to_owned())]);
    let Condition { sql, values } = Condition::and([value, named]);
    let sql = format!("SELECT processInstanceKey FROM variables WHERE {sql}");
    let mut select = database.prepare_cached(&sql)?;
    let rows = select.query_map(params_from_iter(values), |row| row.get::<_, i64>(0))?;
    let keys = rows.take(CANDIDATES_MAX + 1).collect::<rusqlite::Result<Vec<i64>>>()?;
    Ok((keys.len() <= CANDIDATES_MAX).then_some(keys))
}

/// The condition that a variable may have one of the requested values, if those are exact.
fn lookup(requested: &Json) -> Option<Condition> {
    let wanted = exact_values(requested)?;
    let sql = format!("{INDEXED} IN (SELECT {INDEXED} FROM json_each(?))");
    Some(Condition::new(sql, [Value::Text(wanted.to_string())]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::schema::prepare;

    #[test]
    fn only_rare_values_in_every_alternative_narrow_a_search() {
        let database = Connection::open_in_memory().unwrap();
        prepare(&database).unwrap().unwrap();
        let insert = "INSERT INTO variables (processInstanceKey, name, value) \
            VALUES (?1, 'id', '[' || ?1 || ']'), (?1, 'open', 'true')";
        for key in 0..=i64::try_from(CANDIDATES_MAX).unwrap() {
            database.execute(insert, [key]).unwrap();
        }
        let id = |value: &str| json!({"name": "id", "value": value});
        let open = json!({"name": "open", "value": "true"});
        let seven = json!({"variables": [id("[7]")]});
        let nine = json!({"variables": [id("[9]")]});
        for (filter, expected) in [
            (json!({"variables": [open]}), None),
            (json!({"variables": [open, id("[7]")]}), Some(vec![7_i64])),
            (json!({"variables": [id("[]")]}), Some(Vec::new())),
            (json!({"$or": [seven, nine]}), Some(vec![7, 9])),
            (json!({"$or": [seven, {"variables": [open]}]}), None),
            (json!({"$or": [seven, {"state": "ACTIVE"}]}), None),
            (json!({"$or": []}), None),
        ] {
            let found = candidates(&database, filter.as_object().unwrap()).unwrap();
            assert_eq!(found, expected, "{filter}");
        }
    }
}
