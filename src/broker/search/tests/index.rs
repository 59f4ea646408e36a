//! The search tables without their threads, for tests that compare them with an engine often.

use rusqlite::Connection;
use serde_json::Value as Json;

use crate::search::query::Condition;
use crate::search::{paging, records, schema, tables};
use beegate_engine::Record;
use beegate_model::PartitionId;

pub struct Index(Connection);

impl Index {
    pub fn new() -> Self {
        let database = Connection::open_in_memory().unwrap();
        schema::prepare(&database).unwrap().unwrap();
        Self(database)
    }

    pub fn write(&self, records: &[Record]) {
        let records = Vec::from_iter(records.iter().map(|it| (PartitionId(1), it)));
        records::write(&self.0, &records).unwrap();
    }

    /// The items of a collection that match an SQL condition, as the API returns them.
    pub fn items(&self, collection: &str, condition: &str) -> Vec<Json> {
        let table = tables::ALL.into_iter().find(|table| table.name == collection).unwrap();
        paging::items(&self.0, table, Condition::new(condition, [])).unwrap()
    }
}
