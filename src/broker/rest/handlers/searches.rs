//! Searches with a filter, a sort order and a page, and lookups of single rows.

use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::Value as Json;

use crate::rest::call::Call;
use crate::rest::entity::Entity;
use crate::rest::request::{ApiResponse, ApiResult};
use crate::search::columns::Table;
use crate::search::paging::{self, Rows};
use crate::search::query::Condition;
use crate::search::tables::{
    AUTHORIZATIONS, ELEMENT_INSTANCES, INCIDENTS, PROCESS_INSTANCES, VARIABLES,
};
use crate::search::{incidents, lookups, statistics, waits};

/// The page of `rows` that a call requests.
fn page(database: &Connection, call: &Call, rows: Rows<'_>) -> ApiResult<Json> {
    let full_values = call.request.flag("truncateValues") == Some(false);
    Ok(paging::search(database, paging::request(&call.request.body)?, rows, full_values)?)
}

/// Searches these rows.
pub fn rows(database: &Connection, call: &Call, rows: Rows<'_>) -> ApiResult {
    page(database, call, rows).map(ApiResponse::Json)
}

/// Searches rows that belong to the entity of `owners` in the path. If there are none, that entity
/// must exist.
pub fn rows_of(
    database: &Connection,
    call: &Call,
    owners: &'static Table,
    rows: Rows<'_>,
) -> ApiResult {
    let page = page(database, call, rows)?;
    if page["page"]["totalItems"] == 0 {
        Entity::of(owners, call)?.read(database)?;
    }
    Ok(ApiResponse::Json(page))
}

/// Searches a table.
pub fn table(database: &Connection, call: &Call, table: &Table) -> ApiResult {
    rows(database, call, Rows::of(table, Condition::and([])))
}

/// Returns the row of a table that the path addresses.
pub fn lookup(database: &Connection, call: &Call, table: &'static Table) -> ApiResult {
    Entity::of(table, call)?.read(database).map(ApiResponse::Json)
}

/// Searches a collection that the embedded broker does not have.
pub fn empty(_: &Connection, _: &Call) -> ApiResult {
    Ok(ApiResponse::Json(paging::empty()))
}

/// Searches the incidents of a process instance and of those that it called.
pub fn process_incidents(database: &Connection, call: &Call) -> ApiResult {
    let within = Condition::new(incidents::IN_PROCESS, [Value::Integer(call.key()?)]);
    rows_of(database, call, &PROCESS_INSTANCES, Rows::of(&INCIDENTS, within))
}

/// Searches the incidents of an element instance and of those inside it.
pub fn element_incidents(database: &Connection, call: &Call) -> ApiResult {
    let within = Condition::new(incidents::IN_ELEMENT, vec![Value::Integer(call.key()?); 2]);
    rows_of(database, call, &ELEMENT_INSTANCES, Rows::of(&INCIDENTS, within))
}

/// Searches wait states.
pub fn wait_states(database: &Connection, call: &Call) -> ApiResult {
    rows(database, call, waits::rows())
}

/// Searches the variables in all scopes of a user task.
pub fn task_variables(database: &Connection, call: &Call) -> ApiResult {
    rows(database, call, Rows::of(&VARIABLES, lookups::in_scopes_of(call.key()?)))
}

/// Searches the variables that a user task sees.
pub fn effective_variables(database: &Connection, call: &Call) -> ApiResult {
    rows(database, call, Rows::of(&VARIABLES, lookups::visible_to(call.key()?)))
}

/// Searches the variable names of a process.
pub fn variable_names(database: &Connection, call: &Call) -> ApiResult {
    rows(database, call, statistics::variable_names(call.key()?))
}

/// Searches the caller's authorizations, which are the only ones that the connection shows.
pub fn own_authorizations(database: &Connection, call: &Call) -> ApiResult {
    let is_enforced = call.request.access.grants.is_some();
    let mut page = if is_enforced {
        page(database, call, Rows::of(&AUTHORIZATIONS, Condition::and([])))?
    } else {
        paging::empty()
    };
    page["authorizationsEnabled"] = is_enforced.into();
    Ok(ApiResponse::Json(page))
}
