//! Suspended instances in the formats 4 and 5 of a log. Format 5 adds the order of their deferred
//! timers and steps to the snapshot.
//!
//! The release `9a76bb87` wrote `released/format-4`, and the first build with format 5 wrote
//! `released/format-5`. Each has two suspended instances of `call`: one in the snapshot, and a later one in
//! the events. Their called process ended in time, and then their timeout became due. They
//! set `r` to "done", or to "late" after the timeout.

use serde_json::json;

use super::batches::found;
use super::migration::unpack_folder;
use super::upgrade::{send, text};
use super::*;
use beegate_model::CommandKind;

/// Resumes the instances, and returns their results in the order of their creation.
async fn results(folder: &str) -> Vec<String> {
    let dir = unpack_folder(&format!("{}/tests/released/{folder}", env!("CARGO_MANIFEST_DIR")));
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    config.partitions = 1;
    let broker = start(&config, &cluster).unwrap();
    let mut results = Vec::new();
    let calls = json!({"processDefinitionId": "call"});
    for instance in found(&broker, "process-instances", calls).await {
        let resume = CommandKind::ResumeProcessInstance;
        send(&broker, resume, (&instance, "processInstanceKey"), json!({})).await;
        let completed =
            json!({"processInstanceKey": instance["processInstanceKey"], "state": "COMPLETED"});
        let completion = async {
            while found(&broker, "process-instances", completed.clone()).await.is_empty() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, completion).await.expect("the instance completes");
        let filter = json!({"scopeKey": instance["processInstanceKey"], "name": "r"});
        results.push(text(&found(&broker, "variables", filter).await[0], "value").to_owned());
    }
    broker.stop();
    results
}

#[tokio::test]
async fn a_snapshot_of_format_4_lacks_the_order_so_its_timers_fire_first() {
    assert_eq!(results("format-4").await, [r#""late""#, r#""done""#]);
}

#[tokio::test]
async fn format_5_keeps_the_order() {
    assert_eq!(results("format-5").await, [r#""done""#; 2]);
}
