//! Timer definitions: durations, dates, repeating intervals and cron expressions.

pub(crate) mod cron;
pub(crate) mod interval;
