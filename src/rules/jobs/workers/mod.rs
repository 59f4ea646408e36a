//! Which workers ask for jobs, and what becomes of their jobs.
//!
//! ```text
//! polls, streams, results ─▶ Observations (one per thread) ─▶ Ledger ─▶ Report ─▶ merged per fleet
//! ```
//!
//! Calls only append to the [`Observations`] of their thread. The [`Ledger`] collects them
//! several times per second, and reports the end of each job to its [`Watch`]. Names come from clients, so every table here has a limit.

mod ledger;
mod observations;
mod pollers;
mod table;
#[cfg(test)]
mod tests;
mod timeouts;
mod watch;

pub use beegate_model::text::NAME_MAX;
pub use beegate_rest_model::problems::Problem;
pub use beegate_rest_model::timeouts::JobTimeouts;
pub use beegate_rest_model::workers::{
    Client, ClientReport, JobCounts, JobTypeName, JobTypeReport, LIMITS, Limits, Mode, Report,
    Retrying, WorkerReport,
};
pub use ledger::{Ledger, LimitedJob, Offer, SERIES_MAX, Series, TracedJob};
pub use observations::{
    ClientRef, JobResult, NewJob, Observations, Outcome, Presence, TenantId, Urgency, WorkerRef,
};
pub use pollers::{PollSize, PollerId, Pollers};
pub use timeouts::FailureState;
pub use watch::{Observer, Watch};
