//! Finds out what is wrong, for `/problems`, a metric and the log. It only reads.
//!
//! ```text
//! diagnosis ─▶ facts ─▶ rules (cluster, calls, jobs, …) ─▶ findings ─▶ tracker ─▶ problems
//! ```
//!
//! `merging` joins the problems of the fleet's gateways, and adds up their counts.
//! `observers` adds the failed calls and logged warnings to the facts.
//! `team_status` applies the rules about jobs to the `team_view` of a client.
//! Only `diagnosis`, `probe` and `team_status` do I/O.

mod calls;
mod cluster;
mod diagnosis;
mod facts;
mod gateways;
mod hanging;
mod incidents;
mod jobs;
mod kinds;
mod merging;
mod observers;
mod owners;
mod probe;
mod series;
mod shares;
mod streams;
mod team_status;
mod team_view;
#[cfg(test)]
mod tests;
mod tracker;

pub use diagnosis::{ClockNotice, Components, Diagnosis};
