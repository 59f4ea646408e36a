//! The progress of batch operations: pending items and their outcomes.
//!
//! `commands::batches` applies the changes that are commands. Deletions from the history are
//! executed here.

use rusqlite::types::Type;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::change::Change;
use super::retention;
use beegate_model::{Key, Millis};

/// A pending item of a batch operation.
#[derive(Clone, Debug, PartialEq)]
pub struct Item {
    /// Its id among the items of all batch operations.
    pub id: String,
    /// The key of the process instance, incident or job.
    pub key: Key,
    /// The change to apply.
    pub change: Change,
    /// The client's operation reference.
    pub reference: Option<i64>,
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

/// Takes up to `limit` pending items, executes the deletions and returns the rest; `None` if no
/// item is pending.
///
/// # Errors
/// A database error.
pub fn next(
    database: &Connection,
    now: Millis,
    limit: usize,
) -> rusqlite::Result<Option<Vec<Item>>> {
    let sql = "SELECT i.place, i.itemKey, o.change, o.operationReference, (SELECT j.jobKey FROM incidents n \
        JOIN jobs j ON j.jobKey = n.jobKey WHERE n.incidentKey = i.itemKey AND j.retries < 1) \
        FROM \"batch-operations\" o CROSS JOIN \"batch-operation-items\" i \
        ON i.batchOperationKey = o.batchOperationKey WHERE o.state = 'ACTIVE' AND i.state = 'ACTIVE' LIMIT ?";
    let mut select = database.prepare_cached(sql)?;
    let found = select.query_map(params![limit as i64], |row| {
        let change: String = row.get(2)?;
        Ok(Item {
            id: row.get(0)?,
            key: Key(row.get(1)?),
            change: serde_json::from_str(&change).map_err(|error| {
                rusqlite::Error::FromSqlConversionFailure(2, Type::Text, Box::new(error))
            })?,
            reference: row.get(3)?,
            exhausted_job: row.get::<_, Option<i64>>(4)?.map(Key),
        })
    })?;
    let found = found.collect::<rusqlite::Result<Vec<_>>>()?;
    if found.is_empty() {
        return Ok(None);
    }
    let (mut others, mut deleted) = (Vec::new(), Vec::new());
    let transaction = database.unchecked_transaction()?;
    for item in found {
        let gone = match item.change {
            Change::DeleteInstance => {
                retention::delete_instance(&transaction, item.key.0)?;
                false
            }
            Change::DeleteDecision => !retention::delete_decision(&transaction, item.key.0)?,
            _ => {
                others.push(item);
                continue;
            }
        };
        deleted.push((item.id, if gone { Outcome::Gone } else { Outcome::Changed }));
    }
    if !deleted.is_empty() {
        store(&transaction, now, &deleted)?;
    }
    transaction.commit()?;
    Ok(Some(others))
}

/// Stores the outcomes of items.
///
/// # Errors
/// A database error.
pub fn done(
    database: &Connection,
    now: Millis,
    outcomes: &[(String, Outcome)],
) -> rusqlite::Result<()> {
    let transaction = database.unchecked_transaction()?;
    store(&transaction, now, outcomes)?;
    transaction.commit()
}

fn store(
    database: &Connection,
    now: Millis,
    outcomes: &[(String, Outcome)],
) -> rusqlite::Result<()> {
    let sql = "UPDATE \"batch-operation-items\" SET state = ?, processedDate = ?, errorMessage = ? \
        WHERE place = ?";
    for (id, outcome) in outcomes {
        let (state, message) = match outcome {
            Outcome::Changed => ("COMPLETED", None),
            Outcome::Gone => ("SKIPPED", None),
            Outcome::Failed(message) => ("FAILED", Some(message)),
        };
        database.prepare_cached(sql)?.execute(params![state, now.0, message, id])?;
    }
    complete_finished(database, now)
}

/// Completes the batch operations without pending items.
///
/// # Errors
/// A database error.
pub fn complete_finished(database: &Connection, now: Millis) -> rusqlite::Result<()> {
    let sql = "UPDATE \"batch-operations\" SET state = 'COMPLETED', endDate = ? WHERE state = 'ACTIVE' \
        AND NOT EXISTS (SELECT 1 FROM \"batch-operation-items\" i WHERE i.state = 'ACTIVE' AND \
        i.batchOperationKey = \"batch-operations\".batchOperationKey)";
    database.prepare_cached(sql)?.execute(params![now.0]).map(drop)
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
}

/// Applies an action to a batch operation.
///
/// # Errors
/// A database error.
pub fn apply_action(
    database: &Connection,
    now: Millis,
    key: Key,
    action: BatchAction,
) -> rusqlite::Result<Result<(), ActionError>> {
    let transaction = database.unchecked_transaction()?;
    let sql = "SELECT state FROM \"batch-operations\" WHERE batchOperationKey = ?";
    let state = transaction.query_row(sql, params![key.0], |row| row.get::<_, String>(0));
    let Some(state) = state.optional()? else { return Ok(Err(ActionError::NotFound)) };
    let (becomes, ends) = match (action, &*state) {
        (BatchAction::Cancel, "ACTIVE" | "SUSPENDED") => ("CANCELED", Some(now.0)),
        (BatchAction::Suspend, "ACTIVE") => ("SUSPENDED", None),
        (BatchAction::Resume, "SUSPENDED") => ("ACTIVE", None),
        _ => return Ok(Err(ActionError::InvalidState(state))),
    };
    let sql = "UPDATE \"batch-operations\" SET state = ?, endDate = ? WHERE batchOperationKey = ?";
    transaction.execute(sql, params![becomes, ends, key.0])?;
    if action == BatchAction::Cancel {
        let sql = "UPDATE \"batch-operation-items\" SET state = 'CANCELED', processedDate = ? \
            WHERE batchOperationKey = ? AND state = 'ACTIVE'";
        transaction.execute(sql, params![now.0, key.0])?;
    }
    complete_finished(&transaction, now)?;
    transaction.commit()?;
    Ok(Ok(()))
}

/// Deletes the finished batch operations whose successors have more than `retained` items in total.
pub fn prune_old(database: &Connection, retained: usize) -> rusqlite::Result<()> {
    let old = "SELECT batchOperationKey FROM (SELECT batchOperationKey, state, \
        sum(operationsTotalCount + 1) OVER (ORDER BY batchOperationKey DESC) - operationsTotalCount - 1 AS later \
        FROM \"batch-operations\") WHERE later > ? AND state NOT IN ('ACTIVE', 'SUSPENDED')";
    let mut select = database.prepare_cached(old)?;
    let keys = select.query_map(params![retained as i64], |row| row.get::<_, i64>(0))?;
    for key in keys.collect::<rusqlite::Result<Vec<_>>>()? {
        for table in ["batch-operation-items", "batch-operations"] {
            let sql = format!("DELETE FROM \"{table}\" WHERE batchOperationKey = ?");
            database.prepare_cached(&sql)?.execute(params![key])?;
        }
    }
    Ok(())
}
