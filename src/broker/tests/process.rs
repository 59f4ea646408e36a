//! A process through the wire: deployed, started, its job pushed and completed, its message
//! correlated from another partition, its result awaited.

use super::members::Gateway;
use super::*;
use beegate_model::{CommandKind, PartitionId};
use beegate_wire::msgpack::Writer;
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, Document, JobPush, JobRecord, MessageRecord,
    ProcessInstanceCreationRecord, ProcessInstanceResultRecord, Record,
};
use beegate_wire::sbe::stream::PushStreamRequest;
use harness::models::{self, catch, end, flows, message, on_message, process_with, task};

/// The process `order`, which has a job of the type `charge` and then waits for `payment`.
pub fn order() -> String {
    order_with(&task("charge", "charge"))
}

/// [`order`] with another activity, whose id must be `charge`.
pub fn order_with(charge: &str) -> String {
    let paid = catch("paid", &on_message("payment"));
    let body =
        [&models::start("start"), charge, &paid, &end("end"), &flows("start>charge>paid>end")];
    process_with("order", &body.concat(), &message("payment", "=order"))
}

pub async fn send_to(
    broker: &BrokerHandle,
    partition: u16,
    kind: CommandKind,
    key: i64,
    value: Bytes,
) -> ExecuteCommandResponse {
    let response = try_at(broker, partition, kind, key, value).await;
    assert_eq!(response.record_type, RecordType::Event, "{}", response.rejection_reason);
    assert_eq!(response.value_type, kind.reply_value_type());
    response
}

/// Sends a command that may be rejected and returns the response.
pub async fn try_at(
    broker: &BrokerHandle,
    partition: u16,
    kind: CommandKind,
    key: i64,
    value: Bytes,
) -> ExecuteCommandResponse {
    let request = ExecuteCommandRequest {
        value_type: kind.value_type().to_wire(),
        intent: kind.intent(),
        key,
        value,
        ..command("")
    };
    let subject = format!("command-api-{partition}");
    let outcome =
        send_request(&messenger(), broker, &subject, reply::encode(&request)).await.unwrap();
    ExecuteCommandResponse::decode(&outcome)
        .unwrap_or_else(|_| panic!("{:?}", ErrorResponse::decode(&outcome)))
}

pub fn document(name: &str, value: &str) -> Document {
    let mut writer = Writer::with_capacity(32);
    writer.map(1);
    writer.str(name);
    writer.str(value);
    Document::from_msgpack(writer.finish()).unwrap()
}

pub async fn deploy(broker: &BrokerHandle) {
    let deployment = DeploymentRecord {
        resources: vec![DeploymentResource {
            resource_name: "order.bpmn".to_owned(),
            resource: Binary(order().into()),
        }],
        ..DeploymentRecord::default()
    };
    send_to(broker, 1, CommandKind::Deploy, -1, deployment.to_bytes()).await;
}

#[tokio::test]
async fn a_process_runs_through_the_wire() {
    let (config, cluster) = broker_config();
    let broker = start(&config, &cluster).unwrap();
    let mut gateway = Gateway::join("gateway", &broker).await;
    gateway.expect("stream-recreate").await;
    gateway.send_request(&broker, "stream-add", members::stream(1, "charge")).await;

    deploy(&broker).await;

    // Not on the deployment partition, and with a correlation key that hashes to a third one.
    let correlation_key = (0..)
        .map(|n| format!("order-{n}"))
        .find(|key| engine::partition_of_correlation_key(key, 3) == PartitionId(3))
        .unwrap();
    let creation = ProcessInstanceCreationRecord {
        bpmn_process_id: "order".to_owned(),
        variables: document("order", &correlation_key),
        ..ProcessInstanceCreationRecord::default()
    };
    let result = async {
        let kind = CommandKind::CreateProcessInstanceWithResult;
        let response = send_to(&broker, 2, kind, -1, creation.to_bytes()).await;
        ProcessInstanceResultRecord::from_bytes(&response.value).unwrap()
    };
    let worker = async {
        let pushed = PushStreamRequest::decode(&gateway.expect("stream-push").await).unwrap();
        let JobPush { key, record } = JobPush::from_bytes(&pushed.payload).unwrap();
        assert_eq!((record.job_type.as_str(), record.worker.as_str()), ("charge", "w"));
        assert_eq!(Key(key).partition_number(), 2);
        let done = JobRecord { variables: document("charged", "yes"), ..JobRecord::default() };
        send_to(&broker, 2, CommandKind::CompleteJob, key, done.to_bytes()).await;
        let message = MessageRecord {
            name: "payment".to_owned(),
            correlation_key: correlation_key.clone(),
            time_to_live: 60_000,
            ..MessageRecord::default()
        };
        send_to(&broker, 3, CommandKind::PublishMessage, -1, message.to_bytes()).await;
    };
    let (result, ()) =
        tokio::time::timeout(TIMEOUT, async { tokio::join!(result, worker) }).await.unwrap();
    assert_eq!(result.bpmn_process_id, "order");
    assert_eq!(Key(result.process_instance_key).partition_number(), 2);
    let variables = String::from_utf8_lossy(result.variables.as_msgpack()).into_owned();
    assert!(variables.contains("charged"), "{variables}");
    let busy = || broker.observe()["partitions"][1]["stats"]["engine"]["process_instances"] != 0;
    eventually("all is done", || !busy()).await;
    broker.stop();
}
