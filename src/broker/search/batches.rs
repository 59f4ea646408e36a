//! Selection of the items of batch operations, which apply one change to all that match a filter.
//!
//! The items are selected once, here. `execution` stores them, and `progress` tracks their outcomes.

use std::collections::BTreeSet;

use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, params_from_iter};
use serde_json::{Value as Json, json};

use super::change::Change;
use super::columns::Table;
use super::mirror;
use super::query::Condition;
use super::tables::{
    BATCH_OPERATION_ITEMS, BATCH_OPERATIONS, DECISION_INSTANCES, JOBS, PROCESS_INSTANCES,
};
use crate::partition::entry::{Entry, Fields, fields};
use beegate_engine::{Access, Permission};
use beegate_model::{BrokerCaller, Key, Millis, Tenants};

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

    /// The table that its filter applies to.
    pub const fn table(&self) -> &'static Table {
        match self {
            Self::UpdateJob(_) => &JOBS,
            Self::DeleteDecision => &DECISION_INSTANCES,
            _ => &PROCESS_INSTANCES,
        }
    }

    /// The states of the running process instances that it can change, if it changes those.
    pub const fn instance_states(&self) -> Option<&'static [&'static str]> {
        match self {
            Self::Cancel => Some(&["ACTIVE", "SUSPENDED"]),
            Self::Suspend | Self::Resolve | Self::Migrate(_) | Self::Move(_) => Some(&["ACTIVE"]),
            Self::Resume => Some(&["SUSPENDED"]),
            Self::UpdateJob(_) | Self::DeleteInstance | Self::DeleteDecision => None,
        }
    }

    /// The SQL that selects eligible items: the key of each, its process instance, its root
    /// instance and its tenant.
    fn items(&self) -> String {
        const OF_INSTANCE: &str = "t.processInstanceKey, t.rootProcessInstanceKey, t.tenantId \
            FROM \"process-instances\" t";
        let states = self.instance_states().unwrap_or_default().join("', '");
        match self {
            Self::Cancel => format!(
                "t.processInstanceKey, {OF_INSTANCE} WHERE t.state IN ('{states}') AND \
                 t.parentProcessInstanceKey IS NULL"
            ),
            Self::Suspend | Self::Resume | Self::Migrate(_) | Self::Move(_) => {
                format!("t.processInstanceKey, {OF_INSTANCE} WHERE t.state IN ('{states}')")
            }
            Self::Resolve => format!(
                "n.incidentKey, {OF_INSTANCE} JOIN incidents n ON \
                 n.processInstanceKey = t.processInstanceKey WHERE n.state = 'ACTIVE' AND \
                 t.state IN ('{states}')"
            ),
            Self::DeleteInstance => {
                format!("t.processInstanceKey, {OF_INSTANCE} WHERE 1")
            }
            Self::UpdateJob(_) => {
                "t.jobKey, t.processInstanceKey, (SELECT p.rootProcessInstanceKey \
                FROM \"process-instances\" p WHERE p.processInstanceKey = t.processInstanceKey), \
                t.tenantId FROM jobs t WHERE t.endTime IS NULL"
                    .to_owned()
            }
            Self::DeleteDecision => "DISTINCT t.decisionEvaluationKey, NULL, NULL, t.tenantId \
                FROM \"decision-instances\" t WHERE 1"
                .to_owned(),
        }
    }
}

/// A batch operation that has no key yet.
#[derive(Clone, Debug, PartialEq)]
pub struct NewBatch {
    /// The operation type in the API.
    pub kind: &'static str,
    operation: Fields,
    items: Vec<Fields>,
    /// The definition that is deleted together with the items.
    definition: Option<Key>,
}

impl NewBatch {
    /// The entries of the operation and its items.
    pub fn into_entries(self, key: Key) -> Vec<Entry> {
        let with_key = |mut fields: Fields| {
            fields.insert(BATCH_OPERATIONS.key.to_owned(), key.0.into());
            fields
        };
        let items = self.items.into_iter().map(|item| {
            let id = format!("{key}-{}", item["itemKey"]);
            Entry::put(BATCH_OPERATION_ITEMS.name, id, with_key(item))
        });
        let operation = Entry::put(BATCH_OPERATIONS.name, key, with_key(self.operation));
        let definition = self.definition.map(|definition| mirror::delete_definition(definition.0));
        items.chain([operation]).chain(definition).collect()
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

/// Selects the finished instances of a deleted process or decision graph. The definition goes with
/// them, unless it still runs. `None` for another resource, or if the caller may not delete it.
pub fn delete_history(
    database: &Connection,
    now: Millis,
    resource: Key,
    caller: &Access,
) -> rusqlite::Result<Option<NewBatch>> {
    let collections = [
        ("process-definitions", "processDefinition", "DELETE_PROCESS", Change::DeleteInstance),
        ("decision-requirements", "decisionRequirements", "DELETE_DRD", Change::DeleteDecision),
    ];
    for (name, prefix, action, change) in collections {
        let sql = format!("SELECT tenantId, {prefix}Id FROM \"{name}\" WHERE {prefix}Key = ?");
        let row = database.query_row(&sql, [resource.0], |row| Ok((row.get(0)?, row.get(1)?)));
        let is_permitted = |(tenant, id): &(String, String)| {
            caller.tenants.contains(tenant)
                && caller.allows(Permission::new("RESOURCE", action), id)
        };
        let Some((tenant, _)) = row.optional()?.filter(is_permitted) else { continue };
        let ended =
            if change == Change::DeleteInstance { " AND t.endDate IS NOT NULL" } else { "" };
        let own = Condition::new(format!("t.{prefix}Key = ?{ended}"), [Value::Integer(resource.0)]);
        let access = Access::of(Tenants::of(vec![tenant]));
        let mut batch = select(database, now, &access, &change, &own, None)?;
        let running = "SELECT 1 FROM \"process-instances\" WHERE processDefinitionKey = ? AND endDate IS NULL";
        if !database.prepare_cached(running)?.exists([resource.0])? {
            batch.definition = Some(resource);
        }
        return Ok(Some(batch));
    }
    Ok(None)
}

/// Selects the eligible items that meet a condition, for a batch operation that a caller starts.
pub fn select(
    database: &Connection,
    now: Millis,
    access: &Access,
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
        ("actorId", access.name.as_deref().into()),
        ("tenantIds", json!(Some(tenants).filter(|all| !all.is_empty()))),
        ("creator", json!(creator)),
    ]);
    Ok(NewBatch { kind, operation, items, definition: None })
}
