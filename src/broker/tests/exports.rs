//! Records are exported once and in order, also across restarts.

use std::collections::BTreeMap;

use serde_json::Value;

use super::process::deploy;
use super::recovery::{broker_with, compacted};
use super::siblings::create;
use super::*;
use beegate_model::CommandKind;
use beegate_model::management::ExportingMode;
use beegate_wire::record::{ProcessInstanceCreationRecord, Record as _};

#[tokio::test]
async fn the_file_has_every_record_in_order_across_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("events.jsonl");
    let (mut config, cluster) = broker_config();
    config.data = dir.path().join("data").display().to_string();
    config.export_to = vec![format!("file:{}", file.display()).into()];
    for _ in 0..2 {
        let broker = start(&config, &cluster).unwrap();
        deploy(&broker).await;
        create(&broker, 2, "o-1").await;
        broker.stop();
    }
    let text = std::fs::read_to_string(&file).unwrap();
    let records: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut last: BTreeMap<u64, u64> = BTreeMap::new();
    for record in &records {
        let partition = record["partitionId"].as_u64().unwrap();
        let position = record["position"].as_u64().unwrap();
        let before = last.insert(partition, position);
        assert!(before < Some(position), "{record} comes after {before:?}");
    }
    let begun = |record: &&Value| {
        record["intent"] == "ELEMENT_ACTIVATED" && record["value"]["bpmnElementType"] == "PROCESS"
    };
    assert_eq!(records.iter().filter(begun).count(), 2);
    // Redeploying the file creates no version, so each partition reports the process once.
    assert_eq!(records.iter().filter(|record| record["valueType"] == "PROCESS").count(), 3);

    config.export_to = vec!["tape:1".into()];
    let wrong = start(&config, &cluster).expect_err("no such exporter").to_string();
    assert!(wrong.contains("`broker.export_to` has `tape:1`: it must start with file:"), "{wrong}");
}

#[tokio::test]
async fn a_queue_that_is_exported_in_parts_loses_and_repeats_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("events.jsonl");
    let (mut config, cluster) = broker_config();
    config.data = dir.path().join("data").display().to_string();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    for _ in 0..10 {
        create(&broker, 2, &"x".repeat(1 << 20)).await;
    }
    broker.stop();
    // A new exporter gets the whole log at once.
    config.export_to = vec![format!("file:{}", file.display()).into()];
    start(&config, &cluster).unwrap().stop();
    let text = std::fs::read_to_string(&file).unwrap();
    assert_eq!(text.lines().filter(|line| line.len() > 1 << 20).count(), 10);
}

/// Creates instances until one is refused. Returns their number and the reason.
pub async fn create_until_refused(broker: &BrokerHandle) -> (usize, String) {
    let kind = CommandKind::CreateProcessInstance;
    let record = ProcessInstanceCreationRecord {
        bpmn_process_id: "order".to_owned(),
        ..ProcessInstanceCreationRecord::default()
    };
    let creation = reply::encode(&ExecuteCommandRequest {
        value_type: kind.value_type().to_wire(),
        intent: kind.intent(),
        value: record.to_bytes(),
        ..command("")
    });
    for created in 0..100 {
        let response = send_request(&messenger(), broker, "command-api-1", creation.clone()).await;
        let response = response.unwrap();
        if Header::decode(&response).unwrap().template_id == ErrorResponse::TEMPLATE {
            let ErrorResponse { code, message } = ErrorResponse::decode(&response).unwrap();
            assert_eq!(code, ErrorCode::ResourceExhausted);
            return (created, message);
        }
    }
    panic!("nothing is refused")
}

fn created_jobs(file: &std::path::Path) -> usize {
    let text = std::fs::read_to_string(file).unwrap();
    let records = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    records.filter(|it| it["valueType"] == "JOB" && it["intent"] == "CREATED").count()
}

#[tokio::test]
async fn at_the_backlog_limit_commands_are_refused_and_partitions_are_unhealthy() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("events.jsonl");
    let target = format!("file:{}", file.display());
    let limits = Limits { backlog: 50, ..Limits::default() };
    let broker = broker_with(dir.path(), limits, std::slice::from_ref(&target));
    let healthy = || {
        let status = broker.observe();
        status["partitions"].as_array().unwrap().iter().filter(|it| it["healthy"] == true).count()
    };
    deploy(&broker).await;
    broker.components.exporting.set(ExportingMode::Paused);
    let (created, message) = create_until_refused(&broker).await;
    let reason =
        format!("more than 50 records wait for the exporter `{target}`: exporting is paused");
    assert!(message.ends_with(&reason), "{message}");
    eventually("no partition is healthy", || healthy() == 0).await;
    assert!(broker.controls().problem().is_some_and(|problem| problem.ends_with(&reason)));
    assert!(broker.controls().refuses_all());
    broker.components.exporting.set(ExportingMode::Resumed);
    eventually("all partitions are healthy", || healthy() == 3).await;
    create(&broker, 1, "o").await;
    broker.stop();
    assert_eq!(created_jobs(&file), created + 1);
}

#[tokio::test]
async fn a_few_large_records_fill_the_backlog_too() {
    let dir = tempfile::tempdir().unwrap();
    let target = format!("file:{}", dir.path().join("events.jsonl").display());
    let limits = Limits { backlog_bytes: 100_000, ..Limits::default() };
    let broker = broker_with(dir.path(), limits, &[target]);
    deploy(&broker).await;
    broker.components.exporting.set(ExportingMode::Paused);
    create(&broker, 1, &"x".repeat(100_000)).await;
    let (created, message) = create_until_refused(&broker).await;
    assert_eq!(created, 0);
    assert!(
        message.contains("more than 100000 bytes of records wait for the exporter"),
        "{message}"
    );
    broker.components.exporting.set(ExportingMode::Resumed);
    eventually("commands are accepted", || broker.controls().problem().is_none()).await;
    create(&broker, 1, "o").await;
    broker.stop();
}

#[tokio::test]
async fn a_refusal_does_not_repeat_the_response_of_the_target() {
    let dir = tempfile::tempdir().unwrap();
    let target = harness::mock::serve(|_| {
        harness::mock::Response::new(400).set_body_string("cannot store the card number")
    });
    let limits = Limits { backlog_bytes: 100_000, ..Limits::default() };
    let broker = broker_with(dir.path(), limits, &[target]);
    deploy(&broker).await;
    let status = || broker.observe()["exporters"][0]["failure"].to_string();
    eventually("the export fails", || status().contains("status 400")).await;
    create(&broker, 1, &"x".repeat(100_000)).await;
    let (_, message) = create_until_refused(&broker).await;
    assert!(message.contains("status 400") && !(message + &status()).contains("card"));
    broker.stop();
}

#[tokio::test]
async fn a_snapshot_replaces_only_the_events_that_were_exported() {
    // A target that responds to one request for each permit.
    let (permit, permits) = std::sync::mpsc::channel::<bool>();
    let permits = std::sync::Mutex::new(permits);
    let (deliver, delivered) = std::sync::mpsc::channel();
    let targets = [harness::mock::serve(move |request| {
        let is_accepted = permits.lock().unwrap().recv().unwrap_or(true);
        if is_accepted {
            deliver.send(String::from_utf8(request.body.clone()).unwrap()).unwrap();
        }
        harness::mock::Response::new(if is_accepted { 204 } else { 503 })
    })];
    let dir = tempfile::tempdir().unwrap();
    let limits = Limits { log_bytes: 1, ..Limits::default() };
    let broker = broker_with(dir.path(), limits, &targets);
    deploy(&broker).await;
    let mut exported = String::new();
    // The exporter is never idle: more records arrive before each response.
    for _ in 0..20 {
        create(&broker, 2, "o").await;
        create(&broker, 2, "o").await;
        permit.send(true).unwrap();
        exported += &delivered.recv().unwrap();
    }
    create(&broker, 2, "o").await;
    // The broker stops with records that are not exported.
    broker.components.exporting.set(ExportingMode::Paused);
    permit.send(false).unwrap();
    broker.stop();
    drop(permit);
    assert!(compacted(dir.path(), 2) > 0, "the log was never compacted");

    broker_with(dir.path(), limits, &targets).stop();
    exported.extend(delivered.try_iter());
    let file = dir.path().join("events.jsonl");
    std::fs::write(&file, exported).unwrap();
    assert_eq!(created_jobs(&file), 41);
}

#[tokio::test]
async fn the_records_of_a_batch_operation_have_its_key() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("events.jsonl");
    let (mut config, cluster) = broker_config();
    config.export_to = vec![format!("file:{}", file.display()).into()];
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    create(&broker, 2, "o-1").await;
    let orders = serde_json::json!({"filter": {"processDefinitionId": "order"}});
    let batch = batches::all(&broker, "process-instances/cancellation", orders).await;
    broker.stop();
    let text = std::fs::read_to_string(&file).unwrap();
    let line = text.lines().find(|line| line.contains("ELEMENT_TERMINATED")).unwrap();
    let record: Value = serde_json::from_str(line).unwrap();
    assert_eq!(batch["batchOperationKey"], record["batchOperationReference"].to_string());
}
