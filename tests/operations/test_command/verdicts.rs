//! Verdicts that depend on more than the state in a search.

use harness::models::{
    boundary, call_activity, catch, choice, end, flows, io, mapped_task, message, on_message,
    on_timer, process, process_with, start, task, triggered_start, user_task, when,
};
use serde_json::{Value, json};

use super::{assertion, cases, create, has_result, report, test_in};
use crate::dev_process::{Dev, Folder, assert_has, one_step, service};
use crate::process::run;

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

#[test]
fn a_case_handles_the_listeners_that_its_changes_of_a_task_wait_for() {
    let folder = Folder::new();
    let listeners = r#"<zeebe:taskListeners>
        <zeebe:taskListener eventType="updating" type="vet"/>
        <zeebe:taskListener eventType="completing" type="vet"/></zeebe:taskListeners>"#;
    folder.write("p.bpmn", &one_step("p", &user_task("step", listeners)));
    let selector = json!({"elementId": "step"});
    let complete = json!({"type": "COMPLETE_USER_TASK", "userTaskSelector": selector});
    let update = json!({
        "type": "UPDATE_VARIABLES", "processInstanceSelector": {"processDefinitionId": "p"},
        "elementSelector": selector, "variables": {"result": 1},
    });
    let mock = json!({"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": "vet"});
    let vet = |denied: bool| {
        let kind = "COMPLETE_JOB_USER_TASK_LISTENER";
        json!({"type": kind, "jobSelector": selector, "denied": denied})
    };
    let is = |state: &str| assertion("PROCESS_INSTANCE", json!({"state": state}));
    let behavior = json!({"type": "CONDITIONAL_BEHAVIOR", "conditions": [is("IS_ACTIVE")], "actions": [vet(false)]});
    let all = [
        ("nobody", vec![create("p"), complete.clone(), is("IS_ACTIVE")]),
        ("mock", vec![mock.clone(), create("p"), complete.clone(), is("IS_COMPLETED")]),
        ("behavior", vec![behavior, create("p"), complete.clone(), is("IS_COMPLETED")]),
        ("step", vec![create("p"), complete.clone(), vet(false), is("IS_COMPLETED")]),
        ("update", vec![mock, create("p"), update, has_result(1)]),
        ("denied", vec![create("p"), complete, vet(true), is("IS_ACTIVE")]),
    ];
    assert_eq!(failing_cases(&folder, &all), ["nobody", "denied"]);
}

#[test]
fn cases_run_with_the_projects_mapping_mode() {
    let folder = Folder::new();
    let outputs = io(&[], &[("=100", "order.net"), ("=19", "rate"), ("=rate", "order.tax")]);
    folder.write("p.bpmn", &one_step("p", &mapped_task("step", "p", &outputs)));
    let complete = json!({"type": "COMPLETE_JOB", "jobSelector": {"jobType": "p"}});
    let steps = |tax: Value| {
        let variables = json!({"variables": {"order": {"net": 100, "tax": tax}}});
        vec![create("p"), complete.clone(), assertion("VARIABLES", variables)]
    };
    let all = [("combined", steps(Value::Null)), ("ordered", steps(json!(19)))];
    assert_eq!(failing_cases(&folder, &all), ["ordered"]);
    folder.write("config.toml", "[broker]\noutput_mappings = 'ordered'");
    assert_eq!(failing_cases(&folder, &all), ["combined"]);
}

#[test]
fn cases_run_with_the_projects_secrets() {
    let folder = Folder::new();
    let inputs = io(&[("=camunda.secrets.KEY", "key")], &[]);
    folder.write("p.bpmn", &one_step("p", &mapped_task("step", "p", &inputs)));
    folder.write("config.toml", "broker.secrets = ['KEY=a, b']");
    let binary = env!("CARGO_BIN_EXE_beegate");
    let script = r#""$0" deploy p.bpmn && "$0" start p && "$0" jobs p --show-secrets"#;
    let mut test = test_in(folder.path(), &["--", "sh", "-c", script, binary]);
    assert_has(&run(&mut test).1, r#""key":"a, b""#);
}

#[test]
fn a_short_start_timer_fires_beside_the_process_that_a_case_names() {
    let folder = Folder::new();
    folder.write("p.bpmn", &service("p"));
    let timer = triggered_start("start", &on_timer("timeCycle", "R1/PT2S"));
    folder.write("poll.bpmn", &service("poll").replace(&start("start"), &timer));
    let complete = json!({"type": "COMPLETE_JOB", "jobSelector": {"jobType": "poll"}});
    assert_eq!(failing_cases(&folder, &[("polls", vec![create("p"), complete])]), [""; 0]);
}

#[test]
fn a_mock_gives_its_exact_values_or_is_refused() {
    let folder = Folder::new();
    folder.write("p.bpmn", &one_step("p", &call_activity("step", "child")));
    let child = |variables: Value| {
        let mock = json!({"type": "MOCK_CHILD_PROCESS", "processDefinitionId": "child", "variables": variables});
        vec![mock, create("p")]
    };
    let exact = json!({"a": ["C:\\users\\\n", "\\\"", "\\\\\t"]});
    let asserted = assertion("VARIABLES", json!({"variables": exact}));
    let worker = |job_type| json!({"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": job_type});
    let all = [
        ("backslashes", [child(exact), vec![asserted]].concat()),
        ("dot", child(json!({"a.b": 1}))),
        ("control", child(json!({"a": "\u{1}"}))),
        ("two types", vec![worker("a"), worker("b")]),
        ("twice", vec![worker("a"), worker("a")]),
    ];
    assert_eq!(failing_cases(&folder, &all), ["dot", "control", "twice"]);
}

/// Fires the timer of `element` by hand, and asks for the instance's test case.
fn record_fired(dev: &Dev, element: &str) -> (i32, String, String) {
    let key = dev.instance("p", r#"{"delay":"P3D"}"#);
    let timers = dev.json(&format!("timers --instance {key}"));
    let timer = timers.as_array().into_iter().flatten().find(|it| it["elementId"] == element);
    dev.ok(&format!(
        "timers fire {}",
        timer.and_then(|it| it["timerKey"].as_str()).expect("a timer")
    ));
    run(&mut dev.command(&format!("instances test-case {key}")))
}

#[test]
fn a_computed_timer_that_was_fired_early_is_recorded_with_its_due_time() {
    let timer = catch("step", &on_timer("timeDuration", "=duration(delay)"));
    let (dev, folder) = Dev::with(&[("p.bpmn", one_step("p", &timer))]);
    let (_, recorded, _) = record_fired(&dev, "step");
    assert_has(&recorded, "PT72H");
    folder.write("p.json", &recorded);
    assert_eq!(report(folder.path(), &[]).0, 0);
}

#[test]
fn a_timer_that_overtook_a_shorter_one_is_not_recorded() {
    let body = [
        task("step", "p"),
        boundary("short", "step", true, &on_timer("timeDuration", "PT1H")),
        boundary("long", "step", true, &on_timer("timeDuration", "P1D")),
        flows("short>end, long>end"),
    ];
    let (dev, _folder) = Dev::with(&[("p.bpmn", one_step("p", &body.concat()))]);
    assert_has(&record_fired(&dev, "long").2, "the timer 'long' was fired ahead of 'short'");
    assert_has(&record_fired(&dev, "short").1, "PT1H");
}
