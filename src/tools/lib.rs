//! The command line, and the commands other than serving.
//!
//! A command is a file with its arguments and a `run` function, and a variant of [`cli::Task`]. It
//! reaches the gateway through `connection` and prints through [`output`]: results to standard
//! output, errors to standard error.

pub mod check;
pub mod cli;
mod connection;
mod convert;
mod deploy;
mod describe;
pub mod dev;
mod error;
pub mod events;
mod explanation;
pub mod features;
mod fleet;
pub mod health;
mod hints;
mod incidents;
mod instances;
mod job_types;
mod jobs;
pub mod models;
pub mod output;
mod password;
mod publish;
mod resolve;
mod run;
mod search;
mod start;
mod status;
mod tasks;
#[cfg(feature = "broker")]
mod test;
mod variables;
mod verify;
pub mod watch;
mod workers;

pub use error::BAD_CONFIGURATION;
pub use hints::usage;
