//! `/v2/clock`. Every partition receives the command. The JVM gateway sends it to only one, so that
//! the clocks of a cluster diverge (rest-v2 §5.6).

use super::super::input::Input;
use super::super::json::request;
use super::super::problem::{Problem, Violations};
use beegate_model::{Command, Route};
use beegate_wire::record::ClockRecord;

request! {
    struct PinRequest<'a> {
        /// Milliseconds since the Unix epoch.
        timestamp: i64 = "timestamp", Required, Min(0);
    }
}

pub(super) fn pin(input: &Input<'_>) -> Result<Command, Problem> {
    let request: PinRequest<'_> = input.required()?;
    let mut violations = Violations::default();
    match request.timestamp {
        None => violations.missing("timestamp"),
        Some(time) if time < 0 => violations.value("timestamp", time, "not negative"),
        Some(_) => {}
    }
    violations.check()?;
    let record = ClockRecord { time: request.timestamp.unwrap_or_default() };
    Ok(input.unkeyed(Route::RoundRobin, &record))
}

pub(super) fn reset(input: &Input<'_>) -> Result<Command, Problem> {
    Ok(input.unkeyed(Route::RoundRobin, &ClockRecord { time: 0 }))
}
