//! Limits, and malformed or unsupported commands.

use bytes::Bytes;
use serde_json::json;

use super::harness::{Cluster, creation, rejected};
use super::models::{
    element, end, flows, gateway, on_timer, one_task, process, start, task, triggered_start,
};
use crate::{Access, CommandInput, Input, RequestId, Response};
use beegate_model::{CommandKind, ErrorCode, Key, RejectionType, ValueType};

fn raw(cluster: &mut Cluster, value_type: ValueType, intent: u8, value: &'static [u8]) -> Response {
    let request = RequestId(77);
    let command = CommandInput {
        request,
        value_type,
        intent,
        key: Key::NONE,
        operation_reference: None,
        access: Access::UNRESTRICTED,
        value: Bytes::from_static(value),
    };
    cluster.input(1, Input::Command(command));
    cluster.replies.remove(&request).expect("every command gets a response")
}

#[test]
fn an_endless_loop_does_not_block_the_engine() {
    let mut cluster = Cluster::configured(1, |config| config.max_steps = 100);
    let body = [start("s"), gateway("exclusive", "a"), gateway("exclusive", "b"), flows("s>a>b>a")];
    cluster.deploy_raw(&process("loop", &body.concat()));
    cluster.deploy_raw(&one_task("p", "work"));
    let looping =
        cluster.send_raw(1, CommandKind::CreateProcessInstance, &creation("loop", json!({})));
    assert!(cluster.replies.contains_key(&looping));
    for _ in 0..50 {
        assert!(cluster.engines[0].observe().queued_steps > 0);
        cluster.tick(1);
    }
    // Other commands are served in between.
    let created =
        cluster.send_raw(1, CommandKind::CreateProcessInstance, &creation("p", json!({})));
    assert!(cluster.replies.contains_key(&created));
    cluster.tick(1);
    cluster.tick(1);
    assert_eq!(cluster.engines[0].observe().jobs_activatable, 1);
    assert!(cluster.engines[0].observe().element_instances < 10);
}

#[test]
fn expensive_evaluations_shorten_the_transaction() {
    let mut cluster = Cluster::configured(1, |config| config.max_steps = 100);
    for (id, items) in [("short", 10), ("long", 20_000)] {
        let script = format!(
            r#"<zeebe:script expression="=count(for x in 1..{items} return x)" resultVariable="n"/>"#
        );
        let scripts = ["a", "b", "c"].map(|id| element("scriptTask", id, &script)).concat();
        let body = [start("s"), scripts, end("e"), flows("s>a>b>c>e")];
        cluster.deploy_raw(&process(id, &body.concat()));
    }
    cluster.send_raw(1, CommandKind::CreateProcessInstance, &creation("short", json!({})));
    assert_eq!(cluster.engines[0].observe().process_instances, 0);
    cluster.send_raw(1, CommandKind::CreateProcessInstance, &creation("long", json!({})));
    for _ in 0..3 {
        assert_eq!(cluster.engines[0].observe().process_instances, 1);
        cluster.tick(1);
    }
    assert_eq!(cluster.engines[0].observe().process_instances, 0);
}

#[test]
fn a_fork_in_an_endless_loop_is_stopped_by_an_incident() {
    let mut cluster = Cluster::configured(1, |config| {
        config.max_steps = 100;
        config.max_queued_steps = 500;
    });
    let body = [
        start("s"),
        gateway("exclusive", "merge"),
        gateway("parallel", "fork"),
        flows("s>merge>fork>x>merge, fork>y>merge"),
        gateway("exclusive", "x"),
        gateway("exclusive", "y"),
    ];
    cluster.deploy_raw(&process("bomb", &body.concat()));
    cluster.send_raw(1, CommandKind::CreateProcessInstance, &creation("bomb", json!({})));
    for _ in 0..200 {
        cluster.tick(1);
        assert!(cluster.engines[0].observe().queued_steps < 1_000);
    }
    assert!(!cluster.incidents(1).is_empty());
}

#[test]
fn variables_beyond_the_limit_are_refused() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), end("e"), flows("s>e")].concat()));
    let record = creation("p", json!({"big": "x".repeat((2 << 20) + 1)}));
    let response = cluster.call(1, CommandKind::CreateProcessInstance, Key::NONE, &record);
    assert_eq!(rejected(&response).0, RejectionType::ExceededBatchRecordSize);
    assert_eq!(cluster.running(), 0);
}

#[test]
fn a_command_beyond_the_limit_is_refused() {
    let mut cluster = Cluster::new(1);
    let record = creation("p", json!({"big": "x".repeat(5 << 20)}));
    let response = cluster.call(1, CommandKind::CreateProcessInstance, Key::NONE, &record);
    let Response::Error { code, message } = response else { panic!("{response:?}") };
    assert_eq!(code, ErrorCode::MalformedRequest);
    assert_eq!(message, "Request size is above configured maxMessageSize.");
}

#[test]
fn a_list_that_needs_too_much_memory_is_an_invalid_argument() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &[start("s"), end("e"), flows("s>e")].concat()));
    let mut record = creation("p", json!({}));
    record.fetch_variables = vec!["a".to_owned(); 5_000];
    let response =
        cluster.call(1, CommandKind::CreateProcessInstanceWithResult, Key::NONE, &record);
    let reason = "Expected to process a command, but it exceeds a limit: property \
        `fetchVariables`: a list of 5000 elements is too long for a message of this size";
    assert_eq!(rejected(&response), (RejectionType::InvalidArgument, reason));
}

#[test]
fn unreadable_records_are_malformed_requests() {
    let mut cluster = Cluster::new(1);
    for bytes in [&b""[..], b"\xc1", b"\x81", b"\x81\xa4name\x05", b"\x81\xa4name\xa1m"] {
        let response = raw(&mut cluster, ValueType::Message, 0, bytes);
        let Response::Error { code, message } = response else { panic!("{response:?}") };
        assert_eq!(code, ErrorCode::MalformedRequest);
        assert!(
            message.starts_with("Expected to handle client message, but could not read it: "),
            "{message}"
        );
    }
}

#[test]
fn other_value_types_are_unsupported_messages() {
    let mut cluster = Cluster::new(1);
    for (value_type, name) in [
        (ValueType::Variable, "VARIABLE"),
        (ValueType::Unknown(200), "SBE_UNKNOWN"),
        (ValueType::Unknown(255), "NULL_VAL"),
    ] {
        let response = raw(&mut cluster, value_type, 0, b"\x80");
        let Response::Error { code, message } = response else { panic!("{response:?}") };
        assert_eq!(code, ErrorCode::UnsupportedMessage);
        let expected = format!(
            "Expected to handle only messages of type [JOB, DEPLOYMENT, PROCESS_INSTANCE, INCIDENT, \
             MESSAGE, JOB_BATCH, VARIABLE_DOCUMENT, PROCESS_INSTANCE_CREATION, \
             DECISION_EVALUATION, PROCESS_INSTANCE_MODIFICATION, SIGNAL, RESOURCE_DELETION, \
             COMMAND_DISTRIBUTION, PROCESS_INSTANCE_BATCH, MESSAGE_BATCH, USER_TASK, \
             PROCESS_INSTANCE_MIGRATION, COMPENSATION_SUBSCRIPTION, MESSAGE_CORRELATION, USER, \
             CLOCK, AUTHORIZATION], but received one of type '{name}'"
        );
        assert_eq!(message, expected);
    }
}

#[test]
fn an_unsupported_intent_is_rejected() {
    let mut cluster = Cluster::new(1);
    for (value_type, intent) in [
        (ValueType::ProcessInstanceModification, 99),
        (ValueType::ProcessInstanceMigration, 99),
        (ValueType::UserTask, 99),
        (ValueType::User, 0),
        (ValueType::Authorization, 0),
        (ValueType::Message, 99),
    ] {
        let response = raw(&mut cluster, value_type, intent, b"\x80");
        let (_, reason) = rejected(&response);
        assert!(reason.contains("support"), "{reason}");
    }
}

#[test]
fn the_elements_of_a_process_instance_are_limited() {
    let mut cluster = Cluster::configured(1, |config| config.max_instance_elements = 50);
    let body = [
        start("s"),
        gateway("exclusive", "merge"),
        gateway("parallel", "fork"),
        task("t", "work"),
        flows("s>merge>fork>merge, fork>t"),
    ];
    cluster.deploy(&process("bomb", &body.concat()));
    cluster.create(1, "bomb", json!({}));
    assert!(cluster.engines[0].observe().element_instances < 60);
    let (incident, _, message) = cluster.incidents(1).remove(0);
    assert!(message.contains("'fork' forks after"), "{message}");
    assert_eq!(cluster.incidents(1).len(), 1);
    for (job, _) in cluster.activate(1, "work", 30) {
        cluster.complete(job, json!({}));
    }
    cluster.resolve(incident);
    assert_eq!(cluster.engines[0].observe().element_instances, 50, "as many again");
}

#[test]
fn a_repeating_timer_pauses_at_the_limit() {
    let mut cluster = Cluster::configured(1, |config| config.max_instance_elements = 10);
    let every = |kind: &str| on_timer("timeCycle", kind);
    let begin = triggered_start("s", &every("R/PT0.001S"));
    cluster.deploy(&process("p", &[begin, task("t", "work"), flows("s>t")].concat()));
    cluster.advance(30_000);
    assert_eq!((cluster.running(), cluster.incidents(1).len()), (10, 1));
    for (job, _) in cluster.activate(1, "work", 10) {
        cluster.complete(job, json!({}));
    }
    cluster.advance(60_000);
    assert!(cluster.running() > 0, "it continues");
}

#[test]
fn a_full_partition_refuses_commands_that_start_elements() {
    let mut cluster = Cluster::configured(1, |config| config.max_elements = 10);
    cluster.deploy(&one_task("p", "work"));
    for _ in 0..5 {
        cluster.create(1, "p", json!({}));
    }
    let kind = CommandKind::CreateProcessInstance;
    let response = cluster.call(1, kind, Key::NONE, &creation("p", json!({})));
    let Response::Error { code, .. } = response else { panic!("{response:?}") };
    assert_eq!(code, ErrorCode::ResourceExhausted);
    let (job, _) = cluster.activate(1, "work", 1).remove(0);
    cluster.complete(job, json!({}));
    cluster.create(1, "p", json!({}));
}
