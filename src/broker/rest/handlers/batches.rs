//! Requests that start a batch operation, or delete one instance from the history.
//!
//! A filter only narrows the items to which the operation applies.

use rusqlite::Connection;
use rusqlite::types::Value;
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use crate::rest::call::Call;
use crate::rest::entity::Entity;
use crate::rest::request::{ApiError, ApiResult};
use crate::rest::route::Plan;
use crate::search::change::{Change, ElementMove, JobChanges, Migration};
use crate::search::constants::INSTANCE_STATE;
use crate::search::query::{Condition, Invalid};
use crate::search::tables::{DECISION_INSTANCES, PROCESS_INSTANCES};
use crate::search::{batches, filter, limits, mirror, progress, retention, value_index};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct BatchRequest {
    filter: Option<Map<String, Json>>,
    operation_reference: Option<i64>,
    migration_plan: Option<Migration>,
    move_instructions: Option<Vec<ElementMove>>,
    changeset: Option<JobChanges>,
}

/// Cancels root instances.
pub fn cancel(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |_| Ok(Change::Cancel))
}

/// Suspends instances.
pub fn suspend(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |_| Ok(Change::Suspend))
}

/// Resumes instances.
pub fn resume(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |_| Ok(Change::Resume))
}

/// Resolves the incidents of instances.
pub fn resolve(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |_| Ok(Change::Resolve))
}

/// Deletes finished instances.
pub fn delete_instances(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |_| Ok(Change::DeleteInstance))
}

/// Deletes decision evaluations.
pub fn delete_evaluations(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |_| Ok(Change::DeleteDecision))
}

/// Migrates instances.
pub fn migrate(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |request| match request.migration_plan.take() {
        Some(migration) if migration.mapping_instructions.is_empty() => {
            Err("No migrationPlan.mappingInstructions provided.")
        }
        Some(migration) => Ok(Change::Migrate(migration)),
        None => Err("No migrationPlan provided."),
    })
}

/// Moves tokens of instances.
pub fn modify(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |request| {
        let moves = request.move_instructions.take().filter(|moves| !moves.is_empty());
        moves.map(Change::Move).ok_or("No moveInstructions provided.")
    })
}

/// Updates jobs.
pub fn update_jobs(database: &Connection, call: &Call) -> ApiResult<Plan> {
    plan(database, call, |request| match request.changeset.take() {
        Some(JobChanges { retries: None, timeout: None, priority: None }) => {
            Err("At least one of [retries, timeout, priority] is required")
        }
        Some(JobChanges { retries: Some(..1), .. }) => Err("The value for retries must be > 0."),
        Some(changes) => Ok(Change::UpdateJob(changes)),
        None => Err("No changeset provided."),
    })
}

/// Resolves the incidents of one instance.
pub fn resolve_instance(database: &Connection, call: &Call) -> ApiResult<Plan> {
    Entity::of(&PROCESS_INSTANCES, call)?.read(database)?;
    let own = Condition::new("t.processInstanceKey = ?", [Value::Integer(call.key()?)]);
    select(database, call, &Change::Resolve, &own, None)
}

/// Deletes one finished instance.
pub fn delete_instance(database: &Connection, call: &Call) -> ApiResult<Plan> {
    let key = call.key()?;
    let instance = Entity::of(&PROCESS_INSTANCES, call)?.read(database)?;
    if instance["endDate"].is_null() {
        return Err(ApiError::Conflict(progress::still_active(key)));
    }
    Ok(Plan::Delete(mirror::delete_instance(key)))
}

/// Deletes one decision evaluation.
pub fn delete_evaluation(database: &Connection, call: &Call) -> ApiResult<Plan> {
    let key = call.key()?;
    if !retention::has_decision(database, key)? {
        return Err(Entity::of(&DECISION_INSTANCES, call)?.not_found());
    }
    Ok(Plan::Delete(mirror::delete_decision(key)))
}

/// Plans a batch operation on the items of a filter. `take_change` removes the fields of its
/// operation from the request.
fn plan(
    database: &Connection,
    call: &Call,
    take_change: impl FnOnce(&mut BatchRequest) -> Result<Change, &'static str>,
) -> ApiResult<Plan> {
    let mut request = parse(&call.request.body)?;
    let change = take_change(&mut request).map_err(str::to_owned)?;
    check_no_other_change(&request).map_err(str::to_owned)?;
    let filter = request.filter.ok_or_else(|| "No filter provided.".to_owned())?;
    let matching = filter::condition(change.table(), &filter)?;
    check_filter(&change, &filter)?;
    let matching = value_index::narrow(database, change.table(), &filter, matching)?;
    select(database, call, &change, &matching, request.operation_reference)
}

fn select(
    database: &Connection,
    Call { request, .. }: &Call,
    change: &Change,
    matching: &Condition,
    reference: Option<i64>,
) -> ApiResult<Plan> {
    let batch =
        batches::select(database, request.now, &request.access, change, matching, reference);
    Ok(Plan::Batch(batch?))
}

fn parse(body: &[u8]) -> Result<BatchRequest, Invalid> {
    limits::check(body)?;
    let request: BatchRequest = serde_json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| format!("the request cannot be read: {error}"))?;
    match request.operation_reference {
        Some(reference) if reference < 1 => {
            Err(format!("The value for operationReference is '{reference}' but must be > 0."))
        }
        _ => Ok(request),
    }
}

fn check_no_other_change(request: &BatchRequest) -> Result<(), &'static str> {
    if request.changeset.is_some() {
        Err("`changeset` belongs to an update of jobs")
    } else if request.migration_plan.is_some() {
        Err("`migrationPlan` belongs to a migration")
    } else if request.move_instructions.is_some() {
        Err("`moveInstructions` belong to a modification")
    } else {
        Ok(())
    }
}

fn check_filter(change: &Change, filter: &Map<String, Json>) -> Result<(), Invalid> {
    // An empty filter is more likely an error than a request to change everything.
    if is_blank_filter(filter) {
        return Err("At least one of filter criteria is required.".to_owned());
    }
    if let Some(name) = with_only_null_operators(filter) {
        return Err(format!("filter.{name}: each operator is null, which would select everything"));
    }
    // Camunda refuses an impossible state only for these. The others then select nothing.
    if !matches!(change, Change::Cancel | Change::Suspend | Change::Resume) {
        return Ok(());
    }
    if let (Some(eligible), Some(state)) = (change.instance_states(), filter.get("state")) {
        let listed = state["$in"].as_array().into_iter().flatten();
        for name in [state, &state["$eq"]].into_iter().chain(listed).filter_map(Json::as_str) {
            if !eligible.contains(&INSTANCE_STATE.parse(name)?) {
                let eligible = eligible.join(", ");
                return Err(format!(
                    "The value for state is '{name}' but must be one of [{eligible}]."
                ));
            }
        }
    }
    Ok(())
}

/// Finds a property whose operators are null. Ignoring it, as a search does, would widen the batch.
fn with_only_null_operators(filter: &Map<String, Json>) -> Option<&str> {
    filter.iter().find_map(|(name, requested)| match requested {
        Json::Object(operators) if operators.values().any(Json::is_null) => {
            filter::asks_nothing(requested).then_some(name.as_str())
        }
        Json::Array(groups) => {
            groups.iter().filter_map(Json::as_object).find_map(with_only_null_operators)
        }
        _ => None,
    })
}

/// Whether a filter lets every item through. One blank alternative of `$or` makes all of it blank.
fn is_blank_filter(filter: &Map<String, Json>) -> bool {
    filter.iter().all(|(name, property)| match (name.as_str(), property) {
        ("$or", Json::Array(alternatives)) if !alternatives.is_empty() => {
            alternatives.iter().filter_map(Json::as_object).any(is_blank_filter)
        }
        _ => is_blank(property),
    })
}

/// Whether a property is unset. Clients send null or empty lists for those.
fn is_blank(property: &Json) -> bool {
    match property {
        Json::Null => true,
        Json::Array(items) => items.is_empty(),
        Json::Object(operators) => operators.values().all(is_blank),
        _ => false,
    }
}
