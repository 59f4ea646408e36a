//! Wait states of elements. Jobs, user tasks and messages come from their own tables; timers,
//! signals and conditions are stored here.

use rusqlite::types::Value;
use rusqlite::{Connection, params};
use serde_json::{Value as Json, json};

use super::columns::{Table, Visibility, constant, derived, json as list, key, text};
use super::constants::{ELEMENT_TYPE, WAIT_TYPE};
use super::paging::Rows;
use super::query::{Condition, QueryResult};
use super::tables::ROOT;
use beegate_engine::{Awaited, ElementRef};
use beegate_model::Key;

static WAIT_STATES: Table = derived(
    "place",
    &[
        text("place").visibility(Visibility::Never),
        constant("waitStateType", WAIT_TYPE).visibility(Visibility::Never),
        ROOT,
        key("processInstanceKey"),
        key("elementInstanceKey"),
        text("elementId"),
        constant("elementType", ELEMENT_TYPE),
        text("tenantId"),
        text("bpmnProcessId"),
        list("details"),
    ],
);

/// All wait states. As in 8.10, those of boundary events and event-based gateways are omitted, and
/// the job of an ad-hoc sub-process has the element type `SUB_PROCESS`.
const ALL: &str = "\
    SELECT 'job-' || j.jobKey AS place, 'JOB' AS waitStateType, j.processInstanceKey, \
      j.elementInstanceKey, j.elementId, iif(j.kind = 'AD_HOC_SUB_PROCESS', 'SUB_PROCESS', \
      coalesce(e.type, 'PROCESS')) AS elementType, j.tenantId, \
      j.processDefinitionId AS bpmnProcessId, json_object('waitStateType', 'JOB', \
      'jobKey', CAST(j.jobKey AS TEXT), 'jobType', j.type, 'jobKind', j.kind, \
      'listenerEventType', nullif(j.listenerEventType, 'UNSPECIFIED'), 'retries', j.retries) AS details \
    FROM jobs j LEFT JOIN \"element-instances\" e ON e.elementInstanceKey = j.elementInstanceKey \
    WHERE j.endTime IS NULL AND coalesce(e.state, 'ACTIVE') = 'ACTIVE' \
    UNION ALL SELECT 'task-' || u.userTaskKey, 'USER_TASK', u.processInstanceKey, u.elementInstanceKey, \
      u.elementId, 'USER_TASK', u.tenantId, u.processDefinitionId, json_object('waitStateType', 'USER_TASK', \
      'taskKey', CAST(u.userTaskKey AS TEXT), \
      'dueDate', strftime('%Y-%m-%dT%H:%M:%fZ', u.dueDate / 1000.0, 'unixepoch')) \
    FROM \"user-tasks\" u WHERE u.completionDate IS NULL AND u.state IS NOT 'CREATING' \
    UNION ALL SELECT 'message-' || m.messageSubscriptionKey, 'MESSAGE', m.processInstanceKey, \
      m.elementInstanceKey, e.elementId, e.type, m.tenantId, m.processDefinitionId, \
      json_object('waitStateType', 'MESSAGE', 'messageName', m.messageName, 'correlationKey', m.correlationKey) \
    FROM \"message-subscriptions\" m JOIN \"element-instances\" e ON e.elementInstanceKey = m.elementInstanceKey \
    JOIN waits w ON w.elementInstanceKey = m.elementInstanceKey AND w.messageName = m.messageName \
    WHERE m.messageSubscriptionState = 'CREATED' AND e.state = 'ACTIVE' AND w.elementId = e.elementId \
    UNION ALL SELECT 'event-' || a.elementInstanceKey, a.details ->> 'waitStateType', a.processInstanceKey, \
      a.elementInstanceKey, e.elementId, e.type, e.tenantId, e.processDefinitionId, a.details \
    FROM awaited a JOIN \"element-instances\" e ON e.elementInstanceKey = a.elementInstanceKey";

/// The searchable wait states.
pub fn rows() -> Rows<'static> {
    let from = Condition::new(format!("({ALL})"), []);
    Rows { table: &WAIT_STATES, from, within: Condition::new("1", []) }
}

/// The number of waiting instances of each element of a process instance.
pub fn counts(database: &Connection, process_instance: i64) -> QueryResult<Json> {
    let sql = format!(
        "SELECT elementId, count(DISTINCT elementInstanceKey) FROM ({ALL}) WHERE processInstanceKey = ? \
         GROUP BY elementId ORDER BY elementId"
    );
    let mut select = database.prepare_cached(&sql)?;
    let items = select.query_map([Value::Integer(process_instance)], |row| {
        Ok(json!({"elementId": row.get::<_, String>(0)?, "waitingCount": row.get::<_, i64>(1)?}))
    })?;
    Ok(json!({"items": items.collect::<rusqlite::Result<Vec<_>>>()?}))
}

/// Stores the wait state of a catch event.
pub fn insert(
    database: &Connection,
    element_ref: &ElementRef,
    what: &Awaited,
) -> rusqlite::Result<()> {
    let details = match what {
        Awaited::Timer { due, repetitions } => {
            // The API also counts the firing that is due.
            json!({"waitStateType": "TIMER", "dueDate": due.0, "repetitions": repetitions + 1})
        }
        Awaited::Signal(name) => json!({"waitStateType": "SIGNAL", "signalName": &**name}),
        Awaited::Condition { expression, events } => {
            json!({"waitStateType": "CONDITION", "expression": expression, "events": events})
        }
    };
    let sql = "INSERT OR REPLACE INTO awaited VALUES (?, ?, ?)";
    let values = params![element_ref.key.0, element_ref.process_instance.0, details.to_string()];
    database.prepare_cached(sql)?.execute(values).map(drop)
}

/// Removes the wait state of a catch event.
pub fn remove(database: &Connection, element_instance: Key) -> rusqlite::Result<()> {
    let sql = "DELETE FROM awaited WHERE elementInstanceKey = ?";
    database.prepare_cached(sql)?.execute(params![element_instance.0]).map(drop)
}
