//! The command line, and the commands other than serving.
//!
//! A command is a module of `commands` and a variant of [`arguments::Task`]. It reads files through
//! `project`, reaches the gateway through `client` and prints through [`output`]: results to
//! standard output, errors to standard error.

pub mod arguments;
mod client;
mod commands;
pub mod dev_cluster;
mod error;
pub mod features;
pub mod output;
mod project;
mod setting;

pub use commands::{check, dev, events, health};
pub use error::{BAD_CONFIGURATION, describe_configuration};
pub use output::hints::usage;
pub use project::{models, watch};
