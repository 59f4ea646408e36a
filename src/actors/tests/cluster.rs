//! A gateway that finds its broker by gossip.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio_util::sync::CancellationToken;

use super::broker::{CLUSTER, FakeBroker, Member, info};
use super::fixture::{announce, gossip, start};
use super::*;
use crate::gateway::MemberOptions;
use crate::test_panic;
use beegate_metrics as metrics;
use beegate_model::{ActorState, ErrorCode};
use beegate_net::{Message, Responder};
use beegate_wire::broker_info::{BrokerInfo, PROPERTY};
use beegate_wire::configuration::{self, ClusterTopology};

#[tokio::test]
async fn a_gateway_joins_the_cluster_with_the_configured_name() {
    let mut config = config();
    config.cluster.name = "other".to_owned();
    let (member, joining) = Member::bind(&config.cluster.name).await;
    gossip(joining, 0, &Address::new("127.0.0.1", harness::ports::next()), None);
    let options = MemberOptions::for_embedded_broker(&member.address);
    let (gateway, _shutdown) = start(config, options).await;
    eventually("its broker", || gateway.view().brokers.len() == 1).await;
}

#[tokio::test]
async fn a_gateway_joins_finds_the_leader_and_publishes_its_view() {
    let mut config = exact();
    config.cluster.member_id = "panics".to_owned();
    let Fixture { gateway, shutdown, broker, member } = Fixture::start(config, |_| ()).await;
    let reply = execute(&session(&gateway), keyed(1, 3)).await.unwrap();
    assert_eq!(reply.key, Key::new(PartitionId(1), 3));

    let view = gateway.view();
    assert_eq!((view.cluster_size, view.partitions_count), (1, 1));
    assert_eq!(view.brokers[0].command_address, broker.address.to_string());
    assert_eq!(view.members.len(), 2, "the broker and ourselves");
    let actors = gateway.actors();
    let kinds: Vec<&str> = actors.iter().map(|actor| actor.kind).collect();
    for kind in ["topology", "dispatcher", "leader-connection"] {
        assert!(kinds.contains(&kind), "{kind} not in {kinds:?}");
    }
    let topology = actors.iter().find(|actor| actor.kind == "topology").unwrap();
    assert_eq!(topology.observed["partitions"][0]["leader"], 0);

    // A denied leadership is doubted, and confirmed again by the next successful reply.
    broker.on_command(|arrived| arrived.fail(ErrorCode::PartitionLeaderMismatch, "not me"));
    let rest = Command { transport_retry: false, ..keyed(1, 4) };
    let error = execute(&session(&gateway), rest).await.unwrap_err();
    assert_eq!(error.to_string(), "not me (partition 1)");
    eventually("doubted", || !gateway.view().has_leader(PartitionId(1))).await;
    broker.on_command(broker::Arrived::complete);
    assert!(execute(&session(&gateway), keyed(1, 5)).await.is_ok());
    eventually("confirmed", || gateway.view().partitions[0].leader_source == "reply").await;

    // After a panic the topology publishes the same view, and commands continue meanwhile.
    let before = gateway.view();
    let stop_load = CancellationToken::new();
    let calls = Arc::new(AtomicUsize::new(0));
    let load: Vec<_> = (0..16)
        .map(|caller| {
            let session = session(&gateway);
            let stop = stop_load.clone();
            let calls = Arc::clone(&calls);
            tokio::spawn(async move {
                while !stop.is_cancelled() {
                    let command = keyed(1, caller);
                    let key = command.key;
                    assert_eq!(execute(&session, command).await.map(|reply| reply.key), Ok(key));
                    calls.fetch_add(1, Ordering::Relaxed);
                }
            })
        })
        .collect();
    eventually("calls before it", || calls.load(Ordering::Relaxed) > 16).await;
    shutdown.topology().send(test_panic::Panic);
    eventually("restarted and running", || {
        let topology = gateway.actors().into_iter().find(|a| a.kind == "topology").unwrap();
        topology.restarts.panic == 1 && topology.state == ActorState::Running
    })
    .await;
    eventually("the same view", || {
        let view = gateway.view();
        view.brokers == before.brokers && view.has_leader(PartitionId(1))
    })
    .await;
    let before = calls.load(Ordering::Relaxed);
    eventually("calls after it", || calls.load(Ordering::Relaxed) > before + 16).await;
    stop_load.cancel();
    for caller in load {
        caller.await.expect("no command failed");
    }
    drop(member);
    assert_eq!(shutdown.stop(TEST_TIMEOUT).await, 0);
}

/// A broker rejects requests from unknown members, and logs them with a stack trace.
#[tokio::test]
async fn old_streams_are_removed_once_a_broker_has_discovered_the_gateway() {
    let mut config = config();
    config.cluster.member_id = "gateway-0".to_owned();
    let broker = FakeBroker::start(&[1]).await;
    let (report, mut requested) = tokio::sync::mpsc::unbounded_channel();
    let mut members: Vec<Member> = Vec::new();
    for number in 0..4 {
        let (member, mut joining) = Member::bind(CLUSTER).await;
        let report = report.clone();
        let membership = member.membership.clone();
        joining.handlers.on("stream-remove-all", move |message: Message, responder: Responder| {
            let members = membership.members();
            let knows = members.others.iter().any(|one| one.member.address == message.sender);
            report.send((number, knows)).expect("the test waits");
            responder.reply(Bytes::new());
        });
        let contact = members.first().map(|first| first.address.clone());
        gossip(joining, number, &broker.address, contact);
        members.push(member);
    }
    // The gateway discovers the others through the first one, before they discover it.
    let options = MemberOptions::for_embedded_broker(&members[0].address);
    let (_gateway, shutdown) = start(config, options).await;
    let mut all = BTreeMap::new();
    while all.len() < 4 {
        let news = tokio::time::timeout(TEST_TIMEOUT, requested.recv()).await;
        let (number, knows) = news.expect("all get the request").expect("the brokers live");
        assert!(all.insert(number, knows).is_none(), "broker {number} gets one request");
    }
    assert!(all.values().all(|knows| *knows), "{all:?}");
    drop(members);
    assert_eq!(shutdown.stop(TEST_TIMEOUT).await, 0);
}

/// A configuration with one broker, and a field that this gateway does not know.
pub(super) fn configuration_payload(version: i64) -> Bytes {
    let topology = ClusterTopology { version, ..ClusterTopology::default() };
    [configuration::encode(Some(&topology)), vec![0x98, 0x06, 0x07]].concat().into()
}

#[tokio::test]
async fn the_configuration_is_requested_until_it_arrives() {
    let (requests, mut requested) = tokio::sync::mpsc::unbounded_channel();
    let Fixture { gateway, .. } = &Fixture::start(config(), |handlers| {
        handlers.on(configuration::SYNC_SUBJECT, move |message: Message, responder: Responder| {
            requests.send((message.payload, responder)).unwrap();
        });
    })
    .await;

    let (payload, responder) = requested.recv().await.unwrap();
    assert!(payload.is_empty(), "a gateway sends no configuration of its own");
    responder.error("not a known cluster member".to_owned());
    let (_, responder) = requested.recv().await.unwrap();
    responder.reply(Bytes::new());
    let (_, responder) = requested.recv().await.unwrap();
    assert!(gateway.view().awaits_configuration);
    responder.reply(configuration_payload(7));
    eventually("the configuration", || !gateway.view().awaits_configuration).await;
    assert_eq!(gateway.view().configuration.unwrap().version, 7);
}

#[tokio::test]
async fn a_leader_too_old_to_have_a_configuration_ends_the_wait() {
    let Fixture { gateway, .. } = &Fixture::start(config(), |_| ()).await;
    eventually("the end of the wait", || !gateway.view().awaits_configuration).await;
    assert_eq!(gateway.view().configuration, None);
}

#[tokio::test]
async fn a_change_is_relayed_in_the_bytes_that_arrived() {
    let (changes, mut relayed) = tokio::sync::mpsc::unbounded_channel();
    let Fixture { gateway, .. } = &Fixture::start(config(), |handlers| {
        handlers.on(configuration::GOSSIP_SUBJECT, move |message: Message, _: Responder| {
            changes.send(message.payload).unwrap();
        });
    })
    .await;

    // The sender is a broker that the gateway has not met yet.
    let sender = broker::messenger(Address::new("127.0.0.1", 9));
    let address = gateway.view().members[0].address.parse().unwrap();
    sender.send(&address, configuration::GOSSIP_SUBJECT, configuration_payload(8)).unwrap();
    let change = tokio::time::timeout(TEST_TIMEOUT, relayed.recv()).await.unwrap();
    assert_eq!(change, Some(configuration_payload(8)));
    assert_eq!(gateway.view().configuration.unwrap().version, 8);
}

#[tokio::test]
async fn a_held_command_finds_a_leader_whose_announcement_missed_the_gateway() {
    let mut config = config();
    let broker = FakeBroker::start(&[1]).await;
    (config.cluster.request_timeout, config.cluster.leader_wait) = (TEST_TIMEOUT, TEST_TIMEOUT);
    // The gateway sends no regular requests, and nothing arrives at its advertised port.
    let timers = &mut config.cluster.membership;
    (timers.probe_interval, timers.sync_interval) = (10 * TEST_TIMEOUT, 10 * TEST_TIMEOUT);
    let dead = Address::new("127.0.0.1", harness::ports::next());
    let member = announce(&dead).await;
    let options = MemberOptions::for_embedded_broker(&member.address);
    let options = MemberOptions { advertised_port: dead.port, ..options };
    let (gateway, _shutdown) = start(config, options).await;
    eventually("the old leader fails", || !gateway.view().doubted_leaders.is_empty()).await;
    // Time for the synchronisation that follows the join.
    tokio::time::sleep(Duration::from_millis(500)).await;

    let leader_terms = vec![(PartitionId(1), 2)];
    let elected = BrokerInfo { leader_terms, ..info(0, &broker.address, &[1]) };
    member.membership.set_property(PROPERTY, Some(elected.to_property().unwrap()));
    execute(&session(&gateway), keyed(1, 3)).await.unwrap();
}

#[tokio::test]
async fn the_series_of_a_member_are_dropped_when_it_has_left() {
    let Fixture { gateway, broker, member: first, .. } = &Fixture::start(config(), |_| ()).await;
    let (second, joining) = Member::bind(CLUSTER).await;
    gossip(joining, 1, &broker.address, Some(first.address.clone()));
    let has_series = |address: &Address| {
        let mut out = metrics::Exposition::default();
        gateway.metrics().expose(&mut out);
        out.finish().contains(&format!("address=\"{address}\""))
    };
    eventually("it has series", || has_series(&second.address)).await;
    second.membership.leave().await;
    eventually("they are dropped", || !has_series(&second.address)).await;
    assert!(has_series(&first.address));
}
