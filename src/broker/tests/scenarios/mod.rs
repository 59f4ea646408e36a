//! Combinations of BPMN features on one engine with its search tables, checked against invariants.

mod agents;
mod details;
mod elements;
mod generator;
mod history;
mod invariants;
mod matrix;
mod random;
mod records;
mod rules;
mod secrets;
mod view;
mod world;

use harness::models;
