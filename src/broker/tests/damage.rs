//! A data directory that has lost data is refused, with the file and the way out.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::batches::found;
use super::persistence::{broker_in, instances, killed};
use super::process::deploy;
use super::siblings::create;
use super::*;

fn assert_refused(dir: &Path, expected: &str) {
    // A refusal must not turn the damage into a valid, empty partition.
    for _ in 0..2 {
        let error = broker_in(dir).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
        assert!(error.contains("Restore the whole data directory from a backup"), "{error}");
    }
}

/// The directory of a broker with one instance on each partition: as a kill leaves it, and stopped.
async fn directories() -> (tempfile::TempDir, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let broker = broker_in(dir.path()).unwrap();
    deploy(&broker).await;
    for partition in 1..=3 {
        create(&broker, partition, "o").await;
    }
    found(&broker, "jobs", json!({})).await;
    let copy = killed(dir.path());
    broker.stop();
    (copy, dir)
}

#[tokio::test]
async fn a_missing_empty_or_corrupt_partition_file_is_refused() {
    let (_, stopped) = directories().await;
    let whole = fs::read(stopped.path().join("partition-2.db")).unwrap();
    let other = fs::read(stopped.path().join("partition-3.db")).unwrap();
    let mut changed = whole.clone();
    changed[whole.windows(6).position(|bytes| bytes == b"charge").unwrap()] = b'k';
    for (file, content, expected) in [
        ("partition-2.db", Some(&changed[..]), "is damaged (a checksum does not match)"),
        ("partition-1.db", None, "partition-1.db is missing"),
        ("partition-3.db", None, "partition-3.db is missing"),
        ("partition-2.db", Some(&whole[..0]), "partition-2.db is empty"),
        ("partition-2.db", Some(&whole[..8192]), "partition-2.db is damaged"),
        ("partition-2.db", Some(&other[..]), "partition-2.db is partition 3, not 2"),
    ] {
        let copy = killed(stopped.path());
        match content {
            Some(content) => fs::write(copy.path().join(file), content).unwrap(),
            None => fs::remove_file(copy.path().join(file)).unwrap(),
        }
        assert_refused(copy.path(), expected);
    }
    (1..=3)
        .for_each(|id| fs::remove_file(stopped.path().join(format!("partition-{id}.db"))).unwrap());
    assert_refused(stopped.path(), "partition-1.db is missing");
}

#[tokio::test]
async fn a_missing_wal_is_refused_also_without_a_search_database() {
    let (dir, _) = directories().await;
    for file in ["search.db", "search.db-wal", "search.db-shm"] {
        fs::remove_file(dir.path().join(file)).unwrap();
    }
    let wal = dir.path().join("partition-2.db-wal");
    let content = fs::read(&wal).unwrap();
    fs::remove_file(&wal).unwrap();
    assert_refused(dir.path(), "partition-2.db-wal is missing");
    for damaged in [Vec::new(), vec![0; content.len()]] {
        fs::write(&wal, damaged).unwrap();
        assert_refused(dir.path(), "partition-2.db-wal is missing or damaged");
    }
    fs::write(&wal, content).unwrap();
    // Another program that opens and closes the file merges the WAL into it, which loses nothing.
    assert_eq!(super::recovery::compacted(dir.path(), 2), 0);
    assert!(!wal.exists());
    let broker = broker_in(dir.path()).unwrap();
    assert_eq!(instances(&broker), 3);
    broker.stop();
}

#[tokio::test]
async fn an_older_copy_of_a_partition_is_refused_until_the_loss_is_accepted() {
    let (_, dir) = directories().await;
    let file = dir.path().join("partition-2.db");
    let older = fs::read(&file).unwrap();
    let broker = broker_in(dir.path()).unwrap();
    create(&broker, 2, "later").await;
    broker.stop();
    fs::write(&file, older).unwrap();
    assert_refused(dir.path(), "partition-2.db ends at event");
    fs::remove_file(dir.path().join("search.db")).unwrap();
    let broker = broker_in(dir.path()).unwrap();
    assert_eq!((instances(&broker), found(&broker, "jobs", json!({})).await.len()), (3, 3));
    broker.stop();
}

#[tokio::test]
async fn a_directory_counts_as_created_only_once_it_is_seeded() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, cluster) = broker_config();
    (config.data, config.seed) = (dir.path().display().to_string(), "models".to_owned());
    fs::write(dir.path().join("notes.txt"), "not the broker's").unwrap();
    let seeding = async || {
        let broker = start(&config, &cluster).unwrap();
        deploy(&broker).await;
        create(&broker, 2, "o").await;
        broker
    };
    let broker = seeding().await;
    let interrupted = killed(dir.path());
    broker.abandon();
    let left: Vec<_> =
        fs::read_dir(dir.path()).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert_eq!(left, ["notes.txt"]);

    assert!(!has_data(interrupted.path()));
    let broker = broker_in(interrupted.path()).unwrap();
    assert_eq!(instances(&broker), 0);
    broker.stop();

    let broker = seeding().await;
    broker.seeded().unwrap();
    broker.stop();
    // A later start that fails keeps the data.
    start(&config, &cluster).unwrap().abandon();
    let broker = start(&config, &cluster).unwrap();
    assert_eq!(instances(&broker), 1);
    broker.stop();
}
