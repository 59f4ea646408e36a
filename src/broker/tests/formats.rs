//! What the formats 5 and 6 of a log add. Format 5 adds the order of a suspended instance's deferred
//! timers and steps to the snapshot.
//!
//! The release `9a76bb87` wrote `released/format-4`, and the first build with format 5 wrote
//! `released/format-5`. Each has two suspended instances of `call`: one in the snapshot, and a later one in
//! the events. Their called process ended in time, and then their timeout became due. They
//! set `r` to "done", or to "late" after the timeout.
//!
//! Format 6 adds the tokens that do not keep their scope from ending. Its first build wrote
//! `released/format-6`, with two instances whose last branch was moved past a parallel join: one in the
//! snapshot, and one in the events.

use serde_json::{Value as Json, json};

use super::batches::found;
use super::migration::unpack_folder;
use super::upgrade::{send, text};
use super::*;
use beegate_model::CommandKind;

/// Starts a broker on a copy of a released folder.
fn open(folder: &str) -> (tempfile::TempDir, BrokerHandle) {
    let dir = unpack_folder(&format!("{}/tests/released/{folder}", env!("CARGO_MANIFEST_DIR")));
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    config.partitions = 1;
    (dir, start(&config, &cluster).unwrap())
}

/// Waits until the instance of a search's item has completed.
async fn await_completion(broker: &BrokerHandle, item: &Json) {
    let completed = json!({"processInstanceKey": item["processInstanceKey"], "state": "COMPLETED"});
    let completion = async {
        while found(broker, "process-instances", completed.clone()).await.is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, completion).await.expect("the instance completes");
}

/// Resumes the instances, and returns their results in the order of their creation.
async fn results(folder: &str) -> Vec<String> {
    let (_dir, broker) = open(folder);
    let mut results = Vec::new();
    let calls = json!({"processDefinitionId": "call"});
    for instance in found(&broker, "process-instances", calls).await {
        let resume = CommandKind::ResumeProcessInstance;
        send(&broker, resume, (&instance, "processInstanceKey"), json!({})).await;
        await_completion(&broker, &instance).await;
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

#[tokio::test]
async fn format_6_keeps_which_tokens_no_longer_count() {
    let (_dir, broker) = open("format-6");
    let jobs = found(&broker, "jobs", json!({"type": "ship"})).await;
    assert_eq!(jobs.len(), 2);
    for job in jobs {
        send(&broker, CommandKind::CompleteJob, (&job, "jobKey"), json!({})).await;
        await_completion(&broker, &job).await;
    }
    broker.stop();
}
