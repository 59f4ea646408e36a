//! Batch operations on their way: which items wait, and what became of the others.
//!
//! `broker::batches` makes the changes that are commands. What is only here is forgotten here.

use rusqlite::types::Type;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::change::Change;
use super::retention;
use beegate_model::{Key, Millis};

/// A change to make.
#[derive(Clone, Debug, PartialEq)]
pub struct Item {
    /// Which item of all batch operations it is.
    pub place: String,
    /// The process instance or incident.
    pub key: Key,
    /// What is done with it.
    pub change: Change,
    /// The reference that who wants it gave.
    pub reference: Option<i64>,
    /// The job without retries that the incident is about.
    pub tired_job: Option<Key>,
}

/// What became of an item.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// It is changed.
    Changed,
    /// It was not there any more.
    Gone,
    /// It could not be changed.
    Failed(String),
}

/// The next changes, at most this many, that somebody else has to make; `None` when nothing is to be done.
///
/// # Errors
/// The tables cannot be used.
pub fn next(
    database: &Connection,
    now: Millis,
    most: usize,
) -> rusqlite::Result<Option<Vec<Item>>> {
    let sql = "SELECT i.place, i.itemKey, o.change, o.operationReference, (SELECT j.jobKey FROM incidents n \
        JOIN jobs j ON j.jobKey = n.jobKey WHERE n.incidentKey = i.itemKey AND j.retries < 1) \
        FROM \"batch-operations\" o CROSS JOIN \"batch-operation-items\" i \
        ON i.batchOperationKey = o.batchOperationKey WHERE o.state = 'ACTIVE' AND i.state = 'ACTIVE' LIMIT ?";
    let mut select = database.prepare_cached(sql)?;
    let found = select.query_map(params![most as i64], |row| {
        let change: String = row.get(2)?;
        Ok(Item {
            place: row.get(0)?,
            key: Key(row.get(1)?),
            change: serde_json::from_str(&change).map_err(|error| {
                rusqlite::Error::FromSqlConversionFailure(2, Type::Text, Box::new(error))
            })?,
            reference: row.get(3)?,
            tired_job: row.get::<_, Option<i64>>(4)?.map(Key),
        })
    })?;
    let found = found.collect::<rusqlite::Result<Vec<_>>>()?;
    if found.is_empty() {
        return Ok(None);
    }
    let (mut others, mut forgotten) = (Vec::new(), Vec::new());
    let transaction = database.unchecked_transaction()?;
    for item in found {
        let gone = match item.change {
            Change::ForgetInstance => {
                retention::forget(&transaction, item.key.0)?;
                false
            }
            Change::ForgetDecision => !retention::forget_decision(&transaction, item.key.0)?,
            _ => {
                others.push(item);
                continue;
            }
        };
        forgotten.push((item.place, if gone { Outcome::Gone } else { Outcome::Changed }));
    }
    if !forgotten.is_empty() {
        note(&transaction, now, &forgotten)?;
    }
    transaction.commit()?;
    Ok(Some(others))
}

/// Notes what became of items.
///
/// # Errors
/// The tables cannot be used.
pub fn done(
    database: &Connection,
    now: Millis,
    outcomes: &[(String, Outcome)],
) -> rusqlite::Result<()> {
    let transaction = database.unchecked_transaction()?;
    note(&transaction, now, outcomes)?;
    transaction.commit()
}

fn note(
    database: &Connection,
    now: Millis,
    outcomes: &[(String, Outcome)],
) -> rusqlite::Result<()> {
    let sql = "UPDATE \"batch-operation-items\" SET state = ?, processedDate = ?, errorMessage = ? \
        WHERE place = ?";
    for (place, outcome) in outcomes {
        let (state, message) = match outcome {
            Outcome::Changed => ("COMPLETED", None),
            Outcome::Gone => ("SKIPPED", None),
            Outcome::Failed(message) => ("FAILED", Some(message)),
        };
        database.prepare_cached(sql)?.execute(params![state, now.0, message, place])?;
    }
    end_done(database, now)
}

/// Batch operations without any item that waits are over.
///
/// # Errors
/// The tables cannot be used.
pub fn end_done(database: &Connection, now: Millis) -> rusqlite::Result<()> {
    let sql = "UPDATE \"batch-operations\" SET state = 'COMPLETED', endDate = ? WHERE state = 'ACTIVE' \
        AND NOT EXISTS (SELECT 1 FROM \"batch-operation-items\" i WHERE i.state = 'ACTIVE' AND \
        i.batchOperationKey = \"batch-operations\".batchOperationKey)";
    database.prepare_cached(sql)?.execute(params![now.0]).map(drop)
}

/// What can be wanted of a batch operation that is not over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchAction {
    /// It ends at once.
    Cancel,
    /// It pauses.
    Suspend,
    /// It goes on.
    Resume,
}

/// Why a wish is not fulfilled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// There is no such batch operation.
    Unknown,
    /// Its state does not allow it.
    Now(String),
}

/// Fulfils a wish.
///
/// # Errors
/// The tables cannot be used.
pub fn steer(
    database: &Connection,
    now: Millis,
    key: Key,
    action: BatchAction,
) -> rusqlite::Result<Result<(), Refused>> {
    let transaction = database.unchecked_transaction()?;
    let sql = "SELECT state FROM \"batch-operations\" WHERE batchOperationKey = ?";
    let state = transaction.query_row(sql, params![key.0], |row| row.get::<_, String>(0));
    let Some(state) = state.optional()? else { return Ok(Err(Refused::Unknown)) };
    let (becomes, ends) = match (action, &*state) {
        (BatchAction::Cancel, "ACTIVE" | "SUSPENDED") => ("CANCELED", Some(now.0)),
        (BatchAction::Suspend, "ACTIVE") => ("SUSPENDED", None),
        (BatchAction::Resume, "SUSPENDED") => ("ACTIVE", None),
        _ => return Ok(Err(Refused::Now(state))),
    };
    let sql = "UPDATE \"batch-operations\" SET state = ?, endDate = ? WHERE batchOperationKey = ?";
    transaction.execute(sql, params![becomes, ends, key.0])?;
    if action == BatchAction::Cancel {
        let sql = "UPDATE \"batch-operation-items\" SET state = 'CANCELED', processedDate = ? \
            WHERE batchOperationKey = ? AND state = 'ACTIVE'";
        transaction.execute(sql, params![now.0, key.0])?;
    }
    end_done(&transaction, now)?;
    transaction.commit()?;
    Ok(Ok(()))
}

/// Forgets the oldest batch operations that are over, once later ones have more than this many items.
pub fn forget_old(database: &Connection, kept: usize) -> rusqlite::Result<()> {
    let old = "SELECT batchOperationKey FROM (SELECT batchOperationKey, state, \
        sum(operationsTotalCount + 1) OVER (ORDER BY batchOperationKey DESC) - operationsTotalCount - 1 AS later \
        FROM \"batch-operations\") WHERE later > ? AND state NOT IN ('ACTIVE', 'SUSPENDED')";
    let mut select = database.prepare_cached(old)?;
    let keys = select.query_map(params![kept as i64], |row| row.get::<_, i64>(0))?;
    for key in keys.collect::<rusqlite::Result<Vec<_>>>()? {
        for table in ["batch-operation-items", "batch-operations"] {
            let sql = format!("DELETE FROM \"{table}\" WHERE batchOperationKey = ?");
            database.prepare_cached(&sql)?.execute(params![key])?;
        }
    }
    Ok(())
}
