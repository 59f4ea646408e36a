//! Variables and their scopes.

use std::assert_matches;

use serde_json::json;

use super::harness::{Cluster, json as to_json, rejected};
use super::models::{end, flows, io, mapped_task, process, start, sub_process, task};
use crate::Response;
use beegate_model::{Key, RejectionType};

#[test]
fn output_mappings_select_the_variables_that_leave_a_task() {
    let mut cluster = Cluster::new(1);
    let mapping = io(
        &[("=order.id", "id"), ("=id + 1", "next")],
        &[("=result", "order.result"), ("=next", "plain")],
    );
    let body = [start("s"), mapped_task("t", "work", &mapping), end("e"), flows("s>t>e")].concat();
    cluster.deploy(&process("p", &body));
    let request = cluster.start(1, "p", json!({"order": {"id": 7}}));
    let (job, record) = cluster.take(1, "work");
    assert_eq!(to_json(&record.variables), json!({"id": 7, "next": 8, "order": {"id": 7}}));
    cluster.complete(job, json!({"result": "ok", "noise": 1}));
    let expected = json!({"order": {"id": 7, "result": "ok"}, "plain": 8});
    assert_eq!(cluster.result(request), expected);
}

#[test]
fn without_output_mappings_results_are_propagated() {
    let mut cluster = Cluster::new(1);
    let mapping = io(&[("=a", "local")], &[]);
    let body = [start("s"), mapped_task("t", "work", &mapping), end("e"), flows("s>t>e")].concat();
    cluster.deploy(&process("p", &body));
    let request = cluster.start(1, "p", json!({"a": 1}));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({"local": 2, "a": 3, "new": 4}));
    assert_eq!(cluster.result(request), json!({"a": 3, "new": 4}));
}

#[test]
fn variables_are_set_locally_or_propagated() {
    let mut cluster = Cluster::new(1);
    let inner = [start("is"), task("t", "work"), flows("is>t")].concat();
    let body = [start("s"), sub_process("sub", &inner), end("e"), flows("s>sub>e")].concat();
    cluster.deploy(&process("p", &body));
    let request = cluster.start(1, "p", json!({"a": 1}));
    let (job, record) = cluster.take(1, "work");
    let element = Key(record.element_instance_key);
    let response = cluster.set_variables(element, json!({"a": 2, "new": 1}), false);
    assert_matches!(response, Response::Event { .. });
    cluster.set_variables(element, json!({"a": "local", "own": true}), true);
    cluster.fail(job, 1, 0);
    let (job, record) = cluster.take(1, "work");
    let expected = json!({"a": "local", "own": true, "new": 1});
    assert_eq!(to_json(&record.variables), expected);
    cluster.complete(job, json!({}));
    assert_eq!(cluster.result(request), json!({"a": 2, "new": 1}));
}

#[test]
fn variables_of_an_unknown_element_cannot_be_set() {
    let mut cluster = Cluster::new(1);
    let response = cluster.set_variables(Key(2251799814685247), json!({"a": 1}), false);
    let reason = "Expected to update variables for element with key '2251799814685247', but no \
                  such element was found";
    assert_eq!(rejected(&response), (RejectionType::NotFound, reason));
}

/// The expected values follow Camunda's `VariableBehavior.mergeDocument`.
#[test]
fn an_unchanged_local_value_passes_its_scope() {
    let locals = io(&[("=1", "same"), ("=2", "changed")], &[]);
    let outputs = io(&[], &[("=1", "same"), ("=3", "changed")]);
    let results = json!({"same": 1, "changed": 3});
    for (mapping, by_worker, by_command) in [
        ("", results.clone(), json!({})),
        (&*locals, results.clone(), json!({})),
        (&*outputs, json!({}), json!({})),
        ("", json!({}), results.clone()),
    ] {
        let mut cluster = Cluster::new(1);
        let extensions = format!("<bpmn:extensionElements>{locals}</bpmn:extensionElements>");
        let inner = [extensions, start("is"), mapped_task("t", "work", mapping), flows("is>t")];
        let body = [start("s"), sub_process("sub", &inner.concat()), end("e"), flows("s>sub>e")];
        cluster.deploy(&process("p", &body.concat()));
        let request = cluster.start(1, "p", json!({}));
        let (job, record) = cluster.take(1, "work");
        cluster.set_variables(Key(record.element_instance_key), by_command, false);
        cluster.complete(job, by_worker);
        assert_eq!(cluster.result(request), json!({"same": 1}), "{mapping}");
    }
}

#[test]
fn an_unchanged_local_value_stops_at_the_next_scope_that_has_another() {
    let mut cluster = Cluster::new(1);
    let inner = [
        format!("<bpmn:extensionElements>{}</bpmn:extensionElements>", io(&[("=1", "x")], &[])),
        start("is"),
        mapped_task("t", "work", &io(&[("=2", "x")], &[])),
        task("next", "next"),
        flows("is>t>next"),
    ];
    let body = [start("s"), sub_process("sub", &inner.concat()), end("e"), flows("s>sub>e")];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", json!({"x": 0}));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({"x": 2}));
    let (job, record) = cluster.take(1, "next");
    assert_eq!(to_json(&record.variables), json!({"x": 2}));
    cluster.complete(job, json!({}));
    assert_eq!(cluster.result(request), json!({"x": 0}));
}
