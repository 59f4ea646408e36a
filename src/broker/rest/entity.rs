//! The entity that a path addresses, such as the user task in `user-tasks/{userTaskKey}/form`.

use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::Value as Json;

use super::call::Call;
use super::request::{ApiError, ApiResult};
use crate::metadata::ClusterVariable;
use crate::search::columns::{Kind, Table};
use crate::search::paging;
use crate::search::tables::{CLUSTER_VARIABLES, DECISION_INSTANCES, DECISION_REQUIREMENTS};

/// The rows of a table that have one value in a column.
#[derive(Debug)]
pub struct Entity {
    /// Its table.
    pub table: &'static Table,
    /// The column, which has the name of the path's variable.
    pub column: &'static str,
    /// The value.
    pub id: String,
}

fn is_key_with_index(id: &str) -> bool {
    id.split_once('-')
        .is_some_and(|(key, index)| key.parse::<u64>().is_ok() && index.parse::<u64>().is_ok())
}

impl Entity {
    /// The entity of `table` in the path of a call.
    ///
    /// # Errors
    /// Its key is malformed.
    pub fn of(table: &'static Table, call: &Call) -> ApiResult<Self> {
        if table.name == CLUSTER_VARIABLES.name {
            let id = ClusterVariable::id(call.variable("tenantId"), call.id());
            return Ok(Self { table, column: table.key, id });
        }
        let entity = Self { table, column: call.id_name(), id: call.id().to_owned() };
        if entity.has_key() {
            call.key()?;
        }
        if entity.column == DECISION_INSTANCES.key && !is_key_with_index(&entity.id) {
            let Self { column, id, .. } = entity;
            return Err(ApiError::Invalid(format!(
                "The provided {column} '{id}' is not a valid decision evaluation instance key."
            )));
        }
        Ok(entity)
    }

    fn has_key(&self) -> bool {
        self.table.column(self.column).is_some_and(|column| column.kind == Kind::Key)
    }

    /// The entity with all its fields.
    ///
    /// # Errors
    /// It does not exist, or the caller does not see it.
    pub fn read(&self, database: &Connection) -> ApiResult<Json> {
        let item = paging::one(database, self.table, Value::Text(self.id.clone()))?;
        item.ok_or_else(|| self.not_found())
    }

    /// A 404, such as "User Task with key '1' not found".
    pub fn not_found(&self) -> ApiError {
        let singular = match self.table.name {
            name if name == CLUSTER_VARIABLES.name => return ApiError::NoSuchPath,
            name if name == DECISION_REQUIREMENTS.name => name,
            plural => plural.trim_end_matches('s'),
        };
        let capitalized = |word: &str| word[..1].to_uppercase() + &word[1..];
        let name = singular.split('-').map(capitalized).collect::<Vec<_>>().join(" ");
        let by = match self.column {
            "username" => "username",
            _ if self.has_key() => "key",
            _ => "id",
        };
        ApiError::NotFound(format!("{name} with {by} '{}' not found", self.id))
    }
}
