//! Finds out what is wrong, for `/problems`, a metric and the log. It only reads.
//!
//! ```text
//! diagnosis ─▶ facts ─▶ rules (cluster, calls, jobs, …) ─▶ findings ─▶ tracker ─▶ problems
//! ```
//!
//! `observers` adds the failed calls and logged warnings to the facts.
//! Only `diagnosis` and `probe` do I/O.

mod calls;
mod cluster;
mod diagnosis;
mod facts;
mod gateways;
mod incidents;
mod jobs;
mod kinds;
mod observers;
mod probe;
mod shares;
mod streams;
#[cfg(test)]
mod tests;
mod tracker;

pub use diagnosis::{ClockNotice, Components, Diagnosis};
