//! Fuzzes search requests: a filter, sort order or cursor is either invalid or becomes SQL that the
//! database accepts.
//!
//! The search modules are private to the broker, so this includes their sources.

#![no_main]
#![allow(unused, reason = "the included modules also serve the rest of the broker")]

#[path = "../../src/broker/search"]
mod search {
    pub mod agents;
    pub mod columns;
    pub mod constants;
    pub mod counts;
    pub mod directory_tables;
    pub mod explain {
        pub mod tables;
        pub mod text;
    }
    pub mod failures;
    pub mod filter;
    pub mod incidents;
    pub mod limits;
    pub mod page_memory;
    pub mod paging;
    pub mod phrases;
    pub mod query;
    pub mod row;
    pub mod tables;
    pub mod value_index;
    pub mod values;
}

use libfuzzer_sys::fuzz_target;
use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;
use search::paging::{self, Rows};
use search::query::{Condition, Failure};
use search::tables;

thread_local! {
    static DATABASE: Connection = database().expect("an empty database");
}

/// The SQL functions that the broker registers. Their file needs the indexer, so it is only read.
fn function_names() -> impl Iterator<Item = &'static str> {
    let source = include_str!("../../src/broker/search/schema.rs");
    source.split("create_scalar_function(").skip(1).filter_map(|call| call.split('"').nth(1))
}

/// The tables without rows, so the results of the broker's SQL functions do not matter.
fn database() -> rusqlite::Result<Connection> {
    let database = Connection::open_in_memory()?;
    for table in tables::ALL {
        database.execute_batch(&table.schema())?;
    }
    for (_, schema) in tables::AUXILIARY {
        database.execute_batch(schema)?;
    }
    database.execute_batch(search::values::SCHEMA)?;
    for name in function_names() {
        database.create_scalar_function(name, -1, FunctionFlags::SQLITE_UTF8, |_| Ok(0))?;
    }
    Ok(database)
}

fuzz_target!(|data: &[u8]| {
    let Some((table, body)) = data.split_first() else { return };
    let table = tables::ALL[usize::from(*table) % tables::ALL.len()];
    let Ok(request) = paging::request(body) else { return };
    let rows = Rows::of(table, Condition::and([]));
    let result = DATABASE.with(|database| paging::search(database, request, rows, false));
    if let Err(Failure::Database(error)) = result {
        panic!("the database rejects the query: {error}");
    }
});
