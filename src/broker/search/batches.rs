//! Creation of batch operations, which apply one change to all items that match a filter.
//!
//! The items are selected once, here; `execution` stores the resulting plan. `progress` tracks their outcomes.

use std::collections::BTreeSet;

use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, params, params_from_iter};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::change::{Change, ElementMove, JobChanges, Migration};
use super::columns::Table;
use super::filter::condition;
use super::plan::{NewBatch, Plan};
use super::query::{Condition, Failure, Invalid, QueryResult};
use super::request::ApiRequest;
use super::tables::{DECISION_INSTANCES, JOBS, PROCESS_INSTANCES};
use super::{limits, mirror, retention};
use crate::partition::entry::fields;
use beegate_engine::Access;
use beegate_model::{BrokerCaller, Key, Millis, Tenants};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct BatchRequest {
    filter: Option<Map<String, Json>>,
    operation_reference: Option<i64>,
    migration_plan: Option<Migration>,
    move_instructions: Option<Vec<ElementMove>>,
    changeset: Option<JobChanges>,
}

impl Change {
    /// The operation type in the API.
    const fn name(&self) -> &'static str {
        match self {
            Self::Cancel => "CANCEL_PROCESS_INSTANCE",
            Self::Resolve => "RESOLVE_INCIDENT",
            Self::Migrate(_) => "MIGRATE_PROCESS_INSTANCE",
            Self::Move(_) => "MODIFY_PROCESS_INSTANCE",
            Self::Suspend => "SUSPEND_PROCESS_INSTANCE",
            Self::Resume => "RESUME_PROCESS_INSTANCE",
            Self::UpdateJob(_) => "UPDATE_JOB",
            Self::DeleteInstance => "DELETE_PROCESS_INSTANCE",
            Self::DeleteDecision => "DELETE_DECISION_INSTANCE",
        }
    }

    /// The change that a path and a request body specify.
    fn parse(verb: &str, parsed: &mut BatchRequest) -> Result<Option<Self>, Invalid> {
        let plan = parsed.migration_plan.take();
        let steps = parsed.move_instructions.take();
        if parsed.changeset.is_some() {
            return Err("`changeset` belongs to an update of jobs".to_owned());
        }
        Ok(Some(match (verb, plan, steps) {
            ("migration", Some(plan), None) if !plan.mapping_instructions.is_empty() => {
                Self::Migrate(plan)
            }
            ("migration", Some(_), None) => {
                return Err("No migrationPlan.mappingInstructions provided.".to_owned());
            }
            ("migration", None, None) => return Err("No migrationPlan provided.".to_owned()),
            ("modification", None, Some(steps)) if !steps.is_empty() => Self::Move(steps),
            ("modification", None, _) => return Err("No moveInstructions provided.".to_owned()),
            (_, Some(_), _) => return Err("`migrationPlan` belongs to a migration".to_owned()),
            (_, _, Some(_)) => return Err("`moveInstructions` belong to a modification".to_owned()),
            ("cancellation", ..) => Self::Cancel,
            ("suspension", ..) => Self::Suspend,
            ("resumption", ..) => Self::Resume,
            ("incident-resolution", ..) => Self::Resolve,
            ("deletion", ..) => Self::DeleteInstance,
            _ => return Ok(None),
        }))
    }

    /// The SQL that selects eligible items: the key of each, its process instance, its root
    /// instance and its tenant.
    fn items(&self) -> &'static str {
        match self {
            Self::Cancel => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root, t.tenantId FROM \
                 \"process-instances\" t WHERE t.endDate IS NULL AND t.parentProcessInstanceKey IS NULL"
            }
            Self::Resume => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root, t.tenantId FROM \
                 \"process-instances\" t WHERE t.state = 'SUSPENDED'"
            }
            Self::UpdateJob(_) => {
                "t.jobKey AS item, t.processInstanceKey AS instance, (SELECT p.rootProcessInstanceKey FROM \
                 \"process-instances\" p WHERE p.processInstanceKey = t.processInstanceKey) AS root, t.tenantId \
                 FROM jobs t WHERE t.endTime IS NULL"
            }
            Self::Suspend | Self::Migrate(_) | Self::Move(_) => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root, t.tenantId FROM \
                 \"process-instances\" t WHERE t.state = 'ACTIVE'"
            }
            Self::Resolve => {
                "n.incidentKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey AS root, t.tenantId FROM incidents n JOIN \
                 \"process-instances\" t ON n.processInstanceKey = t.processInstanceKey WHERE \
                 n.state = 'ACTIVE' AND t.endDate IS NULL"
            }
            Self::DeleteInstance => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root, t.tenantId FROM \
                 \"process-instances\" t WHERE t.endDate IS NOT NULL"
            }
            Self::DeleteDecision => {
                "DISTINCT t.decisionEvaluationKey AS item, NULL AS instance, NULL AS root, t.tenantId FROM \"decision-instances\" t WHERE 1"
            }
        }
    }

    /// The filter fields that the change overrides.
    const fn decides(&self) -> &'static [&'static str] {
        match self {
            Self::Cancel => &["state", "parentProcessInstanceKey"],
            Self::Suspend | Self::Resume | Self::Resolve | Self::Migrate(_) | Self::Move(_) => {
                &["state"]
            }
            Self::UpdateJob(_) | Self::DeleteInstance | Self::DeleteDecision => &[],
        }
    }
}

/// A started batch operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartedBatch {
    /// Its key.
    pub key: Key,
    /// The operation type in the API.
    pub kind: &'static str,
}

impl StartedBatch {
    /// The response to its request.
    pub fn to_json(self) -> Json {
        json!({"batchOperationKey": self.key.to_string(), "batchOperationType": self.kind})
    }
}

/// Starts a batch operation on process instances; `None` if `verb` is unknown.
///
/// # Errors
/// The request is invalid.
pub fn begin(database: &Connection, request: &ApiRequest, verb: &str) -> QueryResult<Option<Plan>> {
    let mut parsed = read(request)?;
    match Change::parse(verb, &mut parsed)? {
        Some(change) => filtered(database, request, change, parsed, &PROCESS_INSTANCES).map(Some),
        None => Ok(None),
    }
}

/// Starts deleting decision instances.
///
/// # Errors
/// The request is invalid.
pub fn delete_decisions(database: &Connection, request: &ApiRequest) -> QueryResult<Plan> {
    let mut parsed = read(request)?;
    // Rejects the fields of other operations.
    Change::parse("deletion", &mut parsed)?;
    filtered(database, request, Change::DeleteDecision, parsed, &DECISION_INSTANCES)
}

/// Starts updating jobs.
///
/// # Errors
/// The request is invalid.
pub fn update_jobs(database: &Connection, request: &ApiRequest) -> QueryResult<Plan> {
    let mut parsed = read(request)?;
    let changes = parsed.changeset.take().ok_or_else(|| "No changeset provided.".to_owned())?;
    if matches!(changes, JobChanges { retries: None, timeout: None, priority: None }) {
        return Err("At least one of [retries, timeout, priority] is required".to_owned().into());
    }
    if changes.retries.is_some_and(|retries| retries < 1) {
        return Err("The value for retries must be > 0.".to_owned().into());
    }
    // Rejects the fields of other operations.
    Change::parse("", &mut parsed)?;
    filtered(database, request, Change::UpdateJob(changes), parsed, &JOBS)
}

/// Starts resolving the incidents of a process instance; `None` if it does not exist.
///
/// # Errors
/// A database error.
pub fn resolve(
    database: &Connection,
    request: &ApiRequest,
    instance: i64,
) -> QueryResult<Option<Plan>> {
    let known = "SELECT 1 FROM \"process-instances\" WHERE processInstanceKey = ?";
    if database.query_row(known, params![instance], |_| Ok(())).optional()?.is_none() {
        return Ok(None);
    }
    let own = Condition::new("t.processInstanceKey = ?", [Value::Integer(instance)]);
    Ok(Some(Plan::Batch(start(database, Origin::of(request), &Change::Resolve, &own, None)?)))
}

/// Starts deleting the finished instances of a resource; `None` for a resource without instances.
///
/// # Errors
/// A database error.
pub fn delete_history(
    database: &Connection,
    now: Millis,
    resource: Key,
) -> rusqlite::Result<Option<NewBatch>> {
    let collections = [
        ("process-definitions", "processDefinitionKey", Change::DeleteInstance),
        ("decision-requirements", "decisionRequirementsKey", Change::DeleteDecision),
    ];
    for (name, column, change) in collections {
        let sql = format!("SELECT tenantId FROM \"{name}\" WHERE {column} = ?");
        if let Some(tenant) = database.query_row(&sql, [resource.0], |row| row.get(0)).optional()? {
            let own = Condition::new(format!("t.{column} = ?"), [Value::Integer(resource.0)]);
            let origin =
                Origin { now, caller: None, access: &Access::of(Tenants::of(vec![tenant])) };
            return start(database, origin, &change, &own, None).map(Some);
        }
    }
    Ok(None)
}

/// Deletes a finished process instance; `None` if it does not exist.
///
/// # Errors
/// It is still running.
pub fn delete_instance(database: &Connection, instance: i64) -> QueryResult<Option<Plan>> {
    let sql = "SELECT endDate IS NOT NULL FROM \"process-instances\" WHERE processInstanceKey = ?";
    match database.query_row(sql, params![instance], |row| row.get(0)).optional()? {
        Some(true) => Ok(Some(Plan::Delete(mirror::delete_instance(instance)))),
        Some(false) => Err(Failure::Conflict(format!(
            "Process instance {instance} has not ended, so it cannot be deleted"
        ))),
        None => Ok(None),
    }
}

/// Deletes a decision evaluation; `None` if it does not exist.
///
/// # Errors
/// A database error.
pub fn delete_decision(database: &Connection, evaluation: i64) -> QueryResult<Option<Plan>> {
    let exists = retention::has_decision(database, evaluation)?;
    Ok(exists.then(|| Plan::Delete(mirror::delete_decision(evaluation))))
}

fn read(ApiRequest { body, .. }: &ApiRequest) -> Result<BatchRequest, Invalid> {
    limits::check(body)?;
    let parsed: BatchRequest =
        serde_json::from_slice(if body.is_empty() { b"{}" } else { &body[..] })
            .map_err(|error| format!("the request cannot be read: {error}"))?;
    match parsed.operation_reference {
        Some(reference) if reference < 1 => {
            Err(format!("The value for operationReference is '{reference}' but must be > 0."))
        }
        _ => Ok(parsed),
    }
}

fn filtered(
    database: &Connection,
    request: &ApiRequest,
    change: Change,
    parsed: BatchRequest,
    table: &Table,
) -> QueryResult<Plan> {
    let mut filter = parsed.filter.unwrap_or_default();
    if filter.is_empty() {
        // An empty filter is more likely an error than a request to change everything.
        return Err("No filter provided.".to_owned().into());
    }
    filter.retain(|name, _| !change.decides().contains(&name.as_str()));
    let requested = condition(table, &filter)?;
    let reference = parsed.operation_reference;
    Ok(Plan::Batch(start(database, Origin::of(request), &change, &requested, reference)?))
}

/// The start time and the actor of a batch operation.
struct Origin<'a> {
    now: Millis,
    caller: Option<&'a str>,
    access: &'a Access,
}

impl<'a> Origin<'a> {
    fn of(request: &'a ApiRequest) -> Self {
        Self { now: request.now, caller: request.caller.as_deref(), access: &request.access }
    }
}

fn start(
    database: &Connection,
    Origin { now, caller, access }: Origin<'_>,
    change: &Change,
    requested: &Condition,
    reference: Option<i64>,
) -> rusqlite::Result<NewBatch> {
    let kind = change.name();
    let sql = format!("SELECT {} AND ({})", change.items(), requested.sql);
    let mut select = database.prepare_cached(&sql)?;
    let mut tenants = BTreeSet::<String>::new();
    let items = select.query_map(params_from_iter(&requested.values), |row| {
        tenants.insert(row.get(3)?);
        let key = |index| row.get::<_, Option<i64>>(index).map(Json::from);
        Ok(fields([
            ("operationType", kind.into()),
            ("state", "ACTIVE".into()),
            ("itemKey", key(0)?),
            ("processInstanceKey", key(1)?),
            ("rootProcessInstanceKey", key(2)?),
        ]))
    })?;
    let items = items.collect::<rusqlite::Result<Vec<_>>>()?;
    if tenants.is_empty() && access.tenants != Tenants::All {
        tenants.extend(access.tenants.assigned());
    }
    let creator = access.grants.as_ref().map(|grants| BrokerCaller {
        subject: grants.subject.clone(),
        tenants: Tenants::of(tenants.iter().cloned().collect()),
    });
    let plan = serde_json::to_string(change)
        .map_err(|error| rusqlite::Error::ToSqlConversionFailure(Box::new(error)))?;
    let operation = fields([
        ("state", if items.is_empty() { "COMPLETED" } else { "ACTIVE" }.into()),
        ("batchOperationType", kind.into()),
        ("startDate", now.0.into()),
        ("endDate", items.is_empty().then_some(now.0).into()),
        ("operationsTotalCount", items.len().into()),
        ("errors", json!([])),
        ("change", plan.into()),
        ("operationReference", reference.into()),
        ("actorId", caller.into()),
        ("tenantIds", json!(Some(tenants).filter(|all| !all.is_empty()))),
        ("creator", json!(creator)),
    ]);
    Ok(NewBatch { kind, operation, items })
}
