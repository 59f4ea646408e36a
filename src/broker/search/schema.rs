//! Creates the search tables and upgrades those of earlier releases.

use std::collections::BTreeMap;

use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, params};

use super::{columns, tables};
use beegate_model::PartitionId;

/// The format version of the tables.
pub const FORMAT: u32 = 1;

/// The flags of a deterministic SQL function.
const PURE: FunctionFlags = FunctionFlags::SQLITE_UTF8.union(FunctionFlags::SQLITE_DETERMINISTIC);

/// The API's hash code of an error message: Java's `String::hashCode`.
fn error_hash(message: &str) -> i32 {
    message
        .encode_utf16()
        .fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Whether a text contains the words of a phrase in sequence, ignoring case and punctuation.
fn has_phrase(text: &str, phrase: &str) -> bool {
    let words = |text: &str| {
        let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
        format!(" {} ", words.collect::<Vec<_>>().join(" ").to_lowercase())
    };
    words(text).contains(&words(phrase))
}

/// Creates missing tables. Returns the last indexed position of each partition, or the format
/// version if it is unsupported.
pub fn prepare(database: &Connection) -> rusqlite::Result<Result<BTreeMap<PartitionId, u64>, u32>> {
    database.pragma_update(None, "journal_mode", "WAL")?;
    database.pragma_update(None, "synchronous", "NORMAL")?;
    // Checkpoint the WAL at 32 MiB. Most pages are rewritten many times before then.
    database.pragma_update(None, "wal_autocheckpoint", 8192)?;
    database.set_prepared_statement_cache_capacity(256);
    let format: u32 = database.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if format > FORMAT {
        return Ok(Err(format));
    }
    let change = database.unchecked_transaction()?;
    // A file of an earlier release lacks the tables and columns added since.
    let schemas = tables::ALL.into_iter().map(columns::Table::schema);
    for schema in schemas.chain(tables::AUXILIARY.map(|(_, schema)| schema.to_owned())) {
        change.execute_batch(&schema)?;
    }
    for table in tables::ALL {
        add_columns(&change, table)?;
    }
    change.execute_batch(
        "CREATE UNIQUE INDEX IF NOT EXISTS \"variables by place\" ON variables (scopeKey, name);
         CREATE TABLE IF NOT EXISTS partitions (partition INTEGER PRIMARY KEY) STRICT;
         CREATE TABLE IF NOT EXISTS told (partition INTEGER PRIMARY KEY, position INTEGER) STRICT;",
    )?;
    change.pragma_update(None, "user_version", FORMAT)?;
    change.commit()?;
    database.create_scalar_function("error_hash", 1, PURE, |arguments| {
        Ok(arguments.get_raw(0).as_str().map_or(0, error_hash))
    })?;
    database.create_scalar_function("has_phrase", 2, PURE, |arguments| {
        let text = |index| arguments.get_raw(index).as_str().unwrap_or_default();
        Ok(has_phrase(text(0), text(1)))
    })?;
    let position_sql =
        "SELECT partition, coalesce(position, 0) FROM partitions LEFT JOIN told USING (partition)";
    let mut select = database.prepare(position_sql)?;
    let known = select.query_map([], |row| {
        Ok((PartitionId(row.get(0)?), row.get::<_, i64>(1)?.unsigned_abs()))
    })?;
    known.collect::<rusqlite::Result<_>>().map(Ok)
}

/// Adds the missing columns of a table. They are null in existing rows.
fn add_columns(database: &Connection, table: &columns::Table) -> rusqlite::Result<()> {
    let mut select = database.prepare("SELECT name FROM pragma_table_info(?)")?;
    let known = select.query_map(params![table.name], |row| row.get::<_, String>(0))?;
    let known = known.collect::<rusqlite::Result<Vec<_>>>()?;
    for column in
        table.stored_columns().filter(|column| !known.iter().any(|name| name == column.name))
    {
        let sql = format!("ALTER TABLE \"{}\" ADD COLUMN {}", table.name, column.schema());
        database.execute_batch(&sql)?;
    }
    Ok(())
}
