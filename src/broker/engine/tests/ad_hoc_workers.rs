//! Ad-hoc sub-processes that a worker drives, and activation of their elements by clients.

use serde_json::json;

use super::harness::{Cluster, creation, document, json as to_json, rejected};
use super::models::{
    element, end, event_sub_process, flows, on_signal, process, signal, start, task,
};
use beegate_model::{CommandKind, Key, RejectionType, Release};
use beegate_wire::record::{
    ActivateElement, AdHocInstructionRecord, JobResult, ProcessInstanceCreationRecord,
    SignalRecord, StartInstruction,
};

/// `a` is followed by `b`, `c` stands alone.
fn model(extensions: &str, beside: &str) -> String {
    let c = element(
        "serviceTask",
        "c",
        r#"<zeebe:taskDefinition type="c"/><zeebe:properties><zeebe:property name="p" value="v"/>
        </zeebe:properties><zeebe:ioMapping><zeebe:input target="city"
        source="=fromAi(toolCall.city, &quot;Where&quot;)"/></zeebe:ioMapping>"#,
    );
    let inner = [task("a", "a"), task("b", "b"), c, flows("a>b"), beside.to_owned()].concat();
    let sub = format!(
        r#"<bpmn:adHocSubProcess id="sub"><bpmn:extensionElements>{extensions}
        </bpmn:extensionElements>{inner}</bpmn:adHocSubProcess>"#
    );
    process("p", &[start("s"), sub, end("e"), flows("s>sub>e")].concat())
}

const DRIVEN: &str = r#"<zeebe:taskDefinition type="agent"/>
    <zeebe:adHoc outputCollection="results" outputElement="=result"/>"#;

fn begin(elements: &[(&str, serde_json::Value)]) -> JobResult {
    let element = |(id, variables): &(&str, serde_json::Value)| ActivateElement {
        element_id: (*id).to_owned(),
        variables: document(variables.clone()),
    };
    JobResult { activate_elements: elements.iter().map(element).collect(), ..JobResult::default() }
}

fn done(cancel_rest: bool) -> JobResult {
    JobResult {
        is_completion_condition_fulfilled: true,
        is_cancel_remaining_instances: cancel_rest,
        ..JobResult::default()
    }
}

#[test]
fn a_worker_activates_elements_and_completes_the_sub_process() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model(DRIVEN, ""));
    let request = cluster.start(1, "p", json!({}));
    let (job, record) = cluster.take(1, "agent");
    assert_eq!(&*record.job_kind, "AD_HOC_SUB_PROCESS");
    let known = &to_json(&record.variables)["adHocSubProcessElements"];
    let city = json!([{"name": "toolCall.city", "description": "Where"}]);
    let c = json!({"elementId": "c", "properties": {"p": "v"}, "parameters": city});
    assert_eq!(*known, json!([{"elementId": "a"}, c]));

    // Neither an element outside nor one with an incoming flow can be activated.
    for wrong in [begin(&[("e", json!({}))]), begin(&[("b", json!({}))])] {
        let response = cluster.complete_with(job, json!({}), &wrong);
        assert_eq!(rejected(&response).0, RejectionType::NotFound);
    }
    let first = begin(&[("a", json!({})), ("c", json!({"toolCall": {"city": "Bern"}}))]);
    cluster.complete_with(job, json!({"memory": 1}), &first);
    assert!(cluster.activate(1, "agent", 1).is_empty(), "nothing has ended yet");
    let (c, record) = cluster.take(1, "c");
    assert_eq!(to_json(&record.variables)["city"], json!("Bern"));
    cluster.complete(c, json!({"result": 3}));
    // A new job is created, and replaced when the next element completes in the meantime.
    let (old, _) = cluster.take(1, "agent");
    for job_type in ["a", "b"] {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({"result": job_type}));
    }
    assert_eq!(rejected(&cluster.complete(old, json!({}))).0, RejectionType::NotFound);
    let (job, record) = cluster.take(1, "agent");
    assert_eq!(to_json(&record.variables)["memory"], json!(1));
    cluster.complete_with(job, json!({}), &done(true));
    assert_eq!(cluster.result(request), json!({"memory": 1, "results": [3, "b"]}));
    cluster.check_empty();
}

#[test]
fn running_elements_are_awaited_or_terminated() {
    for cancel_rest in [false, true] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&model(DRIVEN, ""));
        cluster.create(1, "p", json!({}));
        let (job, _) = cluster.take(1, "agent");
        cluster.complete_with(job, json!({}), &begin(&[("a", json!({})), ("c", json!({}))]));
        let (c, _) = cluster.take(1, "c");
        cluster.complete(c, json!({}));
        let (job, _) = cluster.take(1, "agent");
        cluster.complete_with(job, json!({}), &done(cancel_rest));
        assert_eq!(cluster.running(), usize::from(!cancel_rest));
        if !cancel_rest {
            for job_type in ["a", "b"] {
                let (job, _) = cluster.take(1, job_type);
                cluster.complete(job, json!({}));
            }
        }
        cluster.check_empty();
    }
}

#[test]
fn event_sub_processes_renew_the_job_or_interrupt() {
    for interrupting in [false, true] {
        // Only a definition that was stored with 8.7 has both a worker and an interrupting one.
        let release = if interrupting { Release::V8_7 } else { Release::SUPPORTED };
        let mut cluster = Cluster::configured(1, |config| config.release = release);
        let body = [end("over"), flows("esp-start>over")].concat();
        let watcher = event_sub_process("esp", interrupting, &on_signal("news"), &body);
        let model = model(DRIVEN, &watcher)
            .replace("<bpmn:process", &[&signal("news"), "<bpmn:process"].concat());
        cluster.restore_definition(&model);
        cluster.create(1, "p", json!({}));
        let (first, _) = cluster.take(1, "agent");
        let news = SignalRecord { signal_name: "news".to_owned(), ..SignalRecord::default() };
        cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &news);
        assert_eq!(rejected(&cluster.complete(first, json!({}))).0, RejectionType::NotFound);
        if !interrupting {
            let (job, _) = cluster.take(1, "agent");
            cluster.complete_with(job, json!({}), &done(true));
        }
        cluster.check_empty();
    }
}

#[test]
fn clients_activate_elements() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model("", ""));
    cluster.create(1, "p", json!({}));
    let sub = cluster.key_of(1, "sub");
    let activate = |id: &str, cancel_remaining_instances| AdHocInstructionRecord {
        ad_hoc_sub_process_instance_key: sub.0,
        activate_elements: begin(&[(id, json!({"x": 1}))]).activate_elements,
        cancel_remaining_instances,
    };
    let kind = CommandKind::ActivateAdHocActivities;
    let refused = cluster.call(1, kind, sub, &activate("e", false));
    assert_eq!(rejected(&refused).0, RejectionType::NotFound);
    let unknown = AdHocInstructionRecord::default();
    assert_eq!(rejected(&cluster.call(1, kind, sub, &unknown)).0, RejectionType::NotFound);
    cluster.call(1, kind, sub, &activate("a", false));
    cluster.call(1, kind, sub, &activate("c", true));
    assert!(cluster.activate(1, "a", 1).is_empty(), "it was cancelled");
    let (c, record) = cluster.take(1, "c");
    assert_eq!(to_json(&record.variables)["x"], json!(1));
    cluster.complete(c, json!({}));
    cluster.check_empty();
}

#[test]
fn each_call_of_a_tool_and_each_event_adds_its_own_result() {
    let mut cluster = Cluster::new(1);
    let body = [task("h", "h"), flows("esp-start>h")].concat();
    let watcher = event_sub_process("esp", false, &on_signal("news"), &body);
    cluster.deploy(
        &model(DRIVEN, &watcher)
            .replace("<bpmn:process", &[&signal("news"), "<bpmn:process"].concat()),
    );
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "agent");
    cluster.complete_with(
        job,
        json!({}),
        &begin(&[("a", json!({"n": 1})), ("a", json!({"n": 2}))]),
    );
    for (job, record) in cluster.activate(1, "a", 9) {
        cluster.complete(job, json!({"result": to_json(&record.variables)["n"]}));
    }
    for (job, _) in cluster.activate(1, "b", 9) {
        cluster.complete(job, json!({}));
    }
    let news = SignalRecord { signal_name: "news".to_owned(), ..SignalRecord::default() };
    cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &news);
    let (job, _) = cluster.take(1, "h");
    cluster.complete(job, json!({"result": "news"}));
    let (_, record) = cluster.take(1, "agent");
    assert_eq!(to_json(&record.variables)["results"], json!([1, 2, "news"]));
}

#[test]
fn an_instance_can_start_inside() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model(DRIVEN, ""));
    let record = ProcessInstanceCreationRecord {
        start_instructions: vec![StartInstruction { element_id: "c".to_owned() }],
        ..creation("p", json!({}))
    };
    cluster.call(1, CommandKind::CreateProcessInstance, Key::NONE, &record);
    let (job, _) = cluster.take(1, "c");
    cluster.complete(job, json!({"result": 1}));
    let (job, record) = cluster.take(1, "agent");
    assert_eq!(to_json(&record.variables)["results"], json!([1]));
    cluster.complete_with(job, json!({}), &done(false));
    cluster.check_empty();
}

#[test]
fn a_job_without_retries_raises_the_incident_type_of_ad_hoc_sub_processes() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model(DRIVEN, ""));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "agent");
    cluster.fail(job, 0, 0);
    assert_eq!(cluster.incidents(1)[0].1, "AD_HOC_SUB_PROCESS_NO_RETRIES");
}
