//! Execution listeners and task listeners.

use serde_json::json;

use super::harness::{Cluster, document, done, json as to_json, rejected};
use super::models::{element, end, flows, io, process, start};
use crate::{ClusterWide, Input, TaskListener};
use beegate_bpmn::TaskEvent;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    Document, JobResult, JobResultCorrections, ProcessInstanceRecord, Record, UserTaskRecord,
};

const LISTENERS: &str = r#"<zeebe:executionListeners>
    <zeebe:executionListener eventType="start" type="before" retries="2"/>
    <zeebe:executionListener eventType="start" type="=kind"/>
    <zeebe:executionListener eventType="end" type="after"/>
    </zeebe:executionListeners>"#;

#[test]
fn listeners_run_in_order_around_the_task() {
    let mut cluster = Cluster::new(1);
    let extensions = format!(
        r#"<zeebe:taskDefinition type="=made"/>{LISTENERS}{}"#,
        io(&[("=a", "x")], &[("=answer", "y")])
    );
    let body = [start("s"), element("serviceTask", "t", &extensions), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", json!({"a": 1, "kind": "second"}));
    let (job, record) = cluster.take(1, "before");
    assert_eq!(
        (&*record.job_kind, &*record.job_listener_event_type),
        ("EXECUTION_LISTENER", "START")
    );
    assert_eq!(record.retries, 2);
    assert_eq!(to_json(&record.variables)["x"], json!(1));
    assert_eq!(rejected(&cluster.throw(job, "E", json!({}))).0, RejectionType::InvalidState);
    cluster.complete(job, json!({"made": "work"}));
    let (job, _) = cluster.take(1, "second");
    cluster.fail(job, 0, 0);
    let (incident, kind, _) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXECUTION_LISTENER_NO_RETRIES");
    cluster.retry(job, incident);
    let (job, _) = cluster.take(1, "second");
    cluster.complete(job, json!({}));
    let (job, record) = cluster.take(1, "work");
    assert_eq!(&*record.job_kind, "BPMN_ELEMENT");
    cluster.complete(job, json!({"answer": 2}));
    let (job, record) = cluster.take(1, "after");
    assert_eq!(&*record.job_listener_event_type, "END");
    assert_eq!(to_json(&record.variables)["y"], json!(2));
    cluster.complete(job, json!({"z": 3}));
    assert_eq!(cluster.result(request), json!({"a": 1, "kind": "second", "y": 2, "z": 3}));
    cluster.check_empty();
}

#[test]
fn a_process_waits_for_its_listeners() {
    let mut cluster = Cluster::new(1);
    let holder = format!("<bpmn:extensionElements>{LISTENERS}</bpmn:extensionElements>");
    let body = [holder, start("s"), end("e"), flows("s>e")];
    cluster.deploy(&process("p", &body.concat()));
    let request = cluster.start(1, "p", json!({"kind": "second"}));
    for job_type in ["before", "second", "after"] {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({ job_type: true }));
    }
    let expected = json!({"kind": "second", "before": true, "second": true, "after": true});
    assert_eq!(cluster.result(request), expected);
    cluster.check_empty();
}

#[test]
fn a_user_task_changes_when_its_listeners_are_done() {
    let mut cluster = Cluster::new(1);
    let listener = |event: &str| {
        format!(r#"<zeebe:taskListener eventType="{event}" type="{event}" retries="1"/>"#)
    };
    let events = ["creating", "assigning", "updating", "completing"];
    let listeners: String = events.iter().map(|event| listener(event)).collect();
    let extensions = format!(
        r#"<zeebe:userTask/><zeebe:assignmentDefinition assignee="ann"/>
        <zeebe:taskListeners>{listeners}</zeebe:taskListeners>"#
    );
    let body = [start("s"), element("userTask", "t", &extensions), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let result = cluster.start(1, "p", json!({}));
    let (job, record) = cluster.take(1, "creating");
    assert_eq!(
        (&*record.job_kind, &*record.job_listener_event_type),
        ("TASK_LISTENER", "CREATING")
    );
    assert_eq!(rejected(&cluster.complete(job, json!({"a": 1}))).0, RejectionType::InvalidArgument);
    cluster.complete(job, json!({}));
    let (job, record) = cluster.take(1, "assigning");
    let headers = Document::from_msgpack(record.custom_headers.0.clone()).expect("a map");
    assert_eq!(to_json(&headers)["io.camunda.zeebe:assignee"], json!("ann"));

    // Until then, other commands on it are rejected.
    let key = cluster.engines[0].observe().open_user_tasks[0].key;
    let task = UserTaskRecord { assignee: "bob".to_owned(), ..UserTaskRecord::default() };
    let response = cluster.call(1, CommandKind::AssignUserTask, key, &task);
    assert_eq!(rejected(&response).0, RejectionType::InvalidState);
    cluster.complete(job, json!({}));

    let variables = document(json!({"done": true}));
    let completion = UserTaskRecord { variables, ..UserTaskRecord::default() };
    let request = cluster.send(1, CommandKind::CompleteUserTask, key, completion.to_bytes());
    assert!(!cluster.replies.contains_key(&request), "responded before the listener was done");
    let (job, _) = cluster.take(1, "completing");
    cluster.complete(job, json!({}));
    let reply = cluster.replies.remove(&request).expect("a response");
    assert_eq!(done::<UserTaskRecord>(&reply).1.assignee, "ann");
    assert_eq!(cluster.result(result), json!({"done": true}));
    cluster.check_empty();
}

#[test]
fn global_listeners_run_before_and_after_those_of_the_model() {
    let listener = |job_type: &str, is_last| TaskListener {
        job_type: job_type.to_owned(),
        retries: 2,
        events: vec![TaskEvent::Creating, TaskEvent::Canceling],
        is_last,
    };
    let task_listeners = vec![listener("last", true), listener("=first", false)];
    let all = ClusterWide::TaskListeners(task_listeners);
    let mut cluster = Cluster::new(1);
    let extensions = r#"<zeebe:userTask/><zeebe:taskListeners>
        <zeebe:taskListener eventType="creating" type="own"/></zeebe:taskListeners>"#;
    let body = [start("s"), element("userTask", "t", extensions), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    cluster.input(1, Input::ClusterWide(all.into()));
    let instance = cluster.create(1, "p", json!({}));
    // A task keeps the listeners that existed when it was created.
    cluster.input(1, Input::ClusterWide(ClusterWide::TaskListeners(Vec::new()).into()));
    for job_type in ["=first", "own", "last"] {
        let (job, record) = cluster.take(1, job_type);
        assert_eq!(record.retries, if job_type == "own" { 3 } else { 2 });
        cluster.complete(job, json!({}));
    }
    let cancel = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, instance, &cancel);
    for job_type in ["=first", "last"] {
        let (job, record) = cluster.take(1, job_type);
        assert_eq!(&*record.job_listener_event_type, "CANCELING");
        cluster.complete(job, json!({}));
    }
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "own");
    cluster.complete(job, json!({}));
    assert!(cluster.activate(1, "last", 1).is_empty());
}

#[test]
fn a_pending_change_is_rejected_when_the_task_is_cancelled() {
    let mut cluster = Cluster::new(1);
    let extensions = r#"<zeebe:userTask/><zeebe:taskListeners>
        <zeebe:taskListener eventType="completing" type="=who"/></zeebe:taskListeners>"#;
    let body = [start("s"), element("userTask", "t", extensions), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let key = cluster.engines[0].observe().open_user_tasks[0].key;
    let record = UserTaskRecord::default();
    let request = cluster.send(1, CommandKind::CompleteUserTask, key, record.to_bytes());
    // The listener's job type cannot be evaluated until the variable is set.
    let (incident, ..) = cluster.incidents(1).remove(0);
    cluster.set_variables(instance, json!({"who": "worker"}), false);
    cluster.resolve(incident);
    assert_eq!(cluster.activate(1, "worker", 1).len(), 1);
    let cancel = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, instance, &cancel);
    let reply = cluster.replies.remove(&request).expect("a response");
    assert_eq!(rejected(&reply).0, RejectionType::InvalidState);
    cluster.check_empty();
}

fn listeners(kind: &str, events: &[&str]) -> String {
    let one = |event: &&str| {
        format!(
            r#"<zeebe:{kind}Listener eventType="{event}" type="{event}"><zeebe:taskHeaders>
            <zeebe:header key="of" value="{event}"/></zeebe:taskHeaders></zeebe:{kind}Listener>"#
        )
    };
    let all: String = events.iter().map(one).collect();
    format!("<zeebe:{kind}Listeners>{all}</zeebe:{kind}Listeners>")
}

fn with_user_task(events: &[&str]) -> (Cluster, Key, Key) {
    let mut cluster = Cluster::new(1);
    let extensions = format!("<zeebe:userTask/>{}", listeners("task", events));
    let body = [start("s"), element("userTask", "t", &extensions), end("e"), flows("s>t>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let task = cluster.engines[0].observe().open_user_tasks[0].key;
    (cluster, instance, task)
}

#[test]
fn task_listeners_deny_and_correct_changes() {
    let (mut cluster, _, task) = with_user_task(&["assigning", "completing"]);
    let assign = |assignee: &str| UserTaskRecord {
        assignee: assignee.to_owned(),
        ..UserTaskRecord::default()
    };
    let assigned = cluster.send(1, CommandKind::AssignUserTask, task, assign("ann").to_bytes());
    let (job, record) = cluster.take(1, "assigning");
    let headers = Document::from_msgpack(record.custom_headers.0.clone()).expect("a map");
    assert_eq!(to_json(&headers)["of"], json!("assigning"));
    let denied =
        JobResult { denied: true, denied_reason: "away".to_owned(), ..JobResult::default() };
    cluster.complete_with(job, json!({}), &denied);
    let response = cluster.replies.remove(&assigned).expect("a response");
    let (kind, reason) = rejected(&response);
    assert_eq!(kind, RejectionType::InvalidState);
    assert_eq!(
        reason,
        format!(
            "Assignment of the User Task with key '{task}' was denied by Task Listener. Reason to \
             deny: 'away'"
        )
    );
    assert_eq!(cluster.engines[0].observe().open_user_tasks[0].assignee, "");

    let assigned = cluster.send(1, CommandKind::AssignUserTask, task, assign("ann").to_bytes());
    let (job, _) = cluster.take(1, "assigning");
    let corrected = |names: &[&str]| JobResult {
        corrections: JobResultCorrections {
            assignee: "bob".to_owned(),
            candidate_users: vec!["eve".to_owned()],
            priority: 7,
            ..JobResultCorrections::default()
        },
        corrected_attributes: names.iter().map(|name| (*name).to_owned()).collect(),
        ..JobResult::default()
    };
    let wrong = cluster.complete_with(job, json!({}), &corrected(&["candidateUsers"]));
    assert_eq!(rejected(&wrong).0, RejectionType::InvalidArgument);
    let names = ["assignee", "candidateUsersList", "priority"];
    cluster.complete_with(job, json!({}), &corrected(&names));
    let reply: UserTaskRecord = done(&cluster.replies.remove(&assigned).expect("a response")).1;
    assert_eq!((reply.assignee.as_str(), reply.priority), ("bob", 7));
    assert_eq!(reply.candidate_users_list, ["eve"]);
    assert_eq!(reply.changed_attributes, names);
}

#[test]
fn a_cancelled_task_waits_for_its_listeners() {
    let (mut cluster, instance, task) = with_user_task(&["canceling"]);
    let cancel = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, instance, &cancel);
    let (job, record) = cluster.take(1, "canceling");
    assert_eq!(&*record.job_listener_event_type, "CANCELING");
    let assign = UserTaskRecord::default();
    let refused = cluster.call(1, CommandKind::AssignUserTask, task, &assign);
    assert_eq!(rejected(&refused).0, RejectionType::InvalidState);
    let denied = JobResult { denied: true, ..JobResult::default() };
    let refused = cluster.complete_with(job, json!({}), &denied);
    assert_eq!(rejected(&refused).0, RejectionType::InvalidArgument);
    cluster.fail(job, 0, 0);
    let (incident, ..) = cluster.incidents(1).remove(0);
    cluster.retry(job, incident);
    let (job, _) = cluster.take(1, "canceling");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn before_all_and_cancel_listeners_run() {
    let mut cluster = Cluster::new(1);
    let extensions =
        format!(r#"<zeebe:taskDefinition type="work"/>{}"#, listeners("execution", &["beforeAll"]));
    let marker = r#"<bpmn:multiInstanceLoopCharacteristics><bpmn:extensionElements>
        <zeebe:loopCharacteristics inputCollection="=items"/></bpmn:extensionElements>
        </bpmn:multiInstanceLoopCharacteristics>"#;
    let each = element("serviceTask", "t", &extensions);
    let each = each.replace("</bpmn:serviceTask>", &format!("{marker}</bpmn:serviceTask>"));
    let cancel = listeners("execution", &["cancel"]);
    let holder = format!("<bpmn:extensionElements>{cancel}</bpmn:extensionElements>");
    let body = [holder, start("s"), each, end("e"), flows("s>t>e")].concat();
    cluster.deploy(&process("p", &body));
    let instance = cluster.create(1, "p", json!({}));
    let (job, record) = cluster.take(1, "beforeAll");
    assert_eq!(&*record.job_listener_event_type, "BEFORE_ALL");
    cluster.complete(job, json!({"items": [1, 2]}));
    assert_eq!(cluster.activate(1, "work", 10).len(), 2);
    let record = ProcessInstanceRecord::default();
    cluster.call(1, CommandKind::CancelProcessInstance, instance, &record);
    let (job, record) = cluster.take(1, "cancel");
    assert_eq!(&*record.job_listener_event_type, "CANCEL");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
