//! Indexing of pending timers.

use rusqlite::{Connection, params};

use super::tables::TIMERS;
use crate::search::row::Row;
use beegate_engine::TriggerStep;

/// Adds, updates or removes the timer of a record, if it has one.
pub fn write(database: &Connection, step: &TriggerStep) -> rusqlite::Result<()> {
    let TriggerStep::Timer { intent, timer, definition, process_instance, .. } = step else {
        return Ok(());
    };
    if matches!(*intent, "TRIGGERED" | "CANCELED") {
        let mut delete = database.prepare_cached("DELETE FROM timers WHERE timerKey = ?")?;
        return delete.execute(params![timer.key.0]).map(drop);
    }
    let event = definition.process.element(timer.event);
    // The firings after this one; -1 if unlimited.
    let repetitions = timer.repetition.map_or(0, |it| it.left.map_or(-1, i64::from));
    Row::new(&TIMERS, timer.key)
        .of(definition)
        .set("processInstanceKey", *process_instance)
        .set("elementInstanceKey", process_instance.map(|_| timer.owner))
        .set("elementId", &*event.id)
        .set("elementName", event.name.as_deref())
        .set("dueDate", timer.due)
        .set("repetitions", repetitions)
        .put(database)
}
