//! Combinations of BPMN features on one engine with its search tables, checked against invariants.

mod agents;
mod details;
mod elements;
mod generator;
mod history;
mod invariants;
mod matrix;
#[allow(dead_code, reason = "the engine's tests use the other builders")]
#[path = "../../engine/tests/models.rs"]
mod models;
mod random;
mod records;
mod rules;
mod secrets;
mod view;
mod world;
