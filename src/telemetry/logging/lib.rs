//! The process log: one line per event on standard error, as text or JSON.
//!
//! `env_logger` filters the lines. This crate wraps it to add what it lacks: levels that
//! change at runtime, by swapping in a new `env_logger::Logger`, a rate limit on warnings and
//! errors, and a queue. Every suppressed or dropped line is counted in a later one.

mod format;
mod levels;
mod limit;
mod logger;
mod output;
mod warning;

pub use levels::{LevelError, Levels, level};
pub use logger::{LogError, Logger, init, logger, observe, warnings};
pub use output::{FlushOnDrop, queue_panics};
pub use warning::Warning;
