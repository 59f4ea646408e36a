//! Deleted processes in searches.

use beegate_model::{CommandKind, RejectionType};
use beegate_wire::record::{
    ProcessInstanceRecord, Record as _, ResourceDeletionRecord, property_bytes, with_properties,
};
use serde_json::{Value as Json, json};

use super::batches::found;
use super::process::{deploy, send_to, try_at};
use super::siblings::create;
use super::*;

fn key(item: &Json, field: &str) -> i64 {
    item[field].as_str().unwrap().parse().unwrap()
}

async fn definition_states(broker: &BrokerHandle) -> Vec<Json> {
    let definitions = found(broker, "process-definitions", json!({})).await;
    definitions.iter().map(|definition| definition["state"].clone()).collect()
}

fn start_in(data: &str) -> BrokerHandle {
    let (mut config, cluster) = broker_config();
    data.clone_into(&mut config.data);
    start(&config, &cluster).unwrap()
}

/// A broker of 8.10 with an instance on each of two partitions, and the key of their process.
async fn running(data: &str) -> (BrokerHandle, i64) {
    let broker = start_in(data);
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
    let (broker, resource_key) = running("").await;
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

#[tokio::test]
async fn the_history_is_deleted_after_the_last_instance_even_across_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().to_str().unwrap();
    let (broker, resource_key) = running(data).await;
    let record = ResourceDeletionRecord { resource_key, ..ResourceDeletionRecord::default() };
    let with_history = [("deleteHistory", property_bytes(&true))];
    let with_history = with_properties(&record.to_bytes(), &with_history).unwrap();
    let delete = async |broker: &BrokerHandle| {
        try_at(broker, 1, CommandKind::DeleteResource, -1, with_history.clone()).await
    };
    assert_eq!(delete(&broker).await.record_type, RecordType::Event);
    cancel_one(&broker).await;
    broker.stop();

    let broker = start_in(data);
    assert_eq!(definition_states(&broker).await, ["DRAINING"]);
    assert_eq!(found(&broker, "process-instances", json!({})).await.len(), 2);
    cancel_one(&broker).await;
    let deleted = async {
        while !found(&broker, "process-instances", json!({})).await.is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, deleted).await.expect("the instances are deleted");
    assert_eq!(definition_states(&broker).await, Vec::<Json>::new());
    assert_eq!(delete(&broker).await.rejection_type, RejectionType::NotFound);
    broker.stop();
}
