//! Explanations, which only the embedded broker has.

use rusqlite::Connection;
use serde_json::json;

use super::searches;
use crate::rest::call::Call;
use crate::rest::entity::Entity;
use crate::rest::request::{ApiError, ApiResponse, ApiResult};
use crate::search::explain;
use crate::search::tables::{DECISION_INSTANCES, ELEMENT_INSTANCES, PROCESS_INSTANCES};
use beegate_rest_model::items::Items;
use beegate_rest_model::tree::Tree;

/// All explanations of a process instance.
pub fn instance(database: &Connection, call: &Call) -> ApiResult {
    let tree = read_tree(database, call)?;
    Ok(ApiResponse::Json(json!(explain::instance::explanation(database, call.key()?, tree)?)))
}

/// The tree of a process instance.
pub fn tree(database: &Connection, call: &Call) -> ApiResult {
    Ok(ApiResponse::Json(json!(read_tree(database, call)?)))
}

fn read_tree(database: &Connection, call: &Call) -> ApiResult<Tree> {
    let instance = Entity::of(&PROCESS_INSTANCES, call)?;
    let tree = explain::tree::tree(database, call.key()?, &call.request.access, call.request.now)?;
    let tree = tree.ok_or_else(|| instance.not_found())?;
    Ok(Tree { stopped_clock: call.request.stopped_clock.clone(), ..tree })
}

/// A completed process instance as a test case.
pub fn test_case(database: &Connection, call: &Call) -> ApiResult {
    let file = explain::test_case::of_instance(database, &read_tree(database, call)?)?;
    file.map(|file| ApiResponse::JsonText(file.to_string())).map_err(|reason| {
        ApiError::Conflict(format!("The instance cannot become a test case: {reason}"))
    })
}

/// The decisions of an evaluation, with the cells that failed and the variables that they read.
pub fn evaluation(database: &Connection, call: &Call) -> ApiResult {
    let evaluation = Entity::of(&DECISION_INSTANCES, call)?;
    match explain::decisions::of_evaluation(database, call.key()?)? {
        items if items.is_empty() => Err(evaluation.not_found()),
        items => Ok(ApiResponse::Json(json!(Items { items }))),
    }
}

/// The variables that an element instance saw.
pub fn variables_seen(database: &Connection, call: &Call) -> ApiResult {
    let element = Entity::of(&ELEMENT_INSTANCES, call)?;
    let variables = explain::instance::variables_seen(database, call.key()?)?;
    variables.map(ApiResponse::Json).ok_or_else(|| element.not_found())
}

/// Searches published messages.
pub fn published_messages(database: &Connection, call: &Call) -> ApiResult {
    Ok(ApiResponse::Json(explain::instance::messages(database, &call.request.body, None)?))
}

/// Searches the messages that a process instance may have missed.
pub fn missed_messages(database: &Connection, call: &Call) -> ApiResult {
    let instance = Some(call.key()?);
    Ok(ApiResponse::Json(explain::instance::messages(database, &call.request.body, instance)?))
}

/// Searches the values that variables had.
pub fn variable_changes(database: &Connection, call: &Call) -> ApiResult {
    searches::rows(database, call, explain::variables::changes())
}
