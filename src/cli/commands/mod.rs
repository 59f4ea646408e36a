//! The commands. Each has its arguments and a `run` function.

pub mod broadcast;
pub mod check;
pub mod clock;
pub mod convert;
pub mod decisions;
pub mod definitions;
pub mod deploy;
pub mod describe;
pub mod dev;
pub mod doctor;
pub mod evaluate;
mod event_stream;
pub mod events;
pub mod fault;
pub mod fleet;
pub mod health;
pub mod incidents;
pub mod instances;
mod job_secrets;
mod job_sources;
pub mod job_types;
pub mod jobs;
pub mod listing;
pub mod password;
pub mod publish;
pub mod resolve;
pub mod run;
mod run_events;
pub mod start;
pub mod status;
pub mod tasks;
#[cfg(feature = "broker")]
pub mod test;
pub mod timers;
pub mod variables;
pub mod verify;
pub mod workers;
