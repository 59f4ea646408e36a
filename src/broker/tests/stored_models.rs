//! Models that the release `16dde83` read or ran differently still load, and their instances finish.
//!
//! That release wrote `released/16dde83-stopped` and `released/16dde83-killed`, with the clock pinned
//! to 2031-01-01. Each has one instance of each process. All but `finished` must reach a task `last`.
//!
//! | process | what it has |
//! |---|---|
//! | `invalid-condition`, `-timer`, `-completion` | invalid text after an XML comment |
//! | `split-condition` | a condition that is true only with the text after a comment |
//! | `decisions` | the decisions `needed`, `1 + <!--2-->`, and `unneeded`, `1 <!--+ 2-->` |
//! | `long-step`, `descending` | a reminder with the cron field `*/60` or `7-2` |
//! | `values` | the pattern `+49`, a no-break space to trim, an empty source, a space as a header |
//! | `in-handler` | a token in an interrupting event sub-process |
//! | `left-handler` | a token that the release has moved out of one |
//! | `timers`, `suspended` | a timer of an hour in a scope with a timeout of a day |
//! | `start-listener`, `end-listener` | an ad-hoc sub-process with a mapping, at that listener |
//! | `added-worker`, `removed-worker` | an ad-hoc sub-process after such a migration |
//! | `added-collection` | the incident after a migration that added an output collection |

use std::path::Path;

use serde_json::{Value as Json, json};

use super::batches::found;
use super::migration::unpack_folder;
use super::process::send_to;
use super::upgrade::{pin, send, text, work};
use super::*;
use beegate_model::CommandKind;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
use beegate_wire::record::{Document, Record as _, VariableDocumentRecord};

const STORED: usize = 18;
/// The processes that could not be deployed today, or whose decisions could not.
const REJECTED: [&str; 6] = [
    "invalid-condition",
    "invalid-timer",
    "invalid-completion",
    "decisions",
    "long-step",
    "descending",
];
/// Variables at the end: their process, name and value.
const RESULTS: [(&str, &str, &str); 8] = [
    ("decisions", "needed", "3"),
    ("decisions", "unneeded", "1"),
    ("values", "replaced", "null"),
    ("values", "trimmed", "2"),
    ("values", "empty", "null"),
    ("start-listener", "adHocSubProcessElements", "[]"),
    ("end-listener", "outs", "1"),
    ("added-collection", "outs", "[1,2]"),
];

fn open(dir: &Path) -> BrokerHandle {
    let (mut config, cluster) = broker_config();
    config.data = dir.display().to_string();
    config.partitions = 1;
    start(&config, &cluster).unwrap()
}

fn key(item: &Json, field: &str) -> i64 {
    text(item, field).parse().unwrap()
}

async fn instance_of(broker: &BrokerHandle, process: &str) -> Json {
    found(broker, "process-instances", json!({"processDefinitionId": process})).await.remove(0)
}

async fn move_to_charge(broker: &BrokerHandle, process: &str, from: &str) {
    let filter = json!({"processDefinitionId": process, "elementId": from, "state": "ACTIVE"});
    let element = found(broker, "element-instances", filter).await.remove(0);
    let record = json!({
        "processInstanceKey": key(&element, "processInstanceKey"),
        "activateInstructions": [{"elementId": "charge"}],
        "terminateInstructions": [{"elementInstanceKey": key(&element, "elementInstanceKey")}],
    });
    let kind = CommandKind::ModifyProcessInstance;
    send(broker, kind, (&element, "processInstanceKey"), record).await;
}

/// Sets the added collection in the body, which is the first instance of its element.
async fn set_collection(broker: &BrokerHandle) {
    let body = found(broker, "element-instances", json!({"elementId": "each"})).await.remove(0);
    let variables = json_to_msgpack(r#"{"outs": [null, null]}"#, JsonDialect::Strict).unwrap();
    let record = VariableDocumentRecord {
        scope_key: key(&body, "elementInstanceKey"),
        update_semantics: "LOCAL".into(),
        variables: Document::from_msgpack(variables).unwrap(),
    };
    send_to(broker, 1, CommandKind::SetVariables, -1, record.to_bytes()).await;
    let incident = found(broker, "incidents", json!({"state": "ACTIVE"})).await.remove(0);
    send(broker, CommandKind::ResolveIncident, (&incident, "incidentKey"), json!({})).await;
}

async fn finish_instances(folder: &str) {
    let dir = unpack_folder(&format!("{}/tests/released/{folder}", env!("CARGO_MANIFEST_DIR")));
    let broker = open(dir.path());
    assert_eq!(found(&broker, "process-instances", json!({})).await.len(), STORED);
    for process in REJECTED {
        let creation = json!({"bpmnProcessId": process});
        send(&broker, CommandKind::CreateProcessInstance, (&Json::Null, ""), creation).await;
    }
    let suspended = instance_of(&broker, "suspended").await;
    let resume = CommandKind::ResumeProcessInstance;
    send(&broker, resume, (&suspended, "processInstanceKey"), json!({})).await;
    pin(&broker, 3).await;
    move_to_charge(&broker, "in-handler", "handle").await;
    move_to_charge(&broker, "left-handler", "charge").await;
    set_collection(&broker).await;
    // The release's events and the new ones are replayed together.
    broker.stop();
    let broker = open(dir.path());
    for _ in 0..3 {
        work(&broker).await;
    }

    let all = STORED + REJECTED.len();
    for (collection, filter, count) in [
        ("process-instances", json!({"state": "COMPLETED"}), all),
        ("element-instances", json!({"elementId": "last", "state": "COMPLETED"}), all - 1),
        ("element-instances", json!({"elementId": "reminded"}), 4),
        ("jobs", json!({"type": "agent", "state": "COMPLETED"}), 2),
    ] {
        assert_eq!(found(&broker, collection, filter.clone()).await.len(), count, "{filter}");
    }
    for (process, name, value) in RESULTS {
        let instance = instance_of(&broker, process).await["processInstanceKey"].take();
        let filter = json!({"processInstanceKey": instance, "name": name, "value": value});
        assert!(!found(&broker, "variables", filter).await.is_empty(), "{process}: {name}");
    }
    let last = json!({"processDefinitionId": "values", "elementId": "last"});
    assert_eq!(found(&broker, "jobs", last).await[0]["customHeaders"], json!({"separator": " "}));
    broker.stop();
    for (file, format) in [("partition-1.db", 6), ("search.db", 4)] {
        let database = rusqlite::Connection::open(dir.path().join(file)).unwrap();
        assert_eq!(database.pragma_query_value(None, "user_version", |row| row.get(0)), Ok(format));
    }
}

#[tokio::test]
async fn instances_finish_after_a_stop() {
    finish_instances("16dde83-stopped").await;
}

#[tokio::test]
async fn instances_finish_after_a_kill() {
    finish_instances("16dde83-killed").await;
}
