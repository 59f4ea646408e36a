//! SQL that relates incidents to the sub-processes, call activities and callers that they block.

/// Whether the job `t` has an open incident.
pub const BLOCKS_JOB: &str = "EXISTS (SELECT 1 FROM incidents i \
    WHERE i.elementInstanceKey = t.elementInstanceKey AND i.jobKey = t.jobKey \
    AND i.state <> 'RESOLVED')";

/// The table `blocked (incident, scope)`, which pairs each active incident with all element and
/// process instances around it, across call activities.
///
/// It does not depend on the current row, so SQLite computes it at most once per use.
macro_rules! with_blocked {
    () => {
        "WITH RECURSIVE blocked (incident, scope) AS (\
         SELECT i.incidentKey, i.elementInstanceKey FROM incidents i WHERE i.state = 'ACTIVE' \
         UNION ALL SELECT incident, coalesce(\
         (SELECT s.elementInstanceScopeKey FROM \"element-instances\" s \
         WHERE s.elementInstanceKey = scope), \
         (SELECT c.parentElementInstanceKey FROM \"process-instances\" c \
         WHERE c.processInstanceKey = scope)) FROM blocked WHERE scope IS NOT NULL) "
    };
}

/// Whether the element instance `t` has an incident, or contains one.
pub const OF_ELEMENT: &str = concat!(
    "CASE WHEN t.state <> 'ACTIVE' THEN 0 WHEN t.type GLOB '*SUB_PROCESS*' OR \
     t.type IN ('CALL_ACTIVITY', 'MULTI_INSTANCE_BODY') THEN t.elementInstanceKey IN (",
    with_blocked!(),
    "SELECT scope FROM blocked WHERE scope IS NOT NULL) ELSE EXISTS (SELECT 1 FROM incidents i \
     WHERE i.state = 'ACTIVE' AND i.elementInstanceKey = t.elementInstanceKey) END"
);

/// Whether the process instance `t`, or a process that it called, has an incident.
pub const OF_PROCESS: &str = concat!(
    "CASE WHEN t.endDate IS NULL AND t.parentProcessInstanceKey IS NOT NULL \
     THEN t.processInstanceKey IN (",
    with_blocked!(),
    "SELECT scope FROM blocked WHERE scope IS NOT NULL) ELSE EXISTS (SELECT 1 FROM incidents i \
     WHERE i.state = 'ACTIVE' AND \
     (i.processInstanceKey = t.processInstanceKey OR i.root = t.processInstanceKey)) END"
);

/// Whether the incident `t` belongs to an element instance, or is active inside it. Both parameters
/// are the instance's key.
pub const IN_ELEMENT: &str = concat!(
    "t.elementInstanceKey = ? OR t.incidentKey IN (",
    with_blocked!(),
    "SELECT incident FROM blocked WHERE scope = ?)"
);

/// Whether the incident `t` belongs to a process instance or to one that it called. The parameter
/// is the instance's key.
pub const IN_PROCESS: &str = "t.processInstanceKey IN (WITH RECURSIVE called (instance) AS (SELECT ? \
    UNION ALL SELECT p.processInstanceKey FROM \"process-instances\" p JOIN called \
    ON p.parentProcessInstanceKey = instance) SELECT instance FROM called)";
