//! Indexing of long output collections, whose records hold single items.

use std::collections::BTreeMap;

use bytes::Bytes;
use rusqlite::{Connection, OptionalExtension as _, params};
use serde_json::value::RawValue;

use super::explain::text::json;
use beegate_engine::{Change, Record};

/// Sets the items in the stored collections. That rewrites a whole collection, so the items of all
/// `records` are set together.
pub fn write<'a>(
    database: &Connection,
    records: impl Iterator<Item = &'a Record>,
) -> rusqlite::Result<()> {
    let mut collections = BTreeMap::<_, Vec<_>>::new();
    for record in records {
        match &record.change {
            Change::ItemCollected { scope, name, index, value } => {
                collections.entry((*scope, name)).or_default().push((*index, value));
            }
            // A later value of the whole collection is already stored.
            Change::VariablesSet { scope, entries, .. } => {
                entries.iter().for_each(|(name, _)| drop(collections.remove(&(scope.key, name))));
            }
            _ => {}
        }
    }
    for ((scope, name), items) in collections {
        let select = "SELECT value FROM variables WHERE scopeKey = ? AND name = ?";
        let mut select = database.prepare_cached(select)?;
        let stored = select.query_row(params![scope.0, &*name.0], |row| row.get::<_, String>(0));
        if let Some(list) = stored.optional()?.and_then(|list| with_items(&list, &items)) {
            let update = "UPDATE variables SET value = ? WHERE scopeKey = ? AND name = ?";
            database.prepare_cached(update)?.execute(params![list, scope.0, &*name.0])?;
        }
    }
    Ok(())
}

/// Replaces or appends items of a JSON list. Returns `None` if it is not a list.
fn with_items(list: &str, items: &[(usize, &Bytes)]) -> Option<String> {
    let items = Vec::from_iter(items.iter().map(|(index, value)| (*index, json(value))));
    let list: Vec<&RawValue> = serde_json::from_str(list).ok()?;
    let mut list = Vec::from_iter(list.into_iter().map(RawValue::get));
    for (index, item) in &items {
        match list.get_mut(*index) {
            Some(place) => *place = item,
            None => list.push(item),
        }
    }
    Some(format!("[{}]", list.join(",")))
}
