//! Escalations, which an enclosing scope catches while the process continues.

use serde_json::json;

use super::harness::Cluster;
use super::models::{
    boundary, end, escalation, event_sub_process, flows, on_escalation, process_with, start,
    sub_process, task, throw, throwing_end,
};

const ANY: &str = "<bpmn:escalationEventDefinition/>";

fn model(body: &[String]) -> String {
    process_with("p", &body.concat(), &(escalation("late") + &escalation("other")))
}

fn around(interrupting: bool, code: &str) -> String {
    let inner = [start("is"), throw("notify", &on_escalation(code)), task("t", "work"), end("ie")];
    model(&[
        start("s"),
        sub_process("sub", &[inner.concat(), flows("is>notify>t>ie")].concat()),
        boundary("b", "sub", interrupting, &on_escalation("late")),
        boundary("all", "sub", false, ANY),
        task("handle", "handle"),
        task("any", "any"),
        flows("s>sub, b>handle, all>any"),
    ])
}

#[test]
fn the_nearest_matching_event_catches_and_both_paths_continue() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&around(false, "late"));
    cluster.create(1, "p", json!({}));
    assert!(cluster.activate(1, "any", 1).is_empty());
    for kind in ["work", "handle"] {
        let (job, _) = cluster.take(1, kind);
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn an_event_without_a_code_catches_the_others() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&around(true, "other"));
    cluster.create(1, "p", json!({}));
    for kind in ["work", "any"] {
        let (job, _) = cluster.take(1, kind);
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn an_interrupting_event_terminates_the_throwing_scope() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&around(true, "late"));
    cluster.create(1, "p", json!({}));
    assert!(cluster.activate(1, "work", 1).is_empty());
    let (job, _) = cluster.take(1, "handle");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn an_uncaught_escalation_does_not_stop_the_process() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model(&[start("s"), throwing_end("e", &on_escalation("late")), flows("s>e")]));
    let request = cluster.start(1, "p", json!({"a": 1}));
    assert_eq!(cluster.result(request), json!({"a": 1}));
}

#[test]
fn an_event_sub_process_catches_it_in_its_scope() {
    let mut cluster = Cluster::new(1);
    let body = [task("h", "handle"), flows("esp-start>h")].concat();
    cluster.deploy(&model(&[
        start("s"),
        throwing_end("e", &on_escalation("late")),
        flows("s>e"),
        event_sub_process("esp", false, &on_escalation("late"), &body),
    ]));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "handle");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
