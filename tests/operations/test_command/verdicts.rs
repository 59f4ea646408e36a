//! Verdicts that depend on more than the state in a search.

use harness::models::{
    boundary, call_activity, choice, end, flows, message, on_message, process, process_with, start,
    task, when,
};
use serde_json::{Value, json};

use super::{assertion, cases, create, report};
use crate::dev_process::{Folder, service};

/// Runs the cases, each a name and its steps, and returns the names of those that fail.
fn failing_cases(folder: &Folder, all: &[(&str, Vec<Value>)]) -> Vec<String> {
    let all = all.iter().map(|(name, steps)| json!({"name": name, "instructions": steps}));
    folder.write("p.test.json", &json!({"testCases": Vec::from_iter(all)}).to_string());
    let (_, report) = report(folder.path(), &[]);
    let failed = cases(&report).iter().filter(|case| !case["failure"].is_null());
    failed.map(|case| case["name"].as_str().expect("a name").to_owned()).collect()
}

#[test]
fn a_non_interrupting_event_waits_until_its_activity_ends() {
    let folder = Folder::new();
    let body = [
        start("start"),
        task("a", "a"),
        boundary("noted", "a", false, &on_message("note")),
        boundary("stopped", "a", true, &on_message("stop")),
        flows("start>a"),
    ];
    let messages = message("note", "=\"1\"") + &message("stop", "=\"1\"");
    folder.write("p.bpmn", &process_with("p", &body.concat(), &messages));
    let publish = |name| json!({"type": "PUBLISH_MESSAGE", "name": name, "correlationKey": "1"});
    let is = |name: &str, state: &str| {
        let fields = json!({"messageSelector": {"messageName": name}, "state": state});
        assertion("PROCESS_INSTANCE_MESSAGE_SUBSCRIPTION", fields)
    };
    let whole = vec![
        create("p"),
        publish("note"),
        is("note", "IS_WAITING"),
        publish("stop"),
        is("note", "IS_NOT_WAITING"),
        is("stop", "IS_NOT_WAITING"),
    ];
    let early = vec![create("p"), publish("note"), is("note", "IS_NOT_WAITING")];
    assert_eq!(failing_cases(&folder, &[("whole", whole), ("early", early)]), ["early"]);
}

#[test]
fn a_rejected_process_fails_only_the_cases_that_call_it() {
    let folder = Folder::new();
    let body = [
        start("start"),
        choice("choice", "call"),
        call_activity("call", "child"),
        end("end"),
        when("choice", "end", "=skips = true"),
        flows("start>choice>call"),
    ];
    folder.write("p.bpmn", &process("p", &body.concat()));
    folder.write("child.bpmn", &service("child").replace(r#"type="child""#, ""));
    let is = |state: &str| assertion("PROCESS_INSTANCE", json!({"state": state}));
    let mock = json!({"type": "MOCK_CHILD_PROCESS", "processDefinitionId": "child"});
    let mut skipping = create("p");
    skipping["variables"] = json!({"skips": true});
    let all = [
        ("calls", vec![create("p"), is("IS_ACTIVE")]),
        ("mocks", vec![mock, create("p"), is("IS_COMPLETED")]),
        ("skips", vec![skipping, is("IS_COMPLETED")]),
    ];
    assert_eq!(failing_cases(&folder, &all), ["calls"]);
}
