//! Global task listeners.

use rusqlite::{Connection, Row};
use serde_json::{Value as Json, json};

use super::directory::Fields;
use beegate_bpmn::TaskEvent;
use beegate_engine::TaskListener;

const EVENTS: [TaskEvent; 5] = [
    TaskEvent::Creating,
    TaskEvent::Assigning,
    TaskEvent::Updating,
    TaskEvent::Completing,
    TaskEvent::Canceling,
];
/// The event type that matches every event.
const ANY: &str = "all";

/// Fills in a listener's defaults and validates it.
///
/// # Errors
/// The reason, as the end of a rejection sentence.
pub fn complete(listener: &mut Fields) -> Result<(), String> {
    let usual = [
        ("retries", json!(3)),
        ("afterNonGlobal", json!(false)),
        ("priority", json!(50)),
        ("eventTypes", json!([])),
    ];
    for (name, value) in usual {
        listener.entry(name).or_insert(value);
    }
    if listener["retries"].as_i64().is_none_or(|retries| retries < 1) {
        return Err("its jobs need at least one retry".to_owned());
    }
    let names = listener["eventTypes"].as_array().map_or(&[][..], Vec::as_slice);
    if names.is_empty() {
        return Err("'eventTypes' is empty".to_owned());
    }
    match names.iter().find(|name| events(name).is_empty()) {
        Some(other) => Err(format!(
            "{other} is not one of the event types 'all', 'creating', 'assigning', 'updating', 'completing' and \
             'canceling'"
        )),
        None => Ok(()),
    }
}

fn events(name: &Json) -> Vec<TaskEvent> {
    let name = name.as_str().unwrap_or_default();
    let named = |event: &TaskEvent| name == ANY || event.name().eq_ignore_ascii_case(name);
    EVENTS.into_iter().filter(named).collect()
}

/// All listeners, in call order.
///
/// # Errors
/// A database error.
pub fn all(database: &Connection) -> rusqlite::Result<Vec<TaskListener>> {
    let sql = "SELECT type, retries, eventTypes, afterNonGlobal FROM \"global-task-listeners\" \
        ORDER BY priority DESC, id";
    let listener = |row: &Row<'_>| {
        let names: Vec<Json> = serde_json::from_str(row.get_ref(2)?.as_str()?).unwrap_or_default();
        Ok(TaskListener {
            job_type: row.get(0)?,
            retries: row.get(1)?,
            events: names.iter().flat_map(events).collect(),
            is_last: row.get(3)?,
        })
    };
    database.prepare_cached(sql)?.query_map([], listener)?.collect()
}
