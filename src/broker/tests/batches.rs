//! Batch operations on a running broker: started like the REST API does, executed by its
//! partitions.

use std::assert_matches;

use serde_json::{Value as Json, json};

use super::directory::send_request as post;
use super::process::{deploy, send_to};
use super::siblings::{create, take_jobs};
use super::*;
use crate::rest::ApiResponse;
use beegate_model::CommandKind;
use beegate_wire::msgpack::Writer;
use beegate_wire::record::{
    JobRecord, Record as _, ResourceDeletionRecord, property_bytes, with_properties,
};

pub async fn found(broker: &BrokerHandle, path: &str, filter: Json) -> Vec<Json> {
    match post(broker, &format!("{path}/search"), json!({"filter": filter})).await {
        ApiResponse::Json(mut found) => found["items"].take().as_array().expect("items").clone(),
        other => panic!("{other:?}"),
    }
}

/// Starts a batch operation and waits until it has finished.
pub async fn all(broker: &BrokerHandle, path: &str, body: Json) -> Json {
    let begun = match post(broker, path, body).await {
        ApiResponse::Json(begun) => begun["batchOperationKey"].clone(),
        other => panic!("{other:?}"),
    };
    let of_it = json!({"batchOperationKey": begun});
    until_completed(broker, &of_it).await;
    found(broker, "batch-operations", of_it).await.remove(0)
}

fn counts(batch: &Json) -> [&Json; 3] {
    ["operationsTotalCount", "operationsCompletedCount", "operationsFailedCount"]
        .map(|it| &batch[it])
}

#[tokio::test]
async fn matching_instances_are_canceled_on_all_partitions() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    // More instances than the concurrency limit.
    for number in 0..90 {
        create(&broker, 1 + number % 3, if number < 80 { "old" } else { "new" }).await;
    }
    let old = json!({"variables": [{"name": "order", "value": "\"old\""}], "state": "ACTIVE"});
    let batch = all(&broker, "process-instances/cancellation", json!({"filter": old})).await;
    assert_eq!(counts(&batch), [80, 80, 0]);
    assert_eq!(batch["batchOperationType"], "CANCEL_PROCESS_INSTANCE");
    assert!(batch["startDate"].as_str() <= batch["endDate"].as_str());
    let running = found(&broker, "process-instances", json!({"state": "ACTIVE"})).await;
    assert_eq!(running.len(), 10);
    let of_it = json!({"batchOperationKey": batch["batchOperationKey"]});
    let canceled = found(&broker, "process-instances", of_it.clone()).await;
    assert_eq!(canceled.len(), 80);
    assert!(canceled.iter().all(|instance| instance["state"] == "TERMINATED"));
    let items = found(&broker, "batch-operation-items", of_it).await;
    assert!(items.len() == 80 && items.iter().all(|item| item["state"] == "COMPLETED"));

    // Finished instances can be deleted; the batch operation that canceled them remains.
    let ended = json!({"filter": {"state": "TERMINATED"}});
    let batch = all(&broker, "process-instances/deletion", ended).await;
    assert_eq!(counts(&batch), [80, 80, 0]);
    assert_eq!(found(&broker, "process-instances", json!({})).await.len(), 10);
    assert_eq!(found(&broker, "batch-operations", json!({})).await.len(), 2);
    broker.stop();
}

#[tokio::test]
async fn resolving_incidents_gives_their_jobs_a_retry() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    for order in ["o-1", "o-2", "o-3"] {
        create(&broker, 2, order).await;
    }
    let jobs = take_jobs(&broker, 2).await;
    for job in &jobs {
        send_to(&broker, 2, CommandKind::FailJob, *job, JobRecord::default().to_bytes()).await;
    }
    assert!(take_jobs(&broker, 2).await.is_empty());
    let troubled = found(&broker, "process-instances", json!({"hasIncident": true})).await;
    assert_eq!(troubled.len(), 3);
    let one = format!(
        "process-instances/{}/incident-resolution",
        troubled[0]["processInstanceKey"].as_str().unwrap()
    );
    assert_eq!(counts(&all(&broker, &one, json!({})).await), [1, 1, 0]);
    assert_eq!(take_jobs(&broker, 2).await.len(), 1);
    let rest = json!({"filter": {"hasIncident": true}});
    let batch = all(&broker, "process-instances/incident-resolution", rest).await;
    assert_eq!(counts(&batch), [2, 2, 0]);
    assert_eq!(take_jobs(&broker, 2).await.len(), 2);
    let unknown = post(&broker, "process-instances/1/incident-resolution", json!({})).await;
    assert_matches!(unknown, ApiResponse::Problem(404, ..));
    broker.stop();
}

#[tokio::test]
async fn instances_are_suspended_and_resumed_and_their_jobs_updated() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    for order in ["o-1", "o-2", "o-3"] {
        create(&broker, 2, order).await;
    }
    let every = json!({"filter": {"processDefinitionId": "order"}});
    let changes = json!({"filter": {"type": "charge"}, "changeset": {"retries": 9, "priority": 4}});
    let batch = all(&broker, "jobs/batch-update", changes).await;
    assert_eq!(
        (&batch["batchOperationType"], counts(&batch)),
        (&json!("UPDATE_JOB"), [&json!(3), &json!(3), &json!(0)])
    );
    let jobs = found(&broker, "jobs", json!({"retries": 9, "priority": 4})).await;
    assert_eq!(jobs.len(), 3);
    let batch = all(&broker, "process-instances/suspension", every.clone()).await;
    assert_eq!(counts(&batch), [3, 3, 0]);
    assert_eq!(batch["batchOperationType"], "SUSPEND_PROCESS_INSTANCE");
    assert!(take_jobs(&broker, 2).await.is_empty());
    // One is canceled in the meantime, so it cannot be resumed.
    let first = found(&broker, "process-instances", json!({"state": "SUSPENDED"})).await;
    let one = json!({"filter": {"processInstanceKey": first[0]["processInstanceKey"]}});
    assert_eq!(counts(&all(&broker, "process-instances/cancellation", one).await), [1, 1, 0]);
    let batch = all(&broker, "process-instances/resumption", every).await;
    assert_eq!(counts(&batch), [2, 2, 0]);
    assert_eq!(take_jobs(&broker, 2).await.len(), 2);
    broker.stop();
}

#[tokio::test]
async fn modifications_and_migrations_succeed_or_report_the_reason() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    create(&broker, 1, "o-1").await;
    create(&broker, 3, "o-2").await;
    let every = json!({"processDefinitionId": "order"});
    let moves = |from: &str, to: &str| {
        json!({
            "filter": every,
            "moveInstructions": [{"sourceElementId": from, "targetElementId": to}],
        })
    };
    let batch = all(&broker, "process-instances/modification", moves("charge", "paid")).await;
    assert_eq!(counts(&batch), [2, 2, 0]);
    let waiting = json!({"elementId": "paid", "state": "ACTIVE"});
    assert_eq!(found(&broker, "element-instances", waiting).await.len(), 2);
    let batch = all(&broker, "process-instances/modification", moves("paid", "nowhere")).await;
    assert_eq!(counts(&batch), [2, 0, 2]);
    let of_it = json!({"batchOperationKey": batch["batchOperationKey"], "state": "FAILED"});
    let items = found(&broker, "batch-operation-items", of_it).await;
    let why = items[0]["errorMessage"].as_str().unwrap();
    assert!(why.contains("could not be found: 'nowhere'"), "{why}");

    let definition = found(&broker, "process-definitions", every.clone()).await;
    let step = json!({"sourceElementId": "paid", "targetElementId": "paid"});
    let plan = json!({
        "targetProcessDefinitionKey": definition[0]["processDefinitionKey"],
        "mappingInstructions": [step],
    });
    let body = json!({"filter": every, "migrationPlan": plan});
    let batch = all(&broker, "process-instances/migration", body).await;
    assert_eq!(counts(&batch), [2, 2, 0]);

    let events = harness::events::Events::capture();
    let unknown = json!({"targetProcessDefinitionKey": "4711", "mappingInstructions": [step]});
    let body = json!({"filter": every, "migrationPlan": unknown});
    let batch = all(&broker, "process-instances/migration", body).await;
    let skipped = json!({"batchOperationKey": batch["batchOperationKey"], "state": "SKIPPED"});
    let items = found(&broker, "batch-operation-items", skipped).await;
    assert_eq!(items.len(), 2);
    let line = events.logged(&format!("key={}", items[0]["itemKey"].as_str().unwrap())).await;
    assert!(line.starts_with("WARN event=migration_skipped batch="), "{line}");
    assert!(line.ends_with("no process definition found with key '4711'\""), "{line}");
    broker.stop();
}

#[tokio::test]
async fn deleting_a_resource_deletes_its_history_on_request() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    create(&broker, 1, "o-1").await;
    create(&broker, 2, "o-2").await;
    let every = json!({"filter": {"processDefinitionId": "order"}});
    all(&broker, "process-instances/cancellation", every).await;
    let definition = found(&broker, "process-definitions", json!({})).await;
    let key = definition[0]["processDefinitionKey"].as_str().unwrap().parse().unwrap();
    let record = ResourceDeletionRecord { resource_key: key, ..ResourceDeletionRecord::default() };
    let wanted = [("deleteHistory", property_bytes(&true))];
    let record = with_properties(&record.to_bytes(), &wanted).unwrap();
    let outcome = send_to(&broker, 1, CommandKind::DeleteResource, -1, record).await;
    let outcome = ResourceDeletionRecord::from_bytes(&outcome.value).unwrap();
    assert_eq!(outcome.batch_operation_type, "DELETE_PROCESS_INSTANCE");
    let batch = outcome.batch_operation_key;
    let left = async {
        while !found(&broker, "process-instances", json!({})).await.is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, left).await.expect("they are deleted");
    let batches = found(&broker, "batch-operations", json!({"batchOperationKey": batch})).await;
    assert_eq!(counts(&batches[0]), [2, 2, 0]);
    broker.stop();
}

#[tokio::test]
async fn an_unknown_batch_operation_cannot_be_suspended() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    let mut record = Writer::with_capacity(32);
    record.map(1);
    record.str("batchOperationKey");
    record.int(7);
    let kind = CommandKind::SuspendBatchOperation;
    let request = ExecuteCommandRequest {
        value_type: kind.value_type().to_wire(),
        intent: kind.intent(),
        value: record.finish(),
        ..command("")
    };
    let outcome =
        send_request(&messenger(), &broker, "command-api-2", reply::encode(&request)).await;
    let response = ExecuteCommandResponse::decode(&outcome.unwrap()).unwrap();
    assert_eq!(response.rejection_type, beegate_model::RejectionType::NotFound);
    assert_eq!(
        response.rejection_reason,
        "Expected to suspend a batch operation with key '7', but no such batch operation was found"
    );
    broker.stop();
}

#[tokio::test]
async fn a_restart_neither_skips_nor_repeats_an_item() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    let first = start(&config, &cluster).unwrap();
    deploy(&first).await;
    for number in 0..240 {
        create(&first, 1 + number % 3, "o").await;
    }
    let every = json!({"filter": {"processDefinitionId": "order"}});
    let ApiResponse::Json(begun) = post(&first, "process-instances/suspension", every).await else {
        panic!("no batch operation")
    };
    let of_it = json!({"batchOperationKey": begun["batchOperationKey"]});
    let batch = async |broker: &BrokerHandle| {
        found(broker, "batch-operations", of_it.clone()).await.remove(0)
    };
    let done = |batch: &Json| batch["operationsCompletedCount"].as_u64().unwrap();
    while done(&batch(&first).await) == 0 {
        tokio::task::yield_now().await;
    }
    let before = done(&batch(&first).await);
    first.stop();
    assert!((1..240).contains(&before), "{before} were done before the restart");

    let second = start(&config, &cluster).unwrap();
    until_completed(&second, &of_it).await;
    let items = json!({"filter": of_it, "page": {"limit": 500}});
    let ApiResponse::Json(items) = post(&second, "batch-operation-items/search", items).await
    else {
        panic!("no items")
    };
    let items = items["items"].as_array().unwrap();
    let ended = |item: &&Json| item["state"] == "COMPLETED" || item["state"] == "SKIPPED";
    assert_eq!(items.iter().filter(ended).count(), 240, "{items:?}");
    let suspended = found(&second, "process-instances", json!({"state": "SUSPENDED"})).await;
    assert_eq!(suspended.len(), 100, "the first page is full");
    assert!(found(&second, "process-instances", json!({"state": "ACTIVE"})).await.is_empty());
    second.stop();
}

async fn until_completed(broker: &BrokerHandle, of_it: &Json) {
    let mut retry = harness::Retry::default();
    while found(broker, "batch-operations", of_it.clone()).await[0]["state"] != "COMPLETED" {
        retry.pause("the batch does not end").await;
    }
}
