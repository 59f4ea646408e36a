//! The internal port: a fake gateway joins, streams jobs, receives events and leaves.

use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU8, Ordering};

use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};
use uuid::Uuid;

use super::*;
use beegate_gossip::Event;
use beegate_model::{
    BrokerId, MemberId, PartitionHealth, PartitionId, PartitionRole, StreamErrorCode,
};
use beegate_net::membership::swim_config;
use beegate_net::{
    Candidate, HandlerReply, Handlers, Membership, MembershipOptions, Message, ServeOptions,
};
use beegate_wire::broker_info::{self, BrokerInfo};
use beegate_wire::configuration::{self, subject};
use beegate_wire::events::{JOBS_AVAILABLE, TOPICS_PROPERTY};
use beegate_wire::events::{decode_jobs_available, topics_to_property};
use beegate_wire::record::{JobPush, JobStreamMetadata, Record};
use beegate_wire::sbe::stream::{
    AddStreamRequest, AddStreamResponse, PushStreamRequest, PushStreamResponse,
    RemoveStreamRequest, StreamError,
};
use beegate_wire::swim::{Properties, Version};

/// How the fake gateway responds to pushes.
const ACCEPT: u8 = 0;
const REFUSE: u8 = 1;
const FAIL: u8 = 2;

pub struct Gateway {
    messenger: Messenger,
    membership: Membership,
    events: mpsc::Receiver<Event>,
    /// The received subjects and payloads.
    received: mpsc::UnboundedReceiver<(String, Bytes)>,
    outcome: Arc<AtomicU8>,
    driver: tokio::task::JoinHandle<()>,
    _stop: DropGuard,
}

impl Gateway {
    pub async fn join(id: &str, broker: &BrokerHandle) -> Self {
        let (listener, udp) = beegate_net::bind("127.0.0.1", harness::ports::next()).await.unwrap();
        let address = Address::new("127.0.0.1", udp.local_addr().unwrap().port());
        let options = EndpointOptions { connect_timeout: TIMEOUT, frame_bytes_max: 1 << 20 };
        let endpoint = Endpoint::new("zeebe-cluster", address, options);
        let messenger = Messenger::new(endpoint.clone(), MessengerOptions::default());
        let candidate = Candidate::new();
        let membership = candidate.membership();
        let mut handlers = Handlers::new();
        candidate.register(&mut handlers);
        let (sender, received) = mpsc::unbounded_channel();
        let outcome = Arc::new(AtomicU8::new(ACCEPT));
        for subject in
            ["stream-push", "stream-recreate", JOBS_AVAILABLE, configuration::SYNC_SUBJECT]
        {
            let sender = sender.clone();
            let outcome = Arc::clone(&outcome);
            handlers.on_async(subject, move |message: Message| {
                let subject = message.subject.as_str().to_owned();
                let reply = push_response(&subject, outcome.load(Ordering::Relaxed));
                sender.send((subject, message.payload)).unwrap();
                async move { reply }
            });
        }
        let stop = CancellationToken::new();
        let serving = ServeOptions::default();
        tokio::spawn(listener.serve(endpoint, Arc::new(handlers), serving, stop.clone()));
        let topics = BTreeSet::from([JOBS_AVAILABLE.to_owned()]);
        let (_, cluster) = broker_config();
        let options = MembershipOptions {
            id: MemberId::new(id),
            version: Version::new(8, 6, 0),
            properties: Properties::from([(
                TOPICS_PROPERTY.to_owned(),
                topics_to_property(&topics),
            )]),
            config: swim_config(&cluster.membership, 100),
            contact_points: vec![broker.internal_address().clone()],
            seed: 5,
        };
        let (sender, events) = mpsc::channel(64);
        let driver = tokio::spawn(candidate.run(options, messenger.clone(), udp, sender));
        let _stop = stop.drop_guard();
        Self { messenger, membership, events, received, outcome, driver, _stop }
    }

    async fn event(&mut self) -> Event {
        tokio::time::timeout(TIMEOUT, self.events.recv()).await.expect("no event").unwrap()
    }

    pub async fn expect(&mut self, subject: &str) -> Bytes {
        loop {
            let received = tokio::time::timeout(TIMEOUT, self.received.recv());
            let (found, payload) = received.await.expect("nothing received").unwrap();
            if found == subject {
                return payload;
            }
        }
    }

    fn broker_info(&self) -> BrokerInfo {
        let members = self.membership.members();
        let broker = &members.by_id(&MemberId::new("0")).unwrap().member;
        BrokerInfo::from_property(&broker.properties[broker_info::PROPERTY]).unwrap()
    }

    pub async fn send_request(
        &self,
        broker: &BrokerHandle,
        subject: &str,
        payload: Bytes,
    ) -> Bytes {
        let to = broker.internal_address();
        self.messenger.request(to, subject, payload, TIMEOUT).await.unwrap()
    }

    fn leave(self) {
        self.driver.abort();
    }
}

fn push_response(subject: &str, mode: u8) -> HandlerReply {
    if subject != "stream-push" {
        return HandlerReply::Reply(Bytes::new());
    }
    match mode {
        ACCEPT => HandlerReply::Reply(reply::encode(&PushStreamResponse)),
        REFUSE => HandlerReply::Reply(reply::encode(&StreamError {
            code: StreamErrorCode::Exhausted,
            message: "no client".to_owned(),
            details: Vec::new(),
        })),
        _ => HandlerReply::Error("no".to_owned()),
    }
}

pub fn stream(id: u128, job_type: &str) -> Bytes {
    let metadata = JobStreamMetadata { worker: "w".to_owned(), ..JobStreamMetadata::default() };
    reply::encode(&AddStreamRequest {
        id: Uuid::from_u128(id),
        stream_type: Bytes::from(job_type.to_owned()),
        metadata: metadata.to_bytes(),
    })
}

#[tokio::test]
async fn a_gateway_receives_the_topology_and_a_request_for_its_streams() {
    let broker = scripted(Limits::default());
    let mut gateway = Gateway::join("gateway", &broker).await;
    let Event::MemberAdded(member) = gateway.event().await else { panic!("not added") };
    assert_eq!((member.id.as_str(), &member.address), ("0", broker.internal_address()));
    assert_eq!(member.version, Some(Version::new(8, 6, 0)));
    let info = gateway.broker_info();
    assert_eq!(info.node_id, BrokerId(0));
    assert_eq!((info.partitions_count, info.cluster_size, info.replication_factor), (3, 1, 1));
    assert_eq!(info.command_address(), Some(broker.command_address().to_string().as_str()));
    let ids = [1, 2, 3].map(PartitionId);
    assert_eq!(info.roles, ids.map(|id| (id, PartitionRole::Leader)));
    assert_eq!(info.leader_terms, ids.map(|id| (id, 1)));
    assert_eq!(info.health, ids.map(|id| (id, PartitionHealth::Healthy)));
    assert_eq!(info.version, "8.10.9");
    let recreate = gateway.expect("stream-recreate").await;
    assert!(recreate.is_empty());
    let mut again = Gateway::join("gateway-2", &broker).await;
    let reported = again.expect(configuration::SYNC_SUBJECT).await;
    let topology = configuration::decode(&reported).unwrap().unwrap();
    assert_eq!((topology.cluster_size(), topology.partitions_count()), (1, 3));
    assert_eq!(
        again.send_request(&broker, configuration::SYNC_SUBJECT, Bytes::new()).await,
        reported
    );
}

#[tokio::test]
async fn a_dead_partition_is_announced() {
    let broker = scripted(Limits::default());
    let mut gateway = Gateway::join("gateway", &broker).await;
    gateway.event().await;
    refused(&broker, "command-api-2", reply::encode(&command("panic"))).await;
    while !matches!(gateway.event().await, Event::MetadataChanged(_)) {}
    let health: Vec<_> = gateway.broker_info().health.iter().map(|(_, health)| *health).collect();
    use PartitionHealth::{Dead, Healthy};
    assert_eq!(health, [Healthy, Dead, Healthy]);
}

#[tokio::test]
async fn configuration_queries_succeed_and_changes_are_refused() {
    use prost::Message as _;
    let broker = scripted(Limits::default());
    let asker = messenger();
    let send_request = |subject: &'static str| {
        let asker = asker.clone();
        let to = broker.internal_address().clone();
        async move { asker.request(&to, subject, Bytes::new(), TIMEOUT).await }
    };
    let outcome =
        configuration::Response::decode(send_request(subject::QUERY).await.unwrap()).unwrap();
    let Some(configuration::response::Response::ClusterTopology(topology)) = outcome.response
    else {
        panic!("{outcome:?}")
    };
    assert_eq!(topology.partitions_count(), 3);
    let outcome = send_request(subject::CLUSTER_SCALE).await.unwrap();
    let outcome = configuration::Response::decode(outcome).unwrap();
    let Some(configuration::response::Response::Error(error)) = outcome.response else {
        panic!("{outcome:?}")
    };
    assert_eq!(error.error_code, configuration::RequestErrorCode::OperationNotAllowed as i32);
    // Only members may sync the configuration and add streams.
    for subject in [configuration::SYNC_SUBJECT, "stream-add", "stream-remove", "stream-remove-all"]
    {
        let error = send_request(subject).await.unwrap_err();
        let RequestError::Remote(text) = error else { panic!("{subject}: {error}") };
        let expected = "Failed to handle message, host 127.0.0.1:9 is not a known cluster member";
        assert_eq!(text, expected);
    }
    for subject in ["command-api-1", "internal-heartbeat-setup", "jobsAvailable"] {
        let error = send_request(subject).await.unwrap_err();
        assert_matches!(error, RequestError::NoHandler { .. }, "{subject}: {error}");
    }
}

#[tokio::test]
async fn a_job_is_pushed_until_a_consumer_accepts_it() {
    let broker = scripted(Limits::default());
    let mut one = Gateway::join("gateway-1", &broker).await;
    let mut two = Gateway::join("gateway-2", &broker).await;
    one.expect("stream-recreate").await;
    two.expect("stream-recreate").await;
    for (gateway, id) in [(&one, 1), (&two, 2)] {
        let outcome = gateway.send_request(&broker, "stream-add", stream(id, "pay")).await;
        AddStreamResponse::decode(&outcome).unwrap();
    }
    let commands = messenger();
    eventually("streams are known", || broker.observe()["job_stream_registrations"] == 2).await;
    assert_eq!(run(&commands, &broker, "streams").await, "pay");
    // One refuses, so the other gets the job, whichever is tried first.
    one.outcome.store(REFUSE, Ordering::Relaxed);
    assert_eq!(run(&commands, &broker, "push").await, "pushed");
    let pushed = PushStreamRequest::decode(&two.expect("stream-push").await).unwrap();
    assert_eq!(pushed.id, Uuid::from_u128(2));
    let push = JobPush::from_bytes(&pushed.payload).unwrap();
    assert_eq!((push.key, push.record.job_type.as_str()), (42, "pay"));
    assert_eq!(run(&commands, &broker, "failed").await, "[]");
    // No consumer accepts it, so the partition is notified.
    two.outcome.store(FAIL, Ordering::Relaxed);
    assert_eq!(run(&commands, &broker, "push").await, "pushed");
    let received = async { while run(&commands, &broker, "failed").await != "[(42, 900)]" {} };
    tokio::time::timeout(TIMEOUT, received).await.expect("the failed push is not reported");
    // The streams of a member that leaves are dropped.
    let remove = reply::encode(&RemoveStreamRequest { id: Uuid::from_u128(1) });
    one.send_request(&broker, "stream-remove", remove).await;
    assert_eq!(run(&commands, &broker, "streams").await, "pay");
    two.leave();
    eventually("members are known", || broker.observe()["members"] == 1).await;
    eventually("streams are known", || broker.observe()["job_stream_registrations"] == 0).await;
    assert_eq!(run(&commands, &broker, "streams").await, "");
}

#[tokio::test]
async fn invalid_stream_requests_get_errors() {
    let broker = scripted(Limits { job_streams: 1, ..Limits::default() });
    let mut gateway = Gateway::join("gateway", &broker).await;
    gateway.expect("stream-recreate").await;
    let outcome = gateway.send_request(&broker, "stream-add", stream(1, "")).await;
    assert_eq!(StreamError::decode(&outcome).unwrap().code, StreamErrorCode::Invalid);
    for subject in ["stream-add", "stream-remove"] {
        let to = broker.internal_address();
        let cut = stream(1, "pay").slice(..12);
        let error = gateway.messenger.request(to, subject, cut, TIMEOUT).await.unwrap_err();
        assert_matches!(error, RequestError::Remote(_), "{error}");
    }
    gateway.send_request(&broker, "stream-add", stream(1, "pay")).await;
    let outcome = gateway.send_request(&broker, "stream-add", stream(2, "pay")).await;
    assert_eq!(StreamError::decode(&outcome).unwrap().code, StreamErrorCode::Exhausted);
    assert_eq!(gateway.send_request(&broker, "stream-remove-all", Bytes::new()).await, "");
    assert_eq!(broker.observe()["job_stream_registrations"], 0);
}

#[tokio::test]
async fn subscribers_are_notified_of_available_jobs() {
    let broker = scripted(Limits::default());
    let mut gateway = Gateway::join("gateway", &broker).await;
    gateway.expect("stream-recreate").await;
    run(&messenger(), &broker, "available pay").await;
    let payload = gateway.expect(JOBS_AVAILABLE).await;
    assert_eq!(decode_jobs_available(&payload).unwrap(), "pay");
}

#[tokio::test]
async fn a_restarted_broker_finds_its_gateway_again() {
    let broker = scripted(Limits::default());
    let mut gateway = Gateway::join("gateway", &broker).await;
    gateway.expect("stream-recreate").await;
    let (mut config, cluster) = broker_config();
    config.command_port = broker.command_address().port;
    config.internal_port = broker.internal_address().port;
    broker.stop();
    let broker = start_with(&config, &cluster, Limits::default(), Arc::new(Script::new)).unwrap();
    gateway.expect("stream-recreate").await;
    assert_eq!(broker.observe()["members"], 1);
    assert_eq!(run(&messenger(), &broker, "hello").await, "hello");
}
