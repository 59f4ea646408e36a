//! The lifecycle of user tasks with listeners, as Camunda's page "User task listeners" describes it.

use serde_json::{Value, json};

use super::harness::{Cluster, document, done, json as to_json, rejected};
use super::models::{element, end, flows, process, start};
use crate::{Change, RequestId};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    Document, JobRecord, JobResult, JobResultCorrections, Record, UserTaskRecord,
    VariableDocumentRecord,
};

/// Starts an instance with one user task `t`. Each listener is an event and a job type.
fn started(extensions: &str, listeners: &[(&str, &str)]) -> (Cluster, Key, Key) {
    let one = |(event, job_type): &(&str, &str)| {
        format!(r#"<zeebe:taskListener eventType="{event}" type="{job_type}"/>"#)
    };
    let listeners: String = listeners.iter().map(one).collect();
    let extensions = format!(
        "<zeebe:userTask/>{extensions}<zeebe:taskListeners>{listeners}</zeebe:taskListeners>"
    );
    let body = [start("s"), element("userTask", "t", &extensions), end("e"), flows("s>t>e")];
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({"amount": 1, "other": 1}));
    let task = cluster.engines[0].observe().open_user_tasks[0].key;
    (cluster, instance, task)
}

/// The task's steps since the last call: intent, state and assignee.
fn steps(cluster: &mut Cluster) -> Vec<String> {
    let records = cluster.engines[0].take_records().into_iter();
    let steps = records.filter_map(|record| match record.change {
        Change::UserTask(it) => Some(format!("{} {} {}", it.intent, it.state, it.task.assignee)),
        _ => None,
    });
    steps.map(|step| step.trim().to_owned()).collect()
}

fn header(job: &JobRecord, name: &str) -> Value {
    let headers = Document::from_msgpack(job.custom_headers.0.clone()).expect("a map");
    to_json(&headers)[format!("io.camunda.zeebe:{name}")].clone()
}

fn correction(attribute: &str, assignee: &str, priority: i32) -> JobResult {
    let assignee = assignee.to_owned();
    JobResult {
        corrections: JobResultCorrections { assignee, priority, ..Default::default() },
        corrected_attributes: vec![attribute.to_owned()],
        ..JobResult::default()
    }
}

fn denial() -> JobResult {
    JobResult { denied: true, ..JobResult::default() }
}

fn set_variables(cluster: &mut Cluster, variables: Value, semantics: &'static str) -> RequestId {
    let record = VariableDocumentRecord {
        scope_key: cluster.key_of(1, "t").0,
        update_semantics: semantics.into(),
        variables: document(variables),
    };
    cluster.send(1, CommandKind::SetVariables, Key::NONE, record.to_bytes())
}

fn variables_of(cluster: &Cluster, scope: Key) -> Value {
    to_json(&crate::variables::scope::collect(&cluster.engines[0].state, scope, &[]))
}

#[test]
fn each_transition_is_recorded_once() {
    let (mut cluster, _, task) = started(r#"<zeebe:assignmentDefinition assignee="ann"/>"#, &[]);
    let created =
        ["CREATING CREATING", "CREATED CREATED", "ASSIGNING ASSIGNING", "ASSIGNED CREATED ann"];
    assert_eq!(steps(&mut cluster), created);
    cluster.call(1, CommandKind::UpdateUserTask, task, &UserTaskRecord::default());
    assert_eq!(steps(&mut cluster), ["UPDATING UPDATING ann", "UPDATED CREATED ann"]);
    cluster.call(1, CommandKind::CompleteUserTask, task, &UserTaskRecord::default());
    assert_eq!(steps(&mut cluster), ["COMPLETING COMPLETING ann", "COMPLETED COMPLETED ann"]);

    let (mut cluster, instance, _) = started("", &[("creating", "creating")]);
    cluster.cancel(instance);
    let canceled = ["CREATING CREATING", "CANCELING CANCELING", "CANCELED CANCELED"];
    assert_eq!(steps(&mut cluster), canceled);
    cluster.check_empty();
}

#[test]
fn a_completing_listener_sees_the_submitted_variables() {
    let (mut cluster, instance, task) = started("", &[("completing", "check")]);
    let variables = document(json!({"amount": 900, "approved": true}));
    let completion = UserTaskRecord { variables, ..UserTaskRecord::default() }.to_bytes();
    cluster.send(1, CommandKind::CompleteUserTask, task, completion.clone());
    let (job, record) = cluster.take(1, "check");
    assert_eq!(to_json(&record.variables), json!({"amount": 900, "approved": true, "other": 1}));
    assert_eq!(header(&record, "action"), "complete");
    cluster.complete_with(job, json!({}), &denial());
    assert_eq!(variables_of(&cluster, instance), json!({"amount": 1, "other": 1}));
    assert_eq!(steps(&mut cluster).last().expect("a step"), "COMPLETION_DENIED CREATED");

    // The completed task has the corrections.
    cluster.send(1, CommandKind::CompleteUserTask, task, completion);
    let (job, _) = cluster.take(1, "check");
    cluster.complete_with(job, json!({}), &correction("assignee", "bob", 0));
    let expected = ["COMPLETING COMPLETING", "CORRECTED COMPLETING", "COMPLETED COMPLETED bob"];
    assert_eq!(steps(&mut cluster), expected);
}

#[test]
fn setting_variables_on_a_task_passes_its_updating_listener() {
    let (mut cluster, instance, _) = started("", &[("updating", "check")]);
    let scope = cluster.key_of(1, "t");
    let request = set_variables(&mut cluster, json!({"amount": -1}), "LOCAL");
    let (job, record) = cluster.take(1, "check");
    assert_eq!(to_json(&record.variables), json!({"amount": -1, "other": 1}));
    assert_eq!(header(&record, "changedAttributes"), r#"["variables"]"#);
    let meanwhile = cluster.set_variables(scope, json!({"amount": 5}), true);
    assert!(rejected(&meanwhile).1.ends_with("but it is in state 'UPDATING'"));
    cluster.complete_with(job, json!({}), &denial());
    assert_eq!(rejected(&cluster.replies[&request]).0, RejectionType::InvalidState);
    assert_eq!(variables_of(&cluster, scope)["amount"], 1);

    for (semantics, amount, in_process) in [("PROPAGATE", 2, 2), ("LOCAL", 3, 2)] {
        let request = set_variables(&mut cluster, json!({"amount": amount}), semantics);
        assert!(!cluster.replies.contains_key(&request));
        let (job, _) = cluster.take(1, "check");
        cluster.complete(job, json!({}));
        done::<VariableDocumentRecord>(&cluster.replies[&request]);
        assert_eq!(variables_of(&cluster, scope)["amount"], amount);
        assert_eq!(variables_of(&cluster, instance)["amount"], in_process);
    }
}

#[test]
fn listeners_see_the_action_and_the_attributes_that_differ() {
    let listeners = [("assigning", "a"), ("assigning", "b"), ("assigning", "c"), ("updating", "u")];
    let (mut cluster, _, task) = started("", &listeners);
    for (kind, assignee, action, expected) in [
        (CommandKind::ClaimUserTask, "ann", "", "claim"),
        (CommandKind::AssignUserTask, "bob", "", "assign"),
        (CommandKind::AssignUserTask, "eve", "delegate", "delegate"),
    ] {
        let assignee = assignee.to_owned();
        let action = action.to_owned();
        let record = UserTaskRecord { assignee, action, ..UserTaskRecord::default() };
        cluster.send(1, kind, task, record.to_bytes());
        // The second listener undoes the correction of the first.
        for (job_type, changed, priority) in [
            ("a", r#"["assignee"]"#, 80),
            ("b", r#"["assignee","priority"]"#, 50),
            ("c", r#"["assignee"]"#, 50),
        ] {
            let (job, record) = cluster.take(1, job_type);
            assert_eq!(header(&record, "action"), expected);
            assert_eq!(header(&record, "changedAttributes"), changed);
            cluster.complete_with(job, json!({}), &correction("priority", "", priority));
        }
    }
    let update = UserTaskRecord {
        priority: 50,
        due_date: "2030-01-01T00:00:00Z".to_owned(),
        changed_attributes: vec!["priority".to_owned(), "dueDate".to_owned()],
        ..UserTaskRecord::default()
    };
    cluster.send(1, CommandKind::UpdateUserTask, task, update.to_bytes());
    assert_eq!(header(&cluster.take(1, "u").1, "changedAttributes"), r#"["dueDate"]"#);
}

#[test]
fn a_creating_listener_corrects_the_assignee_only_if_the_model_has_none() {
    let listeners = [("creating", "creating"), ("assigning", "assigning")];
    let (mut cluster, ..) = started(r#"<zeebe:assignmentDefinition assignee="ann"/>"#, &listeners);
    let (job, record) = cluster.take(1, "creating");
    assert_eq!(header(&record, "assignee"), "ann");
    let response = cluster.complete_with(job, json!({}), &correction("assignee", "bob", 0));
    assert_eq!(rejected(&response).0, RejectionType::InvalidArgument);
    cluster.complete(job, json!({}));
    let (_, record) = cluster.take(1, "assigning");
    assert_eq!(header(&record, "changedAttributes"), r#"["assignee"]"#);

    let (mut cluster, ..) = started("", &listeners);
    let (job, _) = cluster.take(1, "creating");
    cluster.complete_with(job, json!({}), &correction("assignee", "bob", 0));
    assert_eq!(steps(&mut cluster).last().expect("a step"), "CREATED CREATED bob");
}

#[test]
fn a_failed_expression_repeats_all_listeners_and_a_failed_job_only_itself() {
    let (mut cluster, instance, _) = started("", &[("creating", "first"), ("creating", "=kind")]);
    let (job, _) = cluster.take(1, "first");
    cluster.complete(job, json!({}));
    let (incident, kind, _) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXTRACT_VALUE_ERROR");
    cluster.set_variables(instance, json!({"kind": "second"}), false);
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "first");
    cluster.complete(job, json!({}));
    let (job, _) = cluster.take(1, "second");
    cluster.fail(job, 0, 0);
    let (incident, kind, _) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "TASK_LISTENER_NO_RETRIES");
    cluster.retry(job, incident);
    assert!(cluster.activate(1, "first", 1).is_empty());
    cluster.take(1, "second");
}

#[test]
fn dates_with_a_zone_name_are_iso_8601() {
    let schedule = r#"<zeebe:taskSchedule followUpDate="2030-07-01T17:00:00+02:00[Europe/Berlin]"
        dueDate="=date and time(&quot;2030-01-01T17:00:00@Europe/Berlin&quot;)"/>"#;
    let (mut cluster, ..) = started(schedule, &[("creating", "creating")]);
    let (_, record) = cluster.take(1, "creating");
    assert_eq!(header(&record, "dueDate"), "2030-01-01T17:00:00+01:00[Europe/Berlin]");
    assert_eq!(header(&record, "followUpDate"), "2030-07-01T17:00:00+02:00[Europe/Berlin]");
}
