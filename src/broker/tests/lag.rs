//! Searches that lag, by `broker.search_lag` or while exporting is paused.

use std::assert_matches;
use std::time::Instant;

use serde_json::{Value as Json, json};

use super::batches::found;
use super::directory::{command as change, send_request as post};
use super::exports::create_until_refused;
use super::persistence::{broker_in, killed};
use super::process::{deploy, send_to};
use super::recovery::compacted;
use super::siblings::{create, take_jobs};
use super::*;
use crate::rest::ApiResponse;
use crate::search::BatchAction;
use beegate_engine::Access;
use beegate_model::management::ExportingMode;
use beegate_model::{CommandKind as Kind, Millis, PartitionId, Tenants};
use beegate_wire::record::{
    ProcessInstanceRecord, Record as _, ResourceDeletionRecord, property_bytes, with_properties,
};

/// Longer than any test takes.
const LONG: Duration = Duration::from_mins(5);

fn lagging(lag: Duration, limits: Limits, data: &str) -> BrokerHandle {
    let (mut config, cluster) = broker_config();
    config.search_lag = lag;
    data.clone_into(&mut config.data);
    start_with(&config, &cluster, limits, engines(&config, limits.frame_bytes)).unwrap()
}

async fn count(broker: &BrokerHandle, collection: &str, filter: Json) -> usize {
    found(broker, collection, filter).await.len()
}

async fn until_found(broker: &BrokerHandle, collection: &str, expected: usize) {
    let mut retry = harness::Retry::default();
    while count(broker, collection, json!({})).await != expected {
        retry.pause(collection).await;
    }
}

#[tokio::test]
async fn records_and_entries_appear_after_the_lag_whatever_the_clock() {
    let lag = Duration::from_millis(500);
    let broker = lagging(lag, Limits::default(), "");
    deploy(&broker).await;
    broker.controls().change_clock(ClockChange::Pin(Millis(1_000))).await.unwrap();
    let began = Instant::now();
    create(&broker, 1, "o-1").await;
    broker.controls().change_clock(ClockChange::Add(86_400_000)).await.unwrap();
    until_found(&broker, "process-instances", 1).await;
    assert!(began.elapsed() >= lag);

    let began = Instant::now();
    change(&broker, Kind::CreateGroup, &[("groupId", "clerks")]).await.unwrap();
    until_found(&broker, "groups", 1).await;
    assert!(began.elapsed() >= lag);
    broker.stop();
}

#[tokio::test]
async fn a_pause_holds_the_searches_but_no_job_and_a_soft_pause_holds_nothing() {
    let broker = lagging(Duration::ZERO, Limits::default(), "");
    let exporting = &broker.components.exporting;
    deploy(&broker).await;
    exporting.set(ExportingMode::SoftPaused);
    create(&broker, 1, "o-1").await;
    assert_eq!(count(&broker, "process-instances", json!({})).await, 1);

    exporting.set(ExportingMode::Paused);
    create(&broker, 1, "o-2").await;
    assert_eq!(take_jobs(&broker, 1).await.len(), 2);
    // The feed looks for due changes several times meanwhile.
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(count(&broker, "process-instances", json!({})).await, 1);

    exporting.set(ExportingMode::Resumed);
    create(&broker, 1, "o-3").await;
    let shown = count(&broker, "process-instances", json!({})).await;
    let overtook =
        shown == 2 && count(&broker, "variables", json!({"value": "\"o-2\""})).await == 0;
    assert!(!overtook, "a new change waits behind the held ones");
    until_found(&broker, "process-instances", 3).await;
    broker.stop();
}

#[tokio::test]
async fn a_purge_drops_what_is_shown_and_what_is_held() {
    let broker = lagging(LONG, Limits::default(), "");
    deploy(&broker).await;
    create(&broker, 1, "shown").await;
    broker.controls().catch_up().await.unwrap();
    create(&broker, 1, "held").await;
    assert_eq!(count(&broker, "process-instances", json!({})).await, 1);
    broker.controls().purge().await.unwrap();
    assert_eq!(count(&broker, "process-instances", json!({})).await, 0);
    broker.controls().catch_up().await.unwrap();
    assert_eq!(count(&broker, "process-instances", json!({})).await, 0);
    broker.stop();
}

#[tokio::test]
async fn no_snapshot_replaces_held_events_so_a_kill_loses_no_row() {
    let dir = tempfile::tempdir().unwrap();
    let limits = Limits { log_bytes: 1, ..Limits::default() };
    let broker = lagging(LONG, limits, dir.path().to_str().unwrap());
    deploy(&broker).await;
    for number in 0..20 {
        create(&broker, 1, &format!("o-{number}")).await;
        assert_eq!(count(&broker, "process-instances", json!({})).await, 0);
    }
    let copy = killed(dir.path());
    broker.stop();
    assert_eq!(compacted(dir.path(), 1), 0);
    for dir in [dir.path(), copy.path()] {
        let restarted = broker_in(dir).unwrap();
        assert_eq!(count(&restarted, "process-instances", json!({})).await, 20);
        restarted.stop();
    }
}

#[tokio::test]
async fn at_the_limit_work_is_refused_with_the_cause_until_there_is_room() {
    let broker = lagging(Duration::ZERO, Limits { held_records: 50, ..Limits::default() }, "");
    deploy(&broker).await;
    broker.components.exporting.set(ExportingMode::Paused);
    let (created, message) = create_until_refused(&broker).await;
    let reason = "more than 50 records wait for the searches: exporting is paused";
    assert!(message.ends_with(reason), "{message}");
    let ann = json!({"username": "ann", "name": "Ann", "password": "a-sample"});
    let refused = post(&broker, "users", ann).await;
    assert_matches!(refused, ApiResponse::Problem(503, _, detail) if detail.ends_with(reason));
    broker.components.exporting.set(ExportingMode::Resumed);
    eventually("commands are accepted", || broker.controls().problem().is_none()).await;
    create(&broker, 1, "o").await;
    until_found(&broker, "process-instances", created + 1).await;
    broker.stop();
}

#[tokio::test]
async fn large_records_reach_the_limit_too_and_a_purge_makes_room() {
    let broker = lagging(LONG, Limits { held_bytes: 100_000, ..Limits::default() }, "");
    deploy(&broker).await;
    create(&broker, 1, &"x".repeat(100_000)).await;
    let (_, message) = create_until_refused(&broker).await;
    let reason = "100000 bytes of records wait for the searches: `broker.search_lag` is 300s";
    assert!(message.ends_with(reason), "{message}");
    broker.controls().purge().await.unwrap();
    deploy(&broker).await;
    broker.stop();
}

#[tokio::test]
async fn a_batch_operation_runs_at_once_and_appears_late() {
    let broker = lagging(LONG, Limits::default(), "");
    deploy(&broker).await;
    // More than one step of an operation.
    for _ in 0..70 {
        create(&broker, 1, "o").await;
    }
    broker.controls().catch_up().await.unwrap();
    // Backpressure keeps the operation from ending before it is suspended.
    let partition = broker.node().partitions.get(PartitionId(1)).unwrap().clone();
    partition.limit_commands(Some(0));
    let every = json!({"filter": {"processDefinitionId": "order"}});
    let begun = post(&broker, "process-instances/suspension", every).await;
    let ApiResponse::Json(begun) = begun else { panic!("{begun:?}") };
    let key = Key(begun["batchOperationKey"].as_str().unwrap().parse().unwrap());
    let search = Arc::clone(broker.components.context.search.as_ref().unwrap());
    for action in [BatchAction::Suspend, BatchAction::Resume] {
        search.apply_action(Millis(0), key, action, Access::of(Tenants::Default)).await.unwrap();
    }
    partition.limit_commands(None);
    let mut retry = harness::Retry::default();
    while !search.next_items(1).await.unwrap().is_empty() {
        retry.pause("the operation does not end").await;
    }
    let shown = async || {
        let operations = count(&broker, "batch-operations", json!({"state": "COMPLETED"})).await;
        let items = count(&broker, "batch-operation-items", json!({})).await;
        (
            operations,
            items,
            count(&broker, "process-instances", json!({"state": "SUSPENDED"})).await,
        )
    };
    assert_eq!(shown().await, (0, 0, 0));
    broker.controls().catch_up().await.unwrap();
    assert_eq!(shown().await, (1, 70, 70));
    broker.stop();
}

#[tokio::test]
async fn the_deletion_of_a_history_includes_what_was_held() {
    let broker = lagging(Duration::ZERO, Limits::default(), "");
    deploy(&broker).await;
    let definitions = found(&broker, "process-definitions", json!({})).await;
    let resource_key = definitions[0]["processDefinitionKey"].as_str().unwrap().parse().unwrap();
    broker.components.exporting.set(ExportingMode::Paused);
    let Key(instance) = create(&broker, 1, "o").await;
    let cancellation = ProcessInstanceRecord::default().to_bytes();
    send_to(&broker, 1, Kind::CancelProcessInstance, instance, cancellation).await;
    let deletion = ResourceDeletionRecord { resource_key, ..ResourceDeletionRecord::default() };
    let flag = [("deleteHistory", property_bytes(&true))];
    let deletion = with_properties(&deletion.to_bytes(), &flag).unwrap();
    send_to(&broker, 1, Kind::DeleteResource, -1, deletion).await;

    broker.components.exporting.set(ExportingMode::Resumed);
    until_found(&broker, "batch-operation-items", 1).await;
    until_found(&broker, "process-instances", 0).await;
    until_found(&broker, "process-definitions", 0).await;
    broker.stop();
}
