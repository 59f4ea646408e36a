//! Indexing of pending timers, and of those that were fired early.

use rusqlite::{Connection, params};

use super::tables::TIMERS;
use crate::search::row::Row;
use beegate_engine::TriggerStep;
use beegate_model::Millis;

const FIRED_EARLY: &str = "INSERT OR IGNORE INTO \"early-timers\" \
    SELECT timerKey, processInstanceKey, elementInstanceKey, elementId, dueDate, \
      (SELECT json_group_array(o.elementId) FROM timers o \
       WHERE o.processInstanceKey = t.processInstanceKey AND o.dueDate < t.dueDate) \
    FROM timers t WHERE timerKey = ? AND processInstanceKey IS NOT NULL";

/// Adds, updates or removes the timer of a record, if it has one.
pub fn write(database: &Connection, at: Millis, step: &TriggerStep) -> rusqlite::Result<()> {
    let TriggerStep::Timer { intent, timer, definition, process_instance, .. } = step else {
        return Ok(());
    };
    if *intent == "TRIGGERED" && at < timer.due {
        database.prepare_cached(FIRED_EARLY)?.execute([timer.key.0])?;
    }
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
