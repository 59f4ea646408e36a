//! Call activities.

use serde_json::json;

use super::harness::{Cluster, deployment, done, json as to_json, rejected};
use super::models::{
    boundary, element, end, error, flows, io, on_error, on_timer, process, process_with, start,
    task,
};
use crate::EngineConfig;
use beegate_model::{CommandKind, Key, RejectionType, Release};
use beegate_wire::record::{DeploymentRecord, IncidentRecord, ProcessInstanceRecord};

fn caller(called: &str, more: &str) -> String {
    let activity = element("callActivity", "call", called);
    let body = [start("s"), activity, end("e"), flows("s>call>e"), more.to_owned()];
    process_with("parent", &body.concat(), &error("E"))
}

fn child(job_type: &str) -> String {
    process("child", &[start("s"), task("t", job_type), end("e"), flows("s>t>e")].concat())
}

const CALL: &str = r#"<zeebe:calledElement processId="child"/>"#;

#[test]
fn variables_are_propagated_in_both_directions() {
    let own = io(&[("=a + 1", "b")], &[]);
    let mapped = io(&[], &[("=c", "d")]);
    for (attributes, mapping, seen, after) in [
        ("", "", json!({"a": 1}), json!({"a": 1, "c": 3})),
        (
            r#"propagateAllParentVariables="false""#,
            own.as_str(),
            json!({"b": 2}),
            // The child returns the local `b` unchanged.
            json!({"a": 1, "b": 2, "c": 3}),
        ),
        (r#"propagateAllChildVariables="false""#, "", json!({"a": 1}), json!({"a": 1})),
        (
            r#"propagateAllChildVariables="false""#,
            mapped.as_str(),
            json!({"a": 1}),
            json!({"a": 1, "d": 3}),
        ),
    ] {
        let mut cluster = Cluster::new(2);
        cluster.deploy(&child("work"));
        let called = format!(
            r#"<zeebe:calledElement processId="=&quot;ch&quot; + &quot;ild&quot;" {attributes}/>{mapping}"#
        );
        cluster.deploy_as("parent.bpmn", &caller(&called, ""));
        let request = cluster.start(2, "parent", json!({"a": 1}));
        let (job, record) = cluster.take(2, "work");
        assert_eq!(to_json(&record.variables), seen, "{attributes}");
        assert_eq!(record.bpmn_process_id, "child");
        cluster.complete(job, json!({"c": 3}));
        assert_eq!(cluster.result(request), after, "{attributes}");
        cluster.check_empty();
    }
}

#[test]
fn the_binding_selects_the_version() {
    let mut cluster = Cluster::new(1);
    let parent = |binding: &str| {
        caller(&format!(r#"<zeebe:calledElement processId="child" {binding}/>"#), "")
    };
    let tagged = child("first").replace(
        r#"isExecutable="true">"#,
        r#"isExecutable="true"><bpmn:extensionElements><zeebe:versionTag value="stable"/></bpmn:extensionElements>"#,
    );
    let together = parent(r#"bindingType="deployment""#);
    let record = deployment(&[("child.bpmn", tagged.as_str()), ("parent.bpmn", together.as_str())]);
    done::<DeploymentRecord>(&cluster.call(1, CommandKind::Deploy, Key::NONE, &record));
    cluster.deploy_as("child.bpmn", &child("second"));
    cluster.create(1, "parent", json!({}));
    assert_eq!(cluster.activate(1, "first", 9).len(), 1);
    cluster.deploy_as("parent.bpmn", &parent(r#"bindingType="versionTag" versionTag="stable""#));
    cluster.create(1, "parent", json!({}));
    assert_eq!(cluster.activate(1, "first", 9).len(), 1);
    cluster.deploy_as("parent.bpmn", &parent(""));
    cluster.create(1, "parent", json!({}));
    assert_eq!(cluster.activate(1, "second", 9).len(), 1);
}

#[test]
fn a_missing_process_is_an_incident_until_it_is_deployed() {
    let mut cluster = Cluster::new(1);
    cluster.deploy_as("parent.bpmn", &caller(CALL, ""));
    cluster.create(1, "parent", json!({}));
    let (incident, kind, message) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "CALLED_ELEMENT_ERROR");
    assert_eq!(
        message,
        "Expected process with BPMN process id 'child' to be deployed, but not found."
    );
    cluster.deploy(&child("work"));
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn errors_reach_the_caller_and_interruptions_the_called_process() {
    let events = [
        boundary("wrong", "call", true, &on_error("E")),
        boundary("late", "call", true, &on_timer("timeDuration", "PT5S")),
        flows("wrong>e, late>e"),
    ];
    for thrown in [true, false] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&child("work"));
        cluster.deploy_as("parent.bpmn", &caller(CALL, &events.concat()));
        let request = cluster.start(1, "parent", json!({}));
        let (job, _) = cluster.take(1, "work");
        assert_eq!(cluster.running(), 2);
        if thrown {
            cluster.throw(job, "E", json!({}));
        } else {
            cluster.advance(5_000);
        }
        assert_eq!(cluster.result(request), json!({}));
        cluster.check_empty();
    }
}

#[test]
fn a_called_process_is_cancelled_with_its_caller_only() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&child("work"));
    cluster.deploy_as("parent.bpmn", &caller(CALL, ""));
    let parent = cluster.create(1, "parent", json!({}));
    let (job, record) = cluster.take(1, "work");
    let called = Key(record.process_instance_key);
    assert_ne!(called, parent);
    let cancel = ProcessInstanceRecord::default();
    let response = cluster.call(1, CommandKind::CancelProcessInstance, called, &cancel);
    let reason = format!(
        "Expected to cancel a process instance with key '{called}', but it is created by a parent \
         process instance. Cancel the root process instance '{parent}' instead."
    );
    assert_eq!(rejected(&response), (RejectionType::InvalidState, reason.as_str()));

    // An incident in the called process has the path down to it.
    cluster.fail(job, 0, 0);
    let (incident, ..) = cluster.incidents(1).remove(0);
    let incident: IncidentRecord = done(&cluster.retry(job, incident)).1;
    assert_eq!(incident.element_instance_path.len(), 2);
    assert_eq!(incident.element_instance_path[0][0], parent.0);
    assert_eq!(incident.element_instance_path[1][0], called.0);
    assert_eq!(incident.process_definition_path.len(), 2);
    assert_eq!(incident.calling_element_path, [0]);

    cluster.call(1, CommandKind::CancelProcessInstance, parent, &cancel);
    cluster.check_empty();
}

#[test]
fn a_recursive_process_reaches_the_depth_limit() {
    let mut cluster =
        Cluster::configured(1, |config: &mut EngineConfig| config.max_call_depth = 400);
    // With a static id, the deployment would be rejected as a loop.
    let called = r#"<zeebe:calledElement processId='="parent"'/>"#;
    cluster.deploy(&caller(called, ""));
    let parent = cluster.create(1, "parent", json!({}));
    assert_eq!(cluster.running(), 400);
    let (_, kind, message) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "CALLED_ELEMENT_ERROR");
    assert!(message.contains("without end"), "{message}");
    let cancel = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, parent, &cancel);
    cluster.check_empty();
}

#[test]
fn a_child_that_propagates_nothing_leaves_local_variables_from_8_10_on() {
    let called = r#"<zeebe:calledElement processId="child" propagateAllChildVariables="false"/>
        <zeebe:executionListeners><zeebe:executionListener eventType="end" type="after"/>
        </zeebe:executionListeners>"#;
    for (release, seen) in
        [(Release::V8_9, json!({"a": 1})), (Release::V8_10, json!({"a": 2, "c": 3}))]
    {
        let mut cluster = Cluster::configured(1, |config| config.release = release);
        cluster.deploy(&child("work"));
        cluster.deploy_as("parent.bpmn", &caller(called, ""));
        let request = cluster.start(1, "parent", json!({"a": 1}));
        let (job, _) = cluster.take(1, "work");
        cluster.complete(job, json!({"a": 2, "c": 3}));
        let (listener, record) = cluster.take(1, "after");
        assert_eq!(to_json(&record.variables), seen, "{release}");
        cluster.check_replay();
        cluster.complete(listener, json!({}));
        assert_eq!(cluster.result(request), json!({"a": 1}), "{release}");
    }
}
