//! A builder for inserting and updating rows, and a buffer that merges the changes to a row.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rusqlite::types::Value;
use rusqlite::{CachedStatement, Connection, Statement, params_from_iter};

use super::columns::Table;
use beegate_engine::{Definition, ElementRef};
use beegate_model::{Key, Millis};

type Written = rusqlite::Result<()>;

/// A row, or some columns of one.
pub struct Row {
    table: &'static Table,
    columns: Vec<(&'static str, Value)>,
}

impl Row {
    /// The row with this key.
    pub fn new(table: &'static Table, key: impl Into<Cell>) -> Self {
        Self { table, columns: Vec::with_capacity(table.columns.len()) }.set(table.key, key)
    }

    pub fn set(mut self, column: &'static str, value: impl Into<Cell>) -> Self {
        self.columns.push((column, value.into().0));
        self
    }

    /// Sets the columns of the process instance and its definition.
    pub fn at(self, element_ref: &ElementRef) -> Self {
        self.of(&element_ref.definition).set("processInstanceKey", element_ref.process_instance)
    }

    pub fn of(self, definition: &Definition) -> Self {
        self.set("processDefinitionId", definition.process_id())
            .set("processDefinitionKey", definition.key)
            .set("tenantId", &*definition.tenant)
    }

    /// Inserts the row, or updates these columns of an existing one.
    pub fn put(self, database: &Connection) -> Written {
        self.execute(&mut *database.prepare_cached(&self.upsert())?)
    }

    /// Updates these columns if the row exists.
    pub fn change(self, database: &Connection) -> Written {
        self.execute(&mut *database.prepare_cached(&self.update())?)
    }

    fn execute(&self, statement: &mut Statement<'_>) -> Written {
        statement.execute(params_from_iter(self.columns.iter().map(|(_, value)| value))).map(drop)
    }

    fn names(&self) -> impl Iterator<Item = &'static str> {
        self.columns.iter().map(|(name, _)| *name)
    }

    fn upsert(&self) -> String {
        let mut sql = String::with_capacity(64 * self.columns.len());
        sql.extend(["INSERT INTO \"", self.table.name, "\" ("]);
        list_of(&mut sql, self.names(), quote);
        sql.push_str(") VALUES (");
        list_of(&mut sql, self.names(), |sql, _| sql.push('?'));
        sql.push_str(") ON CONFLICT DO UPDATE SET ");
        list_of(&mut sql, self.names().skip(1), |sql, name| {
            quote(sql, name);
            sql.push_str(" = excluded.");
            quote(sql, name);
        });
        sql
    }

    fn update(&self) -> String {
        let Table { name: table, key, .. } = self.table;
        let changes = self.names().zip(1..).skip(1).map(|(name, at)| format!("\"{name}\" = ?{at}"));
        let changes = changes.collect::<Vec<_>>().join(", ");
        format!("UPDATE \"{table}\" SET {changes} WHERE \"{key}\" = ?1")
    }
}

/// Rows with numeric keys that are not written yet. Most elements and jobs end soon after they begin, and are then
/// written once instead of being inserted and updated.
#[derive(Default)]
pub struct PendingRows(BTreeMap<(i64, &'static str), PendingRow>);

struct PendingRow {
    row: Row,
    may_insert: bool,
}

impl PendingRows {
    /// Defers [`Row::put`].
    pub fn put(&mut self, row: Row) {
        self.merge(row).may_insert = true;
    }

    /// Defers [`Row::change`].
    pub fn change(&mut self, row: Row) {
        self.merge(row);
    }

    fn merge(&mut self, row: Row) -> &mut PendingRow {
        let Value::Integer(key) = row.columns[0].1 else { panic!("its key is not a number") };
        let pending = match self.0.entry((key, row.table.name)) {
            Entry::Vacant(place) => return place.insert(PendingRow { row, may_insert: false }),
            Entry::Occupied(place) => place.into_mut(),
        };
        for (name, value) in row.columns {
            match pending.row.columns.iter_mut().find(|(known, _)| *known == name) {
                Some(column) => column.1 = value,
                None => pending.row.columns.push((name, value)),
            }
        }
        pending
    }

    /// Writes the rows. Those with the same columns share a statement, because building and
    /// finding its SQL takes a large part of a row's time.
    pub fn write(self, database: &Connection) -> Written {
        let mut statements: Vec<(&PendingRow, CachedStatement<'_>)> = Vec::new();
        for pending @ PendingRow { row, may_insert } in self.0.values() {
            let known = statements.iter().position(|(other, _)| other.has_sql_of(pending));
            let at = known.unwrap_or(statements.len());
            if known.is_none() {
                let sql = if *may_insert { row.upsert() } else { row.update() };
                statements.push((pending, database.prepare_cached(&sql)?));
            }
            row.execute(&mut statements[at].1)?;
        }
        Ok(())
    }
}

impl PendingRow {
    fn has_sql_of(&self, other: &Self) -> bool {
        let outline = |it: &Self| (it.may_insert, it.row.columns.len(), it.row.table.name);
        outline(self) == outline(other) && self.row.names().eq(other.row.names())
    }
}

fn quote(sql: &mut String, name: &str) {
    sql.extend(["\"", name, "\""]);
}

/// Writes a comma-separated list.
fn list_of<T>(
    sql: &mut String,
    items: impl Iterator<Item = T>,
    mut write: impl FnMut(&mut String, T),
) {
    for (number, item) in items.enumerate() {
        if number > 0 {
            sql.push_str(", ");
        }
        write(sql, item);
    }
}

/// A value of a column.
pub struct Cell(Value);

impl From<Key> for Cell {
    fn from(key: Key) -> Self {
        Self(if key.0 < 0 { Value::Null } else { Value::Integer(key.0) })
    }
}

impl From<Millis> for Cell {
    fn from(at: Millis) -> Self {
        Self(Value::Integer(at.0))
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self(Value::Text(text.to_owned()))
    }
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self(Value::Text(text))
    }
}

impl From<i32> for Cell {
    fn from(number: i32) -> Self {
        Self(Value::Integer(number.into()))
    }
}

impl From<i64> for Cell {
    fn from(number: i64) -> Self {
        Self(Value::Integer(number))
    }
}

impl From<bool> for Cell {
    fn from(is: bool) -> Self {
        Self(Value::Integer(is.into()))
    }
}

impl<T: Into<Cell>> From<Option<T>> for Cell {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self(Value::Null), Into::into)
    }
}
