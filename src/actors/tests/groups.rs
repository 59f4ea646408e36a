//! A broker with a second partition group: a request reaches only the group that it is for.

use std::sync::{Arc, Mutex};

use tokio_util::sync::{CancellationToken, DropGuard};

use super::broker::{Arrived, FakeBroker};
use super::cluster::{announce_one, info};
use super::panics::poll;
use super::*;
use crate::gateway::MemberOptions;
use beegate_metrics as metrics;
use beegate_model::{ActivateJobs, CommandKind, StreamJobs};
use beegate_net::membership::Membership;
use beegate_net::{
    Endpoint, EndpointOptions, Handlers, Message as Inbound, Messenger, MessengerOptions, Responder,
};
use beegate_wire::broker_info::{BrokerInfo, property_of};
use beegate_wire::events::{TOPICS_PROPERTY, encode_jobs_available, topics_from_property};
use beegate_wire::record::{JobBatchRecord, JobPush, JobRecord, Record as _};
use beegate_wire::sbe::stream::{
    AddStreamRequest, AddStreamResponse, PushStreamRequest, PushStreamResponse,
};
use beegate_wire::sbe::{ExecuteCommandRequest, Message};

const GROUP: &str = "billing";

fn encoded(message: &impl Message) -> Bytes {
    let mut out = bytes::BytesMut::new();
    message.encode(&mut out);
    out.freeze()
}

/// The subjects and ids of the streams registered at the broker.
type Added = Arc<Mutex<Vec<(String, uuid::Uuid)>>>;

/// A broker that leads partition 1, and can announce partitions 1 and 2 of another group.
struct Fixture {
    gateway: Gateway,
    shutdown: Shutdown,
    default: FakeBroker,
    other: FakeBroker,
    added: Added,
    membership: Membership,
    /// The broker's messenger.
    messenger: Messenger,
    _stop: DropGuard,
}

async fn fixture() -> Fixture {
    let mut config = config();
    config.idempotency.enabled = true;
    config.multi_tenancy.enabled = true;
    config.quotas.tenant.concurrency = 100;
    config.cluster.name = broker::CLUSTER.to_owned();
    // No probe may hide a missed notification.
    config.long_polling.probe_timeout = TEST_TIMEOUT * 10;
    let default = FakeBroker::start(&[1]).await;
    let other = FakeBroker::of_group(GROUP, &[1, 2]).await;
    let stop = CancellationToken::new();
    let added = Added::default();
    let mut membership = None;
    let more = |handlers: &mut Handlers, own: Membership| {
        membership = Some(own);
        for subject in ["stream-add", "default-stream-add", "billing-stream-add"] {
            let added = Arc::clone(&added);
            handlers.on(subject, move |message: Inbound, responder: Responder| {
                let request = AddStreamRequest::decode(&message.payload).unwrap();
                added.lock().unwrap().push((subject.to_owned(), request.id));
                responder.reply(encoded(&AddStreamResponse));
            });
        }
    };
    let contact = announce_one(&config, &default.address, stop.clone(), (0, None), more).await;
    let options = EndpointOptions {
        connect_timeout: TEST_TIMEOUT,
        frame_bytes_max: config.limits.frame_size,
    };
    let endpoint = Endpoint::new(&config.cluster.name, contact.clone(), options);
    let (gateway, shutdown) = Gateway::start(
        config,
        MemberOptions::for_embedded_broker(&contact),
        metrics::Registry::default(),
        Fatal::new(|cause| panic!("escalated: {cause}")),
    )
    .await
    .unwrap();
    eventually("a leader", || gateway.view().has_leader(PartitionId(1))).await;
    Fixture {
        gateway,
        shutdown,
        default,
        other,
        added,
        membership: membership.unwrap(),
        messenger: Messenger::new(endpoint, MessengerOptions::default()),
        _stop: stop.drop_guard(),
    }
}

impl Fixture {
    /// Gossips the broker's role in the group.
    fn announce_role(&self, info: &BrokerInfo) {
        self.membership.set_property(&property_of(GROUP), Some(info.to_property().unwrap()));
    }

    /// Announces that it leads both partitions, and returns the group's handle.
    async fn open_group(&self) -> Gateway {
        self.announce_role(&info(0, &self.other.address, 2));
        eventually("the group", || self.gateway.for_group(GROUP).is_some()).await;
        self.gateway.for_group(GROUP).unwrap()
    }

    fn own_address(&self) -> Address {
        let view = self.gateway.view();
        let own = view.members.iter().find(|member| !member.is_broker).unwrap();
        own.address.parse().unwrap()
    }
}

/// Records the partition and request of each command before responding.
fn note(broker: &FakeBroker) -> Arc<Mutex<Vec<(u16, ExecuteCommandRequest)>>> {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let notes = Arc::clone(&seen);
    broker.on_command(move |arrived: Arrived| {
        notes.lock().unwrap().push((arrived.partition, arrived.request.clone()));
        arrived.complete();
    });
    seen
}

fn partitions(seen: &Mutex<Vec<(u16, ExecuteCommandRequest)>>) -> Vec<u16> {
    let mut all: Vec<u16> =
        std::mem::take(&mut *seen.lock().unwrap()).iter().map(|s| s.0).collect();
    all.sort_unstable();
    all
}

#[tokio::test]
async fn commands_and_polls_reach_the_group_that_they_are_for() {
    let fixture = fixture().await;
    assert!(fixture.gateway.for_group(GROUP).is_none(), "it was not announced");
    let (default, other) = (note(&fixture.default), note(&fixture.other));
    let here = session(&fixture.gateway);
    let there = here.via(&fixture.open_group().await);
    for _ in 0..4 {
        execute(&there, creation()).await.unwrap();
    }
    assert_eq!(partitions(&other), [1, 1, 2, 2]);
    assert_eq!(execute(&there, keyed(2, 7)).await.unwrap().key, Key::new(PartitionId(2), 7));
    assert_eq!(partitions(&other), [2]);
    let mut once = there.activate_jobs(ActivateJobs { request_timeout_ms: -1, ..poll() });
    assert!(once.next().await.is_none(), "there are no jobs");
    assert_eq!(partitions(&other), [1, 2]);
    assert_eq!(partitions(&default), [0_u16; 0], "the default group saw nothing of it");

    execute(&here, keyed(1, 8)).await.unwrap();
    execute(&here, creation()).await.unwrap();
    assert_eq!((partitions(&default), partitions(&other)), (vec![1, 1], vec![]));
    assert!(fixture.gateway.for_group("sales").is_none());
    assert!(fixture.gateway.for_group("default").is_none(), "the default handle serves it");

    let actors = fixture.gateway.actors();
    for name in
        ["dispatcher", "dispatcher[physical_tenant=billing]", "leader-connection[partition=1]"]
    {
        assert!(actors.iter().any(|actor| actor.name == name), "{name}");
    }
    let mut out = metrics::Exposition::default();
    fixture.gateway.metrics().expose(&mut out);
    let text = out.finish();
    for (labels, count) in [("", 1), (",physical_tenant=\"billing\"", 1)] {
        let line = format!(
            "zeebe_gateway_total_requests_total{{partition=\"{}\",requestType=\"JOB#COMPLETE\"{labels}}} {count}",
            if labels.is_empty() { 1 } else { 2 },
        );
        assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
    }
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn keys_and_quotas_of_tenants_hold_within_a_group() {
    let fixture = fixture().await;
    let (default, other) = (note(&fixture.default), note(&fixture.other));
    let here = session(&fixture.gateway);
    let there = here.via(&fixture.open_group().await);
    for session in [&here, &there, &here, &there] {
        let (reply, _) = session.execute_once(b"key", None, creation(), Some("acme")).await;
        assert!(reply.is_ok(), "{reply:?}");
    }
    assert_eq!((partitions(&default), partitions(&other)), (vec![1], vec![1]), "once in each");
    let quotas = fixture.gateway.quotas();
    let busiest = quotas["tenants"]["busiest"].as_array().unwrap();
    let mut names: Vec<_> = busiest.iter().filter_map(|one| one["name"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["acme", "billing/acme"]);
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn notifications_and_pushed_jobs_reach_their_group() {
    let fixture = fixture().await;
    let other = fixture.open_group().await;
    let there = session(&fixture.gateway).via(&other);

    // An empty poll waits for a notification on a topic that the gateway subscribes to.
    let seen = note(&fixture.other);
    let mut waits = there.activate_jobs(poll());
    eventually("both queried", || seen.lock().unwrap().len() == 2).await;
    eventually("subscribed", || {
        let members = fixture.membership.members();
        let topics =
            members.others.iter().find_map(|one| one.member.properties.get(TOPICS_PROPERTY));
        let topics = topics.map(|topics| topics_from_property(topics).unwrap());
        topics.is_some_and(|topics| topics.contains("billing-jobsAvailable") && topics.len() == 2)
    })
    .await;
    fixture.other.on_command(|arrived| {
        let mut batch = JobBatchRecord::from_bytes(&arrived.request.value).unwrap();
        batch.job_keys.push(Key::new(PartitionId(arrived.partition), 5).0);
        batch.jobs.push(JobRecord { retries: 3, ..Default::default() });
        arrived.respond(batch.to_bytes());
    });
    let gateway = fixture.own_address();
    let available = Bytes::from(encode_jobs_available("t"));
    let report =
        fixture.messenger.request(&gateway, "billing-jobsAvailable", available, TEST_TIMEOUT);
    report.await.unwrap();
    let delivery =
        tokio::time::timeout(TEST_TIMEOUT, waits.next()).await.unwrap().unwrap().unwrap();
    assert!(!delivery.jobs.is_empty());
    delivery.delivered();

    fixture.other.on_command(|arrived| {
        let empty = arrived.request.value.clone();
        arrived.respond(empty);
    });

    // Streams are registered per group, but all jobs are pushed under one subject.
    let wanted = StreamJobs {
        extra_properties: Vec::new(),
        job_type: "t".to_owned(),
        worker: "w".to_owned(),
        timeout_ms: 1000,
        fetch_variables: vec![],
        tenant_ids: vec!["<default>".to_owned()],
        authorization: Default::default(),
    };
    let mut streams = [
        ("stream-add", session(&fixture.gateway).stream_jobs(wanted.clone())),
        ("billing-stream-add", there.stream_jobs(wanted)),
    ];
    eventually("both added", || fixture.added.lock().unwrap().len() == 2).await;
    let added = fixture.added.lock().unwrap().clone();
    for (key, (subject, stream)) in (1..).zip(&mut streams) {
        let id = added.iter().find(|(name, _)| name == subject).unwrap().1;
        let push = JobPush { key, record: JobRecord { retries: 3, ..Default::default() } };
        let push = encoded(&PushStreamRequest { id, payload: push.to_bytes() });
        let pushed = fixture.messenger.request(&gateway, "stream-push", push, TEST_TIMEOUT);
        let taken = async {
            let delivery = stream.next().await.unwrap().unwrap();
            assert_eq!(delivery.jobs[0].key, Key(key));
            delivery.delivered();
        };
        let (reply, ()) = tokio::join!(pushed, taken);
        assert!(PushStreamResponse::decode(&reply.unwrap()).is_ok());
    }
    let unknown =
        fixture.messenger.request(&gateway, "sales-jobsAvailable", Bytes::new(), TEST_TIMEOUT);
    assert!(unknown.await.is_err(), "there is no such group");
    drop(streams);
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn a_group_that_is_gone_is_unknown_until_it_is_back() {
    let fixture = fixture().await;
    let there = session(&fixture.gateway).via(&fixture.open_group().await);
    let seen = note(&fixture.other);
    let mut waits = there.activate_jobs(poll());
    eventually("both queried", || seen.lock().unwrap().len() == 2).await;
    fixture.announce_role(&info(0, &fixture.other.address, 0));
    eventually("gone", || fixture.gateway.for_group(GROUP).is_none()).await;
    let ended = tokio::time::timeout(TEST_TIMEOUT, waits.next()).await.unwrap();
    assert!(ended.is_none(), "its waiting poll ends");
    let there = session(&fixture.gateway).via(&fixture.open_group().await);
    eventually("a leader", || {
        fixture.gateway.for_group(GROUP).unwrap().view().has_leader(PartitionId(2))
    })
    .await;
    let command = Command { kind: CommandKind::FailJob, ..keyed(2, 1) };
    assert!(execute(&there, command).await.is_ok());
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}
