//! Fuzzes the DMN reader: whatever it accepts must load again, and every decision must evaluate
//! to a result or a failure.

#![no_main]

use beegate_dmn::DecisionRequirements;
use beegate_feel::{Context, Value};
use beegate_model::{Millis, Release};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|xml: &[u8]| {
    let release = [Release::V8_6, Release::V8_10][xml.len() % 2];
    let is_accepted = DecisionRequirements::parse(xml, release).is_ok();
    let Ok(graph) = DecisionRequirements::load(xml, &[]) else {
        return assert!(!is_accepted, "does not load what it accepted");
    };
    let variables = Context::from_iter([("x".to_owned(), Value::from(1_i64))]);
    for decision in &graph.decisions {
        drop(graph.evaluate(decision, &variables, Millis(0)));
    }
});
