//! `beegate dev --brokers N --gateways N`: a cluster of processes on this machine.
//!
//! ```text
//! beegate fault ──TCP──▶ supervisor ──signals, orders on standard input──▶ brokers, gateways
//!                                   ◀────── reports on standard output ───
//! ```
//!
//! Each member is a `beegate dev` with the supervisor's arguments and the settings of `settings`. The
//! supervisor signals only its own children, so a fault cannot reach any other process.

#[cfg(feature = "broker")]
mod cluster;
#[cfg(feature = "broker")]
mod member;
pub mod messages;
#[cfg(feature = "broker")]
mod settings;
#[cfg(feature = "broker")]
pub mod supervisor;
