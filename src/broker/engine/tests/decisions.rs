//! Decisions and forms: deployment, evaluation, business rule tasks, deletion.

use serde_json::json;

use super::harness::{Cluster, creation, deployment, document, done, json as shown, rejected};
use super::models::{end, flows, process, start};
use crate::Change;
use beegate_feel::Value;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{
    Binary, DecisionEvaluationRecord, DeploymentRecord, ProcessInstanceCreationRecord,
};

const FORM: &str = r#"{"components":[],"type":"default","id":"f","versionTag":"v1"}"#;

/// The decision `level` of a number `amount`.
fn levels(limit: i32) -> String {
    format!(
        r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" id="g" name="G" namespace="n">
        <decision id="level" name="Level"><extensionElements><zeebe:versionTag value="tag{limit}"/></extensionElements>
        <decisionTable><input id="i"><inputExpression><text>amount</text></inputExpression></input>
        <output id="o" name="level"/>
        <rule id="r1"><inputEntry><text>&lt; {limit}</text></inputEntry><outputEntry><text>"low"</text></outputEntry></rule>
        <rule id="r2"><inputEntry><text>&lt; 50</text></inputEntry><outputEntry><text>"high"</text></outputEntry></rule>
        </decisionTable></decision></definitions>"#
    )
}

fn value(binary: &Binary) -> String {
    Value::from_msgpack(&mut Reader::new(&binary.0)).expect("a value").to_string()
}

fn deploy(cluster: &mut Cluster, resources: &[(&str, &str)]) -> DeploymentRecord {
    done(&cluster.call(1, CommandKind::Deploy, Key::NONE, &deployment(resources))).1
}

fn evaluation(id: &str, key: i64, variables: serde_json::Value) -> DecisionEvaluationRecord {
    DecisionEvaluationRecord {
        decision_id: id.to_owned(),
        decision_key: key,
        variables: document(variables),
        ..DecisionEvaluationRecord::default()
    }
}

#[test]
fn a_deployed_decision_is_evaluated_on_every_partition() {
    let mut cluster = Cluster::new(3);
    let deployed = deploy(&mut cluster, &[("l.dmn", &levels(10)), ("f.form", FORM)]);
    let decision = &deployed.decisions_metadata[0];
    let graph = &deployed.decision_requirements_metadata[0];
    assert_eq!((decision.version, decision.version_tag.as_str()), (1, "tag10"));
    assert_eq!(decision.decision_requirements_key, graph.decision_requirements_key);
    assert_eq!(deployed.form_metadata[0].version_tag, "v1");
    for partition in 1..=3 {
        for record in [
            evaluation("level", 0, json!({"amount": 5})),
            evaluation("", decision.decision_key, json!({"amount": 5})),
        ] {
            let response =
                cluster.call(partition, CommandKind::EvaluateDecision, Key::NONE, &record);
            let (key, found) = done::<DecisionEvaluationRecord>(&response);
            assert_eq!(super::harness::partition_of(key), partition);
            // Both rules match, which a table without a hit policy does not allow.
            assert_eq!(found.failed_decision_id, "level");
            assert!(found.evaluation_failure_message.starts_with(
                "Expected to evaluate decision 'level', but multiple values aren't allowed"
            ));
        }
        let record = evaluation("level", 0, json!({"amount": 20}));
        let response = cluster.call(partition, CommandKind::EvaluateDecision, Key::NONE, &record);
        let found: DecisionEvaluationRecord = done(&response).1;
        assert_eq!(value(&found.decision_output), "high");
        assert_eq!(found.evaluated_decisions[0].matched_rules[0].rule_index, 2);
        assert_eq!(found.evaluated_decisions[0].decision_key, decision.decision_key);
    }
}

#[test]
fn unchanged_decisions_and_forms_are_duplicates() {
    let mut cluster = Cluster::new(1);
    let first = deploy(&mut cluster, &[("l.dmn", &levels(10)), ("f.form", FORM)]);
    let same = deploy(&mut cluster, &[("l.dmn", &levels(10)), ("f.form", FORM)]);
    assert!(same.decisions_metadata[0].is_duplicate && same.form_metadata[0].is_duplicate);
    assert_eq!(same.decisions_metadata[0].decision_key, first.decisions_metadata[0].decision_key);
    // One changed resource gives all of the deployment new versions.
    let changed = deploy(&mut cluster, &[("l.dmn", &levels(20)), ("f.form", FORM)]);
    assert_eq!(changed.decision_requirements_metadata[0].decision_requirements_version, 2);
    assert_eq!((changed.decisions_metadata[0].version, changed.form_metadata[0].version), (2, 2));
}

#[test]
fn a_decision_that_imports_another_is_refused() {
    let mut cluster = Cluster::new(1);
    let main = r#"<definitions xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="main" name="M" namespace="m">
        <import name="base" namespace="n" importType="https://www.omg.org/spec/DMN/20191111/MODEL/"/>
        <decision id="call" name="Call">
        <informationRequirement><requiredDecision href="n#level"/></informationRequirement>
        <literalExpression><text>base.level</text></literalExpression>
        </decision></definitions>"#;
    let both = deployment(&[("m.dmn", main), ("l.dmn", &levels(10))]);
    let response = cluster.call(1, CommandKind::Deploy, Key::NONE, &both);
    assert!(
        rejected(&response).1.contains("Camunda 8.10 does not support imports"),
        "{response:?}"
    );
}

#[test]
fn broken_resources_are_refused_all_at_once() {
    let mut cluster = Cluster::new(1);
    let resources =
        [("a.dmn", "<a"), ("b.form", "{}"), ("c.form", FORM), ("d.form", FORM), ("e.rpa", "{}")];
    let response = cluster.call(1, CommandKind::Deploy, Key::NONE, &deployment(&resources));
    let (kind, reason) = rejected(&response);
    assert_eq!(kind, RejectionType::InvalidArgument);
    for part in [
        "\n'a.dmn': Failed to parse DMN: ",
        "\n'b.form': Expected the form id to be present, but none given",
        "a duplicated id 'f' in the resources 'c.form' and 'd.form'",
        "'e.rpa': Expected the resource id to be present, but none given",
    ] {
        assert!(reason.contains(part), "{reason}");
    }
}

/// A process whose one task evaluates `level`.
fn calling(binding: &str) -> String {
    let task = format!(
        r#"<bpmn:businessRuleTask id="rule"><bpmn:extensionElements><zeebe:calledDecision
        decisionId="level" resultVariable="found" {binding}/></bpmn:extensionElements>
        </bpmn:businessRuleTask>"#
    );
    process("p", &[start("s"), task, end("e"), flows("s>rule>e")].concat())
}

fn run(cluster: &mut Cluster, amount: i32) -> serde_json::Value {
    let request = cluster.start(1, "p", json!({"amount": amount}));
    cluster.result(request)
}

#[test]
fn a_business_rule_task_puts_the_result_into_its_variable() {
    let mut cluster = Cluster::new(1);
    let first = calling("bindingType=\"deployment\"");
    deploy(&mut cluster, &[("l.dmn", &levels(0)), ("p.bpmn", &first)]);
    deploy(&mut cluster, &[("l.dmn", &levels(50))]);
    assert_eq!(run(&mut cluster, 20)["found"], json!("high"));
    cluster.deploy(&calling("bindingType=\"versionTag\" versionTag=\"tag0\""));
    assert_eq!(run(&mut cluster, 20)["found"], json!("high"));
    cluster
        .deploy(&calling(r#"bindingType="versionTag" versionTag='="tag" + string(amount - 20)'"#));
    assert_eq!(run(&mut cluster, 20)["found"], json!("high"));
    // The newest version has two rules for this amount.
    cluster.deploy(&calling(""));
    let record = creation("p", json!({"amount": 20}));
    let response = cluster.call(1, CommandKind::CreateProcessInstance, Key::NONE, &record);
    done::<ProcessInstanceCreationRecord>(&response);
    let [(incident, kind, message)] = cluster.incidents(1).try_into().expect("one incident");
    assert_eq!(kind, "DECISION_EVALUATION_ERROR");
    assert!(message.contains("multiple values aren't allowed"), "{message}");
    deploy(&mut cluster, &[("l.dmn", &levels(1))]);
    cluster.resolve(incident);
    assert_eq!(cluster.running(), 0);
}

#[test]
fn a_user_task_links_to_a_form() {
    let mut cluster = Cluster::new(1);
    let task = r#"<bpmn:userTask id="t"><bpmn:extensionElements><zeebe:formDefinition formId="f"/>
        </bpmn:extensionElements></bpmn:userTask>"#;
    let body = [start("s"), task.to_owned(), end("e"), flows("s>t>e")].concat();
    cluster.deploy(&process("u", &body));
    cluster.create(1, "u", json!({}));
    let [(incident, kind, _)] = cluster.incidents(1).try_into().expect("one incident");
    assert_eq!(kind, "FORM_NOT_FOUND");
    let deployed = deploy(&mut cluster, &[("f.form", FORM)]);
    cluster.resolve(incident);
    let (key, job) = cluster.take(1, "io.camunda.zeebe:userTask");
    let headers =
        beegate_wire::record::Document::from_msgpack(job.custom_headers.0).expect("a map");
    let form_key = deployed.form_metadata[0].form_key.to_string();
    assert_eq!(shown(&headers)["io.camunda.zeebe:formKey"], json!(form_key));
    cluster.complete(key, json!({}));
    assert_eq!(cluster.running(), 0);
}

#[test]
fn a_deleted_decision_raises_an_incident() {
    let mut cluster = Cluster::new(2);
    let deployed = deploy(&mut cluster, &[("l.dmn", &levels(0)), ("p.bpmn", &calling(""))]);
    let graph = Key(deployed.decision_requirements_metadata[0].decision_requirements_key);
    cluster.delete(graph);
    let record = creation("p", json!({}));
    let response = cluster.call(2, CommandKind::CreateProcessInstance, Key::NONE, &record);
    done::<ProcessInstanceCreationRecord>(&response);
    let [(incident, kind, message)] = cluster.incidents(2).try_into().expect("one incident");
    assert_eq!(kind, "CALLED_DECISION_ERROR");
    assert_eq!(
        message,
        "Expected to evaluate decision 'level', but no decision found for id 'level'"
    );
    deploy(&mut cluster, &[("l.dmn", &levels(0))]);
    cluster.resolve(incident);
    assert_eq!(cluster.running(), 0);
}

#[test]
fn variables_of_the_reply_are_empty_as_recorded() {
    let mut cluster = Cluster::new(1);
    deploy(&mut cluster, &[("l.dmn", &levels(0))]);
    let record = evaluation("level", 0, json!({"amount": 20}));
    let response = cluster.call(1, CommandKind::EvaluateDecision, Key::NONE, &record);
    let found: DecisionEvaluationRecord = done(&response).1;
    assert_eq!(shown(&found.variables), json!({}));
}

#[test]
fn each_evaluation_is_recorded_with_its_own_key() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    deploy(&mut cluster, &[("l.dmn", &levels(0)), ("p.bpmn", &calling(""))]);
    let record = evaluation("level", 0, json!({"amount": 20}));
    let response = cluster.call(1, CommandKind::EvaluateDecision, Key::NONE, &record);
    let (returned, _) = done::<DecisionEvaluationRecord>(&response);
    run(&mut cluster, 20);
    let records = cluster.engines[0].take_records().into_iter();
    let reported = records.filter_map(|record| match record.change {
        Change::DecisionEvaluated { key, .. } => Some(key),
        _ => None,
    });
    let reported: Vec<Key> = reported.collect();
    assert_eq!((reported.len(), reported[0]), (2, returned));
    assert_ne!(reported[0], reported[1]);
}
