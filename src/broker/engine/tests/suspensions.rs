//! Process instances that are suspended and resumed.

use serde_json::json;

use super::harness::{Cluster, done, rejected};
use super::models::{
    boundary, call_activity, catch, element, end, flows, for_each, gateway, message, on_message,
    on_signal, on_timer, one_task, process, process_with, repeated, signal, start, sub_process,
    task,
};
use crate::{Input, JobStream, StreamId};
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    MessageCorrelationRecord, ProcessInstanceModificationRecord, ProcessInstanceRecord,
    SignalRecord, UserTaskRecord,
};

fn one(element: &str) -> String {
    process("p", &[start("s"), element.to_owned(), end("e"), flows("s>t>e")].concat())
}

fn waiting_for(event: &str, beside: &str) -> String {
    let body = [start("s"), catch("c", event), task("t", "work"), end("e"), flows("s>c>t>e")];
    process_with("p", &body.concat(), beside)
}

#[test]
fn jobs_cannot_be_activated_or_completed() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one(&task("t", "work")));
    let first = cluster.create(1, "p", json!({}));
    let second = cluster.create(1, "p", json!({}));
    let (job, _) = cluster.activate(1, "work", 1).remove(0);
    let (_, record) = done::<ProcessInstanceRecord>(&cluster.suspend(first));
    assert_eq!(record.process_instance_key, first.0);
    cluster.suspend(second);
    assert!(cluster.activate(1, "work", 10).is_empty());
    assert_eq!(cluster.engines[0].observe().jobs_failed, 0);

    let refused = cluster.complete(job, json!({}));
    let (kind, reason) = rejected(&refused);
    assert_eq!(kind, RejectionType::InvalidState);
    let expected = format!(
        "Expected to process command for process instance with key '{first}', but the process \
         instance is suspended."
    );
    assert_eq!(reason, expected);
    rejected(&cluster.fail(job, 1, 0));
    rejected(&cluster.throw(job, "E1", json!({})));
    // The job times out.
    cluster.advance(60_000);
    assert!(cluster.activate(1, "work", 10).is_empty());

    cluster.available.clear();
    cluster.resume(first);
    assert_eq!(cluster.available, ["work"]);
    let (again, _) = cluster.take(1, "work");
    assert_eq!(again, job);
    cluster.complete(job, json!({}));
    assert_eq!(cluster.running(), 1);
    cluster.resume(second);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn a_stream_gets_its_jobs_on_resumption() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&waiting_for(&on_timer("timeDuration", "PT1S"), ""));
    let instance = cluster.create(1, "p", json!({}));
    let stream = JobStream {
        access: crate::Access::UNRESTRICTED,
        id: StreamId(7),
        job_type: "work".to_owned(),
        worker: "w".to_owned(),
        timeout_ms: 1_000,
        fetch_variables: Vec::new(),
        tenants: vec!["<default>".to_owned()],
        with_lease: false,
    };
    cluster.input(1, Input::StreamsChanged { streams: vec![stream] });
    cluster.suspend(instance);
    cluster.advance(5_000);
    assert!(cluster.pushed.is_empty());
    cluster.resume(instance);
    cluster.advance(0);
    assert_eq!(cluster.pushed.len(), 1);
}

#[test]
fn suspending_or_resuming_twice_is_rejected() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one(&task("t", "work")));
    let instance = cluster.create(1, "p", json!({}));
    assert_eq!(rejected(&cluster.resume(instance)).0, RejectionType::InvalidState);
    cluster.suspend(instance);
    let again = cluster.suspend(instance);
    assert_eq!(rejected(&again).0, RejectionType::InvalidState);
    assert!(rejected(&again).1.ends_with("but it is already suspended"));
    cluster.cancel(instance);
    cluster.check_empty();
    assert_eq!(rejected(&cluster.suspend(instance)).0, RejectionType::NotFound);
    assert_eq!(rejected(&cluster.resume(instance)).0, RejectionType::NotFound);
}

#[test]
fn a_timer_that_was_due_fires_on_resumption_and_once_only() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        task("t", "work"),
        boundary("b", "t", false, &on_timer("timeCycle", "R/PT10S")),
        task("r", "remind"),
        end("e"),
        flows("s>t>e, b>r"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    cluster.advance(5_000);
    cluster.suspend(instance);
    cluster.advance(60_000);
    assert_eq!(cluster.engines[0].next_due(), None, "nothing is due that has to wait");
    cluster.resume(instance);
    cluster.advance(0);
    assert_eq!(cluster.activate(1, "remind", 10).len(), 1);
    cluster.advance(9_999);
    assert!(cluster.activate(1, "remind", 10).is_empty());
    cluster.advance(1);
    assert_eq!(cluster.activate(1, "remind", 10).len(), 1);
    cluster.cancel(instance);
    cluster.check_empty();
}

#[test]
fn messages_stay_buffered_for_their_time_to_live() {
    for partitions in [1, 3] {
        let mut cluster = Cluster::new(partitions);
        cluster.deploy(&waiting_for(&on_message("paid"), &message("paid", "=key")));
        let home = crate::partition_of_correlation_key("k", partitions).0;
        let instance = cluster.create(1, "p", json!({"key": "k"}));
        cluster.suspend(instance);
        // No other subscription matches, and they are not buffered.
        cluster.publish(home, "paid", "k", 0, json!({"lost": 1}));
        let record = MessageCorrelationRecord {
            name: "paid".to_owned(),
            correlation_key: "k".to_owned(),
            ..MessageCorrelationRecord::default()
        };
        let refused = cluster.call(home, CommandKind::CorrelateMessage, Key::NONE, &record);
        assert_eq!(rejected(&refused).0, RejectionType::NotFound);
        // Buffered: one lives long enough.
        cluster.publish(home, "paid", "k", 1_000, json!({"short": 1}));
        cluster.publish(home, "paid", "k", 60_000, json!({"long": 1}));
        cluster.advance(2_000);
        assert!(cluster.activate(1, "work", 1).is_empty());
        cluster.resume(instance);
        let (_, job) = cluster.take(1, "work");
        assert_eq!(super::harness::json(&job.variables), json!({"key": "k", "long": 1}));
        cluster.cancel(instance);
        cluster.advance(60_000);
        cluster.check_empty();
    }
}

#[test]
fn a_message_goes_to_another_instance_of_the_process() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&waiting_for(&on_message("paid"), &message("paid", "=key")));
    let first = cluster.create(1, "p", json!({"key": "k"}));
    let second = cluster.create(1, "p", json!({"key": "k"}));
    cluster.suspend(first);
    cluster.publish(1, "paid", "k", 0, json!({}));
    assert_eq!(cluster.take(1, "work").1.process_instance_key, second.0);
}

#[test]
fn signals_are_not_received() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&waiting_for(&on_signal("go"), &signal("go")));
    let instance = cluster.create(1, "p", json!({}));
    cluster.suspend(instance);
    let go = SignalRecord { signal_name: "go".to_owned(), ..SignalRecord::default() };
    cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &go);
    cluster.resume(instance);
    assert!(cluster.activate(1, "work", 1).is_empty());
    cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &go);
    cluster.take(1, "work");
}

#[test]
fn user_task_commands_and_modifications_are_rejected() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one(&element("userTask", "t", "<zeebe:userTask/>")));
    let instance = cluster.create(1, "p", json!({}));
    let user_task = cluster.engines[0].observe().open_user_tasks[0].key;
    cluster.suspend(instance);
    let record = UserTaskRecord::default();
    for kind in [CommandKind::AssignUserTask, CommandKind::CompleteUserTask] {
        let refused = cluster.call(1, kind, user_task, &record);
        assert_eq!(rejected(&refused).0, RejectionType::InvalidState);
    }
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        ..ProcessInstanceModificationRecord::default()
    };
    let refused = cluster.call(1, CommandKind::ModifyProcessInstance, instance, &record);
    assert!(rejected(&refused).1.ends_with("is suspended."));
    cluster.resume(instance);
    cluster.call(1, CommandKind::CompleteUserTask, user_task, &UserTaskRecord::default());
    cluster.check_empty();
}

#[test]
fn variables_are_set_meanwhile_and_incidents_resolved_afterwards() {
    let mut cluster = Cluster::new(1);
    let typed = element("serviceTask", "t", r#"<zeebe:taskDefinition type="=kind"/>"#);
    cluster.deploy(&one(&typed));
    let instance = cluster.create(1, "p", json!({}));
    let (incident, ..) = cluster.incidents(1).remove(0);
    cluster.suspend(instance);
    cluster.set_variables(instance, json!({"kind": "work"}), false);
    assert_eq!(rejected(&cluster.resolve(incident)).0, RejectionType::InvalidState);
    cluster.resume(instance);
    done::<beegate_wire::record::IncidentRecord>(&cluster.resolve(incident));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn a_called_process_continues_and_returns_after_resumption() {
    let mut cluster = Cluster::new(1);
    let child = process("child", &[start("cs"), task("ct", "inner"), flows("cs>ct")].concat());
    cluster.deploy_as("child.bpmn", &child);
    cluster.deploy(&one(&element(
        "callActivity",
        "t",
        r#"<zeebe:calledElement processId="child"/>"#,
    )));
    let instance = cluster.create(1, "p", json!({}));
    cluster.suspend(instance);
    let (job, _) = cluster.take(1, "inner");
    cluster.complete(job, json!({}));
    assert_eq!(cluster.running(), 1);
    cluster.resume(instance);
    cluster.check_empty();

    // Cancelling the instance also cancels the called process, suspended or not.
    let instance = cluster.create(1, "p", json!({}));
    let called = Key(cluster.take(1, "inner").1.process_instance_key);
    cluster.suspend(called);
    cluster.suspend(instance);
    cluster.cancel(instance);
    cluster.check_empty();
}

#[test]
fn a_suspended_call_times_out_only_if_its_process_ended_late() {
    let call = call_activity("t", "child");
    for activity in [
        call.clone(),
        repeated(&call, &for_each("[1]", false)),
        sub_process("t", &[start("is"), call_activity("c", "child"), flows("is>c")].concat()),
    ] {
        for (before, after, expected) in [(1_000, 60_000, "done"), (60_000, 1_000, "late")] {
            let mut cluster = Cluster::new(1);
            cluster.deploy_as("child.bpmn", &one_task("child", "inner"));
            let body = [
                start("s"),
                activity.clone(),
                boundary("b", "t", true, &on_timer("timeDuration", "PT30S")),
                task("done", "done"),
                task("late", "late"),
                flows("s>t>done, b>late"),
            ];
            cluster.deploy(&process("p", &body.concat()));
            let instance = cluster.create(1, "p", json!({}));
            cluster.suspend(instance);
            cluster.advance(before);
            let (job, _) = cluster.take(1, "inner");
            cluster.complete(job, json!({}));
            cluster.advance(after);
            cluster.check_restart();
            cluster.resume(instance);
            let (job, _) = cluster.take(1, expected);
            cluster.complete(job, json!({}));
            cluster.check_empty();
        }
    }
}

#[test]
fn conditions_are_checked_once_on_resumption() {
    let mut cluster = Cluster::new(1);
    let condition = "<bpmn:conditionalEventDefinition><bpmn:condition>=x &gt; 1</bpmn:condition>\
        </bpmn:conditionalEventDefinition>";
    cluster.deploy(&waiting_for(condition, ""));
    let instance = cluster.create(1, "p", json!({"x": 0}));
    cluster.suspend(instance);
    for x in 0..100 {
        cluster.set_variables(instance, json!({"x": x}), false);
    }
    let (_, suspension) = cluster.engines[0].state.suspensions.iter().next().expect("one");
    assert_eq!(suspension.steps().len(), 1);
    cluster.resume(instance);
    cluster.take(1, "work");
}

#[test]
fn pending_steps_are_deferred_in_order() {
    // So many steps that the suspension arrives between two transactions.
    let mut cluster = Cluster::configured(1, |config| config.max_steps = 3);
    let body = [
        start("s"),
        gateway("parallel", "f"),
        task("a", "work"),
        task("b", "work"),
        gateway("parallel", "j"),
        end("e"),
        flows("s>f>a>j, f>b>j, j>e"),
    ];
    cluster.deploy(&process("p", &body.concat()));
    let record = super::harness::creation("p", json!({}));
    let request = cluster.send_raw(1, CommandKind::CreateProcessInstance, &record);
    let created = cluster.replies.remove(&request).expect("a reply");
    let (_, created): (_, beegate_wire::record::ProcessInstanceCreationRecord) = done(&created);
    let instance = Key(created.process_instance_key);
    cluster.suspend(instance);
    assert!(cluster.activate(1, "work", 10).is_empty());
    cluster.resume(instance);
    for (job, _) in cluster.activate(1, "work", 10) {
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn cancelling_a_suspended_instance_runs_its_listeners() {
    let mut cluster = Cluster::new(1);
    let extensions = r#"<zeebe:userTask/><zeebe:taskListeners><zeebe:taskListener
        eventType="canceling" type="notified"/></zeebe:taskListeners>"#;
    cluster.deploy(&one(&element("userTask", "t", extensions)));
    let instance = cluster.create(1, "p", json!({}));
    cluster.suspend(instance);
    cluster.cancel(instance);
    let (job, _) = cluster.take(1, "notified");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
