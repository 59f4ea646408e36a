//! The tables that mirror the metadata, and the markers of deleted history.
//!
//! A marker keeps a rebuild from bringing back what a user deleted. It is needed as long as a log
//! has the events of what it marks.
//!
//! Batch operations must not wait for searches that lag. So their two tables have a working copy,
//! which is always current. It is temporary, and hides the tables on the writer's connection.

use std::collections::BTreeSet;
use std::path::Path;

use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Params, params_from_iter};
use serde_json::Value as Json;

use super::columns::{Kind, Table};
use super::tables::{ALL, BATCH_OPERATION_ITEMS, BATCH_OPERATIONS};
use super::{deployments, retention};
use crate::metadata::Collection;
use crate::partition::entry::{Entry, Fields};
use beegate_engine::{Change, Record};

/// The markers of deleted process instances.
const DELETED_INSTANCES: &str = "deleted-process-instances";
/// The markers of deleted decision evaluations.
const DELETED_DECISIONS: &str = "deleted-decision-instances";
/// The markers of processes and decision graphs that were deleted with their history.
const DELETED_DEFINITIONS: &str = "deleted-definitions";

/// The tables that have a working copy.
static PROGRESS: [&Table; 2] = [&BATCH_OPERATIONS, &BATCH_OPERATION_ITEMS];

/// The entry that deletes a process or a decision graph from the history.
pub fn delete_definition(key: i64) -> Entry {
    Entry::put(DELETED_DEFINITIONS, key, Fields::new())
}

/// The entry that deletes a finished process instance from the history.
pub fn delete_instance(key: i64) -> Entry {
    Entry::put(DELETED_INSTANCES, key, Fields::new())
}

/// The entry that deletes a decision evaluation from the history.
pub fn delete_decision(key: i64) -> Entry {
    Entry::put(DELETED_DECISIONS, key, Fields::new())
}

/// The entry that executes an item of a batch operation, if that is a deletion.
pub fn deletion_of(item: &Fields) -> Option<Entry> {
    let key = item.get("itemKey")?.as_i64()?;
    match item.get("operationType")?.as_str()? {
        "DELETE_PROCESS_INSTANCE" => Some(delete_instance(key)),
        "DELETE_DECISION_INSTANCE" => Some(delete_decision(key)),
        _ => None,
    }
}

/// The deletions of the markers that none of these records could bring back.
pub fn obsolete<'a>(entries: &[Entry], records: impl Iterator<Item = &'a Record>) -> Vec<Entry> {
    let is_marker = |entry: &&Entry| {
        [DELETED_INSTANCES, DELETED_DECISIONS, DELETED_DEFINITIONS].contains(&&*entry.table)
    };
    let replayed = records.filter_map(|record| match &record.change {
        Change::ElementEnded { element_ref, .. } if element_ref.scope.is_none() => {
            Some(element_ref.key.0)
        }
        Change::DecisionEvaluated { key, .. } => Some(key.0),
        Change::ProcessDeployed(definition) => Some(definition.key.0),
        Change::ResourceDeployed(resource) => Some(resource.key.0),
        _ => None,
    });
    let replayed: BTreeSet<i64> = replayed.collect();
    let markers = entries.iter().filter(is_marker);
    let unused = markers.filter(|entry| !entry.id.parse().is_ok_and(|key| replayed.contains(&key)));
    unused.map(|entry| Entry::delete(&entry.table, &entry.id)).collect()
}

fn tables() -> impl Iterator<Item = &'static Table> {
    ALL.into_iter().filter(|table| {
        let mut names = Collection::ALL
            .map(Collection::table)
            .into_iter()
            .chain([BATCH_OPERATIONS.name, BATCH_OPERATION_ITEMS.name]);
        names.any(|name| name == table.name)
    })
}

/// Creates the working copy.
pub fn create_working_copy(database: &Connection) -> rusqlite::Result<()> {
    let schema = PROGRESS.map(Table::schema).concat();
    database.execute_batch(&schema.replace("CREATE TABLE", "CREATE TEMP TABLE"))
}

/// Empties the mirroring tables and the working copy.
pub fn clear(database: &Connection) -> rusqlite::Result<()> {
    let mut all = tables().map(|table| ("main", table)).chain(PROGRESS.map(|it| ("temp", it)));
    all.try_for_each(|(schema, Table { name, .. })| {
        database.execute_batch(&format!("DELETE FROM {schema}.\"{name}\""))
    })
}

/// Whether an entry is a batch operation or one of its items.
pub fn is_progress(entry: &Entry) -> bool {
    PROGRESS.iter().any(|table| table.name == entry.table)
}

/// Applies an entry to the working copy, if that has its table.
pub fn write_progress(database: &Connection, entry: &Entry) -> rusqlite::Result<()> {
    if is_progress(entry) { write_row(database, "temp", entry) } else { Ok(()) }
}

/// Applies an entry. Fields without a column, such as a password's hash, are left out.
pub fn write(database: &Connection, entry: &Entry) -> rusqlite::Result<()> {
    match (entry.table.as_str(), entry.id.parse(), &entry.fields) {
        (DELETED_INSTANCES, Ok(key), Some(_)) => retention::delete_instances(database, &[key]),
        (DELETED_DECISIONS, Ok(key), Some(_)) => retention::delete_decision(database, key),
        (DELETED_DEFINITIONS, Ok(key), Some(_)) => deployments::delete_definition(database, key),
        _ => write_row(database, "main", entry),
    }
}

fn write_row(database: &Connection, schema: &str, entry: &Entry) -> rusqlite::Result<()> {
    let Entry { table, id, fields } = entry;
    let Some(table) = ALL.into_iter().find(|known| known.name == table) else { return Ok(()) };
    let Table { name, key, .. } = table;
    let Some(fields) = fields else {
        let sql = format!("DELETE FROM {schema}.\"{name}\" WHERE \"{key}\" = ?");
        return database.prepare_cached(&sql)?.execute([id]).map(drop);
    };
    let names: Vec<_> = table.stored_columns().map(|column| column.name).collect();
    let sql = format!(
        "INSERT OR REPLACE INTO {schema}.\"{name}\" (\"{}\") VALUES (?{})",
        names.join("\", \""),
        ", ?".repeat(names.len() - 1)
    );
    let values = names.iter().map(|name| match name == key {
        true => Value::Text(id.clone()),
        false => value(fields.get(*name)),
    });
    database.prepare_cached(&sql)?.execute(params_from_iter(values)).map(drop)
}

/// Converts a field to a column value. Lists and objects are stored as JSON.
fn value(json: Option<&Json>) -> Value {
    match json {
        None | Some(Json::Null) => Value::Null,
        Some(Json::String(text)) => Value::Text(text.clone()),
        Some(Json::Number(number)) => number.as_i64().map_or(Value::Null, Value::Integer),
        Some(Json::Bool(is)) => Value::Integer((*is).into()),
        Some(other) => Value::Text(other.to_string()),
    }
}

/// The rows that match a condition, as the fields of their entries.
pub fn read(
    database: &Connection,
    table: &Table,
    condition: &str,
    values: impl Params,
) -> rusqlite::Result<Vec<Fields>> {
    let sql = format!("SELECT * FROM \"{}\" WHERE {condition}", table.name);
    let mut select = database.prepare_cached(&sql)?;
    let names: Vec<String> = select.column_names().map(str::to_owned).collect();
    let rows = select.query_map(values, |row| {
        let field = |(index, name): (usize, &String)| {
            let json = match (table.column(name).map(|column| column.kind), row.get_ref(index)?) {
                (Some(Kind::Flag), ValueRef::Integer(is)) => Json::Bool(is != 0),
                (_, ValueRef::Integer(number)) => number.into(),
                (Some(Kind::Json), ValueRef::Text(text)) => {
                    serde_json::from_slice(text).unwrap_or_default()
                }
                (_, ValueRef::Text(text)) => String::from_utf8_lossy(text).into(),
                _ => Json::Null,
            };
            Ok((name.clone(), json))
        };
        names.iter().enumerate().map(field).collect()
    })?;
    rows.collect()
}

/// The entry of a row.
pub fn entry(table: &Table, row: Fields) -> Entry {
    let id = match row.get(table.key) {
        Some(Json::String(id)) => id.clone(),
        key => key.map(Json::to_string).unwrap_or_default(),
    };
    Entry::put(table.name, id, row)
}

/// The metadata in a `search.db` from when logs had format 1, and that file was their only place.
///
/// # Errors
/// The file cannot be read.
pub fn import(path: &Path) -> rusqlite::Result<Vec<Entry>> {
    let database = Connection::open(path)?;
    let mut entries = Vec::new();
    for table in tables() {
        if !database.table_exists(None, table.name)? {
            continue;
        }
        for row in read(&database, table, "1", [])? {
            if row.get("state").is_some_and(|state| state == "COMPLETED") {
                entries.extend(deletion_of(&row));
            }
            entries.push(entry(table, row));
        }
    }
    Ok(entries)
}
