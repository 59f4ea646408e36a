//! The deployed processes that a request needs, each parsed at most once.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use rusqlite::{Connection, OptionalExtension as _};
use serde_json::Value as Json;

use super::items::{key_of, string};
use beegate_bpmn::Process;

/// The processes that have been read, by definition key.
pub struct Processes<'a> {
    database: &'a Connection,
    known: HashMap<Option<i64>, Option<Process>>,
}

impl<'a> Processes<'a> {
    /// None has been read yet.
    pub fn new(database: &'a Connection) -> Self {
        Self { database, known: HashMap::new() }
    }

    /// The process of an item with a definition's key and id. `None` if its XML is gone or, in
    /// another encoding than UTF-8, was not stored readably.
    pub fn of(&mut self, item: &Json) -> rusqlite::Result<Option<&Process>> {
        let process = match self.known.entry(key_of(&item["processDefinitionKey"])) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let sql = "SELECT xml FROM \"process-definitions\" WHERE processDefinitionKey = ?";
                let mut select = self.database.prepare_cached(sql)?;
                let xml: Option<Option<String>> =
                    select.query_row([place.key()], |row| row.get(0)).optional()?;
                let all = xml.flatten().and_then(|xml| beegate_bpmn::load(xml.as_bytes()).ok());
                let id = string(&item["processDefinitionId"]);
                place.insert(all.into_iter().flatten().find(|process| process.id == id))
            }
        };
        Ok(process.as_ref())
    }
}
