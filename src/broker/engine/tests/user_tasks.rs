//! User tasks.

use serde_json::json;

use super::harness::{Cluster, done, json as to_json, rejected};
use super::models::{
    boundary, element, end, error, flows, io, on_error, on_timer, process, process_with, start,
};
use crate::Response;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{Document, UserTaskRecord};

fn one(extensions: &str) -> String {
    process(
        "p",
        &[start("s"), element("userTask", "t", extensions), end("e"), flows("s>t>e")].concat(),
    )
}

fn task_of(cluster: &Cluster) -> Key {
    cluster.engines[0].observe().open_user_tasks[0].key
}

fn command(cluster: &mut Cluster, kind: CommandKind, record: &UserTaskRecord) -> Response {
    let key = Key(record.user_task_key);
    cluster.call(1, kind, key, record)
}

#[test]
fn a_job_based_user_task_creates_a_job() {
    let mut cluster = Cluster::new(1);
    let extensions = format!(
        r#"<zeebe:formDefinition formKey="camunda-forms:bpmn:f"/>
        <zeebe:assignmentDefinition assignee="=boss" candidateGroups="a, b" candidateUsers="=[&quot;x&quot;, &quot;y\&quot;&quot;]"/>
        <zeebe:taskSchedule dueDate="2030-01-02T03:04:05Z" followUpDate="=date and time(&quot;2030-01-01T00:00:00Z&quot;)"/>
        <zeebe:taskHeaders><zeebe:header key="h" value="v"/></zeebe:taskHeaders>{}"#,
        io(&[("=1", "one")], &[("=answer", "a")])
    );
    cluster.deploy(&one(&extensions));
    let request = cluster.start(1, "p", json!({"boss": "demo"}));
    let (job, record) = cluster.take(1, "io.camunda.zeebe:userTask");
    let headers = Document::from_msgpack(record.custom_headers.0.clone()).expect("a map");
    let expected = json!({
        "h": "v",
        "io.camunda.zeebe:assignee": "demo",
        "io.camunda.zeebe:candidateGroups": r#"["a","b"]"#,
        "io.camunda.zeebe:candidateUsers": r#"["x","y\""]"#,
        "io.camunda.zeebe:dueDate": "2030-01-02T03:04:05Z",
        "io.camunda.zeebe:followUpDate": "2030-01-01T00:00:00Z",
        "io.camunda.zeebe:formKey": "camunda-forms:bpmn:f",
    });
    assert_eq!(to_json(&headers), expected);
    assert_eq!(record.retries, 1);
    cluster.complete(job, json!({"answer": 42, "noise": 1}));
    assert_eq!(cluster.result(request), json!({"boss": "demo", "a": 42}));
}

#[test]
fn a_failed_expression_raises_an_incident_that_can_be_resolved() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one(r#"<zeebe:assignmentDefinition candidateGroups="=groups"/>"#));
    let instance = cluster.create(1, "p", json!({"groups": "none"}));
    assert!(cluster.activate(1, "io.camunda.zeebe:userTask", 1).is_empty());
    let (incident, kind, message) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXTRACT_VALUE_ERROR");
    let expected = "Expected result of the expression 'groups' to be 'ARRAY', but was 'STRING'.";
    assert_eq!(message, expected);
    cluster.set_variables(instance, json!({"groups": ["a"]}), false);
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "io.camunda.zeebe:userTask");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn a_native_user_task_stays_open_until_it_is_completed() {
    let mut cluster = Cluster::new(1);
    let extensions = r#"<zeebe:userTask/><zeebe:assignmentDefinition candidateGroups="g1"/>
        <zeebe:priorityDefinition priority="=prio"/><zeebe:formDefinition externalReference="my-form"/>"#;
    cluster.deploy(&one(extensions));
    let request = cluster.start(1, "p", json!({"prio": 70}));
    let task = UserTaskRecord { user_task_key: task_of(&cluster).0, ..UserTaskRecord::default() };

    let claim = |name: &str| UserTaskRecord { assignee: name.to_owned(), ..task.clone() };
    let claimed: UserTaskRecord =
        done(&command(&mut cluster, CommandKind::ClaimUserTask, &claim("ann"))).1;
    assert_eq!(claimed.assignee, "ann");
    assert_eq!(claimed.priority, 70);
    assert_eq!(claimed.external_form_reference, "my-form");
    assert_eq!(claimed.candidate_groups_list, ["g1"]);
    let response = command(&mut cluster, CommandKind::ClaimUserTask, &claim("bob"));
    let reason = format!(
        "Expected to claim user task with key '{}', but it has already been assigned",
        task.user_task_key
    );
    assert_eq!(rejected(&response), (RejectionType::InvalidState, reason.as_str()));
    let assigned: UserTaskRecord =
        done(&command(&mut cluster, CommandKind::AssignUserTask, &claim("bob"))).1;
    assert_eq!(assigned.assignee, "bob");

    let update = UserTaskRecord {
        priority: 7,
        due_date: "2030-01-01T00:00:00Z".to_owned(),
        changed_attributes: vec!["priority".to_owned()],
        ..task.clone()
    };
    let updated: UserTaskRecord =
        done(&command(&mut cluster, CommandKind::UpdateUserTask, &update)).1;
    assert_eq!((updated.priority, updated.due_date.as_str()), (7, ""));
    assert_eq!(updated.action, "update");

    let variables = super::harness::document(json!({"ok": true}));
    let completion = UserTaskRecord { variables, ..task.clone() };
    let completed: UserTaskRecord =
        done(&command(&mut cluster, CommandKind::CompleteUserTask, &completion)).1;
    assert_eq!(completed.assignee, "bob");
    assert_eq!(cluster.result(request), json!({"prio": 70, "ok": true}));
    let response = command(&mut cluster, CommandKind::CompleteUserTask, &completion);
    assert_eq!(rejected(&response).0, RejectionType::NotFound);
    cluster.check_empty();
}

#[test]
fn a_priority_out_of_range_is_an_incident() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one(r#"<zeebe:userTask/><zeebe:priorityDefinition priority="=101"/>"#));
    cluster.create(1, "p", json!({}));
    let (_, kind, message) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXTRACT_VALUE_ERROR");
    assert!(message.contains("[0,100]"), "{message}");
}

#[test]
fn a_boundary_event_cancels_the_task() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        element("userTask", "t", "<zeebe:userTask/>"),
        boundary("late", "t", true, &on_timer("timeDuration", "PT1M")),
        boundary("wrong", "t", true, &on_error("E")),
        end("e"),
        flows("s>t>e, late>e, wrong>e"),
    ];
    cluster.deploy(&process_with("p", &body.concat(), &error("E")));
    cluster.create(1, "p", json!({}));
    assert_eq!(cluster.engines[0].observe().user_tasks, 1);
    cluster.advance(60_000);
    cluster.check_empty();
}
