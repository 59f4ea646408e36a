//! Definitions and waiting instances of an earlier release, whose rules were different.
//!
//! `released/waiting/` is the data directory that the release `7f1798d` wrote. It has two instances
//! of each process: one in the snapshot and one in the log after it. The processes named
//! `refused-…` could not be deployed today. The others are named after what their instances wait in.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value as Json, json};

use super::batches::found;
use super::process::send_to;
use super::*;
use beegate_model::CommandKind;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};

const FILES: [(&str, &[u8]); 2] = [
    ("partition-1.db", include_bytes!("released/waiting/partition-1.db")),
    ("search.db", include_bytes!("released/waiting/search.db")),
];

fn text<'a>(item: &'a Json, field: &str) -> &'a str {
    item[field].as_str().unwrap()
}

/// Sends a command about the entity whose key is in this field of `item`.
async fn send(
    broker: &BrokerHandle,
    kind: CommandKind,
    (item, field): (&Json, &str),
    record: Json,
) {
    let key = item[field].as_str().map_or(-1, |key| key.parse().unwrap());
    let record = json_to_msgpack(&record.to_string(), JsonDialect::Strict).unwrap();
    send_to(broker, 1, kind, key, record).await;
}

/// Does one round of everything that instances wait for.
async fn work(broker: &BrokerHandle) {
    for incident in found(broker, "incidents", json!({"state": "ACTIVE"})).await {
        assert_eq!(incident["processDefinitionId"], "incident", "{incident}");
        send(broker, CommandKind::UpdateJobRetries, (&incident, "jobKey"), json!({"retries": 1}))
            .await;
        send(broker, CommandKind::ResolveIncident, (&incident, "incidentKey"), json!({})).await;
    }
    for job in found(broker, "jobs", json!({"endTime": {"$exists": false}})).await {
        let result = json!({"isCompletionConditionFulfilled": job["kind"] == "AD_HOC_SUB_PROCESS"});
        send(broker, CommandKind::CompleteJob, (&job, "jobKey"), json!({"result": result})).await;
    }
    // The tasks that are left have no listeners to wait for.
    if found(broker, "jobs", json!({"endTime": {"$exists": false}})).await.is_empty() {
        for task in found(broker, "user-tasks", json!({"state": "CREATED"})).await {
            send(broker, CommandKind::CompleteUserTask, (&task, "userTaskKey"), json!({})).await;
        }
    }
    let message = json!({"name": "go", "correlationKey": "k", "timeToLive": 0});
    send(broker, CommandKind::PublishMessage, (&Json::Null, ""), message).await;
}

#[tokio::test]
async fn old_definitions_run_and_old_instances_can_be_finished() {
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in FILES {
        fs::write(dir.path().join(name), content).unwrap();
    }
    let (mut config, cluster) = broker_config();
    (config.data, config.partitions) = (dir.path().display().to_string(), 1);
    let broker = start(&config, &cluster).unwrap();
    assert_eq!(found(&broker, "process-instances", json!({"state": "ACTIVE"})).await.len(), 42);

    let refused = json!({"processDefinitionId": {"$like": "refused-*"}});
    let refused = found(&broker, "process-definitions", refused).await;
    assert_eq!(refused.len(), 5);
    for definition in &refused {
        let creation = json!({"bpmnProcessId": definition["processDefinitionId"]});
        send(&broker, CommandKind::CreateProcessInstance, (&Json::Null, ""), creation).await;
    }
    for _ in 0..12 {
        work(&broker).await;
    }

    let instances = found(&broker, "process-instances", json!({})).await;
    assert_eq!(instances.len(), 47);
    for instance in &instances {
        let is_canceled = instance["processDefinitionId"] == "canceling-listener";
        assert_eq!(
            instance["state"],
            if is_canceled { "TERMINATED" } else { "COMPLETED" },
            "{instance}"
        );
    }
    let mut handlers = BTreeMap::new();
    for job in found(&broker, "jobs", json!({"elementId": "undo_a", "state": "COMPLETED"})).await {
        *handlers.entry(text(&job, "processDefinitionId").to_owned()).or_insert(0) += 1;
    }
    assert_eq!(
        json!(handlers),
        json!({"compensation-due": 2, "compensation-in-loop": 4, "compensation-running": 2})
    );
    for (process, name, value) in [
        ("collection", "results", "[1,2]"),
        ("ad-hoc-running", "results", "[1]"),
        ("ad-hoc-tool", "results", "[1]"),
        ("completing-listener", "approved", "true"),
        ("end-listener", "out", "1"),
        ("refused-mappings", "one", "1"),
    ] {
        for instance in instances.iter().filter(|it| it["processDefinitionId"] == process) {
            let filter = json!({"scopeKey": instance["processInstanceKey"], "name": name});
            assert_eq!(found(&broker, "variables", filter).await[0]["value"], value, "{process}");
        }
    }
    broker.stop();
}
