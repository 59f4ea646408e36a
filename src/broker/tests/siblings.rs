//! Three brokers that share a data directory form one cluster.

use std::path::Path;

use super::process::{deploy, document, send_to};
use super::*;
use beegate_model::{CommandKind, PartitionId};
use beegate_wire::record::{
    JobBatchRecord, JobRecord, MessageRecord, ProcessInstanceCreationRecord, Record,
};

/// One of three brokers. They discover each other through the first, whose address is `contact`.
fn sibling(node: i32, dir: &Path, ports: (u16, u16), contact: &str) -> BrokerHandle {
    let (mut broker, cluster) = broker_config();
    (broker.node_id, broker.cluster_size) = (node, 3);
    (broker.command_port, broker.internal_port) = ports;
    broker.data = dir.display().to_string();
    broker.contact_points = Vec::from_iter((!contact.is_empty()).then(|| contact.into()));
    start(&broker, &cluster).unwrap()
}

fn leads(broker: &BrokerHandle, partition: usize) -> bool {
    broker.observe()["partitions"][partition - 1]["leader"] == true
}

pub fn count(broker: &BrokerHandle, partition: usize, what: &str) -> u64 {
    let reported = broker.observe();
    reported["partitions"][partition - 1]["stats"]["engine"][what].as_u64().unwrap()
}

pub async fn create(broker: &BrokerHandle, partition: u16, order: &str) -> Key {
    let creation = ProcessInstanceCreationRecord {
        bpmn_process_id: "order".to_owned(),
        variables: document("order", order),
        ..ProcessInstanceCreationRecord::default()
    };
    let kind = CommandKind::CreateProcessInstance;
    let outcome = send_to(broker, partition, kind, -1, creation.to_bytes()).await;
    let created = ProcessInstanceCreationRecord::from_bytes(&outcome.value).unwrap();
    Key(created.process_instance_key)
}

pub async fn take_jobs(broker: &BrokerHandle, partition: u16) -> Vec<i64> {
    let batch = JobBatchRecord {
        job_type: "charge".to_owned(),
        worker: "w".to_owned(),
        timeout: 60_000,
        max_jobs_to_activate: 10,
        ..JobBatchRecord::default()
    };
    let outcome = send_to(broker, partition, CommandKind::ActivateJobs, -1, batch.to_bytes()).await;
    JobBatchRecord::from_bytes(&outcome.value).unwrap().job_keys
}

#[tokio::test]
async fn brokers_share_partitions_hand_them_over_and_restart() {
    let dir = tempfile::tempdir().unwrap();
    let start = |node, ports, contact: &str| sibling(node, dir.path(), ports, contact);
    let zero = start(0, (0, 0), "");
    let contact = zero.internal_address().to_string();
    let one = start(1, (0, 0), &contact);
    let two = start(2, (0, 0), &contact);
    assert!(leads(&zero, 1) && leads(&one, 2) && leads(&two, 3) && !leads(&zero, 2));
    eventually("members are known", || {
        [&zero, &one, &two].iter().all(|b| b.observe()["members"] == 2)
    })
    .await;

    // A deployment reaches all brokers.
    deploy(&zero).await;
    eventually("it is deployed", || count(&one, 2, "process_definitions") == 1).await;

    // An instance of partition 2 waits for a message that is published at partition 3.
    let order = (0..)
        .map(|n| format!("order-{n}"))
        .find(|key| engine::partition_of_correlation_key(key, 3) == PartitionId(3))
        .unwrap();
    create(&one, 2, &order).await;
    create(&one, 2, "another").await;
    let jobs = take_jobs(&one, 2).await;
    assert_eq!(jobs.len(), 2);

    // Another broker takes over partition 2 with its state.
    let refused = refused(&zero, "command-api-2", reply::encode(&command(""))).await;
    assert_eq!(refused.0, ErrorCode::PartitionLeaderMismatch);
    one.node().hand_over(PartitionId(2), beegate_model::BrokerId(0)).unwrap();
    eventually("the leader changes", || leads(&zero, 2) && !leads(&one, 2)).await;
    send_to(&zero, 2, CommandKind::CompleteJob, jobs[0], JobRecord::default().to_bytes()).await;
    eventually("it subscribes", || count(&two, 3, "message_subscriptions") == 1).await;
    let message = MessageRecord {
        name: "payment".to_owned(),
        correlation_key: order,
        time_to_live: 60_000,
        ..MessageRecord::default()
    };
    send_to(&two, 3, CommandKind::PublishMessage, -1, message.to_bytes()).await;
    eventually("the instance is there", || count(&zero, 2, "process_instances") == 1).await;

    // A restarted broker leads the same partitions: its own and the one it took over.
    let ports = (zero.command_address().port, zero.internal_address().port);
    zero.stop();
    let zero = start(0, ports, &two.internal_address().to_string());
    assert!(leads(&zero, 1) && leads(&zero, 2));
    assert!(take_jobs(&zero, 2).await.is_empty(), "the other job is still taken");
    send_to(&zero, 2, CommandKind::CompleteJob, jobs[1], JobRecord::default().to_bytes()).await;
    create(&zero, 1, "one more").await;
    eventually("members are known", || zero.observe()["members"] == 2).await;

    // Rebalancing returns the partition to its primary broker.
    let step_down = beegate_wire::sbe::admin::AdminRequest {
        partition: 2,
        kind: beegate_model::AdminRequestType::StepDownIfNotPrimary,
        broker: None,
        key: -1,
        payload: Bytes::new(),
    };
    send_request(&messenger(), &zero, "admin-api-2", reply::encode(&step_down)).await.unwrap();
    eventually("the leader changes", || leads(&one, 2) && !leads(&zero, 2)).await;
    assert!(take_jobs(&one, 2).await.is_empty());
    eventually("the instance is there", || count(&one, 2, "process_instances") == 1).await;
}

#[tokio::test]
async fn an_embedded_broker_does_not_show_itself_to_a_real_one() {
    use beegate_net::{Handlers, Listener, Message, Responder, ServeOptions};
    use beegate_wire::swim::{Member, Request, RequestKind, Version};

    let address = Address::new("127.0.0.1", harness::ports::next());
    let listener = Listener::bind("127.0.0.1", address.port).await.unwrap();
    let options = EndpointOptions { connect_timeout: TIMEOUT, frame_bytes_max: 1 << 20 };
    let endpoint = Endpoint::new("zeebe-cluster", address.clone(), options);
    let (probed, probes) = std::sync::mpsc::channel();
    let mut handlers = Handlers::new();
    handlers
        .on(RequestKind::Probe.subject(), move |_: Message, _: Responder| probed.send(()).unwrap());
    let serving = ServeOptions::default();
    tokio::spawn(listener.serve(endpoint.clone(), Arc::new(handlers), serving, Default::default()));

    let dir = tempfile::tempdir().unwrap();
    let broker = sibling(0, dir.path(), (0, harness::ports::next()), &address.to_string());
    let members = || broker.components.context.node.membership.members();
    eventually("it has tried its contact point", || members().counters.probes_failed >= 2).await;
    assert!(probes.try_recv().is_err());

    let real = Member::placeholder(beegate_model::MemberId::new("1"), address);
    let sync = Request::Sync(Box::new(Member { version: Some(Version::new(8, 8, 0)), ..real }));
    let messenger = Messenger::new(endpoint, MessengerOptions::default());
    let to = broker.internal_address();
    let subject = RequestKind::Sync.subject();
    let refusal = messenger.request(to, subject, sync.encode().into(), TIMEOUT).await.unwrap_err();
    assert!(refusal.to_string().contains("embedded broker"), "{refusal}");
}
