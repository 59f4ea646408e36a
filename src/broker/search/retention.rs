//! Retention: prunes the oldest finished data to bound the size of the search database.

use rusqlite::{Connection, OptionalExtension as _, Row, params};

use super::tables::{ALL, AUXILIARY, of_instances};
use beegate_engine::{Change, Record};
use beegate_model::Key;

type Written = rusqlite::Result<()>;

/// The tables with rows of an element instance, each with its key column. The elements come last.
const OF_ELEMENTS: [(&str, &str); 13] = [
    ("agent-history", "elementInstanceKey"),
    ("gateway-evaluations", "elementInstanceKey"),
    ("null-results", "elementInstanceKey"),
    ("earlier-values", "scopeKey"),
    ("jobs", "elementInstanceKey"),
    ("incidents", "elementInstanceKey"),
    ("user-tasks", "elementInstanceKey"),
    ("message-subscriptions", "elementInstanceKey"),
    ("correlated-message-subscriptions", "elementInstanceKey"),
    ("decision-instances", "elementInstanceKey"),
    ("waits", "elementInstanceKey"),
    ("variables", "scopeKey"),
    ("element-instances", "elementInstanceKey"),
];

/// Deletes all data, and the positions of the partitions.
pub fn clear(database: &Connection) -> Written {
    let names = ALL.into_iter().map(|table| table.name).chain(AUXILIARY.map(|(name, _)| name));
    let names = names.chain(["partitions", "told"]);
    let all: String = names.map(|name| format!("DELETE FROM main.\"{name}\"; ")).collect();
    database.execute_batch(&all)
}

/// Gives the next number to the process instance that a record ends, if it ends one. Dates do not
/// give the order of ending, because the clock can stop or move back.
pub fn number_end(database: &Connection, record: &Record) -> Written {
    let Change::ElementEnded { element_ref, .. } = &record.change else { return Ok(()) };
    if element_ref.scope.is_some() {
        return Ok(());
    }
    let sql = "UPDATE \"process-instances\" SET endOrder = 1 + coalesce((SELECT max(endOrder) \
        FROM \"process-instances\" WHERE endDate IS NOT NULL), 0) \
        WHERE processInstanceKey = ? AND endOrder IS NULL";
    database.prepare_cached(sql)?.execute([element_ref.key.0]).map(drop)
}

/// Deletes all finished process instances but the `retained` that ended last, with their related
/// rows. Those that an earlier release has indexed have no number, and go first.
pub fn prune_finished(database: &Connection, retained: usize) -> Written {
    let old = "SELECT processInstanceKey FROM \"process-instances\" WHERE endDate IS NOT NULL \
        ORDER BY endOrder DESC, endDate DESC, processInstanceKey DESC LIMIT -1 OFFSET ?";
    let mut select = database.prepare_cached(old)?;
    let keys = select.query_map(params![retained as i64], |row| row.get::<_, i64>(0))?;
    delete_instances(database, &keys.collect::<rusqlite::Result<Vec<_>>>()?)
}

/// The size of the tables in bytes.
pub fn size_in_bytes(database: &Connection) -> rusqlite::Result<usize> {
    let pragma = |sql| database.prepare_cached(sql)?.query_row([], |row| row.get::<_, i64>(0));
    let pages = pragma("PRAGMA page_count")? - pragma("PRAGMA freelist_count")?;
    Ok(usize::try_from(pages * pragma("PRAGMA page_size")?).unwrap_or_default())
}

/// Deletes all but the newest `retained` decision instances that clients evaluated.
pub fn prune_evaluations(database: &Connection, retained: usize) -> Written {
    let sql = "DELETE FROM \"decision-instances\" WHERE processInstanceKey = -1 AND \
        decisionEvaluationKey IN (SELECT decisionEvaluationKey FROM \"decision-instances\" \
        WHERE processInstanceKey = -1 ORDER BY rowid DESC LIMIT -1 OFFSET ?)";
    database.prepare_cached(sql)?.execute([retained as i64]).map(drop)
}

/// Deletes all but the newest `retained` failures of jobs, since a job may fail without end.
pub fn prune_failures(database: &Connection, retained: usize) -> Written {
    let sql = "DELETE FROM \"job-failures\" WHERE rowid IN (SELECT rowid \
        FROM \"job-failures\" ORDER BY rowid DESC LIMIT -1 OFFSET ?)";
    database.prepare_cached(sql)?.execute([retained as i64]).map(drop)
}

/// Repeatedly deletes the older half of the history, until the tables fit into `bytes` or none is
/// left. Finished instances, evaluations of clients and failures of jobs go in the order of time.
pub fn prune_to_size(database: &Connection, bytes: usize) -> Written {
    const HISTORY: &str = "WITH history (date, kind) AS MATERIALIZED (\
        SELECT date, 0 FROM \"job-failures\" UNION ALL \
        SELECT evaluationDate, 1 FROM \"decision-instances\" WHERE processInstanceKey = -1 \
        UNION ALL SELECT endDate, 2 FROM \"process-instances\" WHERE endDate IS NOT NULL) \
        SELECT (SELECT count(*) FROM history), count(*) FILTER (WHERE kind = 0), \
        count(*) FILTER (WHERE kind = 1), count(*) FILTER (WHERE kind = 2) FROM (SELECT kind \
        FROM history ORDER BY date DESC, kind DESC LIMIT (SELECT count(*) / 2 FROM history))";
    while size_in_bytes(database)? > bytes {
        let count = |row: &Row<'_>, at| row.get(at).map(|count: u32| count as usize);
        let [all, failures, evaluations, instances] =
            database.prepare_cached(HISTORY)?.query_row([], |row| {
                Ok([count(row, 0)?, count(row, 1)?, count(row, 2)?, count(row, 3)?])
            })?;
        if all == 0 {
            break;
        }
        prune_failures(database, failures)?;
        prune_evaluations(database, evaluations)?;
        prune_finished(database, instances)?;
    }
    Ok(())
}

/// Deletes the oldest ended elements of those `instances` that have more than `retained` elements,
/// since a loop may never end.
pub fn prune_elements(database: &Connection, instances: &[Key], retained: usize) -> Written {
    let oldest = "SELECT elementInstanceKey FROM \"element-instances\" WHERE processInstanceKey = ? \
        ORDER BY elementInstanceKey DESC LIMIT 1 OFFSET ?";
    for &Key(instance) in instances {
        let mut oldest = database.prepare_cached(oldest)?;
        let found =
            oldest.query_row(params![instance, retained as i64], |row| row.get::<_, i64>(0));
        let Some(last) = found.optional()? else { continue };
        for (name, column) in OF_ELEMENTS {
            let sql = format!(
                "DELETE FROM \"{name}\" WHERE processInstanceKey = ?1 AND {column} IN (\
                 SELECT elementInstanceKey FROM \"element-instances\" WHERE processInstanceKey = ?1 \
                 AND elementInstanceKey <= ?2 AND endDate IS NOT NULL)"
            );
            database.prepare_cached(&sql)?.execute(params![instance, last])?;
        }
        let failures = "DELETE FROM \"job-failures\" WHERE processInstanceKey = ?1 AND jobKey NOT IN \
            (SELECT jobKey FROM jobs WHERE processInstanceKey = ?1)";
        database.prepare_cached(failures)?.execute(params![instance])?;
    }
    Ok(())
}

/// Deletes process instances with their related rows.
pub fn delete_instances(database: &Connection, keys: &[i64]) -> Written {
    let keys = serde_json::Value::from(keys).to_string();
    of_instances()
        .try_for_each(|table| database.prepare_cached(&deletion(table))?.execute([&keys]).map(drop))
}

/// The SQL that deletes the rows of the process instances in a JSON list.
pub fn deletion(table: &str) -> String {
    format!("DELETE FROM \"{table}\" WHERE processInstanceKey IN (SELECT value FROM json_each(?))")
}

/// The condition that a decision instance belongs to the evaluation `?1`. Their keys start with
/// the evaluation's and a hyphen, which a full stop follows in ASCII.
const OF_EVALUATION: &str =
    "decisionEvaluationInstanceKey > ?1 || '-' AND decisionEvaluationInstanceKey < ?1 || '.'";

/// Deletes a decision evaluation.
pub fn delete_decision(database: &Connection, evaluation: i64) -> Written {
    let sql = format!("DELETE FROM \"decision-instances\" WHERE {OF_EVALUATION}");
    database.prepare_cached(&sql)?.execute(params![evaluation]).map(drop)
}

/// Whether a decision evaluation exists.
pub fn has_decision(database: &Connection, evaluation: i64) -> rusqlite::Result<bool> {
    let sql = format!("SELECT 1 FROM \"decision-instances\" WHERE {OF_EVALUATION}");
    database.prepare_cached(&sql)?.exists(params![evaluation])
}
