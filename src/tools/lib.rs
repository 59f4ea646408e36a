//! The command line, and the commands other than serving.
//!
//! A command is a file with its arguments and a `run` function, and a variant of [`cli::Task`]. It
//! reaches the gateway through `connection` and prints through [`output`]: results to standard
//! output, errors to standard error.

mod broadcast;
pub mod check;
pub mod cli;
mod clock;
mod connection;
mod convert;
mod decisions;
mod definitions;
mod deploy;
mod describe;
pub mod dev;
mod error;
mod evaluate;
pub mod events;
mod explanation;
pub mod features;
mod fleet;
pub mod health;
mod help;
mod hints;
mod incidents;
mod instances;
mod job_types;
mod jobs;
mod migrate;
pub mod models;
mod modify;
pub mod output;
mod password;
mod publish;
#[cfg(feature = "broker")]
mod references;
mod rerun;
mod resolve;
mod run;
mod search;
mod start;
mod status;
mod tasks;
#[cfg(feature = "broker")]
mod test;
mod timers;
mod tree;
mod variables;
mod verify;
pub mod watch;
mod workers;

pub use error::BAD_CONFIGURATION;
pub use hints::usage;
