//! The progress of batch operations: pending items and their outcomes.
//!
//! It reads their working copy (see `mirror`), and returns the entries to write.
//! `commands::batches` applies the changes that are commands. A deletion from the history is
//! written with its outcome.

use std::collections::BTreeMap;

use rusqlite::types::Type;
use rusqlite::{Connection, Row, params};
use serde::de::DeserializeOwned;

use super::change::Change;
use super::tables::{BATCH_OPERATION_ITEMS as ITEMS, BATCH_OPERATIONS as OPERATIONS};
use super::{mirror, retention};
use crate::partition::entry::{Entry, Fields, fields};
use crate::unavailable::Unavailable;
use beegate_model::{BrokerCaller, Key, Millis};

/// A pending item of a batch operation.
#[derive(Clone, Debug, PartialEq)]
pub struct Item {
    /// Its id among the items of all batch operations.
    pub id: String,
    /// The key of its batch operation.
    pub batch: Key,
    /// The key of the process instance, incident or job.
    pub key: Key,
    /// The change to apply.
    pub change: Change,
    /// The client's operation reference.
    pub reference: Option<i64>,
    /// The caller that started the operation, if its permissions are enforced.
    pub creator: Option<BrokerCaller>,
    /// The incident's job, if it has no retries left.
    pub exhausted_job: Option<Key>,
}

/// The outcome of an item.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// It was changed.
    Changed,
    /// It no longer existed.
    Gone,
    /// The change failed.
    Failed(String),
}

/// Up to `limit` pending items.
pub fn pending(database: &Connection, limit: usize) -> rusqlite::Result<Vec<Item>> {
    let sql = "SELECT i.place, i.itemKey, o.change, o.operationReference, (SELECT j.jobKey FROM incidents n \
        JOIN jobs j ON j.jobKey = n.jobKey WHERE n.incidentKey = i.itemKey AND j.retries < 1), o.creator, \
        o.batchOperationKey \
        FROM \"batch-operations\" o CROSS JOIN \"batch-operation-items\" i \
        ON i.batchOperationKey = o.batchOperationKey WHERE o.state = 'ACTIVE' AND i.state = 'ACTIVE' LIMIT ?";
    let mut select = database.prepare_cached(sql)?;
    let found = select.query_map(params![limit as i64], |row| {
        Ok(Item {
            id: row.get(0)?,
            batch: Key(row.get(6)?),
            key: Key(row.get(1)?),
            change: parse(row, 2)?,
            creator: parse(row, 5)?,
            reference: row.get(3)?,
            exhausted_job: row.get::<_, Option<i64>>(4)?.map(Key),
        })
    })?;
    found.collect()
}

/// Reads a column that holds JSON.
fn parse<T: DeserializeOwned>(row: &Row<'_>, index: usize) -> rusqlite::Result<T> {
    serde_json::from_str(row.get_ref(index)?.as_str_or_null()?.unwrap_or("null")).map_err(|error| {
        rusqlite::Error::FromSqlConversionFailure(index, Type::Text, Box::new(error))
    })
}

/// The entries that store the outcomes of items, and complete the operations that have no others.
pub fn finish(
    database: &Connection,
    now: Millis,
    outcomes: Vec<(String, Outcome)>,
) -> rusqlite::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    let mut finished = BTreeMap::<i64, i64>::new();
    for (id, mut outcome) in outcomes {
        // A purge may have deleted it.
        let Some(item) = mirror::read(database, &ITEMS, "place = ?", [id])?.pop() else { continue };
        let number = |name: &str| item[name].as_i64().unwrap_or_default();
        let is_pending = item["state"] == "ACTIVE";
        if let Some(deletion) = mirror::deletion_of(&item) {
            if !is_pending {
                continue;
            }
            let key = number("itemKey");
            let is_decision = item["operationType"] == "DELETE_DECISION_INSTANCE";
            if is_decision && !retention::has_decision(database, key)? {
                outcome = Outcome::Gone;
            }
            if !is_decision && is_running(database, key)? {
                outcome = Outcome::Failed(still_active(key));
            } else {
                entries.push(deletion);
            }
        }
        *finished.entry(number("batchOperationKey")).or_default() += i64::from(is_pending);
        entries.push(match outcome {
            Outcome::Changed => end_item(item, now, "COMPLETED", None),
            Outcome::Gone => end_item(item, now, "SKIPPED", None),
            Outcome::Failed(message) => end_item(item, now, "FAILED", Some(message)),
        });
    }
    for (key, count) in finished {
        if !has_more_pending(database, key, count)? {
            let active = "batchOperationKey = ? AND state = 'ACTIVE'";
            let active = mirror::read(database, &OPERATIONS, active, [key])?.pop();
            entries.extend(active.map(|it| with_state(it, "COMPLETED", Some(now))));
        }
    }
    Ok(entries)
}

fn is_running(database: &Connection, instance: i64) -> rusqlite::Result<bool> {
    let sql =
        "SELECT 1 FROM \"process-instances\" WHERE processInstanceKey = ? AND endDate IS NULL";
    database.prepare_cached(sql)?.exists([instance])
}

/// The reason why an instance that has not ended is not deleted.
pub fn still_active(instance: i64) -> String {
    format!(
        "Expected to delete history for process instance with key '{instance}', but it is still active."
    )
}

/// Whether an operation has more than `count` pending items.
fn has_more_pending(database: &Connection, key: i64, count: i64) -> rusqlite::Result<bool> {
    let sql = "SELECT 1 FROM \"batch-operation-items\" WHERE batchOperationKey = ? AND \
        state = 'ACTIVE' LIMIT 1 OFFSET ?";
    database.prepare_cached(sql)?.exists([key, count])
}

fn end_item(mut item: Fields, now: Millis, state: &str, message: Option<String>) -> Entry {
    item.extend(fields([
        ("state", state.into()),
        ("processedDate", now.0.into()),
        ("errorMessage", message.into()),
    ]));
    mirror::entry(&ITEMS, item)
}

fn with_state(mut operation: Fields, state: &str, end: Option<Millis>) -> Entry {
    operation.extend(fields([("state", state.into()), ("endDate", end.map(|at| at.0).into())]));
    mirror::entry(&OPERATIONS, operation)
}

/// An action on an unfinished batch operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchAction {
    /// End it immediately.
    Cancel,
    /// Pause it.
    Suspend,
    /// Continue it.
    Resume,
}

/// The reason why an action was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActionError {
    /// The batch operation does not exist.
    NotFound,
    /// Its state does not allow the action.
    InvalidState(String),
    /// Batch operations cannot be read or written, for this reason.
    Unavailable(Unavailable),
}

/// The entries that apply an action to a batch operation.
pub fn apply_action(
    database: &Connection,
    now: Millis,
    key: Key,
    action: BatchAction,
) -> rusqlite::Result<Result<Vec<Entry>, ActionError>> {
    let found = mirror::read(database, &OPERATIONS, "batchOperationKey = ?", [key.0])?.pop();
    let Some(operation) = found else { return Ok(Err(ActionError::NotFound)) };
    let (becomes, ends) = match (action, operation["state"].as_str().unwrap_or_default()) {
        (BatchAction::Cancel, "ACTIVE" | "SUSPENDED") => ("CANCELED", Some(now)),
        (BatchAction::Suspend, "ACTIVE") => ("SUSPENDED", None),
        (BatchAction::Resume, "SUSPENDED") => match has_more_pending(database, key.0, 0)? {
            true => ("ACTIVE", None),
            false => ("COMPLETED", Some(now)),
        },
        (_, state @ ("ACTIVE" | "SUSPENDED")) => {
            return Ok(Err(ActionError::InvalidState(state.to_owned())));
        }
        // Camunda's engine deletes an operation when it ends.
        _ => return Ok(Err(ActionError::NotFound)),
    };
    let mut entries = vec![with_state(operation, becomes, ends)];
    if action == BatchAction::Cancel {
        let pending = "batchOperationKey = ? AND state = 'ACTIVE'";
        let pending = mirror::read(database, &ITEMS, pending, [key.0])?;
        entries.extend(pending.into_iter().map(|item| end_item(item, now, "CANCELED", None)));
    }
    Ok(Ok(entries))
}

/// The entries that delete the finished batch operations whose successors have more than `retained`
/// items in total.
pub fn prune_old(database: &Connection, retained: usize) -> rusqlite::Result<Vec<Entry>> {
    let old = "SELECT batchOperationKey FROM (SELECT batchOperationKey, state, \
        sum(operationsTotalCount + 1) OVER (ORDER BY batchOperationKey DESC) - operationsTotalCount - 1 AS later \
        FROM \"batch-operations\") WHERE later > ? AND state NOT IN ('ACTIVE', 'SUSPENDED')";
    let mut select = database.prepare_cached(old)?;
    let keys = select.query_map(params![retained as i64], |row| row.get::<_, i64>(0))?;
    let items = "SELECT place FROM \"batch-operation-items\" WHERE batchOperationKey = ?";
    let mut items = database.prepare_cached(items)?;
    let mut entries = Vec::new();
    for key in keys {
        let key = key?;
        entries.push(Entry::delete(OPERATIONS.name, key));
        for id in items.query_map([key], |row| row.get::<_, String>(0))? {
            entries.push(Entry::delete(ITEMS.name, id?));
        }
    }
    Ok(entries)
}
