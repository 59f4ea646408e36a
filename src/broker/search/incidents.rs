//! Relates incidents to the sub-processes, call activities and callers that they block.

use rusqlite::Connection;

use beegate_engine::{Change, Record};

/// Whether the job `t` has an open incident.
pub const BLOCKS_JOB: &str = "EXISTS (SELECT 1 FROM incidents i \
    WHERE i.elementInstanceKey = t.elementInstanceKey AND i.jobKey = t.jobKey \
    AND i.state <> 'RESOLVED')";

/// Pairs each active incident with its element instance, and with all element and process instances
/// around that, across call activities. `processInstanceKey` is that of the incident.
pub const BLOCKED_SCOPES: (&str, &str) = (
    "blocked-scopes",
    "CREATE TABLE IF NOT EXISTS \"blocked-scopes\" (scopeKey INTEGER, incidentKey INTEGER,
         processInstanceKey INTEGER, PRIMARY KEY (scopeKey, incidentKey)) STRICT, WITHOUT ROWID;
     CREATE INDEX IF NOT EXISTS \"blocked-scopes by instance\"
         ON \"blocked-scopes\" (processInstanceKey, incidentKey);",
);

/// Whether the element instance `t` has an incident, or contains one.
pub const OF_ELEMENT: &str = "t.state = 'ACTIVE' AND \
    EXISTS (SELECT 1 FROM \"blocked-scopes\" b WHERE b.scopeKey = t.elementInstanceKey)";

/// Whether the process instance `t`, or a process that it called, has an incident.
pub const OF_PROCESS: &str =
    "EXISTS (SELECT 1 FROM \"blocked-scopes\" b WHERE b.scopeKey = t.processInstanceKey)";

/// Whether the incident `t` belongs to an element instance, or is active inside it. Both parameters
/// are the instance's key.
pub const IN_ELEMENT: &str = "t.elementInstanceKey = ? OR \
    t.incidentKey IN (SELECT b.incidentKey FROM \"blocked-scopes\" b WHERE b.scopeKey = ?)";

/// Whether the incident `t` belongs to a process instance or to one that it called. The parameter
/// is the instance's key.
pub const IN_PROCESS: &str = "t.processInstanceKey IN (WITH RECURSIVE called (instance) AS (SELECT ? \
    UNION ALL SELECT p.processInstanceKey FROM \"process-instances\" p JOIN called \
    ON p.parentProcessInstanceKey = instance) SELECT instance FROM called)";

/// Updates [`BLOCKED_SCOPES`] for a record, after the rows of all scopes around it are written.
pub(super) fn write(database: &Connection, record: &Record) -> rusqlite::Result<()> {
    let Change::Incident { incident, element_ref, resolved } = &record.change else {
        return Ok(());
    };
    let key = incident.key.0;
    if !resolved {
        return add_scopes(database, key, key);
    }
    let sql = "DELETE FROM \"blocked-scopes\" WHERE processInstanceKey = ? AND incidentKey = ?";
    database.prepare_cached(sql)?.execute([element_ref.process_instance.0, key]).map(drop)
}

/// Adds the active incidents in a range of keys to [`BLOCKED_SCOPES`].
pub(super) fn add_scopes(database: &Connection, first: i64, last: i64) -> rusqlite::Result<()> {
    let sql = "WITH RECURSIVE blocked (scope, incident, instance) AS (\
          SELECT elementInstanceKey, incidentKey, processInstanceKey FROM incidents \
          WHERE incidentKey BETWEEN ? AND ? AND state = 'ACTIVE' \
        UNION ALL SELECT coalesce(\
          (SELECT elementInstanceScopeKey FROM \"element-instances\" WHERE elementInstanceKey = scope), \
          (SELECT parentElementInstanceKey FROM \"process-instances\" WHERE processInstanceKey = scope)), \
          incident, instance FROM blocked WHERE scope IS NOT NULL) \
        INSERT OR IGNORE INTO \"blocked-scopes\" SELECT * FROM blocked WHERE scope IS NOT NULL";
    database.prepare_cached(sql)?.execute([first, last]).map(drop)
}
