//! Tests of the binary as operators use it: commands, reloading, logs, metrics and load.

mod actors;
mod audit;
mod bulk_commands;
mod camunda_versions;
mod command_errors;
mod commands;
mod debugging;
mod defaults;
mod dev;
mod dev_cluster;
mod dev_process;
mod embedded;
mod every_key;
mod explanations;
mod exposition;
mod idle;
mod incidents;
mod installation;
mod jobs;
mod jvm_metrics;
mod large_payloads;
mod library;
mod logging;
mod metrics;
mod page;
mod pressure;
mod processes;
mod project_release;
mod proxy;
mod reload;
mod repairs;
mod requests;
mod saved_keys;
mod search_lag;
mod security;
mod selection;
mod settings;
mod side_effects;
mod stand_in;
mod starting;
mod subsystems;
mod targets;
mod telemetry;
mod test_command;
mod trees;
mod variables;
mod verify;
mod versions;
mod waits;

use harness::process;

/// The binary's allocator, which is faster than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
