//! The records and fields that only exporters get.

use serde_json::{Value as Json, json};

use super::elements::{DECISIONS, compensated};
use super::models::{
    boundary, catch, element, escalation, event_sub_process, flows, io, message, on_escalation,
    on_message, on_signal, process, process_with, repeated, signal, start, sub_process, task,
    throw,
};
use super::records::{as_exported, exported, intents};
use super::rules::{complete, started};
use super::world::{TENANT, World};
use crate::export::json::records;
use crate::export::values::line;
use beegate_engine::Input;
use beegate_model::{CommandKind, Key, Millis, PartitionId, Release};

/// The intent and one field of each record of a type.
fn of_type(records: &[Json], value_type: &str, field: &str) -> Json {
    let matching = records.iter().filter(|record| record["valueType"] == value_type);
    matching.map(|record| json!([record["intent"], record["value"][field]])).collect()
}

#[test]
fn signals_escalations_and_the_instances_side_of_subscriptions() {
    let body = [
        start("s"),
        throw("up", &on_escalation("help")),
        throw("lost", &on_escalation("other")),
        event_sub_process("h", false, &on_escalation("help"), ""),
        catch("c", &on_signal("go")),
        task("a", "work"),
        boundary("b", "a", false, &on_message("late")),
        element("endEvent", "e", ""),
        flows("s>up>lost>c>a"),
        flows("b>e"),
    ];
    let roots =
        escalation("help") + &escalation("other") + &signal("go") + &message("late", "=key");
    let mut world = World::new();
    world.deploy(&[("p.bpmn", &process_with("p", &body.concat(), &roots))]);
    world.start("p");
    world.broadcast("go");
    world.publish("late");
    complete(&mut world, "work", json!({}));
    let records = exported(&mut world);
    for (value_type, field, expected) in [
        ("ESCALATION", "throwElementId", json!([["ESCALATED", "up"], ["NOT_ESCALATED", "lost"]])),
        (
            "MESSAGE_SUBSCRIPTION",
            "messageName",
            json!(
                ["CREATED", "CORRELATING", "CORRELATED", "DELETED"].map(|intent| [intent, "late"])
            ),
        ),
        ("SIGNAL", "signalName", json!([["BROADCASTED", "go"]])),
        ("SIGNAL_SUBSCRIPTION", "catchEventId", json!([["CREATED", "c"], ["DELETED", "c"]])),
        (
            "PROCESS_MESSAGE_SUBSCRIPTION",
            "correlationKey",
            json!(
                ["CREATING", "CREATED", "CORRELATED", "DELETING", "DELETED"]
                    .map(|intent| [intent, "k"])
            ),
        ),
    ] {
        assert_eq!(of_type(&records, value_type, field), expected);
    }
}

#[test]
fn a_job_has_the_workers_variables_and_an_incident_its_call_path() {
    let inner = sub_process("box", &(start("t") + &task("b", "work") + &flows("t>b")));
    let called = process("q", &(start("s") + &inner + &flows("s>box")));
    let call = element("callActivity", "a", r#"<zeebe:calledElement processId="q"/>"#);
    let (mut world, _) = started(&call, &[("q.bpmn", &called)]);
    let view = world.view();
    let failure = json!({"retries": 0, "variables": {"done": 3}});
    world.call(CommandKind::FailJob, view.jobs[0].key, failure).unwrap();
    let records = exported(&mut world);
    assert_eq!(
        of_type(&records, "JOB", "variables"),
        json!([["CREATED", {}], ["FAILED", {"done": 3}]])
    );
    let key = |id| view.instances(id)[0].key.0;
    let path = json!([[key("p"), key("a")], [key("q"), key("box"), key("b")]]);
    assert_eq!(of_type(&records, "INCIDENT", "elementInstancePath"), json!([["CREATED", path]]));
    assert_eq!(of_type(&records, "INCIDENT", "callingElementPath"), json!([["CREATED", [0]]]));
    let activating = records.iter().find(|record| record["key"] == key("b")).unwrap();
    assert_eq!(activating["value"]["elementInstancePath"], path);
}

#[test]
fn newer_releases_export_creations_and_completions_without_variables() {
    for (release, created, completed) in [
        (Release::V8_8, json!({"key": "k", "items": [1, 2]}), json!({"total": 7})),
        (Release::V8_9, json!({}), json!({"total": 7})),
        (Release::V8_10, json!({}), json!({})),
    ] {
        let mut world = World::of_release(release);
        world.deploy(&[(
            "p.bpmn",
            &process("p", &(start("s") + &task("a", "work") + &flows("s>a"))),
        )]);
        world.start("p");
        let job = world.view().jobs[0].key;
        world.call(CommandKind::CompleteJob, job, json!({"variables": {"total": 7}})).unwrap();
        let records = exported(&mut world);
        assert_eq!(of_type(&records, "PROCESS_INSTANCE_CREATION", "variables")[0][1], created);
        assert_eq!(of_type(&records, "JOB", "variables")[1], json!(["COMPLETED", completed]));
    }
}

#[test]
fn variables_are_exported_at_any_depth_and_a_header_of_that_name_stays_text() {
    let header =
        r#"<zeebe:taskHeaders><zeebe:header key="variables" value="{}"/></zeebe:taskHeaders>"#;
    let (mut world, _) = started(&super::models::mapped_task("a", "work", header), &[]);
    let headers = of_type(&exported(&mut world), "JOB", "customHeaders");
    assert_eq!(headers, json!([["CREATED", {"variables": "{}"}]]));

    let variables = json!({"tree": (0..200).fold(json!(1), |inner, _| json!([inner]))});
    let message = json!({
        "name": "m", "correlationKey": "k", "timeToLive": 1000, "tenantId": TENANT,
        "variables": variables,
    });
    world.call(CommandKind::PublishMessage, Key::NONE, message).unwrap();
    world.check();
    let published = records(PartitionId(1), &world.take_records()[0]);
    let line = line(&published[0]);
    assert!(line.contains(&format!("\"variables\":{variables}")), "{line}");
}

#[test]
fn the_first_variables_of_an_instance_keep_their_origin_for_an_exporter() {
    let called = process("q", &(start("t") + &task("b", "work") + &flows("t>b")));
    let call = element("callActivity", "a", r#"<zeebe:calledElement processId="q"/>"#);
    let (mut world, _) = started(&call, &[("q.bpmn", &called)]);
    world.check();
    for origin in ["setByCommand = 'CreateProcessInstance'", "setByElementId = 'a'"] {
        let found = world.index.items("variables", &format!("name = 'key' AND {origin}"));
        assert_eq!(found.len(), 1, "{origin}");
    }
}

#[test]
fn a_buffered_message_expires_without_its_body() {
    let mut world = World::new();
    for time_to_live in [0, 1000] {
        let message = json!({
            "name": "m", "correlationKey": "k", "timeToLive": time_to_live, "tenantId": TENANT,
        });
        world.call(CommandKind::PublishMessage, Key::NONE, message).unwrap();
    }
    world.now = world.now + Millis(1000);
    world.input(Input::Tick);
    assert_eq!(
        of_type(&exported(&mut world), "MESSAGE", "name"),
        json!([["PUBLISHED", "m"], ["EXPIRED", "m"], ["PUBLISHED", "m"], ["EXPIRED", ""]])
    );
}

#[test]
fn a_short_output_collection_is_exported_after_each_result() {
    let updates = |items: usize, output: &str| {
        let each = format!(
            r#"<bpmn:multiInstanceLoopCharacteristics><bpmn:extensionElements>
            <zeebe:loopCharacteristics inputCollection="=for i in 1..{items} return i"
              outputCollection="all" outputElement="={output}"/>
            </bpmn:extensionElements></bpmn:multiInstanceLoopCharacteristics>"#
        );
        let (mut world, _) = started(&repeated(&element("task", "a", ""), &each), &[]);
        let updates =
            exported(&mut world).into_iter().filter(|record| record["intent"] == "UPDATED");
        Vec::from_iter(updates.map(|record| record["value"]["value"].clone()))
    };
    assert_eq!(updates(2, "loopCounter + 0"), ["[1,null]", "[1,2]"]);
    let long = Vec::from_iter(1..=99);
    assert_eq!(updates(2, "for i in 1..99 return i")[0], json!([long, null]).to_string());
    assert_eq!(updates(1001, "1").len(), 1);
}

#[test]
fn a_creation_and_its_variables_precede_the_activation() {
    let (mut world, instance) = started(&task("a", "work"), &[]);
    let records = exported(&mut world);
    let types = Vec::from_iter(records[2..6].iter().map(|record| &record["valueType"]));
    assert_eq!(types, ["VARIABLE", "VARIABLE", "PROCESS_INSTANCE_CREATION", "PROCESS_INSTANCE"]);
    let expected = json!({
        "bpmnProcessId": "p", "version": 1, "processDefinitionKey": records[0]["key"],
        "processInstanceKey": instance.0, "rootProcessInstanceKey": instance.0,
        "variables": {}, "startInstructions": [], "tags": [],
        "businessId": "", "tenantId": TENANT,
    });
    assert_eq!(records[4]["value"], expected);

    let job = world.view().jobs[0].clone();
    let poll =
        json!({"type": "work", "timeout": 1000, "maxJobsToActivate": 1, "tenantIds": [TENANT]});
    world.call(CommandKind::ActivateJobs, Key::NONE, poll).unwrap();
    world.input(Input::PushFailed { key: job.key, deadline: world.now + Millis(1000) });
    let ended = json!([{"elementInstanceKey": job.element_instance.0}]);
    world.modify(instance, json!({"terminateInstructions": ended})).unwrap();
    let records = exported(&mut world);
    assert_eq!(of_type(&records, "JOB_BATCH", "timeout"), json!([["ACTIVATED", 1000]]));
    assert_eq!(of_type(&records, "JOB", "elementType")[0], json!(["YIELDED", "SERVICE_TASK"]));
    assert_eq!(
        of_type(&records, "PROCESS_INSTANCE_MODIFICATION", "tenantId"),
        json!([["MODIFIED", TENANT]])
    );
}

#[test]
fn sources_claims_and_batch_references_are_exported_and_replayed() {
    let extensions = "<zeebe:userTask/>".to_owned() + &io(&[], &[("=local", "mapped")]);
    let (mut world, _) = started(&element("userTask", "a", &extensions), &[]);
    exported(&mut world);
    let task = world.view().tasks[0].task.clone();
    world.set_local(task.element_instance, json!({"direct": 1})).unwrap();
    let claim = json!({"assignee": "demo", "batchOperationReference": 7});
    world.call(CommandKind::ClaimUserTask, task.key, claim).unwrap();
    world
        .call(CommandKind::CompleteUserTask, task.key, json!({"variables": {"local": 2}}))
        .unwrap();
    let records = exported(&mut world);
    let sources =
        ["API", "UNKNOWN", "USER_TASK_COMPLETION"].map(|name| json!(["CREATED", {"type": name}]));
    assert_eq!(of_type(&records, "VARIABLE", "source"), json!(sources));
    let updates = json!([["UPDATING", {"direct": 1}], ["UPDATED", {"direct": 1}]]);
    assert_eq!(of_type(&records, "VARIABLE_DOCUMENT", "variables"), updates);
    let of_batch = records.iter().filter(|record| record["batchOperationReference"] == 7);
    assert_eq!(Vec::from_iter(of_batch.map(|record| &record["intent"])), ["CLAIMING", "ASSIGNED"]);

    let replayed = world.replay();
    assert!(replayed.is_sorted_by_key(|record| record.position));
    assert!(as_exported(&replayed).ends_with(&records));
}

#[test]
fn a_triggered_condition_is_deleted_only_if_it_does_not_interrupt() {
    let condition = "<bpmn:conditionalEventDefinition><bpmn:condition>=go</bpmn:condition></bpmn:conditionalEventDefinition>";
    for (interrupts, count) in [(true, 2), (false, 3)] {
        let body = [
            task("a", "work"),
            boundary("b", "a", interrupts, condition),
            task("c", "more"),
            flows("b>c"),
        ];
        let (mut world, instance) = started(&body.concat(), &[]);
        world.set_local(instance, json!({"go": true})).unwrap();
        world.call(CommandKind::CancelProcessInstance, instance, json!({})).unwrap();
        let steps = ["CREATED", "TRIGGERED", "DELETED"].map(|intent| [intent, "=go"]);
        assert_eq!(
            of_type(&exported(&mut world), "CONDITIONAL_SUBSCRIPTION", "condition"),
            json!(steps[..count])
        );
    }
}

#[test]
fn a_deleted_process_drains_and_decisions_precede_their_file() {
    let mut world = World::new();
    let model = process("p", &(start("s") + &task("a", "work") + &flows("s>a")));
    world.deploy(&[("p.bpmn", &model), DECISIONS]);
    let instance = world.start("p");
    let deployed = exported(&mut world);
    for (value_type, steps) in [
        ("PROCESS", "PROCESS DRAINING"),
        ("DECISION_REQUIREMENTS", "DECISION DELETED, DECISION_REQUIREMENTS DELETED"),
    ] {
        let created = deployed.iter().find(|record| record["valueType"] == value_type).unwrap();
        world
            .call(CommandKind::DeleteResource, Key::NONE, json!({"resourceKey": created["key"]}))
            .unwrap();
        let expected = format!("RESOURCE_DELETION DELETING, {steps}, RESOURCE_DELETION DELETED");
        assert_eq!(intents(&mut world).join(", "), expected);
    }
    world.call(CommandKind::CancelProcessInstance, instance, json!({})).unwrap();
    let steps = intents(&mut world);
    assert_eq!(steps[0], "PROCESS_INSTANCE CANCELING");
    assert_eq!(steps[steps.len() - 2..], ["PROCESS DELETING", "PROCESS DELETED"]);
}

#[test]
fn an_evaluation_names_its_task() {
    let called = r#"<zeebe:calledDecision decisionId="one" resultVariable="result"/>"#;
    let (mut world, _) = started(&element("businessRuleTask", "a", called), &[DECISIONS]);
    let records = exported(&mut world);
    let last = records.last().unwrap();
    assert_eq!(last["value"]["elementId"], "a");
    let decision = &last["value"]["evaluatedDecisions"][0];
    assert_eq!(decision["decisionOutput"], "1");
    assert_eq!(decision["decisionEvaluationInstanceKey"], format!("{}-1", last["key"]));
}

#[test]
fn a_compensation_handler_has_that_event_type() {
    let undo = throw("t", "<bpmn:compensateEventDefinition/>");
    let body = [element("task", "a", ""), undo, flows("a>t"), compensated("a", "a")];
    let mut records = exported(&mut started(&body.concat(), &[]).0);
    records.retain(|record| record["value"]["elementId"] == "undo-a");
    assert_eq!(of_type(&records, "PROCESS_INSTANCE", "bpmnEventType")[0][1], "COMPENSATION");
}

#[test]
fn a_denied_update_and_an_evaluation_of_conditions_are_exported() {
    let extensions = r#"<zeebe:userTask/><zeebe:taskListeners>
        <zeebe:taskListener eventType="updating" type="check"/></zeebe:taskListeners>"#;
    let (mut world, _) = started(&element("userTask", "a", extensions), &[]);
    let scope = world.view().tasks[0].task.element_instance;
    world.set_local(scope, json!({"n": 1})).unwrap();
    let job = world.view().jobs[0].key;
    world.call(CommandKind::CompleteJob, job, json!({"result": {"denied": true}})).unwrap();
    let evaluation = json!({"tenantId": TENANT, "variables": {"n": 2}});
    world.call(CommandKind::EvaluateConditional, Key::NONE, evaluation).unwrap();
    let records = exported(&mut world);
    let updates = json!([["UPDATING", {"n": 1}], ["UPDATE_DENIED", {"n": 1}]]);
    assert_eq!(of_type(&records, "VARIABLE_DOCUMENT", "variables"), updates);
    assert_eq!(
        of_type(&records, "CONDITIONAL_EVALUATION", "variables"),
        json!([["EVALUATED", {"n": 2}]])
    );
}
