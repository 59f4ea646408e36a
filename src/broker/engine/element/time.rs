//! Evaluation of timer definitions.

use super::context::Failure;
use super::expression;
use crate::execution::transaction::Transaction;
use crate::state::{Every, Repetition};
use beegate_bpmn::Timer;
use beegate_feel::{Cron, Cycle, Interval, parse_due_date};
use beegate_model::{Key, Millis};

/// The first due date of a timer, and its repetition.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Firing {
    /// The first due date.
    pub due: Millis,
    /// The later firings.
    pub repetition: Option<Repetition>,
}

/// Evaluates when a timer fires.
pub fn firing(tx: &Transaction<'_>, scope: Key, timer: &Timer) -> Result<Firing, Failure> {
    let once = |due| Firing { due, repetition: None };
    match timer {
        Timer::Duration(source) => {
            let types = "one of '[DURATION, PERIOD, STRING]'";
            expression::formatted(tx, scope, source, types, "duration", |value| {
                Interval::from_value(value).ok()?.after(tx.now).map(once)
            })
        }
        Timer::Date(source) => {
            let types = "one of '[DATE_TIME, STRING]'";
            expression::formatted(tx, scope, source, types, "date-time", |value| {
                parse_due_date(value).ok().map(once)
            })
        }
        Timer::Cycle(source) => {
            expression::formatted(tx, scope, source, "'STRING'", "cycle", |value| {
                cycle(tx.now, value.as_str()?)
            })
        }
    }
}

/// The interval must be positive, so that a cycle cannot monopolize the engine.
fn cycle(now: Millis, text: &str) -> Option<Firing> {
    if let Some(cron) = Cron::parse(text) {
        let repetition = Some(Repetition { every: Every::Cron(cron), left: None });
        return Some(Firing { due: cron.after(now)?, repetition });
    }
    let Cycle { repetitions, start, interval } = Cycle::parse(text.trim()).ok()?;
    if interval.after(now)? <= now || repetitions == Some(0) {
        return None;
    }
    let due = match start {
        Some(start) => start,
        None => interval.after(now)?,
    };
    let repetition = match repetitions {
        Some(1) => None,
        times => {
            let every = Every::Interval(interval);
            Some(Repetition { every, left: times.map(|times| times - 1) })
        }
    };
    Some(Firing { due, repetition })
}
