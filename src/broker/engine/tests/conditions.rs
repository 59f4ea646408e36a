//! Events that wait for a condition.

use serde_json::json;

use super::harness::{Cluster, document, done, json as to_json, rejected};
use super::models::{
    boundary, catch, end, event_sub_process, flows, for_each, on_condition, process, repeated,
    start, sub_process, task, triggered_start,
};
use crate::Response;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::ConditionalEvaluationRecord;

pub(super) fn on(condition: &str, filter: &str) -> String {
    format!(
        r#"<bpmn:conditionalEventDefinition><bpmn:extensionElements>{filter}</bpmn:extensionElements>
<bpmn:condition>{condition}</bpmn:condition></bpmn:conditionalEventDefinition>"#
    )
}

#[test]
fn a_catch_event_waits_until_its_condition_holds() {
    let mut cluster = Cluster::new(1);
    let body = [start("s"), catch("c", &on("=x &gt; 1", "")), end("e"), flows("s>c>e")];
    cluster.deploy(&process("p", &body.concat()));
    let held = cluster.start(1, "p", json!({"x": 2}));
    assert_eq!(cluster.result(held), json!({"x": 2}));
    let instance = cluster.create(1, "p", json!({"x": 1}));
    cluster.set_variables(instance, json!({"y": 5}), false);
    assert_eq!(cluster.running(), 1);
    cluster.set_variables(instance, json!({"x": 5}), false);
    cluster.check_empty();
}

#[test]
fn a_condition_is_checked_when_its_variables_change() {
    let mut cluster = Cluster::new(1);
    let updates = r#"<zeebe:conditionalFilter variableEvents="update"/>"#;
    let inner = [start("is"), task("t", "work"), flows("is>t")].concat();
    let body = [
        start("s"),
        sub_process("sub", &inner),
        boundary("b", "sub", false, &on("=x &gt; 1", updates)),
        task("h", "high"),
        end("e"),
        flows("s>sub>e, b>h"),
        event_sub_process(
            "esp",
            true,
            &on("=stop", ""),
            &[task("st", "stopped"), flows("esp-start>st")].concat(),
        ),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({"x": 0}));
    for (variables, fired) in
        [(json!({"x": 2}), 1), (json!({"max": 2}), 0), (json!({"x": 3}), 1), (json!({"x": 1}), 0)]
    {
        cluster.set_variables(instance, variables, false);
        assert_eq!(cluster.activate(1, "high", 10).len(), fired);
    }
    cluster.set_variables(instance, json!({"stop": true}), false);
    assert!(cluster.activate(1, "work", 10).is_empty());
    let (job, _) = cluster.take(1, "stopped");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn conditional_start_events_are_evaluated_on_request() {
    let mut cluster = Cluster::new(2);
    let on = |id, condition| triggered_start(id, &on_condition(condition));
    let body = [on("low", "=x < 5"), on("odd", "=odd(x)"), task("t", "t"), flows("low>t, odd>t")];
    let deployed = cluster.deploy(&process("p", &body.concat()));
    cluster.deploy_as(
        "q.bpmn",
        &process("q", &[on("any", "=x != null"), task("t", "t"), flows("any>t")].concat()),
    );
    let mut evaluate = |x: i32, key: i64| {
        let record = ConditionalEvaluationRecord {
            process_definition_key: key,
            variables: document(json!({ "x": x })),
            ..ConditionalEvaluationRecord::default()
        };
        cluster.call(2, CommandKind::EvaluateConditional, Key::NONE, &record)
    };
    let started = |response: &Response| {
        let (_, record): (_, ConditionalEvaluationRecord) = done(response);
        record.started_process_instances.len()
    };
    assert_eq!(started(&evaluate(3, -1)), 3);
    let p = deployed.processes_metadata[0].process_definition_key;
    assert_eq!(started(&evaluate(7, p)), 1);
    assert_eq!(started(&evaluate(8, p)), 0);
    assert_eq!(rejected(&evaluate(3, 1)).0, RejectionType::NotFound);
    let jobs = cluster.activate(2, "t", 10);
    assert_eq!(jobs.len(), 4);
    assert_eq!(to_json(&jobs[0].1.variables), json!({"x": 3}));
}

#[test]
fn only_a_changed_value_triggers_and_once_per_command() {
    let mut cluster = Cluster::new(1);
    let inner = [start("is"), task("t", "work"), flows("is>t")].concat();
    let watcher = boundary("b", "sub", false, &on("=x &gt; 1 or y &gt; 1", ""));
    let body =
        [start("s"), sub_process("sub", &inner), watcher, task("h", "high"), flows("s>sub, b>h")];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", json!({"x": 0}));
    let sub = cluster.key_of(1, "sub");
    cluster.set_variables(sub, json!({"y": 0}), true);
    for (variables, fired) in [
        (json!({"x": 2}), 1),
        (json!({"x": 2, "other": 1}), 0),
        // `x` belongs to the process and `y` to the sub-process.
        (json!({"x": 3, "y": 3}), 1),
        // Unchanged, it passes the sub-process and is created in the process.
        (json!({"x": 3, "y": 3}), 1),
        (json!({"x": 3, "y": 3}), 0),
    ] {
        cluster.set_variables(sub, variables, false);
        assert_eq!(cluster.activate(1, "high", 10).len(), fired);
    }
}

#[test]
fn a_condition_sees_the_output_collection_grow() {
    let mut cluster = Cluster::new(1);
    let marker = for_each("[1, 2]", true)
        .replace("inputElement", r#"outputCollection="all" outputElement="=item" inputElement"#);
    let watcher = boundary("b", "t", true, &on("=all[1] = 1", ""));
    let body = [
        start("s"),
        repeated(&task("t", "work"), &marker),
        watcher,
        task("h", "h"),
        flows("s>t, b>h"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    assert_eq!(cluster.active(instance), ["h"]);
}
