//! The search tables without their threads, for tests that compare them with an engine often.

use std::cell::RefCell;
use std::rc::Rc;

use rusqlite::Connection;
use rusqlite::config::DbConfig;
use serde_json::Value as Json;

use crate::search::query::Condition;
use crate::search::{paging, records, schema, tables};
use beegate_engine::Record;
use beegate_model::PartitionId;

pub struct Index(Rc<Connection>);

thread_local! {
    /// Empty databases. Creating the schema and preparing the statements would cost more than a
    /// scenario does.
    static EMPTY: RefCell<Vec<Rc<Connection>>> = RefCell::default();
}

impl Drop for Index {
    fn drop(&mut self) {
        if self.0.execute_batch("ROLLBACK").is_ok() {
            EMPTY.with_borrow_mut(|empty| empty.push(Rc::clone(&self.0)));
        }
    }
}

impl Index {
    pub fn new() -> Self {
        let database = EMPTY.with_borrow_mut(Vec::pop).unwrap_or_else(|| {
            let database = Connection::open_in_memory().unwrap();
            schema::prepare(&database).unwrap().unwrap();
            // Otherwise SQLite plans a cached statement again for each set of values.
            database.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true).unwrap();
            Rc::new(database)
        });
        database.execute_batch("BEGIN").unwrap();
        Self(database)
    }

    pub fn write(&self, records: &[Record]) {
        let records = Vec::from_iter(records.iter().map(|it| (PartitionId(1), it)));
        records::write(&self.0, &records, beegate_model::Release::default()).unwrap();
    }

    /// The items of a collection that match an SQL condition, as the API returns them.
    pub fn items(&self, collection: &str, condition: &str) -> Vec<Json> {
        let table = tables::ALL.into_iter().find(|table| table.name == collection).unwrap();
        paging::items(&self.0, table, Condition::new(condition, [])).unwrap()
    }
}
