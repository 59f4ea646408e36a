//! Tests of the list of workers and of job rules, with gateways as processes.

mod fleet;
mod listing;
mod rules;
mod support;
