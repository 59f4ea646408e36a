//! A data directory of an earlier release still opens.
//!
//! `released/` is a dump of one. Its broker completed an instance of the process `p`, deleted that
//! by a batch operation, left a second instance at a job of type `work`, and stored a group and a
//! cluster variable.

use std::assert_matches;
use std::fs;
use std::path::Path;

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::batches::found;
use super::process::send_to;
use super::*;
use crate::search::{Change, Retention, Search};
use beegate_model::CommandKind;
use beegate_wire::record::{JobRecord, Record as _};

const SEARCH: &str = include_str!("released/search.sql");
const JOB: i64 = 2_350_582_911_205_393;
/// The position of the last record that the exporter had written.
const EXPORTED: u64 = 96_467_869_391_905;

fn load(path: &Path, dump: &str) -> Connection {
    let database = Connection::open(path).unwrap();
    database.execute_batch(dump).unwrap();
    database
}

#[tokio::test]
async fn instances_searches_and_exporters_continue() {
    let dir = tempfile::tempdir().unwrap();
    load(&dir.path().join("partition-1.db"), include_str!("released/partition-1.sql"));
    load(&dir.path().join("search.db"), SEARCH);
    let events = dir.path().join("events.jsonl");
    let target = format!("file:{}", events.display());
    let progress = include_str!("released/exporter-1.json").replace("TARGET", &target);
    fs::write(dir.path().join("exporter-1.json"), progress).unwrap();
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    (config.partitions, config.export_to) = (1, vec![target.into()]);
    let broker = start(&config, &cluster).unwrap();

    let values = async |collection, field: &str| -> Vec<Json> {
        let items = found(&broker, collection, json!({})).await;
        items.iter().map(|item| item[field].clone()).collect()
    };
    // Replaying the log must not bring the deleted instance back.
    assert_eq!(values("process-instances", "state").await, ["ACTIVE"]);
    assert_eq!(values("variables", "value").await, ["7"]);
    assert_eq!(values("groups", "name").await, ["Sales"]);
    assert_eq!(values("cluster-variables", "name").await, ["region"]);
    assert_eq!(values("batch-operation-items", "state").await, ["COMPLETED"]);

    send_to(&broker, 1, CommandKind::CompleteJob, JOB, JobRecord::default().to_bytes()).await;
    assert_eq!(values("process-instances", "state").await, ["COMPLETED"]);
    broker.stop();
    let exported = fs::read_to_string(events).unwrap();
    let first: Json = serde_json::from_str(exported.lines().next().unwrap()).unwrap();
    assert_eq!((&first["key"], &first["position"]), (&json!(JOB), &json!(EXPORTED + 1)));
}

#[test]
fn released_tables_and_columns_keep_their_names() {
    let columns = |database: Connection| -> Vec<String> {
        let sql =
            "SELECT t.name || '.' || c.name FROM sqlite_schema t, pragma_table_info(t.name) c";
        let mut select = database.prepare(sql).unwrap();
        select.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
    };
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("search.db");
    drop(Search::open(Some(&path), Retention { finished: 1, bytes: usize::MAX }).unwrap());
    let current = columns(Connection::open(path).unwrap());
    let mut released = columns(load(Path::new(":memory:"), SEARCH));
    assert!(released.contains(&"members.ownerId".to_owned()));
    released.retain(|column| !current.contains(column));
    assert!(released.is_empty(), "missing: {released:?}");
}

#[test]
fn stored_batch_deletions_keep_their_names() {
    let read = |name: &str| serde_json::from_value::<Change>(json!(name)).unwrap();
    assert_matches!(read("ForgetInstance"), Change::DeleteInstance);
    assert_matches!(read("ForgetDecision"), Change::DeleteDecision);
}
