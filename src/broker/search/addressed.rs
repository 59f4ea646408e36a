//! The entity that a path addresses, such as the user task in `user-tasks/{key}/form`, and the errors
//! for one that does not exist.

use rusqlite::Connection;
use rusqlite::types::Value;

use super::columns::{Kind, Table};
use super::paging;
use super::query::{Invalid, QueryResult};
use super::request::ApiResponse;
use super::tables::{ALL, CLUSTER_VARIABLES};

/// The segments after a collection that name an operation, not an entity.
const OPERATIONS: [&str; 2] = ["statistics", "wait-states"];

/// An entity in a path.
#[derive(Debug)]
pub struct Addressed<'a> {
    table: &'static Table,
    id: &'a str,
    /// The segments after the id.
    rest: &'a [&'a str],
}

impl<'a> Addressed<'a> {
    /// The entity that a path addresses, if any.
    ///
    /// # Errors
    /// Its key is not a number.
    pub fn parse(path: &'a [&'a str], is_write: bool) -> Result<Option<Self>, Invalid> {
        let [collection, id, ref rest @ ..] = *path else { return Ok(None) };
        let Some(table) = ALL.into_iter().find(|table| table.name == collection) else {
            return Ok(None);
        };
        // `POST /collection/verb` is a search or a batch operation. Cluster variables have a scope
        // in place of the id.
        let is_scoped = table.name == CLUSTER_VARIABLES.name;
        if (is_write && rest.is_empty()) || OPERATIONS.contains(&id) || is_scoped {
            return Ok(None);
        }
        let addressed = Self { table, id, rest };
        if addressed.has_key() && id.parse::<i64>().is_err() {
            return Err(format!("Failed to convert '{}' with value: '{id}'", table.key));
        }
        Ok(Some(addressed))
    }

    fn has_key(&self) -> bool {
        self.table.column(self.table.key).is_some_and(|column| column.kind == Kind::Key)
    }

    /// Whether an empty response must become a 404, because the entity does not exist. Only the
    /// operations for which the API defines that status have it.
    ///
    /// # Errors
    /// A database error.
    pub fn is_missing(&self, database: &Connection, response: &ApiResponse) -> QueryResult<bool> {
        let is_empty = match response {
            ApiResponse::Nothing => true,
            ApiResponse::Json(json) => {
                json["page"]["totalItems"] == 0 || json.as_array().is_some_and(Vec::is_empty)
            }
            _ => false,
        };
        let needs_entity = matches!(
            (self.table.name, self.rest),
            (_, ["form" | "call-hierarchy"] | ["incidents", "search"])
                | ("groups" | "roles", [_, "search"])
        );
        let id = Value::Text(self.id.to_owned());
        Ok(is_empty && needs_entity && paging::one(database, self.table, id)?.is_none())
    }

    /// The detail of a 404, such as "User Task with key '1' not found".
    #[must_use]
    pub fn not_found(&self) -> String {
        let name = match self.table.name {
            "decision-requirements" => self.table.name,
            plural => plural.trim_end_matches('s'),
        };
        let capitalized = |word: &str| word[..1].to_uppercase() + &word[1..];
        let name = name.split('-').map(capitalized).collect::<Vec<_>>().join(" ");
        let by = if self.has_key() { "key" } else { "id" };
        format!("{name} with {by} '{}' not found", self.id)
    }
}
