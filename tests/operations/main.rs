//! What an operator does with the binary: check, convert, ask for the status, reload, scrape.

mod actors;
mod aliases;
mod commands;
mod defaults;
mod embedded;
mod exposition;
mod idle;
mod jvm_metrics;
mod logging;
mod metrics;
#[path = "../support/process.rs"]
mod process;
mod reload;
mod security;
mod verify;
