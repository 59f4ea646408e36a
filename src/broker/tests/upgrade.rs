//! Definitions and waiting instances of an earlier release, whose rules were different.
//!
//! `released/waiting/` is the data directory that the release `7f1798d` wrote. It has two instances
//! of each process: one in the snapshot and one in the log after it. The processes named
//! `refused-…` could not be deployed today. The others are named after what their instances wait in.
//!
//! `released/f5766e5/` was written by that release, which subscribed scopes before their start
//! events, and accepted dates without an offset, empty job types and overwritten output collections.
//! It has one instance for each of these, and its clock is pinned to 2031-01-01.
//!
//! `released/4c4dacc/` has the same clock, and an instance of each process in the snapshot and in the
//! log. That release raised an incident for a secret, and accepted one in quotes.
//!
//! `released/1c94101/` has that clock too, and jobs that are locked, in a backoff, or failed without one.
//! That release's search could not distinguish them.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read as _;

use serde_json::{Value as Json, json};

use super::batches::found;
use super::directory::send_request;
use super::process::send_to;
use super::*;
use crate::rest::ApiResponse;
use beegate_model::CommandKind;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
use beegate_wire::record::{Document, Record as _, VariableDocumentRecord};

const FILES: [(&str, &[u8]); 2] = [
    ("partition-1.db", include_bytes!("released/waiting/partition-1.db")),
    ("search.db", include_bytes!("released/waiting/search.db")),
];

pub fn text<'a>(item: &'a Json, field: &str) -> &'a str {
    item[field].as_str().unwrap()
}

/// Sends a command about the entity whose key is in this field of `item`.
pub async fn send(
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
pub async fn work(broker: &BrokerHandle) {
    for incident in found(broker, "incidents", json!({"state": "ACTIVE"})).await {
        // Its deployment lacks the script that it links to.
        if incident["processDefinitionId"] == "refused-script" {
            assert_eq!(incident["errorType"], "RESOURCE_NOT_FOUND");
            continue;
        }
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
        let expected = match text(instance, "processDefinitionId") {
            "canceling-listener" => "TERMINATED",
            "refused-script" if instance["hasIncident"] == true => "ACTIVE",
            _ => "COMPLETED",
        };
        assert_eq!(instance["state"], expected, "{instance}");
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

const LENIENT_FILES: [(&str, &[u8]); 2] = [
    ("partition-1.db", include_bytes!("released/f5766e5/partition-1.db.gz")),
    ("search.db", include_bytes!("released/f5766e5/search.db.gz")),
];

async fn complete_jobs(broker: &BrokerHandle, mut filter: Json) {
    filter["endTime"] = json!({"$exists": false});
    for job in found(broker, "jobs", filter).await {
        send(broker, CommandKind::CompleteJob, (&job, "jobKey"), json!({})).await;
    }
}

/// Sets the variables that the incidents need, and resolves them. Returns their processes.
async fn repair(broker: &BrokerHandle) -> Vec<String> {
    let variables = json!({"key": "k", "amount": 2, "out": [1, null]}).to_string();
    let variables = json_to_msgpack(&variables, JsonDialect::Strict).unwrap();
    let mut processes = Vec::new();
    for incident in found(broker, "incidents", json!({"state": "ACTIVE"})).await {
        let record = VariableDocumentRecord {
            scope_key: text(&incident, "elementInstanceKey").parse().unwrap(),
            update_semantics: "PROPAGATE".into(),
            variables: Document::from_msgpack(variables.clone()).unwrap(),
        };
        send_to(broker, 1, CommandKind::SetVariables, -1, record.to_bytes()).await;
        send(broker, CommandKind::ResolveIncident, (&incident, "incidentKey"), json!({})).await;
        processes.push(text(&incident, "processDefinitionId").to_owned());
    }
    processes.sort();
    processes
}

/// Pins the clock to a day of January 2031, and waits until no timer is due.
pub async fn pin(broker: &BrokerHandle, day: u8) {
    let date = format!("2031-01-{day:02}T00:00:00Z");
    let time = date.parse::<jiff::Timestamp>().unwrap().as_millisecond();
    send(broker, CommandKind::PinClock, (&Json::Null, ""), json!({"time": time})).await;
    let due = json!({"dueDate": {"$lte": date}});
    let fired = async {
        while !found(broker, "timers", due.clone()).await.is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, fired).await.expect("the timers fire");
}

/// Starts a broker on compressed files.
fn start_on(files: [(&str, &[u8]); 2]) -> (tempfile::TempDir, BrokerHandle) {
    let dir = tempfile::tempdir().unwrap();
    for (name, packed) in files {
        let mut content = Vec::new();
        flate2::read::GzDecoder::new(packed).read_to_end(&mut content).unwrap();
        fs::write(dir.path().join(name), content).unwrap();
    }
    let (mut config, cluster) = broker_config();
    (config.data, config.partitions) = (dir.path().display().to_string(), 1);
    (dir, start(&config, &cluster).unwrap())
}

#[tokio::test]
async fn what_a_release_without_secrets_and_agents_stored_can_be_finished() {
    let (_dir, broker) = start_on([
        ("partition-1.db", include_bytes!("released/4c4dacc/partition-1.db.gz")),
        ("search.db", include_bytes!("released/4c4dacc/search.db.gz")),
    ]);
    assert_eq!(found(&broker, "process-instances", json!({"state": "ACTIVE"})).await.len(), 20);
    assert_eq!(found(&broker, "cluster-variables", json!({"kind": "JSON"})).await.len(), 1);
    assert_eq!(found(&broker, "agent-instances", json!({})).await.len(), 0);
    assert_eq!(repair(&broker).await, ["secret", "secret"]);
    send(&broker, CommandKind::BroadcastSignal, (&Json::Null, ""), json!({"signalName": "go"}))
        .await;
    pin(&broker, 2).await;
    work(&broker).await;
    work(&broker).await;
    assert_eq!(found(&broker, "process-instances", json!({"state": "COMPLETED"})).await.len(), 20);
    for (value, count) in
        [(json!("camunda.secrets.KEY"), 4), (json!([1, 2]), 4), (json!("x".repeat(10_000)), 20)]
    {
        let filter = json!({"value": value.to_string()});
        assert_eq!(found(&broker, "variables", filter).await.len(), count);
    }
    broker.stop();
}

#[tokio::test]
async fn what_a_more_lenient_release_stored_can_be_finished() {
    let (dir, broker) = start_on(LENIENT_FILES);
    assert_eq!(found(&broker, "process-instances", json!({"state": "ACTIVE"})).await.len(), 7);
    let creation = json!({"bpmnProcessId": "local-dates"});
    send(&broker, CommandKind::CreateProcessInstance, (&Json::Null, ""), creation).await;

    complete_jobs(&broker, json!({"type": {"$in": ["listen", "collect"]}})).await;
    assert_eq!(repair(&broker).await, ["gateway-incident", "overwritten", "process-incident"]);
    // Each scope is subscribed once, whichever release did it.
    assert_eq!(found(&broker, "timers", json!({"elementId": "t_start"})).await.len(), 2);

    pin(&broker, 11).await;
    assert_eq!(
        found(&broker, "element-instances", json!({"elementId": "reminded"})).await.len(),
        1
    );
    complete_jobs(&broker, json!({})).await;
    for task in found(&broker, "user-tasks", json!({"state": "CREATED"})).await {
        send(&broker, CommandKind::CompleteUserTask, (&task, "userTaskKey"), json!({})).await;
    }
    pin(&broker, 12).await;
    assert_eq!(found(&broker, "process-instances", json!({"state": "COMPLETED"})).await.len(), 8);
    broker.stop();
    // That release must refuse the log now, because it cannot read shared values.
    let log = rusqlite::Connection::open(dir.path().join("partition-1.db")).unwrap();
    assert_eq!(log.pragma_query_value(None, "user_version", |row| row.get(0)), Ok(6));
}

#[tokio::test]
async fn stored_jobs_get_the_ends_of_their_locks_and_backoffs() {
    let (_dir, broker) = start_on([
        ("partition-1.db", include_bytes!("released/1c94101/partition-1.db.gz")),
        ("search.db", include_bytes!("released/1c94101/search.db.gz")),
    ]);
    for (job_type, expected) in [
        ("t0", json!(["2031-01-01T00:10:00.000Z", null])),
        ("t1", json!([null, "2031-01-01T00:01:00.000Z"])),
        ("t2", json!([null, null])),
    ] {
        let jobs = found(&broker, "jobs", json!({"type": job_type})).await;
        let path = format!("process-instances/{}/tree", text(&jobs[0], "processInstanceKey"));
        let response = send_request(&broker, &path, Json::Null).await;
        let ApiResponse::Json(tree) = response else { panic!("{response:?}") };
        let wait = &tree["items"][2]["waits"][0];
        assert_eq!(json!([wait["lockedUntil"], wait["retryAt"]]), expected, "{wait}");
    }
    broker.stop();
}
