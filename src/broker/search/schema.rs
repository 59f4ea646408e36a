//! Creates the search tables and upgrades those of earlier releases.
//!
//! A file gets the tables, columns, indices and triggers that it lacks, and keeps its rows. The additions are
//! listed in `unfilled` until [`fill`] has given them the values that the logs can still provide.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, params};

use super::explain::variables;
use super::{columns, failures, incidents, like, phrases, records, tables, value_index, values};
use beegate_engine::Record;
use beegate_model::PartitionId;

/// The format version of the tables. Since 2, the row of a variable may have only a preview.
/// Since 3, a job may have several failures with the same date. Since 4, the scopes that an
/// incident blocks are stored.
pub const FORMAT: u32 = 4;

/// The bookkeeping tables, and the indices that queries across rows rely on. `told` has the position
/// up to which each partition is indexed.
const EXTRA: &str = r#"
    CREATE UNIQUE INDEX "variables by place" ON variables (scopeKey, name);
    CREATE INDEX "process versions" ON "process-definitions" (processDefinitionId, tenantId, version);
    CREATE INDEX "decision versions" ON "decision-definitions" (decisionDefinitionId, tenantId, version);
    CREATE INDEX "open jobs" ON jobs (type) WHERE endTime IS NULL;
    CREATE INDEX "completed jobs" ON jobs (type, endTime) WHERE state = 'COMPLETED';
    CREATE INDEX "called instances" ON "process-instances" (parentElementInstanceKey)
        WHERE parentElementInstanceKey IS NOT NULL;
    CREATE INDEX "business ids" ON "process-instances" (businessId) WHERE businessId IS NOT NULL;
    CREATE INDEX "missed messages by key" ON "published-messages" (correlationKey)
        WHERE reachedInstanceKey IS NULL AND isDelivered IS NOT 1;
    CREATE INDEX "missed messages by name" ON "published-messages" (messageName, publishDate)
        WHERE reachedInstanceKey IS NULL AND isDelivered IS NOT 1;
    CREATE INDEX "finished instances" ON "process-instances" (endOrder, endDate) WHERE endDate IS NOT NULL;
    CREATE TABLE partitions (partition INTEGER PRIMARY KEY) STRICT;
    CREATE TABLE told (partition INTEGER PRIMARY KEY, position INTEGER) STRICT;
    CREATE TABLE unfilled (name TEXT NOT NULL, "column" TEXT) STRICT;"#;

/// The flags of a deterministic SQL function.
const PURE: FunctionFlags = FunctionFlags::SQLITE_UTF8.union(FunctionFlags::SQLITE_DETERMINISTIC);

/// The API's hash code of an error message: Java's `String::hashCode`.
fn error_hash(message: &str) -> i32 {
    message
        .encode_utf16()
        .fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Sets up a connection for queries.
pub fn configure(database: &Connection) -> rusqlite::Result<()> {
    database.set_prepared_statement_cache_capacity(256);
    database.create_scalar_function("error_hash", 1, PURE, |arguments| {
        Ok(arguments.get_raw(0).as_str().map_or(0, error_hash))
    })?;
    database.create_scalar_function("is_like", 2, PURE, |arguments| like::is_like(arguments))?;
    database.create_scalar_function("word_list", 1, PURE, |arguments| {
        Ok(phrases::word_list(arguments.get_raw(0).as_str().unwrap_or_default()))
    })?;
    database.create_scalar_function("has_phrase", 2, PURE, |arguments| {
        let text = |index| arguments.get_raw(index).as_str().unwrap_or_default();
        Ok(phrases::has_phrase(text(0), text(1)))
    })
}

/// Creates what is missing. Returns the last indexed position of each partition, or the format
/// version if it is unsupported.
pub fn prepare(database: &Connection) -> rusqlite::Result<Result<BTreeMap<PartitionId, u64>, u32>> {
    configure(database)?;
    let format: u32 = database.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if format > FORMAT {
        return Ok(Err(format));
    }
    // It writes only what is missing, so a current file opens even while it is locked or full.
    let change = database.unchecked_transaction()?;
    if strings(&change, "SELECT name FROM sqlite_schema", [])?.is_empty() {
        create(&change)?;
    } else {
        let columns = columns_of(&change, failures::TABLE.0)?;
        if !columns.is_empty() && !columns.iter().any(|column| column == "position") {
            failures::rekey(&change)?;
        }
        // It follows from the other tables, so it is not left to `fill`.
        change.execute_batch(incidents::BLOCKED_SCOPES.1)?;
        upgrade(&change)?;
        if format < 4 {
            change.execute_batch("DROP INDEX IF EXISTS \"incidents by root\"")?;
            incidents::add_scopes(&change, 0, i64::MAX)?;
        }
    }
    if format != FORMAT {
        change.pragma_update(None, "user_version", FORMAT)?;
    }
    change.commit()?;
    let sql =
        "SELECT partition, coalesce(position, 0) FROM partitions LEFT JOIN told USING (partition)";
    let mut select = database.prepare(sql)?;
    let known = select.query_map([], |row| {
        Ok((PartitionId(row.get(0)?), row.get::<_, i64>(1)?.unsigned_abs()))
    })?;
    known.collect::<rusqlite::Result<_>>().map(Ok)
}

fn create(database: &Connection) -> rusqlite::Result<()> {
    let schemas = tables::ALL.into_iter().map(columns::Table::schema);
    for schema in schemas.chain(tables::AUXILIARY.map(|(_, schema)| schema.to_owned())) {
        database.execute_batch(&schema)?;
    }
    database.execute_batch(values::SCHEMA)?;
    database.execute_batch(variables::DELETED_KEY)?;
    database.execute_batch(&value_index::schema())?;
    database.execute_batch(EXTRA)
}

/// The first column of a query's rows.
fn strings(
    database: &Connection,
    sql: &str,
    values: impl rusqlite::Params,
) -> rusqlite::Result<Vec<String>> {
    database.prepare(sql)?.query_map(values, |row| row.get(0))?.collect()
}

fn columns_of(database: &Connection, table: &str) -> rusqlite::Result<Vec<String>> {
    strings(database, "SELECT name FROM pragma_table_info(?)", [table])
}

/// Adds what a new database has and this one lacks.
fn upgrade(database: &Connection) -> rusqlite::Result<()> {
    let model = Connection::open_in_memory()?;
    create(&model)?;
    let known = BTreeSet::from_iter(strings(database, "SELECT name FROM sqlite_schema", [])?);
    let copy = |name: &str| {
        let sql = strings(&model, "SELECT sql FROM sqlite_schema WHERE name = ?", [name])?;
        database.execute_batch(&sql.concat())
    };
    let names = "SELECT name FROM sqlite_schema WHERE type = ? AND sql IS NOT NULL";
    let mut added = Vec::new();
    for table in strings(&model, names, ["table"])? {
        if !known.contains(&table) {
            copy(&table)?;
            added.push((table, None));
            continue;
        }
        let present = columns_of(database, &table)?;
        for column in columns_of(&model, &table)?.into_iter().filter(|it| !present.contains(it)) {
            let kind = "SELECT type FROM pragma_table_info(?) WHERE name = ?";
            let kind = strings(&model, kind, [&table, &column])?.concat();
            database.execute_batch(&format!("ALTER TABLE \"{table}\" ADD \"{column}\" {kind}"))?;
            added.push((table.clone(), Some(column)));
        }
    }
    for kind in ["index", "trigger"] {
        let all = strings(&model, names, [kind])?;
        all.iter().filter(|name| !known.contains(*name)).try_for_each(|name| copy(name))?;
    }
    for (table, column) in added.iter().filter(|(table, _)| table != "unfilled") {
        database.execute("INSERT INTO unfilled VALUES (?, ?)", params![table, column])?;
    }
    Ok(())
}

/// Whether tables or columns wait for [`fill`].
pub fn is_unfilled(database: &Connection) -> rusqlite::Result<bool> {
    database.prepare("SELECT 1 FROM unfilled")?.exists([])
}

/// Fills the new tables and columns of a file: indexes these records in a scratch database, and
/// copies the new parts from there.
pub fn fill<'a>(
    path: &Path,
    all: impl Iterator<Item = (PartitionId, &'a [Record])>,
) -> rusqlite::Result<()> {
    // A container may have no writable directory but that of the data.
    let mut scratch = Connection::open_in_memory()?;
    scratch.pragma_update(None, "temp_store", "MEMORY")?;
    configure(&scratch)?;
    create(&scratch)?;
    scratch.execute("ATTACH ? AS file", [path.to_string_lossy()])?;
    let change = scratch.transaction()?;
    for (partition, records) in all {
        records::write(
            &change,
            &Vec::from_iter(records.iter().map(|it| (partition, it))),
            beegate_model::Release::default(),
        )?;
    }
    // Instances first, because the rows of other tables depend on them.
    let unfilled =
        "SELECT name, \"column\" FROM file.unfilled ORDER BY name <> 'process-instances'";
    let unfilled = change
        .prepare(unfilled)?
        .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?
        .collect::<rusqlite::Result<Vec<(String, Option<String>)>>>()?;
    for (table, column) in unfilled {
        match column {
            Some(column) => copy_column(&change, &table, &column)?,
            None => copy_table(&change, &table)?,
        }
    }
    // Earlier releases had this table, but not the subscriptions of start events in it.
    copy_table(&change, tables::MESSAGE_SUBSCRIPTIONS.name)?;
    change.execute("DELETE FROM file.unfilled", [])?;
    change.commit()
}

fn copy_column(scratch: &Connection, table: &str, column: &str) -> rusqlite::Result<()> {
    let keys = match table == tables::VARIABLES.name {
        // Their keys are assigned by each database.
        true => vec!["scopeKey".to_owned(), "name".to_owned()],
        false => strings(scratch, "SELECT name FROM pragma_table_info(?) WHERE pk > 0", [table])?,
    };
    let same: Vec<_> = keys.iter().map(|key| format!("o.\"{key}\" = n.\"{key}\"")).collect();
    scratch.execute_batch(&format!(
        "UPDATE file.\"{table}\" AS o SET \"{column}\" = n.\"{column}\" FROM main.\"{table}\" n \
         WHERE {}",
        same.join(" AND ")
    ))
}

fn copy_table(scratch: &Connection, table: &str) -> rusqlite::Result<()> {
    let columns = columns_of(scratch, table)?;
    let belongs_to_instances = table != tables::PROCESS_INSTANCES.name
        && columns.iter().any(|column| column == "processInstanceKey");
    // Instances that were pruned or deleted stay away.
    let kept = match belongs_to_instances {
        true => {
            "coalesce(processInstanceKey, -1) < 0 OR processInstanceKey IN \
             (SELECT processInstanceKey FROM file.\"process-instances\")"
        }
        false => "1",
    };
    let value = |column: &String| match column == tables::VARIABLES.key && table != "variables" {
        true => "(SELECT o.variableKey FROM main.variables v JOIN file.variables o \
            USING (scopeKey, name) WHERE v.variableKey = n.variableKey)"
            .to_owned(),
        false => format!("n.\"{column}\""),
    };
    let values = columns.iter().map(value).collect::<Vec<_>>().join(", ");
    let columns = columns.join("\", \"");
    scratch.execute_batch(&format!(
        "INSERT OR IGNORE INTO file.\"{table}\" (\"{columns}\") SELECT {values} \
         FROM main.\"{table}\" n WHERE {kept}"
    ))
}
