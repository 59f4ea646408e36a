//! The records and fields that only exporters get.

use serde_json::{Value as Json, json};

use super::models::{
    boundary, catch, element, escalation, event_sub_process, flows, message, on_escalation,
    on_message, on_signal, process, process_with, repeated, signal, start, sub_process, task,
    throw,
};
use super::records::exported;
use super::rules::{complete, started};
use super::world::World;
use beegate_model::CommandKind;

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
