//! Batch operations: the same change of many items, which a filter finds.
//!
//! Here they begin: which items there are is decided once. `progress` has what becomes of each.

use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, params, params_from_iter};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::change::{Change, ElementMove, JobChanges, Migration};
use super::columns::Table;
use super::filter::condition;
use super::keys;
use super::progress::end_done;
use super::query::{Condition, Failure, Found, Wrong};
use super::request::ApiRequest;
use super::retention;
use super::tables::{DECISION_INSTANCES, JOBS, PROCESS_INSTANCES};
use beegate_model::{Key, Millis};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Request {
    filter: Option<Map<String, Json>>,
    operation_reference: Option<i64>,
    migration_plan: Option<Migration>,
    move_instructions: Option<Vec<ElementMove>>,
    changeset: Option<JobChanges>,
}

impl Change {
    /// What the API calls it.
    const fn name(&self) -> &'static str {
        match self {
            Self::Cancel => "CANCEL_PROCESS_INSTANCE",
            Self::Resolve => "RESOLVE_INCIDENT",
            Self::Migrate(_) => "MIGRATE_PROCESS_INSTANCE",
            Self::Move(_) => "MODIFY_PROCESS_INSTANCE",
            Self::Suspend => "SUSPEND_PROCESS_INSTANCE",
            Self::Resume => "RESUME_PROCESS_INSTANCE",
            Self::UpdateJob(_) => "UPDATE_JOB",
            Self::ForgetInstance => "DELETE_PROCESS_INSTANCE",
            Self::ForgetDecision => "DELETE_DECISION_INSTANCE",
        }
    }

    /// The one that a path asks for with these members.
    fn asked(verb: &str, request: &mut Request) -> Result<Option<Self>, Wrong> {
        let plan = request.migration_plan.take();
        let steps = request.move_instructions.take();
        if request.changeset.is_some() {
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
            ("deletion", ..) => Self::ForgetInstance,
            _ => return Ok(None),
        }))
    }

    /// The items among what a filter finds: the key of each, its process instance and the root of that.
    fn items(&self) -> &'static str {
        match self {
            Self::Cancel => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root FROM \
                 \"process-instances\" t WHERE t.endDate IS NULL AND t.parentProcessInstanceKey IS NULL"
            }
            Self::Resume => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root FROM \
                 \"process-instances\" t WHERE t.state = 'SUSPENDED'"
            }
            Self::UpdateJob(_) => {
                "t.jobKey AS item, t.processInstanceKey AS instance, (SELECT p.rootProcessInstanceKey FROM \
                 \"process-instances\" p WHERE p.processInstanceKey = t.processInstanceKey) AS root \
                 FROM jobs t WHERE t.endTime IS NULL"
            }
            Self::Suspend | Self::Migrate(_) | Self::Move(_) => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root FROM \
                 \"process-instances\" t WHERE t.state = 'ACTIVE'"
            }
            Self::Resolve => {
                "n.incidentKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey AS root FROM incidents n JOIN \
                 \"process-instances\" t ON n.processInstanceKey = t.processInstanceKey WHERE \
                 n.state = 'ACTIVE' AND t.endDate IS NULL"
            }
            Self::ForgetInstance => {
                "t.processInstanceKey AS item, t.processInstanceKey AS instance, t.rootProcessInstanceKey \
                 AS root FROM \
                 \"process-instances\" t WHERE t.endDate IS NOT NULL"
            }
            Self::ForgetDecision => {
                "DISTINCT t.decisionEvaluationKey AS item, NULL AS instance, NULL AS root FROM \"decision-instances\" t WHERE 1"
            }
        }
    }

    /// Members of a filter that the change itself decides.
    const fn decides(&self) -> &'static [&'static str] {
        match self {
            Self::Cancel => &["state", "parentProcessInstanceKey"],
            Self::Suspend | Self::Resume | Self::Resolve | Self::Migrate(_) | Self::Move(_) => {
                &["state"]
            }
            Self::UpdateJob(_) | Self::ForgetInstance | Self::ForgetDecision => &[],
        }
    }
}

/// A batch operation that has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Begun {
    /// Its key.
    pub key: Key,
    /// What the API calls it.
    pub kind: &'static str,
}

impl Begun {
    fn shown(self) -> Json {
        json!({"batchOperationKey": self.key.to_string(), "batchOperationType": self.kind})
    }
}

/// Begins a batch operation on process instances; `None` if there is no such one.
///
/// # Errors
/// The request cannot be.
pub fn begin(database: &Connection, question: &ApiRequest, verb: &str) -> Found<Option<Json>> {
    let mut request = read(question)?;
    match Change::asked(verb, &mut request)? {
        Some(change) => filtered(database, question, change, request, &PROCESS_INSTANCES).map(Some),
        None => Ok(None),
    }
}

/// Begins to forget evaluations of decisions.
///
/// # Errors
/// The request cannot be.
pub fn forget_decisions(database: &Connection, question: &ApiRequest) -> Found<Json> {
    let mut request = read(question)?;
    // Refuses what belongs to other changes.
    Change::asked("deletion", &mut request)?;
    filtered(database, question, Change::ForgetDecision, request, &DECISION_INSTANCES)
}

/// Begins to change jobs.
///
/// # Errors
/// The request cannot be.
pub fn update_jobs(database: &Connection, question: &ApiRequest) -> Found<Json> {
    let mut request = read(question)?;
    let changes = request.changeset.take().ok_or_else(|| "No changeset provided.".to_owned())?;
    if matches!(changes, JobChanges { retries: None, timeout: None, priority: None }) {
        return Err("At least one of [retries, timeout, priority] is required".to_owned().into());
    }
    if changes.retries.is_some_and(|retries| retries < 1) {
        return Err("The value for retries must be > 0.".to_owned().into());
    }
    // Refuses what belongs to other changes.
    Change::asked("", &mut request)?;
    filtered(database, question, Change::UpdateJob(changes), request, &JOBS)
}

/// Begins to resolve the incidents of a process instance; `None` if it is not there.
///
/// # Errors
/// The tables cannot be used.
pub fn resolve(database: &Connection, question: &ApiRequest, instance: i64) -> Found<Option<Json>> {
    let known = "SELECT 1 FROM \"process-instances\" WHERE processInstanceKey = ?";
    if database.query_row(known, params![instance], |_| Ok(())).optional()?.is_none() {
        return Ok(None);
    }
    let own = Condition::new("t.processInstanceKey = ?", [Value::Integer(instance)]);
    Ok(Some(start(database, By::of(question), &Change::Resolve, &own, None)?.shown()))
}

/// Begins to forget what ended instances of a resource left behind; `None` for what has no instances.
///
/// # Errors
/// The tables cannot be used.
pub fn forget_history(
    database: &Connection,
    now: Millis,
    resource: Key,
) -> rusqlite::Result<Option<Begun>> {
    let collections = [
        ("process-definitions", "processDefinitionKey", Change::ForgetInstance),
        ("decision-requirements", "decisionRequirementsKey", Change::ForgetDecision),
    ];
    for (name, column, change) in collections {
        let sql = format!("SELECT 1 FROM \"{name}\" WHERE {column} = ?");
        if database.query_row(&sql, params![resource.0], |_| Ok(())).optional()?.is_some() {
            let own = Condition::new(format!("t.{column} = ?"), [Value::Integer(resource.0)]);
            return start(database, By { now, caller: None }, &change, &own, None).map(Some);
        }
    }
    Ok(None)
}

/// Forgets a process instance that has ended; `None` if it is not there.
///
/// # Errors
/// It has not ended.
pub fn forget_instance(database: &Connection, instance: i64) -> Found<Option<()>> {
    let sql = "SELECT endDate IS NOT NULL FROM \"process-instances\" WHERE processInstanceKey = ?";
    match database.query_row(sql, params![instance], |row| row.get(0)).optional()? {
        Some(true) => Ok(Some(retention::forget(database, instance)?)),
        Some(false) => Err(Failure::Conflict(format!(
            "Process instance {instance} has not ended, so it cannot be deleted"
        ))),
        None => Ok(None),
    }
}

/// Forgets an evaluation of decisions; `None` if it is not there.
///
/// # Errors
/// The tables cannot be used.
pub fn forget_decision(database: &Connection, evaluation: i64) -> Found<Option<()>> {
    Ok(retention::forget_decision(database, evaluation)?.then_some(()))
}

fn read(ApiRequest { body, .. }: &ApiRequest) -> Result<Request, Wrong> {
    let request: Request = serde_json::from_slice(if body.is_empty() { b"{}" } else { &body[..] })
        .map_err(|error| format!("the request cannot be read: {error}"))?;
    match request.operation_reference {
        Some(reference) if reference < 1 => {
            Err(format!("The value for operationReference is '{reference}' but must be > 0."))
        }
        _ => Ok(request),
    }
}

fn filtered(
    database: &Connection,
    question: &ApiRequest,
    change: Change,
    request: Request,
    table: &Table,
) -> Found<Json> {
    let mut filter = request.filter.unwrap_or_default();
    if filter.is_empty() {
        // Nobody means everything by saying nothing.
        return Err("No filter provided.".to_owned().into());
    }
    filter.retain(|name, _| !change.decides().contains(&name.as_str()));
    let wanted = condition(table, &filter)?;
    Ok(start(database, By::of(question), &change, &wanted, request.operation_reference)?.shown())
}

/// When a batch operation begins, and by whom.
struct By<'a> {
    now: Millis,
    caller: Option<&'a str>,
}

impl<'a> By<'a> {
    fn of(question: &'a ApiRequest) -> Self {
        Self { now: question.now, caller: question.caller.as_deref() }
    }
}

fn start(
    database: &Connection,
    By { now, caller }: By<'_>,
    change: &Change,
    wanted: &Condition,
    reference: Option<i64>,
) -> rusqlite::Result<Begun> {
    let transaction = database.unchecked_transaction()?;
    let key = keys::next(&transaction)?;
    let sql = format!(
        "INSERT INTO \"batch-operation-items\" (place, batchOperationKey, operationType, state, itemKey, \
         processInstanceKey, rootProcessInstanceKey) SELECT ?1 || '-' || item, ?1, ?2, 'ACTIVE', item, \
         instance, root FROM (SELECT {} AND ({}))",
        change.items(),
        wanted.sql
    );
    let own = [Value::Integer(key.0), Value::Text(change.name().to_owned())];
    let total = transaction
        .prepare_cached(&sql)?
        .execute(params_from_iter(own.iter().chain(&wanted.values)))?;
    let plan = serde_json::to_string(change)
        .map_err(|error| rusqlite::Error::ToSqlConversionFailure(Box::new(error)))?;
    let insert = "INSERT INTO \"batch-operations\" (batchOperationKey, state, batchOperationType, startDate, \
        operationsTotalCount, errors, change, operationReference, actorId) VALUES (?, 'ACTIVE', ?, ?, ?, '[]', ?, ?, ?)";
    transaction.prepare_cached(insert)?.execute(params![
        key.0,
        change.name(),
        now.0,
        total as i64,
        plan,
        reference,
        caller
    ])?;
    end_done(&transaction, now)?;
    transaction.commit()?;
    Ok(Begun { key, kind: change.name() })
}
