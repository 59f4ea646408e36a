//! What an operator does with the binary: check, convert, ask for the status, reload, scrape.

mod actors;
mod commands;
mod embedded;
mod exposition;
mod idle;
mod jvm_metrics;
mod metrics;
#[path = "../support/process.rs"]
mod process;
mod reload;
mod security;
mod verify;
