//! Variables and their history. A variable's row has its current value with the origin; an update
//! moves both to `earlier-values`, so a variable that never changes costs no second row.

use rusqlite::{Connection, params};
use serde_json::{Value as Json, json};

use super::text::VALUE_CHARS;
use crate::search::columns::{Table, Visibility, date, derived, flag, key, number, text};
use crate::search::paging::Rows;
use crate::search::query::Condition;
use crate::search::values::{KnownValues, StoredValue};
use beegate_engine::{ElementRef, Entries, Origin};
use beegate_model::Millis;
use beegate_rest_model::explanation::SeenVariable;
use beegate_rest_model::items::Items;

/// Maximum number of earlier values of one variable.
const EARLIER_MAX: i64 = 50;

/// Remembers the highest key of a deleted variable, which SQLite would otherwise assign again.
pub const DELETED_KEY: &str = r#"
    CREATE TABLE "deleted-variable" (id INTEGER PRIMARY KEY, highestKey INTEGER) STRICT;
    CREATE TRIGGER "last variable deleted" AFTER DELETE ON variables
    WHEN NOT EXISTS (SELECT 1 FROM variables WHERE variableKey > old.variableKey) BEGIN
        INSERT INTO "deleted-variable" VALUES (1, old.variableKey)
        ON CONFLICT DO UPDATE SET highestKey = max(highestKey, excluded.highestKey); END;"#;

static CHANGES: Table = derived(
    "place",
    &[
        text("place").visibility(Visibility::Never),
        key("variableKey"),
        text("name"),
        number("revision"),
        text("value"),
        flag("isTruncated"),
        date("setDate"),
        text("setByElementId"),
        text("setByCommand"),
        text("setByCaller"),
        key("scopeKey"),
        key("processInstanceKey"),
        text("tenantId"),
    ],
);

/// The current and the earlier values. Variables of earlier releases have no revision or origin.
const ALL: &str = "\
    SELECT variableKey || '-' || coalesce(revision, 1) AS place, variableKey, name, \
      coalesce(revision, 1) AS revision, substr(value, 1, 8191) AS value, \
      fullValueKey IS NOT NULL OR length(value) > 8191 AS isTruncated, setDate, setByElementId, \
      setByCommand, setByCaller, scopeKey, processInstanceKey, tenantId FROM variables \
    UNION ALL SELECT e.variableKey || '-' || e.revision, e.variableKey, v.name, e.revision, e.value, \
      e.isTruncated, e.setDate, e.setByElementId, e.setByCommand, e.setByCaller, e.scopeKey, \
      e.processInstanceKey, v.tenantId \
    FROM \"earlier-values\" e JOIN variables v ON v.variableKey = e.variableKey";

/// The searchable values of all variables.
pub fn changes() -> Rows<'static> {
    let from = Condition::new(format!("({ALL})"), []);
    Rows { table: &CHANGES, from, within: Condition::new("1", []) }
}

/// Stores the values of variables. A value that equals the current one changes nothing.
pub fn write(
    database: &Connection,
    values: &mut KnownValues,
    at: Millis,
    scope: &ElementRef,
    (entries, are_new): (&Entries, &[bool]),
    origin: &Origin,
) -> rusqlite::Result<()> {
    // If the key is null, SQLite assigns the one after the highest.
    let mut insert = database.prepare_cached(
        "INSERT INTO variables (scopeKey, name, value, processInstanceKey, tenantId, setDate, \
           setByElementId, setByCommand, setByCaller, setBeforeKey, fullValueKey, revision, variableKey) \
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, 1, \
           (SELECT highestKey + 1 FROM \"deleted-variable\" \
            WHERE highestKey > coalesce((SELECT max(variableKey) FROM variables), 0))) \
         ON CONFLICT DO NOTHING",
    )?;
    let mut update = database.prepare_cached(
        "UPDATE variables \
         SET value = ?3, setDate = ?6, setByElementId = ?7, setByCommand = ?8, setByCaller = ?9, \
           setBeforeKey = ?10, fullValueKey = ?11, revision = coalesce(revision, 0) + 1 \
         WHERE scopeKey = ?1 AND name = ?2 \
           AND (value <> ?3 OR fullValueKey IS NOT ?11 OR revision IS NULL)",
    )?;
    let command = origin.cause.as_ref().map(|cause| format!("{:?}", cause.command));
    let caller = origin.cause.as_ref().and_then(|cause| cause.caller.as_deref());
    for ((name, value), is_new) in entries.iter().zip(are_new) {
        let value = values.store(database, value)?;
        if !is_new {
            archive(database, scope, &name.0, &value)?;
        }
        let row = params![
            scope.key.0,
            &*name.0,
            value.preview,
            scope.process_instance.0,
            &*scope.definition.tenant,
            // Records of the whole state do not know the time.
            origin.next_key.map(|_| at.0),
            origin.element,
            command,
            caller,
            origin.next_key.map(|key| key.0),
            value.full,
        ];
        // Not an upsert: its trigger and the index by value would make SQLite journal every insert.
        if insert.execute(row)? == 0 {
            update.execute(row)?;
        }
    }
    Ok(())
}

/// Copies the current value to the earlier ones unless it equals `next`, and drops the oldest.
fn archive(
    database: &Connection,
    scope: &ElementRef,
    name: &str,
    next: &StoredValue,
) -> rusqlite::Result<()> {
    let copy = "INSERT OR REPLACE INTO \"earlier-values\" SELECT variableKey, revision, \
        scopeKey, processInstanceKey, substr(value, 1, ?4), \
        fullValueKey IS NOT NULL OR length(value) > ?4, setDate, setByElementId, setByCommand, \
        setByCaller, setBeforeKey FROM variables WHERE scopeKey = ?1 AND name = ?2 \
        AND (value <> ?3 OR fullValueKey IS NOT ?5) AND revision IS NOT NULL";
    let values = params![scope.key.0, name, next.preview, VALUE_CHARS as i64, next.full];
    database.prepare_cached(copy)?.execute(values)?;
    let prune = "DELETE FROM \"earlier-values\" WHERE (variableKey, revision) = \
        (SELECT variableKey, revision - ?3 FROM variables WHERE scopeKey = ?1 AND name = ?2)";
    database.prepare_cached(prune)?.execute(params![scope.key.0, name, EARLIER_MAX]).map(drop)
}

/// For each variable that an element instance could read, innermost first: its name, whether it is
/// local, and its current value or the one that it had when the element started.
const SEEN_BY: &str = "\
    WITH RECURSIVE scopes (key, distance) AS (SELECT ?1, 0 UNION ALL \
      SELECT e.elementInstanceScopeKey, distance + 1 FROM \"element-instances\" e \
      JOIN scopes ON e.elementInstanceKey = key) \
    SELECT v.name, \
      iif(distance = 0 OR coalesce(v.setBeforeKey, 0) <= ?1, \
        coalesce((SELECT content FROM \"full-values\" WHERE id = v.fullValueKey), v.value), \
        iif(e.isTruncated, NULL, e.value)), \
      distance = 0 OR coalesce(v.setBeforeKey, 0) <= ?1 OR e.revision IS NOT NULL OR v.revision > ?2 + 1 \
    FROM scopes JOIN variables v ON v.scopeKey = key \
    LEFT JOIN \"earlier-values\" e ON e.variableKey = v.variableKey AND e.revision = ( \
      SELECT max(revision) FROM \"earlier-values\" \
      WHERE variableKey = v.variableKey AND coalesce(setBeforeKey, 0) <= ?1) \
    ORDER BY distance";

/// The local variables of an element instance, and those of the scopes around it as they were when
/// it started. A value that is no longer stored in full is null.
pub fn seen_by(database: &Connection, element_instance: i64) -> rusqlite::Result<Json> {
    let mut select = database.prepare_cached(SEEN_BY)?;
    let mut rows = select.query(params![element_instance, EARLIER_MAX])?;
    let mut seen = std::collections::BTreeMap::<String, Option<String>>::new();
    while let Some(row) = rows.next()? {
        let existed = row.get::<_, Option<bool>>(2)?.unwrap_or(false);
        if existed {
            seen.entry(row.get(0)?).or_insert(row.get(1)?);
        }
    }
    let items = seen.into_iter().map(|(name, value)| SeenVariable { name, value });
    Ok(json!(Items { items: items.collect() }))
}
