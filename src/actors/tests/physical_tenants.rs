//! A broker with a second physical tenant: a request reaches only the physical tenant that it is
//! for.

use std::sync::{Arc, Mutex};

use prost::Message as _;

use super::broker::{Arrived, FakeBroker, StreamChange, info, on_streams, push};
use super::idempotency::{once, save_key};
use super::panics::poll;
use super::polls::activate_one;
use super::*;
use beegate_metrics as metrics;
use beegate_model::{ActivateJobs, CommandKind, StreamJobs};
use beegate_net::Handlers;
use beegate_wire::broker_info::property_of;
use beegate_wire::configuration::{
    Availability, GossipState, GroupConfiguration, GroupedConfiguration, SYNC_SUBJECT,
};
use beegate_wire::events::encode_jobs_available;
use beegate_wire::record::{JobPush, JobRecord};
use beegate_wire::sbe::stream::PushStreamResponse;
use beegate_wire::sbe::{ExecuteCommandRequest, Message as _};

const BILLING: &str = "billing";

/// The fixture, and its broker's command port for partitions 1 and 2 of another physical tenant.
async fn fixture(register: impl FnOnce(&mut Handlers)) -> (Fixture, FakeBroker) {
    let mut config = config();
    config.multi_tenancy.enabled = true;
    config.quotas.tenant.concurrency = 100;
    // No probe may hide a missed notification.
    config.long_polling.probe_timeout = TEST_TIMEOUT * 10;
    (Fixture::start(config, register).await, FakeBroker::of_group(BILLING, &[1, 2]).await)
}

impl Fixture {
    /// Gossips that the broker leads these partitions of the physical tenant.
    fn announce_role(&self, billing: &FakeBroker, partitions: &[u16]) {
        let info = info(0, &billing.address, partitions).to_property().unwrap();
        self.member.membership.set_property(&property_of(BILLING), Some(info));
    }

    /// Sends a cluster configuration that lists the physical tenant.
    async fn configure_physical_tenant(&self, availability: Availability) {
        let physical_tenant =
            GroupConfiguration { availability: Some(availability), ..Default::default() };
        let grouped = GroupedConfiguration {
            global: None,
            groups: [(BILLING.into(), physical_tenant)].into(),
        };
        let state = GossipState {
            cluster_topology: Some(Default::default()),
            grouped: grouped.encode_to_vec(),
        };
        let gateway = self.gateway_address();
        let payload = Bytes::from(state.encode_to_vec());
        self.member.messenger.request(&gateway, SYNC_SUBJECT, payload, TEST_TIMEOUT).await.unwrap();
    }

    /// Announces that it leads both partitions, and returns the physical tenant's handle.
    async fn open_physical_tenant(&self, billing: &FakeBroker) -> Gateway {
        self.announce_role(billing, &[1, 2]);
        eventually("the group", || self.gateway.for_physical_tenant(BILLING).is_some()).await;
        self.gateway.for_physical_tenant(BILLING).unwrap()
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

pub(super) fn wanted() -> StreamJobs {
    StreamJobs {
        extra_properties: Vec::new(),
        job_type: "t".to_owned(),
        worker: "w".to_owned(),
        timeout_ms: 1000,
        fetch_variables: vec![],
        tenant_ids: vec!["<default>".to_owned()],
        authorization: Default::default(),
        requirement: None,
    }
}

fn endless_poll() -> ActivateJobs {
    ActivateJobs { request_timeout_ms: 3_600_000, ..poll() }
}

fn partitions(seen: &Mutex<Vec<(u16, ExecuteCommandRequest)>>) -> Vec<u16> {
    let mut all: Vec<u16> =
        std::mem::take(&mut *seen.lock().unwrap()).iter().map(|s| s.0).collect();
    all.sort_unstable();
    all
}

#[tokio::test]
async fn commands_and_polls_reach_the_physical_tenant_that_they_are_for() {
    let (fixture, billing) = fixture(|_| ()).await;
    assert!(fixture.gateway.for_physical_tenant(BILLING).is_none(), "it was not announced");
    let default = note(&fixture.broker);
    let other = note(&billing);
    let here = session(&fixture.gateway);
    let there = here.for_call(in_physical_tenant(&fixture.open_physical_tenant(&billing).await));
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
    assert!(fixture.gateway.for_physical_tenant("sales").is_none());
    assert!(
        fixture.gateway.for_physical_tenant("default").is_none(),
        "the default handle serves it"
    );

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
async fn keys_and_quotas_of_tenants_hold_within_a_physical_tenant() {
    let (fixture, billing) = fixture(|_| ()).await;
    let default = note(&fixture.broker);
    let other = note(&billing);
    let here = session(&fixture.gateway);
    let there = here.for_call(in_physical_tenant(&fixture.open_physical_tenant(&billing).await));
    for session in [&here, &there, &here, &there] {
        let fingerprint = crate::gateway::Fingerprint::of(&creation());
        let (reply, _) =
            session.execute_once(b"key", None, fingerprint, creation(), Some("acme")).await;
        assert!(reply.is_ok(), "{reply:?}");
    }
    assert_eq!((partitions(&default).len(), partitions(&other).len()), (1, 1), "once in each");
    let quotas = fixture.gateway.quotas();
    let busiest = quotas["tenants"]["busiest"].as_array().unwrap();
    let mut names: Vec<_> = busiest.iter().filter_map(|one| one["name"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["acme", "billing/acme"]);
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn notifications_and_pushed_jobs_reach_their_physical_tenant() {
    // The prefix of the subject and the id of each registered stream.
    let added = Arc::new(Mutex::new(Vec::new()));
    let register = |handlers: &mut Handlers| {
        for prefix in ["", "default-", "billing-"] {
            let added = Arc::clone(&added);
            on_streams(handlers, prefix, move |change| {
                if let StreamChange::Added(_, stream) = change {
                    added.lock().unwrap().push((prefix, stream.id));
                }
            });
        }
    };
    let (fixture, billing) = fixture(register).await;
    let other = fixture.open_physical_tenant(&billing).await;
    let there = session(&fixture.gateway).for_call(in_physical_tenant(&other));

    // An empty poll waits for a notification on a topic that the gateway subscribes to.
    let seen = note(&billing);
    let mut waits = there.activate_jobs(poll());
    eventually("both queried", || seen.lock().unwrap().len() == 2).await;
    eventually("subscribed", || {
        let topics = fixture.topics();
        topics.iter().any(|topic| topic == "billing-jobsAvailable") && topics.len() == 2
    })
    .await;
    billing.on_command(|arrived| {
        activate_one(arrived);
    });
    let gateway = fixture.gateway_address();
    let messenger = &fixture.member.messenger;
    let available = Bytes::from(encode_jobs_available("t"));
    let report = messenger.request(&gateway, "billing-jobsAvailable", available, TEST_TIMEOUT);
    report.await.unwrap();
    let delivery =
        tokio::time::timeout(TEST_TIMEOUT, waits.next()).await.unwrap().unwrap().unwrap();
    assert!(!delivery.jobs.is_empty());
    delivery.delivered();

    billing.on_command(Arrived::complete);

    // Streams are registered per physical tenant, but all jobs are pushed under one subject.
    let mut streams = [
        ("", session(&fixture.gateway).stream_jobs(wanted())),
        ("billing-", there.stream_jobs(wanted())),
    ];
    eventually("both added", || added.lock().unwrap().len() == 2).await;
    let added = added.lock().unwrap().clone();
    for (key, (prefix, stream)) in (1..).zip(&mut streams) {
        let id = added.iter().find(|(name, _)| name == prefix).unwrap().1;
        let job = JobPush { key, record: JobRecord { retries: 3, ..Default::default() } };
        let pushed = push(messenger, &gateway, id, job);
        let taken = async {
            let delivery = stream.next().await.unwrap().unwrap();
            assert_eq!(delivery.jobs[0].key, Key(key));
            delivery.delivered();
        };
        let (reply, ()) = tokio::join!(pushed, taken);
        assert!(PushStreamResponse::decode(&reply.unwrap()).is_ok());
    }
    let unknown = messenger.request(&gateway, "sales-jobsAvailable", Bytes::new(), TEST_TIMEOUT);
    assert!(unknown.await.is_err(), "there is no such group");
    drop(streams);
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn a_physical_tenant_that_is_gone_is_unknown_until_it_is_back() {
    let (fixture, billing) = fixture(|_| ()).await;
    let there = session(&fixture.gateway)
        .for_call(in_physical_tenant(&fixture.open_physical_tenant(&billing).await));
    let seen = note(&billing);
    let mut waits = there.activate_jobs(endless_poll());
    eventually("both queried", || seen.lock().unwrap().len() == 2).await;
    eventually("subscribed", || fixture.topics().len() == 2).await;
    fixture.announce_role(&billing, &[]);
    eventually("gone", || fixture.gateway.for_physical_tenant(BILLING).is_none()).await;
    let ended = tokio::time::timeout(TEST_TIMEOUT, waits.next()).await.unwrap();
    assert!(ended.is_none(), "its waiting poll ends");
    eventually("unsubscribed", || fixture.topics().len() == 1).await;
    let there = session(&fixture.gateway)
        .for_call(in_physical_tenant(&fixture.open_physical_tenant(&billing).await));
    eventually("a leader", || {
        fixture.gateway.for_physical_tenant(BILLING).unwrap().view().has_leader(PartitionId(2))
    })
    .await;
    let command = Command { kind: CommandKind::FailJob, ..keyed(2, 1) };
    assert!(execute(&there, command).await.is_ok());
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn a_shutdown_ends_the_polls_of_a_physical_tenant_even_if_that_appears_later() {
    for appears_later in [false, true] {
        let (fixture, billing) = fixture(|_| ()).await;
        if appears_later {
            fixture.shutdown.retire();
        }
        let physical_tenant = fixture.open_physical_tenant(&billing).await;
        let mut waits = session(&fixture.gateway)
            .for_call(in_physical_tenant(&physical_tenant))
            .activate_jobs(endless_poll());
        if !appears_later {
            fixture.shutdown.retire();
        }
        assert!(harness::soon(waits.next()).await.is_none());
    }
}

#[tokio::test]
async fn a_disabled_physical_tenant_stays_disabled_when_the_topology_restarts() {
    let (fixture, billing) = fixture(|_| ()).await;
    fixture.open_physical_tenant(&billing).await;
    fixture.configure_physical_tenant(Availability { version: 1, is_disabled: true }).await;
    assert!(fixture.gateway.for_physical_tenant(BILLING).is_none());
    fixture.shutdown.topology().send(crate::test_panic::Panic);
    // The response comes from the restarted actor.
    let gateway = fixture.gateway_address();
    let messenger = &fixture.member.messenger;
    messenger.request(&gateway, SYNC_SUBJECT, Bytes::new(), TEST_TIMEOUT).await.unwrap();
    assert!(fixture.gateway.for_physical_tenant(BILLING).is_none());
}

#[tokio::test]
async fn a_physical_tenant_that_is_enabled_again_streams_from_a_broker_that_joined_meanwhile() {
    let (added, mut streams) = tokio::sync::mpsc::unbounded_channel();
    let register = |handlers: &mut Handlers| {
        on_streams(handlers, "billing-", move |change| {
            if let StreamChange::Added(..) = change {
                added.send(()).unwrap();
            }
        });
    };
    let (fixture, billing) = fixture(register).await;
    fixture.configure_physical_tenant(Availability { version: 0, is_disabled: false }).await;
    assert!(
        fixture.gateway.for_physical_tenant(BILLING).is_some(),
        "no broker needs to announce it"
    );
    fixture.configure_physical_tenant(Availability { version: 1, is_disabled: true }).await;
    assert!(fixture.gateway.for_physical_tenant(BILLING).is_none());

    let version = fixture.gateway.view().version;
    fixture.announce_role(&billing, &[1, 2]);
    eventually("the announcement", || fixture.gateway.view().version > version).await;
    fixture.configure_physical_tenant(Availability { version: 2, is_disabled: false }).await;
    let physical_tenant = fixture.gateway.for_physical_tenant(BILLING).unwrap();
    let _stream = session(&fixture.gateway)
        .for_call(in_physical_tenant(&physical_tenant))
        .stream_jobs(wanted());
    assert_eq!(harness::soon(streams.recv()).await, Some(()));
}

#[tokio::test]
async fn a_saved_idempotency_key_returns_to_its_physical_tenant() {
    let folder = tempfile::tempdir().unwrap();
    save_key(folder.path(), "billing", "order-1", beegate_model::Millis(i64::MAX));
    let (fixture, billing) = fixture(|_| ()).await;
    let _default = note(&fixture.broker);
    let other = note(&billing);
    fixture.gateway.restore_idempotency_keys(folder.path());
    let here = session(&fixture.gateway);
    let there = here.for_call(in_physical_tenant(&fixture.open_physical_tenant(&billing).await));
    let result = once(&there, "order-1", creation()).await;
    assert!(matches!(result, Err(GatewayError::OutcomeUnknown { .. })), "{result:?}");
    assert!(partitions(&other).is_empty());
    once(&here, "order-1", creation()).await.expect("the key is new here");
    fixture.shutdown.stop(TEST_TIMEOUT).await;
}
