//! A deployment is rejected where Camunda rejects it, while stored definitions keep loading.

use std::assert_matches;

use serde_json::json;

use super::harness::{Cluster, deployment, rejected};
use super::models::{
    catch, element, end, error, event_gateway, flows, io, mapped_task, message, on_condition,
    on_error, on_message, on_timer, process, process_with, start, task, triggered_start,
};
use crate::Response;
use beegate_model::{CommandKind, Key, Release};

/// Asserts that a model is rejected at deployment, but can be loaded if it is stored.
#[track_caller]
fn assert_only_loads(body: &str, expected: &str) {
    let xml = process_with("p", body, &[error("E"), message("m", "=1")].concat());
    let record = deployment(&[("p.bpmn", &xml)]);
    let response = Cluster::new(1).call(1, CommandKind::Deploy, Key::NONE, &record);
    let reason = rejected(&response).1;
    assert!(reason.contains(expected), "{reason}");
    beegate_bpmn::load(xml.as_bytes()).expect(expected);
}

#[test]
fn invalid_extensions_are_rejected() {
    let user = |extensions| element("userTask", "t", extensions);
    let call = |attributes| {
        element(
            "callActivity",
            "t",
            &format!(r#"<zeebe:calledElement processId="c" {attributes}/>"#),
        )
    };
    let decision = |attributes, more| {
        let called = r#"<zeebe:calledDecision decisionId="d" resultVariable="r""#;
        element("businessRuleTask", "t", &format!("{called} {attributes}/>{more}"))
    };
    let link = |attributes| {
        let link = format!(r#"<zeebe:linkedResource resourceId="r" {attributes}/>"#);
        mapped_task("t", "work", &format!("<zeebe:linkedResources>{link}</zeebe:linkedResources>"))
    };
    let listener = r#"<zeebe:taskListeners><zeebe:taskListener eventType="creating" type="a"/></zeebe:taskListeners>"#;
    for (activity, expected) in [
        (mapped_task("t", "work", &io(&[("=1", "a")], &[]).repeat(2)), "one 'zeebe:ioMapping'"),
        (user("<zeebe:userTask/><zeebe:userTask/>"), "one 'zeebe:userTask'"),
        (user(listener), "only allowed on Camunda user tasks"),
        (user(r#"<zeebe:priorityDefinition priority="101"/>"#), "between 0 and 100"),
        (user(r#"<zeebe:taskSchedule dueDate="soon"/>"#), "but found 'soon'"),
        (call(r#"versionTag="v1""#), "'versionTag' may only be used"),
        (call(r#"businessId="=1 +""#), "parse expression '1 +'"),
        (decision(r#"bindingType="versionTag" versionTag="=1 +""#, ""), "parse expression '1 +'"),
        (decision("", r#"<zeebe:taskDefinition type="a"/>"#), "either one 'zeebe:calledDecision'"),
        (link(r#"bindingType="latest""#), "'resourceType' must be present"),
        (call(r#"bindingType="deployment""#), "find process with id 'c' in current deployment"),
        (decision(r#"bindingType="deployment""#, ""), "find decision with id 'd'"),
        (user(r#"<zeebe:formDefinition formId="f" bindingType="deployment"/>"#), "find form with"),
        (link(r#"bindingType="deployment" resourceType="RPA""#), "find resource with id 'r'"),
    ] {
        assert_only_loads(&[start("s"), activity, flows("s>t")].concat(), expected);
    }
}

#[test]
fn invalid_events_are_rejected() {
    let by_message = |id| triggered_start(id, &on_message("m"));
    let both = [by_message("a"), by_message("b")].concat();
    assert_only_loads(&both, "with the same name 'm'");
    assert_only_loads(&both, "referred by more than one start event");
    let listener = r#"<zeebe:executionListeners><zeebe:executionListener eventType="end" type="a"/></zeebe:executionListeners>"#;
    let throwing = element("endEvent", "e", listener);
    let throwing = throwing.replace("</bpmn:endEvent>", &(on_error("E") + "</bpmn:endEvent>"));
    assert_only_loads(&[start("s"), throwing, flows("s>e")].concat(), "[error] end events");
    let same = [catch("a", &on_condition("=x")), catch("b", &on_condition("=x"))].concat();
    let body = [start("s"), event_gateway("g", ["a", "b"]), same, flows("s>g>a, g>b")];
    assert_only_loads(&body.concat(), "the same condition expression");
}

#[test]
fn a_condition_can_follow_an_event_based_gateway() {
    let body = [
        start("s"),
        event_gateway("g", ["ready", "late"]),
        catch("ready", &on_condition("=x = 1")),
        catch("late", &on_timer("timeDuration", "PT1H")),
        task("t", "work"),
        end("e"),
        flows("s>g>ready>t>e, g>late>e").replace("/>", r#" isImmediate="true"/>"#),
    ];
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    assert!(cluster.activate(1, "work", 1).is_empty());
    cluster.set_variables(instance, json!({"x": 1}), false);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn ids_and_names_have_at_most_32768_characters_from_8_9_on() {
    let bpmn = |body: &str| ("p.bpmn", process("p", &[&start("s"), body].concat()));
    let dmn = |attribute: &str| {
        let xml = "<definitions xmlns='https://www.omg.org/spec/DMN/20191111/MODEL/' id='g' \
            name='g' namespace='g'><decision id='d' name='d'><decisionTable><input label='i'>\
            <inputExpression><text>n</text></inputExpression></input><output id='o'/><rule id='r'>\
            <inputEntry><text>1</text></inputEntry><outputEntry><text>1</text></outputEntry></rule>\
            </decisionTable></decision></definitions>";
        let (name, _) = attribute.split_once('=').unwrap();
        ("d.dmn", xml.replace(attribute, &format!("{name}='LONG'")))
    };
    let property = "<zeebe:properties><zeebe:property name='LONG'/></zeebe:properties>";
    for ((name, content), subject) in [
        (bpmn("<bpmn:task id='LONG'/>"), "IDs"),
        (bpmn("<bpmn:task id='t' name='LONG'/>"), "Names"),
        (bpmn(&element("userTask", "t", property)), "Names"),
        (bpmn(&task("t", "LONG")), "Worker types"),
        (dmn("id='g'"), "The ID of a DRG"),
        (dmn("name='d'"), "The name of a decision"),
        (dmn("label='i'"), "The name of a decision input"),
        (dmn("id='o'"), "The ID of a decision output"),
        (dmn("id='r'"), "The ID of a decision rule"),
        (("f.form", r#"{"id": "LONG"}"#.to_owned()), "The ID of a form"),
        (("LONG.form", r#"{"id": "f"}"#.to_owned()), "Resource names"),
    ] {
        let deploy = |release, length| {
            let long = "x".repeat(length);
            let name = name.replace("LONG", &long[".form".len()..]);
            let record = deployment(&[(&name, &content.replace("LONG", &long))]);
            let mut cluster = Cluster::configured(1, |config| config.release = release);
            cluster.call(1, CommandKind::Deploy, Key::NONE, &record)
        };
        for (release, length) in [(Release::V8_8, 32_769), (Release::V8_9, 32_768)] {
            assert_matches!(deploy(release, length), Response::Event { .. }, "{subject}");
        }
        let expected = format!("{subject} must not be longer than");
        assert!(rejected(&deploy(Release::V8_9, 32_769)).1.contains(&expected), "{subject}");
    }
}
