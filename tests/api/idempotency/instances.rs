//! Keys of modifications, migrations and activations in an ad-hoc sub-process.

use beegate_api::grpc::proto::modify_process_instance_request::{
    ActivateInstruction, VariableInstruction,
};
use harness::models::{ad_hoc, flows, start};

use super::*;
use crate::fixture::process;

/// A gateway with a process that waits at `wait`, so that only a modification reaches `refund`.
async fn with_process() -> Fixture {
    let fixture = Fixture::start(|config| config.broker.partitions = 1).await;
    let body = [start("start"), task("wait", "wait"), task("refund", "work")].concat();
    let model = process("order", &(body + &flows("start>wait>refund")));
    fixture.deploy(&model).await.expect("deployed");
    fixture
}

async fn waiting_instance(fixture: &Fixture) -> i64 {
    let created = fixture.client().await.create_process_instance(creation("order", "{}")).await;
    created.expect("created").into_inner().process_instance_key
}

fn refund(variables: &Value) -> Value {
    let instruction =
        json!({"elementId": "refund", "variableInstructions": [{"variables": variables}]});
    json!({"activateInstructions": [instruction]})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_modification_runs_once_for_each_key_and_instance_over_both_apis() {
    let fixture = with_process().await;
    let mut client = fixture.client().await;
    for _ in 0..2 {
        let process_instance_key = waiting_instance(&fixture).await;
        let path = format!("/v2/process-instances/{process_instance_key}/modification");
        for (header, variables, status, replayed) in [
            (Some("7"), json!({"a": 1, "b": 2}), 204, None),
            (None, json!({"a": 1, "b": 2, VARIABLE: 7}), 204, Some("true")),
            (Some("7"), json!({"a": 1}), 400, None),
            (Some("8"), json!({"a": 1, VARIABLE: 7}), 400, None),
        ] {
            let response = post(&fixture, &path, header, refund(&variables)).await;
            assert_eq!((response.status, response.header(REPLAYED)), (status, replayed));
        }
        let variables = format!(r#"{{"b": 2, "{VARIABLE}": 7, "a": 1}}"#);
        let activation = ActivateInstruction {
            element_id: "refund".to_owned(),
            variable_instructions: vec![VariableInstruction { variables, ..Default::default() }],
            ..Default::default()
        };
        let retry = client.modify_process_instance(pb::ModifyProcessInstanceRequest {
            process_instance_key,
            activate_instructions: vec![activation],
            ..Default::default()
        });
        assert!(retry.await.expect("replayed").metadata().contains_key(REPLAYED));
        assert_eq!(variables_of_jobs(&fixture).await.len(), 1);
    }
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_key_may_be_the_only_variable_of_a_modification_and_reaches_no_job() {
    let fixture = with_process().await;
    let path = format!("/v2/process-instances/{}/modification", waiting_instance(&fixture).await);
    for _ in 0..2 {
        assert_eq!(post(&fixture, &path, None, refund(&json!({VARIABLE: 7}))).await.status, 204);
    }
    assert_eq!(variables_of_jobs(&fixture).await, ["{}"]);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_migration_is_replayed_and_another_plan_is_refused() {
    let fixture = with_process().await;
    let instance = waiting_instance(&fixture).await;
    fixture.deploy(&task_process("next", "work")).await.expect("deployed");
    let other =
        post(&fixture, "/v2/process-instances", None, json!({"processDefinitionId": "next"}));
    let definition = other.await.json()["processDefinitionKey"].take();
    let path = format!("/v2/process-instances/{instance}/migration");
    for (target, status, replayed) in
        [("task", 204, None), ("task", 204, Some("true")), ("other", 400, None)]
    {
        let mapping = json!({"sourceElementId": "wait", "targetElementId": target});
        let plan =
            json!({"targetProcessDefinitionKey": definition, "mappingInstructions": [mapping]});
        let response = post(&fixture, &path, Some("7"), plan).await;
        assert_eq!(
            (response.status, response.header(REPLAYED)),
            (status, replayed),
            "{response:?}"
        );
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ad_hoc_activation_runs_once() {
    let fixture = Fixture::with_searches(|config| config.broker.partitions = 1).await;
    let body = [start("start"), ad_hoc("tools", "", &task("tool", "work")), flows("start>tools")];
    fixture.deploy(&process("order", &body.concat())).await.expect("deployed");
    assert_eq!(order(&fixture, None, json!(7)).await.status, 200);
    let filter = json!({"filter": {"elementId": "tools"}});
    let found = post(&fixture, "/v2/element-instances/search", None, filter).await.json();
    let key = found["items"][0]["elementInstanceKey"].to_string().replace('"', "");
    let path = format!("/v2/element-instances/ad-hoc-activities/{key}/activation");
    for (header, variables, status) in [
        (None, json!({"a": 1, VARIABLE: 7}), 204),
        (Some("7"), json!({"a": 1}), 204),
        (Some("7"), json!({"a": 2}), 400),
    ] {
        let body = json!({"elements": [{"elementId": "tool", "variables": variables}]});
        assert_eq!(post(&fixture, &path, header, body).await.status, status);
    }
    let jobs = variables_of_jobs(&fixture).await;
    assert!(jobs.len() == 1 && !jobs[0].contains(VARIABLE), "{jobs:?}");
    fixture.end().await;
}
