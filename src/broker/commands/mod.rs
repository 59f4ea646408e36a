//! The command port: commands for engines, commands that the broker executes itself, and management
//! requests.

mod authorization;
pub mod batches;
mod cluster_variables;
mod command_api;
mod context;
mod directory;
pub mod history;
pub mod management;

pub use command_api::CommandApi;
pub use context::Context;
