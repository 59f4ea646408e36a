//! Indexing of long output collections, whose records hold single items.

use std::collections::BTreeMap;

use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};

use beegate_engine::{Change, Record};
use beegate_wire::msgpack::json::msgpack_to_json;

/// Items per statement. SQLite limits the number of a function's arguments.
const CHUNK: usize = 50;

/// Sets the items in the stored collections. Each statement rewrites a whole collection, so the
/// items of all `records` are set together.
pub fn write(database: &Connection, records: &[Record]) -> rusqlite::Result<()> {
    let mut collections = BTreeMap::<_, Vec<_>>::new();
    for record in records {
        match &record.change {
            Change::ItemCollected { scope, name, index, value } => {
                collections.entry((*scope, name)).or_default().push((index, value));
            }
            // A later value of the whole collection is already stored.
            Change::VariablesSet { scope, entries, .. } => {
                entries.iter().for_each(|(name, _)| drop(collections.remove(&(scope.key, name))));
            }
            _ => {}
        }
    }
    for ((scope, name), items) in collections {
        for items in items.chunks(CHUNK) {
            let sql = format!(
                "UPDATE variables SET value = json_set(value{}) WHERE scopeKey = ? AND name = ?",
                ", ?, json(?)".repeat(items.len())
            );
            let items = items.iter().flat_map(|(index, value)| {
                // Values from the engine are valid.
                let json = msgpack_to_json(value).unwrap_or_else(|_| "null".to_owned());
                [Value::Text(format!("$[{index}]")), Value::Text(json)]
            });
            let values = items.chain([Value::Integer(scope.0), Value::Text(name.0.to_string())]);
            database.prepare_cached(&sql)?.execute(params_from_iter(values))?;
        }
    }
    Ok(())
}
