//! Records are exported once and in order, also across restarts.

use std::collections::BTreeMap;

use serde_json::Value;

use super::process::deploy;
use super::siblings::create;
use super::*;

#[tokio::test]
async fn the_file_has_every_record_in_order_across_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("events.jsonl");
    let (mut config, cluster) = broker_config();
    config.data = dir.path().join("data").display().to_string();
    config.export_to = vec![format!("file:{}", file.display())];
    for _ in 0..2 {
        let broker = start(&config, &cluster).unwrap();
        deploy(&broker).await;
        create(&broker, 2, "o-1").await;
        broker.stop();
    }
    let text = std::fs::read_to_string(&file).unwrap();
    let records: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut last: BTreeMap<u64, u64> = BTreeMap::new();
    for record in &records {
        let partition = record["partitionId"].as_u64().unwrap();
        let position = record["position"].as_u64().unwrap();
        let before = last.insert(partition, position);
        assert!(before < Some(position), "{record} comes after {before:?}");
    }
    let begun = |record: &&Value| {
        record["intent"] == "ELEMENT_ACTIVATED" && record["value"]["bpmnElementType"] == "PROCESS"
    };
    assert_eq!(records.iter().filter(begun).count(), 2);
    // Redeploying the file creates no version, so each partition reports the process once.
    assert_eq!(records.iter().filter(|record| record["valueType"] == "PROCESS").count(), 3);

    config.export_to = vec!["tape:1".to_owned()];
    let wrong = start(&config, &cluster).expect_err("no such exporter").to_string();
    assert!(wrong.contains("`broker.export_to` has `tape:1`: it must start with file:"), "{wrong}");
}
