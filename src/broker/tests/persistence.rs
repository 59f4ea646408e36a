//! Recovery of brokers that were stopped, killed or interrupted during a write.

use std::fs;
use std::path::Path;

use super::process::{deploy, document, send_to};
use super::siblings::{create, take_jobs};
use super::*;
use crate::partition::store::{Snapshot, Store, Write};
use beegate_model::{CommandKind, PartitionId};
use beegate_wire::record::{JobRecord, MessageRecord, ProcessInstanceRecord, Record};

pub fn broker_in(dir: &Path) -> Result<BrokerHandle, BrokerError> {
    let (mut config, cluster) = broker_config();
    config.data = dir.display().to_string();
    start(&config, &cluster)
}

/// A copy of the data directory, as a kill would leave it now.
pub fn killed(dir: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    let mut entries: Vec<_> = fs::read_dir(dir).unwrap().map(Result::unwrap).collect();
    // Logs last: the broker goes on meanwhile, and search must not be ahead of them.
    entries.sort_by_key(|entry| entry.file_name().to_string_lossy().starts_with("partition"));
    for entry in entries {
        fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
    }
    copy
}

pub fn instances(broker: &BrokerHandle) -> u64 {
    let partitions = broker.observe()["partitions"].clone();
    let count = |partition: &serde_json::Value| {
        partition["stats"]["engine"]["process_instances"].as_u64().unwrap_or_default()
    };
    partitions.as_array().unwrap().iter().map(count).sum()
}

#[tokio::test]
async fn a_killed_broker_recovers_its_state() {
    let dir = tempfile::tempdir().unwrap();
    let first = broker_in(dir.path()).unwrap();
    deploy(&first).await;
    let instance = create(&first, 2, "o-1").await;
    let jobs = take_jobs(&first, 2).await;
    assert_eq!(jobs.len(), 1);
    let copy = killed(dir.path());
    first.stop();

    let second = broker_in(copy.path()).unwrap();
    assert_eq!(instances(&second), 1);
    let later = create(&second, 2, "o-2").await;
    assert!(later > instance, "{later} repeats a key");
    // The worker from before the kill completes its job, and the message ends the instance.
    let done = JobRecord { variables: document("charged", "yes"), ..JobRecord::default() };
    send_to(&second, 2, CommandKind::CompleteJob, jobs[0], done.to_bytes()).await;
    let message = MessageRecord {
        name: "payment".to_owned(),
        correlation_key: "o-1".to_owned(),
        time_to_live: 60_000,
        ..MessageRecord::default()
    };
    let partition = engine::partition_of_correlation_key("o-1", 3).0;
    send_to(&second, partition, CommandKind::PublishMessage, -1, message.to_bytes()).await;
    eventually("the instance is there", || instances(&second) == 1).await;
    second.stop();
}

#[tokio::test]
async fn the_cluster_id_lasts_as_long_as_the_data() {
    let dir = tempfile::tempdir().unwrap();
    let id_at_start = || {
        let broker = broker_in(dir.path()).unwrap();
        let id = broker.components.context.node.cluster_id.clone();
        broker.stop();
        id
    };
    let first = id_at_start();
    assert_eq!(id_at_start(), first);
    // As 0.2.0 has left it.
    fs::remove_file(dir.path().join("cluster-id")).unwrap();
    assert_eq!([id_at_start(), id_at_start()], ["zeebe-cluster"; 2]);
    fs::remove_dir_all(&dir).unwrap();
    let second = id_at_start();
    assert!(second != first && second.starts_with("zeebe-cluster-"), "{second}");
}

#[tokio::test]
async fn a_suspension_survives_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let first = broker_in(dir.path()).unwrap();
    deploy(&first).await;
    let instance = create(&first, 2, "o-1").await;
    let record = ProcessInstanceRecord::default().to_bytes();
    send_to(&first, 2, CommandKind::SuspendProcessInstance, instance.0, record.clone()).await;
    let copy = killed(dir.path());
    first.stop();
    let second = broker_in(copy.path()).unwrap();
    assert!(take_jobs(&second, 2).await.is_empty());
    send_to(&second, 2, CommandKind::ResumeProcessInstance, instance.0, record).await;
    assert_eq!(take_jobs(&second, 2).await.len(), 1);
    second.stop();
}

#[tokio::test]
async fn keys_do_not_repeat_without_data_either() {
    let mut last = Key::NONE;
    for _ in 0..2 {
        let (config, cluster) = broker_config();
        let broker = start(&config, &cluster).unwrap();
        deploy(&broker).await;
        let key = create(&broker, 2, "o-1").await;
        assert!(key > last, "{key} after {last}");
        last = key;
        broker.stop();
        // The first key is derived from the start time in seconds.
        tokio::time::sleep(Duration::from_millis(1_001)).await;
    }
}

#[tokio::test]
async fn a_data_directory_allows_one_broker_and_one_partition_count() {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    broker.stop();
    let (mut config, cluster) = broker_config();
    (config.data, config.partitions) = (dir.path().display().to_string(), 2);
    let other = start(&config, &cluster).expect_err("another number").to_string();
    assert!(other.contains("created with 3 partitions, and `broker.partitions` is 2"), "{other}");
    fs::write(dir.path().join("partition-1.db"), "something else, and not short").unwrap();
    let foreign = broker_in(dir.path()).expect_err("no database").to_string();
    assert!(foreign.contains("partition-1.db is not a broker database"), "{foreign}");
}

/// Truncates the write-ahead log at a thousand offsets, as a machine crash might.
#[test]
fn a_commit_survives_truncation_anywhere_after_it() {
    const ONE: PartitionId = PartitionId(1);
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("partition-1.db");
    Store::create(&path, ONE, 1).unwrap();
    let (mut store, _) = Store::open(&path, ONE, 1).unwrap();
    store.write([]).unwrap();
    let batch = |number: usize| vec![number as u8; 100 + 37 * number];
    let log = dir.path().join("partition-1.db-wal");
    let mut ends = vec![fs::metadata(&log).unwrap().len()];
    for number in 0..40 {
        if number == 20 {
            let snapshot = Snapshot { state: b"all before".to_vec(), position: 20, later: 0 };
            store.write([&Write::Snapshot(snapshot)]).unwrap();
        }
        store.write([&Write::Events(batch(number))]).unwrap();
        ends.push(fs::metadata(&log).unwrap().len());
    }
    let database = fs::read(&path).unwrap();
    let written = fs::read(&log).unwrap();
    let copy = tempfile::tempdir().unwrap();
    let path = copy.path().join("partition-1.db");
    let first = ends[0] as usize;
    for cut in 0..1000 {
        let cut = first + cut * (written.len() - first) / 999;
        fs::write(&path, &database).unwrap();
        fs::write(path.with_extension("db-wal"), &written[..cut]).unwrap();
        let (_, stored) = Store::open(&path, ONE, 1).unwrap();
        let sure = ends.iter().filter(|end| **end <= cut as u64).count() - 1;
        let begin = if stored.snapshot.is_empty() { 0 } else { 20 };
        let count = begin + stored.history.len();
        assert!(count >= sure, "{count} of {sure} after a cut at {cut}");
        assert!((begin..count).map(batch).eq(stored.history), "other content after a cut at {cut}");
    }
}
