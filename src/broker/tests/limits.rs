//! The limits that the configuration sets.

use super::process::{deploy, document, try_at};
use super::siblings::create;
use super::*;
use beegate_model::{CommandKind, EmbeddedError};
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, ExpressionRecord, ProcessInstanceCreationRecord,
    Record as _,
};
use harness::models::{flows, process, script_task, start as event};

#[tokio::test]
async fn a_full_partition_is_a_problem_but_no_outage() {
    let events = harness::events::Events::capture();
    let (mut config, cluster) = broker_config();
    config.variables_size = 3_000;
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    create(&broker, 2, &"x".repeat(1_000)).await;
    let controls = broker.controls();
    eventually("the partition is full", || controls.problem().is_some()).await;
    let problem = controls.problem().unwrap();
    assert!(problem.starts_with("partition 2 ") && problem.contains("variables_size"), "{problem}");
    assert!(!controls.refuses_all());
    events.logged_with("WARN event=partition_full partition=2 cause=", "variables_size").await;
    controls.purge().await.unwrap();
    assert_eq!(controls.problem(), None);
    events.logged("INFO event=partition_has_room partition=2").await;
    broker.stop();
}

#[tokio::test]
async fn the_steps_of_an_expression_are_a_setting() {
    // The pairs of a join of 1,000 items with 1,000 others are 100 times as many.
    let join = "={ids: for i in 1..100 return i, all: for i in ids return {id: i}, \
                found: for i in ids return all[id = i and id > 0]}";
    let record = ExpressionRecord { expression: join.to_owned(), ..ExpressionRecord::default() };
    let (mut config, cluster) = broker_config();
    for (steps, is_enough) in [(config.expression_steps / 100, true), (10_000, false)] {
        config.expression_steps = steps;
        let broker = start(&config, &cluster).unwrap();
        let kind = CommandKind::EvaluateExpression;
        let reason = try_at(&broker, 1, kind, -1, record.to_bytes()).await.rejection_reason;
        assert_eq!(reason.is_empty(), is_enough, "{reason}");
        assert!(is_enough || reason.ends_with("after 10000 steps"), "{reason}");
        broker.stop();
    }
}

#[tokio::test]
async fn a_response_that_exceeds_a_frame_is_rejected() {
    let (config, cluster) = broker_config();
    let broker = crate::start(&config, &cluster, 8 << 10).unwrap();
    let model = process("p", &(event("s") + &flows("s>a") + &script_task("a", "v + v", "w")));
    let resource =
        DeploymentResource { resource_name: "p.bpmn".to_owned(), resource: Binary(model.into()) };
    let deployment = DeploymentRecord { resources: vec![resource], ..Default::default() };
    let deployed = try_at(&broker, 1, CommandKind::Deploy, -1, deployment.to_bytes()).await;
    assert_eq!(deployed.rejection_reason, "");
    let result = async |length: usize, fetch: &[&str]| {
        let creation = ProcessInstanceCreationRecord {
            bpmn_process_id: "p".to_owned(),
            variables: document("v", &"x".repeat(length)),
            fetch_variables: fetch.iter().map(|name| (*name).to_owned()).collect(),
            ..Default::default()
        };
        let kind = CommandKind::CreateProcessInstanceWithResult;
        try_at(&broker, 1, kind, -1, creation.to_bytes()).await.rejection_reason
    };
    assert_eq!(result(2_000, &[]).await, "");
    assert_eq!(result(3_000, &["v"]).await, "");
    let reason = result(3_000, &[]).await;
    assert!(reason.starts_with("Expected to return the result of process instance '"), "{reason}");
    let end = " bytes, and the limit is 7168. The instance has completed. Select fewer variables \
               with 'fetchVariables'";
    assert!(reason.ends_with(end), "{reason}");
    // That keeps its idempotency key.
    assert_eq!(EmbeddedError::of(&reason), Some(EmbeddedError::ResultCancelled));

    let expression = "=for i in 1..5000 return i".to_owned();
    let record = ExpressionRecord { expression, ..ExpressionRecord::default() };
    let response = try_at(&broker, 1, CommandKind::EvaluateExpression, -1, record.to_bytes()).await;
    let reason = response.rejection_reason;
    assert!(
        reason.starts_with("Expected to return the result of the executed command"),
        "{reason}"
    );
    broker.stop();
}
