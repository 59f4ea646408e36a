//! Global task listeners.

use std::cmp::Reverse;

use serde_json::{Value as Json, json};

use super::directory::Directory;
use super::item::{Collection, Item};
use crate::partition::entry::{Fields, text};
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
pub fn all(directory: &Directory) -> Vec<TaskListener> {
    let number = |fields: &Fields, name: &str| fields.get(name).and_then(Json::as_i64);
    let stored = directory.items(Collection::Listeners).filter_map(|item| match item {
        Item::Listener(fields) => Some(fields),
        _ => None,
    });
    // Those with the same priority stay in the order of their ids.
    let mut listeners: Vec<_> = stored.collect();
    listeners.sort_by_key(|fields| Reverse(number(fields, "priority")));
    let listener = |fields: &Fields| {
        let names = fields.get("eventTypes").and_then(Json::as_array);
        let retries = number(fields, "retries").and_then(|retries| retries.try_into().ok());
        TaskListener {
            job_type: text(fields, "type").to_owned(),
            retries: retries.unwrap_or(i32::MAX),
            events: names.into_iter().flatten().flat_map(events).collect(),
            is_last: fields.get("afterNonGlobal").is_some_and(|is| is == true),
        }
    };
    listeners.into_iter().map(listener).collect()
}
