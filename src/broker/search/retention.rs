//! What is forgotten, so that what can be searched stays small: the oldest of what has ended.

use rusqlite::{Connection, OptionalExtension as _, params};

use super::tables::{ALL, BESIDES, of_instances};

type Written = rusqlite::Result<()>;

/// What goes with an element instance, and the column that names it; the elements themselves come last.
const OF_ELEMENTS: [(&str, &str); 9] = [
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

/// Forgets everything.
pub fn clear(database: &Connection) -> Written {
    let names = ALL.into_iter().map(|table| table.name).chain(BESIDES.map(|(name, _)| name));
    let all: String = names.map(|name| format!("DELETE FROM \"{name}\"; ")).collect();
    database.execute_batch(&format!("BEGIN; {all} COMMIT;"))
}

/// Forgets all but the newest finished process instances, with everything that belongs to them.
pub fn forget_finished(database: &Connection, kept: usize) -> Written {
    let old = "SELECT processInstanceKey FROM \"process-instances\" WHERE endDate IS NOT NULL \
        ORDER BY endDate DESC, processInstanceKey DESC LIMIT -1 OFFSET ?";
    let mut select = database.prepare_cached(old)?;
    let keys = select.query_map(params![kept as i64], |row| row.get::<_, i64>(0))?;
    for key in keys.collect::<rusqlite::Result<Vec<_>>>()? {
        forget(database, key)?;
    }
    Ok(())
}

/// How many bytes the tables take.
pub fn takes(database: &Connection) -> rusqlite::Result<usize> {
    let pragma = |sql| database.prepare_cached(sql)?.query_row([], |row| row.get::<_, i64>(0));
    let pages = pragma("PRAGMA page_count")? - pragma("PRAGMA freelist_count")?;
    Ok(usize::try_from(pages * pragma("PRAGMA page_size")?).unwrap_or_default())
}

/// Forgets the older half of the finished process instances, again and again, until the tables take no more than
/// this many bytes or there are none.
pub fn make_room(database: &Connection, bytes: usize) -> Written {
    while takes(database)? > bytes {
        let sql = "SELECT count(*) FROM \"process-instances\" WHERE endDate IS NOT NULL";
        let finished: i64 = database.prepare_cached(sql)?.query_row([], |row| row.get(0))?;
        if finished == 0 {
            break;
        }
        forget_finished(database, (finished / 2).unsigned_abs() as usize)?;
    }
    Ok(())
}

/// Forgets the oldest ended elements of process instances that have more than this many: a loop may never end.
pub fn forget_elements(database: &Connection, kept: usize) -> Written {
    let large = "SELECT processInstanceKey FROM \"element-instances\" GROUP BY processInstanceKey \
        HAVING count(*) > ?";
    let mut select = database.prepare_cached(large)?;
    let instances = select.query_map(params![kept as i64], |row| row.get::<_, i64>(0))?;
    let oldest = "SELECT elementInstanceKey FROM \"element-instances\" WHERE processInstanceKey = ? \
        ORDER BY elementInstanceKey DESC LIMIT 1 OFFSET ?";
    for instance in instances.collect::<rusqlite::Result<Vec<_>>>()? {
        let mut oldest = database.prepare_cached(oldest)?;
        let found = oldest.query_row(params![instance, kept as i64], |row| row.get::<_, i64>(0));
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

/// Forgets a process instance, with everything that belongs to it.
pub fn forget(database: &Connection, process_instance: i64) -> Written {
    for name in of_instances() {
        // Not from what somebody sees, which may be a view.
        let sql = format!("DELETE FROM main.\"{name}\" WHERE processInstanceKey = ?");
        database.prepare_cached(&sql)?.execute(params![process_instance])?;
    }
    Ok(())
}

/// Forgets an evaluation of decisions; says whether it was there.
pub fn forget_decision(database: &Connection, evaluation: i64) -> rusqlite::Result<bool> {
    let sql = "DELETE FROM main.\"decision-instances\" WHERE decisionEvaluationKey IN (\
        SELECT decisionEvaluationKey FROM \"decision-instances\" WHERE decisionEvaluationKey = ?)";
    Ok(database.prepare_cached(sql)?.execute(params![evaluation])? > 0)
}
