//! The values of variables. A variable's row has the preview that searches return by default. What
//! does not fit there is in `full-values`, once for all variables that have the same value.

use std::collections::BTreeMap;

use bytes::Bytes;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::explain::text::{VALUE_CHARS, json, prefix};
use beegate_engine::ByContent;

/// The table of full values, each of which is deleted with its last variable.
pub const SCHEMA: &str = r#"
    CREATE TABLE "full-values" (id INTEGER PRIMARY KEY, checksum INTEGER, content TEXT) STRICT;
    CREATE INDEX "full-values by checksum" ON "full-values" (checksum);
    CREATE INDEX "variables by full value" ON variables (fullValueKey) WHERE fullValueKey IS NOT NULL;
    CREATE TRIGGER "variable deleted" AFTER DELETE ON variables WHEN old.fullValueKey IS NOT NULL BEGIN
        DELETE FROM "full-values" WHERE id = old.fullValueKey
        AND NOT EXISTS (SELECT 1 FROM variables WHERE fullValueKey = old.fullValueKey); END;
    CREATE TRIGGER "variable updated" AFTER UPDATE ON variables WHEN old.fullValueKey IS NOT NULL BEGIN
        DELETE FROM "full-values" WHERE id = old.fullValueKey
        AND NOT EXISTS (SELECT 1 FROM variables WHERE fullValueKey = old.fullValueKey); END;"#;

/// The SQL of a variable's whole value. Rows of earlier releases have it in `value`.
pub const WHOLE: &str =
    "coalesce((SELECT content FROM \"full-values\" WHERE id = fullValueKey), value)";

/// A value as the row of a variable holds it.
#[derive(Clone)]
pub struct StoredValue {
    /// The start of its JSON.
    pub preview: String,
    /// Its id in `full-values`, if there is more.
    pub full: Option<i64>,
}

/// Stores a value, unless it is there. A variable must refer to it before the commit.
pub fn store(database: &Connection, json: String) -> rusqlite::Result<StoredValue> {
    let preview = prefix(&json, VALUE_CHARS);
    if preview.len() == json.len() {
        return Ok(StoredValue { preview: json, full: None });
    }
    let values = params![crc32fast::hash(json.as_bytes()), json];
    let id = |sql| database.prepare_cached(sql)?.query_row(values, |row| row.get(0));
    let known =
        id("SELECT id FROM \"full-values\" WHERE checksum = ? AND content = ?").optional()?;
    // The id is random, because SQLite would give that of a deleted value to another.
    let insert = || id("INSERT INTO \"full-values\" VALUES (random(), ?, ?) RETURNING id");
    Ok(StoredValue { preview: preview.to_owned(), full: Some(known.map_or_else(insert, Ok)?) })
}

/// The full values that a batch of records has stored, so that each is converted and compared once.
#[derive(Default)]
pub struct KnownValues(BTreeMap<ByContent, StoredValue>);

impl KnownValues {
    /// Like [`store`], for MsgPack.
    pub fn store(&mut self, database: &Connection, value: &Bytes) -> rusqlite::Result<StoredValue> {
        if let Some(known) = self.0.get(&ByContent(value.clone())) {
            let mut select =
                database.prepare_cached("SELECT 1 FROM \"full-values\" WHERE id = ?")?;
            if select.exists([known.full])? {
                return Ok(known.clone());
            }
        }
        let stored = store(database, json(value))?;
        if stored.full.is_some() {
            self.0.insert(ByContent(value.clone()), stored.clone());
        }
        Ok(stored)
    }
}
