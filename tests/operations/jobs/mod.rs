//! Tests of the list of workers and of job rules, with gateways as processes.

mod attempts;
mod backlog;
mod breaker;
mod callers;
mod commands;
mod delivery;
pub mod fleet;
mod listing;
mod problems;
mod read_token;
mod rules;
mod support;
mod teams;
mod timeouts;
mod trace;
