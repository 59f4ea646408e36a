//! Global task listeners, on every partition and after a restart.

use serde_json::{Value as Json, json};

use super::process::{send_to, try_at};
use super::*;
use beegate_model::{CommandKind as Kind, RejectionType};
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack, msgpack_to_json};
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, JobBatchRecord, ProcessInstanceCreationRecord,
    Record as _,
};
use harness::models::{self, flows, user_task};

fn record(listener: &Json) -> Bytes {
    json_to_msgpack(&listener.to_string(), JsonDialect::Strict).expect("JSON")
}

/// The number of jobs of this type after an instance has started on a partition.
async fn called(broker: &BrokerHandle, partition: u16, job_type: &str) -> usize {
    let creation = ProcessInstanceCreationRecord {
        bpmn_process_id: "review".to_owned(),
        ..ProcessInstanceCreationRecord::default()
    };
    send_to(broker, partition, Kind::CreateProcessInstance, -1, creation.to_bytes()).await;
    let wanted = JobBatchRecord {
        job_type: job_type.to_owned(),
        worker: "worker".to_owned(),
        timeout: 60_000,
        max_jobs_to_activate: 10,
        ..JobBatchRecord::default()
    };
    let outcome = send_to(broker, partition, Kind::ActivateJobs, -1, wanted.to_bytes()).await;
    JobBatchRecord::from_bytes(&outcome.value).expect("a record").jobs.len()
}

#[tokio::test]
async fn global_listeners_run_on_every_partition_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    let broker = start(&config, &cluster).unwrap();
    let body = [models::start("s"), user_task("t", ""), flows("s>t")].concat();
    let resource = Binary(models::process("review", &body).into());
    let resources = vec![DeploymentResource { resource_name: "review.bpmn".to_owned(), resource }];
    let deployment = DeploymentRecord { resources, ..DeploymentRecord::default() };
    send_to(&broker, 1, Kind::Deploy, -1, deployment.to_bytes()).await;

    let listener = json!({"id": "audit", "type": "notify", "eventTypes": ["all"], "source": "API"});
    let made = send_to(&broker, 1, Kind::CreateGlobalListener, -1, record(&listener)).await;
    let made: Json = serde_json::from_str(&msgpack_to_json(&made.value).unwrap()).unwrap();
    let whole = json!({"id": "audit", "type": "notify", "eventTypes": ["all"], "source": "API",
        "retries": 3, "priority": 50, "afterNonGlobal": false});
    assert_eq!(made, whole);
    let again = try_at(&broker, 1, Kind::CreateGlobalListener, -1, record(&listener)).await;
    assert_eq!(again.rejection_type, RejectionType::AlreadyExists);
    assert_eq!(called(&broker, 2, "notify").await, 1);

    for wrong in
        [json!({"eventTypes": ["ended"]}), json!({"eventTypes": []}), json!({"retries": 0})]
    {
        let mut other = listener.clone();
        other["id"] = "other".into();
        other.as_object_mut().unwrap().extend(wrong.as_object().unwrap().clone());
        let refused = try_at(&broker, 1, Kind::CreateGlobalListener, -1, record(&other)).await;
        assert_eq!(refused.rejection_type, RejectionType::InvalidArgument, "{wrong}");
    }
    let changed = json!({"id": "audit", "type": "say", "eventTypes": ["creating"]});
    send_to(&broker, 1, Kind::UpdateGlobalListener, -1, record(&changed)).await;
    broker.stop();

    let broker = start(&config, &cluster).unwrap();
    assert_eq!(called(&broker, 3, "say").await, 1);
    let gone = record(&json!({"id": "audit"}));
    send_to(&broker, 1, Kind::DeleteGlobalListener, -1, gone.clone()).await;
    assert_eq!(called(&broker, 1, "say").await, 0);
    let refused = try_at(&broker, 1, Kind::DeleteGlobalListener, -1, gone).await;
    assert_eq!(refused.rejection_type, RejectionType::NotFound);
    broker.stop();
}
