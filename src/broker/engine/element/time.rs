//! Evaluation of timer definitions.

use super::context::Failure;
use super::expression;
use crate::execution::transaction::Transaction;
use crate::state::{Every, Repetition, Timer as PendingTimer};
use beegate_bpmn::{Timer, Trigger};
use beegate_feel::{Cron, Cycle, Expression, Interval, IntervalError};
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
    let due = match timer {
        Timer::Duration(source) => {
            let result = expression::evaluate(tx, scope, source)?;
            match Interval::from_value(&result.value) {
                Err(IntervalError::WrongType { .. }) => {
                    return Err(result.wrong_type("one of '[DURATION, PERIOD, STRING]'"));
                }
                interval => interval
                    .ok()
                    .and_then(|interval| interval.after(tx.now))
                    .ok_or_else(|| result.invalid("duration"))?,
            }
        }
        Timer::Date(source) => {
            expression::evaluate(tx, scope, source)?.instant("one of '[DATE_TIME, STRING]'")?
        }
        Timer::Cycle(source) => return schedule(tx, scope, source).map(|(_, first)| first),
    };
    Ok(Firing { due, repetition: None })
}

/// An evaluated cycle.
enum Schedule {
    Cron(Cron),
    Repeating(Cycle),
}

impl Schedule {
    fn after(&self, last: Millis) -> Option<Millis> {
        match self {
            Self::Cron(cron) => cron.after(last),
            Self::Repeating(cycle) => cycle.after(last),
        }
    }

    /// `None` unless the interval is positive, so that a cycle cannot monopolize the engine.
    fn first(&self, now: Millis) -> Option<Firing> {
        let next = self.after(now).filter(|next| *next > now)?;
        Some(match self {
            Self::Cron(cron) => {
                let repetition = Repetition { every: Every::Cron(*cron), left: None };
                Firing { due: next, repetition: Some(repetition) }
            }
            Self::Repeating(cycle) => {
                let left = cycle.repetitions.map(|times| times.saturating_sub(1));
                let repetition = Repetition { every: Every::Interval(cycle.interval), left };
                Firing {
                    due: cycle.start.map_or(next, |start| start.max(now)),
                    repetition: (left != Some(0)).then_some(repetition),
                }
            }
        })
    }
}

/// Evaluates a cycle, and its first firing from now.
fn schedule(
    tx: &Transaction<'_>,
    scope: Key,
    source: &Expression,
) -> Result<(Schedule, Firing), Failure> {
    let result = expression::evaluate(tx, scope, source)?;
    let text = result.string()?;
    // Static text was checked at deployment, and stored definitions may have other forms.
    let is_valid = |cycle: &Cycle| source.is_static() || cycle.has_valid_start;
    let repeating = || Cycle::parse(text.trim()).ok().filter(is_valid).map(Schedule::Repeating);
    let cron = Cron::parse(text).filter(|_| source.is_static() || !Cron::is_out_of_range(text));
    let schedule = cron.map(Schedule::Cron).or_else(repeating);
    let first = schedule.as_ref().and_then(|schedule| schedule.first(tx.now));
    schedule.zip(first).ok_or_else(|| result.invalid("cycle"))
}

/// When a repeating timer fires after this time. Its expression is evaluated again, so a changed
/// variable changes the interval. If that fails, the timer keeps the interval that it began with,
/// and the failure is returned too.
pub fn next_firing(
    tx: &Transaction<'_>,
    timer: &PendingTimer,
    first_interval: Every,
) -> (Option<Millis>, Option<Failure>) {
    let (definition, scope) = match tx.state.elements.get(timer.owner) {
        Some(instance) => (Some(&instance.definition), instance.key),
        None => (tx.state.definitions.of_any_tenant(timer.owner), Key::NONE),
    };
    let event = definition.map(|definition| definition.process.element(timer.event));
    let evaluated = event.and_then(|event| {
        // A migration may have mapped the timer to one that has no cycle.
        let Trigger::Timer(Timer::Cycle(source)) = event.trigger()? else { return None };
        Some(schedule(tx, scope, source).map_err(|failure| {
            failure.after(&format!(
                "Expected to reschedule repeating timer for element with id '{}', but an error \
                 occurred:",
                event.id
            ))
        }))
    });
    let after = |last| match &evaluated {
        Some(Ok((schedule, _))) => schedule.after(last),
        _ => first_interval.after(last),
    };
    // Missed rounds are not made up for: the cycle continues from now.
    let due = after(timer.due).filter(|due| *due > tx.now).or_else(|| after(tx.now));
    (due, evaluated.and_then(Result::err))
}
