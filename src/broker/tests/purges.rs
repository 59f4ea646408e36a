//! The controls for process tests: purging and moving the clock.

use super::process::deploy;
use super::siblings::{create, take_jobs};
use super::*;

fn count(broker: &BrokerHandle, what: &str) -> u64 {
    let partitions = broker.observe()["partitions"].clone();
    let count = |partition: &serde_json::Value| partition["stats"]["engine"][what].as_u64();
    partitions.as_array().unwrap().iter().filter_map(count).sum()
}

#[tokio::test]
async fn a_purge_permanently_deletes_everything_but_the_key_counter() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    let before = create(&broker, 2, "o-1").await;
    assert_eq!(broker.controls().purge().await, Ok(1));
    assert_eq!(
        (count(&broker, "process_instances"), count(&broker, "process_definitions")),
        (0, 0)
    );
    deploy(&broker).await;
    let after = create(&broker, 2, "o-1").await;
    assert!(after > before, "{after} repeats a key");
    broker.stop();
    let again = start(&config, &cluster).unwrap();
    assert_eq!((count(&again, "process_instances"), count(&again, "process_definitions")), (1, 3));
    again.stop();
}

#[tokio::test]
async fn moving_the_clock_fires_due_deadlines() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    create(&broker, 2, "o-1").await;
    let taken = take_jobs(&broker, 2).await;
    assert_eq!((taken.len(), take_jobs(&broker, 2).await.len()), (1, 0));
    let controls = broker.controls();
    controls.change_clock(ClockChange::Add(61_000)).await.unwrap();
    // The job was activated for a minute.
    assert_eq!(take_jobs(&broker, 2).await, taken);
    let now = controls.now();
    assert_eq!(controls.change_clock(ClockChange::Pin(now)).await, Ok(now));
    assert!(controls.change_clock(ClockChange::Reset).await.unwrap() < now);
    broker.stop();
}
