//! Indexing of output collections, whose records hold single items.

use std::collections::BTreeMap;

use bytes::Bytes;
use rusqlite::{Connection, OptionalExtension as _, params};
use serde_json::value::RawValue;

use super::explain::text::json;
use super::values::{self, StoredValue, WHOLE};
use beegate_engine::{Change, Name, Record};
use beegate_model::Key;

/// Items that are not stored yet. Setting one rewrites its whole collection, so they are set
/// together.
#[derive(Default)]
pub struct PendingItems<'a>(BTreeMap<(Key, &'a Name), Vec<(usize, &'a Bytes)>>);

impl<'a> PendingItems<'a> {
    /// Takes the item of a record. If the record replaces a collection, its items are stored first,
    /// because the history keeps the replaced value.
    pub fn take(&mut self, database: &Connection, record: &'a Record) -> rusqlite::Result<()> {
        match &record.change {
            Change::ItemCollected { scope, name, index, value } => {
                self.0.entry((*scope, name)).or_default().push((*index, value));
                Ok(())
            }
            Change::VariablesSet { scope, entries, .. } => entries
                .iter()
                .filter_map(|(name, _)| self.0.remove_entry(&(scope.key, name)))
                .try_for_each(|(variable, items)| set(database, variable, &items)),
            _ => Ok(()),
        }
    }

    /// Stores the remaining items.
    pub fn write(self, database: &Connection) -> rusqlite::Result<()> {
        self.0.into_iter().try_for_each(|(variable, items)| set(database, variable, &items))
    }
}

fn set(
    database: &Connection,
    (scope, name): (Key, &Name),
    items: &[(usize, &Bytes)],
) -> rusqlite::Result<()> {
    let select = format!("SELECT {WHOLE} FROM variables WHERE scopeKey = ? AND name = ?");
    let mut select = database.prepare_cached(&select)?;
    let stored = select.query_row(params![scope.0, &*name.0], |row| row.get::<_, String>(0));
    if let Some(list) = stored.optional()?.and_then(|list| with_items(&list, items)) {
        let StoredValue { preview, full } = values::store(database, list)?;
        let update =
            "UPDATE variables SET value = ?, fullValueKey = ? WHERE scopeKey = ? AND name = ?";
        database.prepare_cached(update)?.execute(params![preview, full, scope.0, &*name.0])?;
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
