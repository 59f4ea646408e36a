//! A data directory whose logs have format 1 opens whole.
//!
//! `released/7f1798d` was written by that release, with two partitions and a file exporter. It was
//! purged, filled, restarted, given two more instances of `p` and killed, so it has snapshots,
//! events and write-ahead logs. `searches.json` has what that release's searches returned last.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read as _;
use std::path::Path;

use serde_json::{Value as Json, json};

use super::batches::found;
use super::cluster_variables::evaluated;
use super::persistence::instances;
use super::process::send_to;
use super::*;
use beegate_model::CommandKind;
use beegate_wire::record::{JobRecord, Record as _};

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/7f1798d");

/// A data directory with the compressed files of a folder.
pub fn unpack_folder(folder: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    for entry in fs::read_dir(folder).unwrap() {
        let packed = entry.unwrap().path();
        if packed.extension().is_some_and(|extension| extension == "gz") {
            let mut bytes = Vec::new();
            let mut decoder = flate2::read::GzDecoder::new(fs::File::open(&packed).unwrap());
            decoder.read_to_end(&mut bytes).unwrap();
            fs::write(dir.path().join(packed.file_stem().unwrap()), bytes).unwrap();
        }
    }
    dir
}

fn unpack() -> tempfile::TempDir {
    let dir = unpack_folder(RELEASED);
    let progress = dir.path().join("exporter-1.json");
    let text = fs::read_to_string(&progress).unwrap();
    fs::write(progress, text.replace("file:events.jsonl", &target(dir.path()))).unwrap();
    dir
}

fn target(dir: &Path) -> String {
    format!("file:{}", dir.join("events.jsonl").display())
}

fn open(dir: &Path) -> Result<BrokerHandle, BrokerError> {
    let (mut config, cluster) = broker_config();
    (config.data, config.partitions) = (dir.display().to_string(), 2);
    config.export_to = vec![target(dir).into()];
    start(&config, &cluster)
}

/// Every item that the release found is found with the same values, except for `ignored`
/// collections and fields.
async fn assert_whole(broker: &BrokerHandle, ignored: &[&str]) {
    let expected = fs::read(format!("{RELEASED}/searches.json")).unwrap();
    let expected: BTreeMap<String, Vec<BTreeMap<String, Json>>> =
        serde_json::from_slice(&expected).unwrap();
    for (collection, items) in expected.into_iter().filter(|it| !ignored.contains(&&*it.0)) {
        let mut actual = found(broker, &collection, json!({})).await;
        actual.retain(|item| collection != "tenants" || item["tenantId"] != "<default>");
        assert_eq!(actual.len(), items.len(), "{collection}: {actual:?}");
        for mut item in items {
            item.retain(|name, value| !value.is_null() && !ignored.contains(&name.as_str()));
            let is_same = |other: &Json| item.iter().all(|(name, value)| other[name] == *value);
            assert!(actual.iter().any(is_same), "{collection} lacks {item:?}: {actual:?}");
        }
    }
    assert_eq!(instances(broker), 5);
    assert_eq!(evaluated(broker, 2, "=camunda.vars.env.limit").await, json!(5));
    let listeners = broker.components.context.metadata.task_listeners();
    assert_eq!((&*listeners[0].job_type, listeners[0].is_last), ("audit", true));
}

#[tokio::test]
async fn it_is_migrated_and_then_needs_its_search_database_no_more() {
    let dir = unpack();
    for _ in 0..2 {
        let broker = open(dir.path()).unwrap();
        assert_whole(&broker, &[]).await;
        broker.stop();
    }
    let exported = || fs::read_to_string(dir.path().join("events.jsonl")).unwrap();
    assert_eq!(exported(), "", "nothing is exported twice");

    fs::remove_file(dir.path().join("search.db")).unwrap();
    let broker = open(dir.path()).unwrap();
    // That release did not log decision evaluations.
    assert!(found(&broker, "decision-instances", json!({})).await.is_empty());
    assert_whole(&broker, &["decision-instances", "variableKey"]).await;
    for job in found(&broker, "jobs", json!({})).await {
        let key = Key(job["jobKey"].as_str().unwrap().parse().unwrap());
        let partition = key.partition_number() as u16;
        let done = JobRecord::default().to_bytes();
        send_to(&broker, partition, CommandKind::CompleteJob, key.0, done).await;
    }
    let completed = json!({"processDefinitionId": "p", "state": "COMPLETED"});
    assert_eq!(found(&broker, "process-instances", completed).await.len(), 4);
    broker.stop();
    assert!(exported().contains("\"COMPLETED\""));
}

#[tokio::test]
async fn damage_is_refused_before_anything_is_migrated() {
    let dir = unpack();
    let wal = dir.path().join("partition-2.db-wal");
    fs::remove_file(wal).unwrap();
    let error = open(dir.path()).expect_err("an instance is lost").to_string();
    assert!(error.contains("partition-2.db-wal is missing or incomplete"), "{error}");
    let log = rusqlite::Connection::open(dir.path().join("partition-1.db")).unwrap();
    assert_eq!(log.pragma_query_value(None, "user_version", |row| row.get(0)), Ok(1));

    let dir = unpack();
    fs::remove_file(dir.path().join("search.db-wal")).unwrap();
    fs::write(dir.path().join("search.db"), "something else, and not short").unwrap();
    let error = open(dir.path()).expect_err("the users are lost").to_string();
    assert!(error.contains("kept the only copy of users"), "{error}");
}
