//! Which workers ask for jobs, and what becomes of their jobs.
//!
//! ```text
//! polls, streams, results ─▶ Observations (one per thread) ─▶ Ledger ─▶ Report ─▶ merged per fleet
//! ```
//!
//! Calls only append to the [`Observations`] of their thread. The [`Ledger`] collects them
//! several times per second, and reports the end of each job to its [`Watch`]. Names come from clients, so every table here has a limit.

mod failure_state;
mod history;
mod ledger;
mod observations;
mod pollers;
mod record;
mod ring;
mod table;
#[cfg(test)]
mod tests;
mod timeouts;
mod watch;

pub use beegate_model::text::NAME_MAX;
pub use beegate_rest_model::problems::{Problem, ProblemCount};
pub use beegate_rest_model::timeouts::{JobTimeouts, ResultRefusal};
pub use beegate_rest_model::workers::{
    Client, ClientReport, JobCounts, JobTypeName, JobTypeReport, LIMITS, Limits, Mode, Report,
    Retrying, WorkerReport,
};
pub use failure_state::FailureState;
pub use history::History;
pub use ledger::{Ledger, LimitedJob, Series, TracedJob};
pub use observations::{
    ClientRef, JobResult, NewJob, Observations, Outcome, Place, Presence, TenantId, Urgency,
    WorkerRef,
};
pub use pollers::{PollSize, PollerId, Pollers};
pub use record::{Marks, Record, Recorded};
pub use table::SERIES_MAX;
pub use timeouts::{CountedJob, Offer};
pub use watch::{Observer, Watch};
