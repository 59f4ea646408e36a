//! Deleted processes in searches.

use beegate_config::CamundaVersion;
use beegate_model::CommandKind;
use beegate_wire::record::{ProcessInstanceRecord, Record as _, ResourceDeletionRecord};
use serde_json::{Value as Json, json};

use super::batches::found;
use super::process::{deploy, send_to};
use super::siblings::create;
use super::*;

fn key(item: &Json, field: &str) -> i64 {
    item[field].as_str().unwrap().parse().unwrap()
}

async fn definition_states(broker: &BrokerHandle) -> Vec<Json> {
    let definitions = found(broker, "process-definitions", json!({})).await;
    definitions.iter().map(|definition| definition["state"].clone()).collect()
}

/// A broker of 8.10 with an instance on each of two partitions, and the key of their process.
async fn running() -> (BrokerHandle, i64) {
    let (mut config, cluster) = broker_config();
    config.camunda_version = CamundaVersion::V8_10;
    let broker = start(&config, &cluster).unwrap();
    deploy(&broker).await;
    create(&broker, 1, "o-1").await;
    create(&broker, 2, "o-2").await;
    let definitions = found(&broker, "process-definitions", json!({})).await;
    (broker, key(&definitions[0], "processDefinitionKey"))
}

async fn cancel_one(broker: &BrokerHandle) {
    let instances = found(broker, "process-instances", json!({"state": "ACTIVE"})).await;
    let instance = key(&instances[0], "processInstanceKey");
    let partition = u16::try_from(Key(instance).partition_number()).unwrap();
    let record = ProcessInstanceRecord::default().to_bytes();
    send_to(broker, partition, CommandKind::CancelProcessInstance, instance, record).await;
}

#[tokio::test]
async fn a_process_is_draining_until_its_last_instance_ends() {
    let (broker, resource_key) = running().await;
    let record = ResourceDeletionRecord { resource_key, ..ResourceDeletionRecord::default() };
    send_to(&broker, 1, CommandKind::DeleteResource, -1, record.to_bytes()).await;
    for state in ["DRAINING", "DELETED"] {
        assert_eq!(definition_states(&broker).await, ["DRAINING"]);
        cancel_one(&broker).await;
        // The deletion reaches the second partition after its response.
        let reached = async {
            while definition_states(&broker).await != [state] {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, reached).await.expect(state);
    }
    broker.stop();
}
