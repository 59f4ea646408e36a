//! Script tasks, pass-through tasks and variable mappings.

use serde_json::json;

use super::harness::Cluster;
use super::models::{element, end, flows, io, mapped_task, process, start};

#[test]
fn a_script_puts_its_result_into_a_variable() {
    let mut cluster = Cluster::new(1);
    let script = r#"<zeebe:script expression="=a + 1" resultVariable="b"/>"#;
    let mapped = format!("{script}{}", io(&[("=a * 10", "a")], &[("=b", "c")]));
    let body = [
        start("s"),
        element("scriptTask", "plain", script),
        element("scriptTask", "mapped", &mapped),
        end("e"),
        flows("s>plain>mapped>e"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", json!({"a": 1}));
    assert_eq!(cluster.result(request), json!({"a": 1, "b": 2, "c": 11}));
}

#[test]
fn a_script_that_fails_is_run_again_after_its_incident() {
    let mut cluster = Cluster::new(1);
    let script = r#"<zeebe:script expression="=assert(a, a != null)" resultVariable="b"/>"#;
    let body = [start("s"), element("scriptTask", "t", script), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let (incident, kind, _) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXTRACT_VALUE_ERROR");
    cluster.set_variables(instance, json!({"a": 1}), false);
    cluster.resolve(incident);
    cluster.check_empty();
}

#[test]
fn mappings_of_a_pass_through_task_have_no_effect() {
    for tag in ["task", "manualTask"] {
        let mut cluster = Cluster::new(1);
        let mapping = io(&[("=5", "i")], &[("=1 + 1", "r")]);
        let body = [start("s"), element(tag, "t", &mapping), end("e"), flows("s>t>e")];
        cluster.deploy(&process("p", &body.concat()));
        let request = cluster.start(1, "p", json!({"a": 1}));
        assert_eq!(cluster.result(request), json!({"a": 1}), "{tag}");
    }
}

#[test]
fn an_intermediate_none_event_applies_only_its_output_mappings() {
    let mut cluster = Cluster::new(1);
    let mapping = io(&[("=5", "a")], &[("=a + 1", "r")]);
    let body = [start("s"), element("intermediateThrowEvent", "t", &mapping), flows("s>t")];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", json!({"a": 1}));
    assert_eq!(cluster.result(request), json!({"a": 1, "r": 2}));
}

/// The variables of an instance after a task with these mappings.
fn mapped(
    before: serde_json::Value,
    inputs: &[(&str, &str)],
    outputs: &[(&str, &str)],
) -> serde_json::Value {
    let mut cluster = Cluster::new(1);
    let body =
        [start("s"), mapped_task("t", "work", &io(inputs, outputs)), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", before);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.result(request)
}

#[test]
fn mappings_into_parts_of_a_variable_keep_its_other_parts() {
    let outputs = |before, outputs: &[(&str, &str)]| mapped(before, &[], outputs);
    let v = r#"="v""#;
    assert_eq!(
        outputs(json!({"a": {"b": {"x": 1}}}), &[(v, "a.b.y")]),
        json!({"a": {"b": {"x": 1, "y": "v"}}})
    );
    assert_eq!(outputs(json!({}), &[(v, "a.b"), ("={q: 1}", "a")]), json!({"a": {"q": 1}}));
    assert_eq!(outputs(json!({}), &[("={q: 1}", "a"), (v, "a.b")]), json!({"a": {"b": "v"}}));
    assert_eq!(outputs(json!({"a": {"b": 1}}), &[(v, "a.b.c")]), json!({"a": {"b": null}}));
    assert_eq!(outputs(json!({}), &[("=1", "n"), ("=n + 1", "m")]), json!({"n": 1, "m": 2}));
    // An input creates a new variable from the parts it names, and sees the complete old one.
    let before = json!({"a": {"x": 1, "y": 2, "z": 3}});
    assert_eq!(
        mapped(before.clone(), &[("=a.x", "a.x"), ("=a.y", "a.y")], &[("=a", "b")]),
        json!({"a": before["a"], "b": {"x": 1, "y": 2}})
    );
}
