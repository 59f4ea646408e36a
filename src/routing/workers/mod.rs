//! Which workers ask for jobs, and what becomes of their jobs.
//!
//! ```text
//! polls, streams, results ─▶ Observations (one per thread) ─▶ Ledger ─▶ Report ─▶ merged per fleet
//! ```
//!
//! Calls only append to the [`Observations`] of their thread. The [`Ledger`] collects them about
//! once per second. Names come from clients, so every table here has a limit.

mod ledger;
mod observations;
mod report;
mod table;
#[cfg(test)]
mod tests;

pub use ledger::{Ledger, SERIES_MAX, Series, TracedJob};
pub use observations::{
    ClientRef, JobResult, NAME_MAX, Observations, Outcome, Presence, WorkerRef,
};
pub use report::{
    Client, ClientReport, JobCounts, JobTypeName, JobTypeReport, LIMITS, Limits, Mode, Report,
    WorkerReport,
};
