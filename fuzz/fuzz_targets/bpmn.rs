//! Fuzzes the BPMN reader: whatever a release accepts must load again as a stored definition.

#![no_main]

use beegate_model::Release;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|xml: &[u8]| {
    // It skips the schema, so the element parsers see more malformed input.
    let stored = beegate_bpmn::load(xml);
    let release = [Release::V8_6, Release::V8_10][xml.len() % 2];
    if let Ok(processes) = beegate_bpmn::parse_as(xml, release) {
        assert_eq!(stored.expect("loads what it accepted").len(), processes.len());
    }
});
