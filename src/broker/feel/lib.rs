//! FEEL, the expression language of conditions, mappings and correlation keys.
//!
//! This is our own implementation (ADR 0003), because the engine needs bounded evaluation,
//! Camunda's additional functions, and no process-wide failure on hostile input. It is sans-IO:
//! variables come from a [`Scope`], and the time is an argument.
//!
//! The semantics are those of Camunda's FEEL: an unknown variable is null, and an operation on
//! invalid operands yields null and a warning instead of an error.

mod agent;
mod builtins;
mod calls;
mod error;
mod eval;
mod expression;
mod model;
mod parse;
mod regex;
mod secrets;
mod timer;
mod watched;

pub use calls::unknown_calls;
pub use error::FeelError;
pub use expression::{Expression, UnaryTests};
pub use model::budget::Budget;
pub use model::format::Quoted;
pub use model::function::{Callable, Function};
pub use model::measured::Measured;
pub use model::moment::Moment;
pub use model::number::Number;
pub use model::outcome::{Evaluation, Warning, WarningKind};
pub use model::scope::Scope;
pub use model::value::{Context, RangeValue, Value};
pub use model::zone::Zone;
pub use secrets::{CamundaPath, SECRET_PREFIX, secret_placeholders};
pub use timer::cron::Cron;
pub use timer::interval::{Cycle, Interval, IntervalError, iso_date_time, parse_due_date};
pub use watched::Watched;

#[cfg(test)]
mod tests;
