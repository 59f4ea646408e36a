//! The parts of an entity that are not searched: its XML, its form, its callers and its flows.

use rusqlite::Connection;
use rusqlite::types::Value;
use serde_json::json;

use crate::rest::call::Call;
use crate::rest::entity::Entity;
use crate::rest::request::{ApiResponse, ApiResult};
use crate::search::columns::Table;
use crate::search::query::Condition;
use crate::search::tables::{
    DECISION_DEFINITIONS, DECISION_REQUIREMENTS, FORMS, PROCESS_DEFINITIONS, PROCESS_INSTANCES,
    SEQUENCE_FLOWS, USER_TASKS,
};
use crate::search::{lookups, paging};

fn xml(call: &Call, table: &'static Table, xml: Option<String>) -> ApiResult {
    let entity = Entity::of(table, call)?;
    xml.map(ApiResponse::Xml).ok_or_else(|| entity.not_found())
}

/// The BPMN of a process.
pub fn process_xml(database: &Connection, call: &Call) -> ApiResult {
    xml(call, &PROCESS_DEFINITIONS, lookups::process_xml(database, call.key()?)?)
}

/// The DMN that contains a decision.
pub fn decision_xml(database: &Connection, call: &Call) -> ApiResult {
    xml(call, &DECISION_DEFINITIONS, lookups::decision_xml(database, call.key()?)?)
}

/// The DMN of decision requirements.
pub fn requirements_xml(database: &Connection, call: &Call) -> ApiResult {
    xml(call, &DECISION_REQUIREMENTS, lookups::requirements_xml(database, call.key()?)?)
}

/// The form with this key, or 204 if there is none.
fn form(database: &Connection, key: Option<i64>) -> ApiResult {
    let Some(key) = key else { return Ok(ApiResponse::Nothing) };
    let form = paging::one(database, &FORMS, Value::Integer(key))?;
    Ok(form.map_or(ApiResponse::Nothing, ApiResponse::Json))
}

/// The start form of a process.
pub fn start_form(database: &Connection, call: &Call) -> ApiResult {
    Entity::of(&PROCESS_DEFINITIONS, call)?.read(database)?;
    form(database, lookups::start_form(database, call.key()?)?)
}

/// The form of a user task.
pub fn task_form(database: &Connection, call: &Call) -> ApiResult {
    Entity::of(&USER_TASKS, call)?.read(database)?;
    form(database, lookups::task_form(database, call.key()?)?)
}

/// A process instance and its callers.
pub fn call_hierarchy(database: &Connection, call: &Call) -> ApiResult {
    Entity::of(&PROCESS_INSTANCES, call)?.read(database)?;
    Ok(ApiResponse::Json(lookups::callers(database, call.key()?)?))
}

/// The flows that a process instance took.
pub fn sequence_flows(database: &Connection, call: &Call) -> ApiResult {
    let own = Condition::new("t.processInstanceKey = ?", [Value::Integer(call.key()?)]);
    let items = paging::items(database, &SEQUENCE_FLOWS, own)?;
    Ok(ApiResponse::Json(json!({"items": items})))
}
