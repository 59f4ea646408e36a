//! A gateway that finds its broker by gossip.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio_util::sync::CancellationToken;

use super::broker::FakeBroker;
use super::*;
use crate::gateway::MemberOptions;
use crate::test_panic;
use beegate_gossip::SwimConfig;
use beegate_metrics as metrics;
use beegate_model::{
    ActorState, BrokerId, ErrorCode, MemberId, Millis, PartitionHealth, PartitionRole,
};
use beegate_net::membership::{self, Candidate, Membership, MembershipOptions};
use beegate_net::{
    Endpoint, EndpointOptions, Handlers, Message, Messenger, MessengerOptions, Responder,
    ServeOptions,
};
use beegate_wire::broker_info::{BrokerInfo, COMMAND_API, PROPERTY};
use beegate_wire::configuration::{self, ClusterTopology};
use beegate_wire::swim::Version;

/// Gossips that this broker leads partition 1, and returns the contact point.
pub(super) async fn announce(
    config: &Config,
    command: &Address,
    stop: CancellationToken,
) -> Address {
    announce_one(config, command, stop, (0, None), |_, _| ()).await
}

/// The gossip of a broker that leads these partitions.
pub(super) fn info(number: i32, command: &Address, partitions: u16) -> BrokerInfo {
    let all = || (1..=partitions).map(PartitionId);
    BrokerInfo {
        node_id: BrokerId(number),
        partitions_count: partitions.into(),
        cluster_size: 1,
        replication_factor: 1,
        addresses: vec![(COMMAND_API.to_owned(), command.to_string())],
        roles: all().map(|id| (id, PartitionRole::Leader)).collect(),
        leader_terms: all().map(|id| (id, 1)).collect(),
        version: "8.6.0".to_owned(),
        health: all().map(|id| (id, PartitionHealth::Healthy)).collect(),
    }
}

/// Announces a broker with this id, contact point and additional handlers.
pub(super) async fn announce_one(
    config: &Config,
    command: &Address,
    stop: CancellationToken,
    (number, contact): (i32, Option<Address>),
    more: impl FnOnce(&mut Handlers, Membership),
) -> Address {
    let (listener, udp) = membership::bind("127.0.0.1", harness::ports::next()).await.unwrap();
    let own = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
    let options = EndpointOptions {
        connect_timeout: TEST_TIMEOUT,
        frame_bytes_max: config.limits.frame_size,
    };
    let endpoint = Endpoint::new(&config.cluster.name, own.clone(), options);
    let messenger = Messenger::new(endpoint.clone(), MessengerOptions::default());
    let candidate = Candidate::new();
    let mut handlers = Handlers::new();
    candidate.register(&mut handlers);
    more(&mut handlers, candidate.membership());
    let serve = ServeOptions::default();
    tokio::spawn(listener.serve(endpoint, handlers.into(), serve, stop.clone()));
    let info = info(number, command, 1);
    let member = MembershipOptions {
        id: MemberId::new(number.to_string()),
        version: Version::new(8, 6, 0),
        properties: BTreeMap::from([(PROPERTY.to_owned(), info.to_property().unwrap())]),
        config: SwimConfig { gossip_interval: Millis(20), ..SwimConfig::default() },
        contact_points: contact.into_iter().collect(),
        seed: 1,
    };
    let (events, mut seen) = tokio::sync::mpsc::channel(64);
    tokio::spawn(async move { while seen.recv().await.is_some() {} });
    // The task holds the handle, because the driver stops without one.
    let handle = candidate.membership();
    tokio::spawn(async move {
        tokio::select! {
            () = candidate.run(member, messenger, udp, events) => {}
            () = stop.cancelled() => drop(handle),
        }
    });
    own
}

#[tokio::test]
async fn a_gateway_joins_finds_the_leader_and_publishes_its_view() {
    let mut config = exact();
    config.cluster.member_id = "panics".to_owned();
    config.cluster.name = broker::CLUSTER.to_owned();
    let broker = FakeBroker::start(&[1]).await;
    let stop = CancellationToken::new();
    let contact = announce(&config, &broker.address, stop.clone()).await;
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let (gateway, shutdown) = Gateway::start(
        config,
        MemberOptions::for_embedded_broker(&contact),
        metrics::Registry::default(),
        fatal,
    )
    .await
    .unwrap();
    eventually("a leader", || gateway.view().has_leader(PartitionId(1))).await;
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
            let (session, stop) = (session(&gateway), stop_load.clone());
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
    stop.cancel();
    assert_eq!(shutdown.stop(TEST_TIMEOUT).await, 0);
}

/// A broker rejects requests from unknown members, and logs them with a stack trace.
#[tokio::test]
async fn old_streams_are_removed_once_a_broker_has_discovered_the_gateway() {
    let mut config = config();
    config.cluster.name = broker::CLUSTER.to_owned();
    config.cluster.member_id = "gateway-0".to_owned();
    let broker = FakeBroker::start(&[1]).await;
    let stop = CancellationToken::new();
    let (report, mut requested) = tokio::sync::mpsc::unbounded_channel();
    let note = |number: i32| {
        let report = report.clone();
        move |handlers: &mut Handlers, membership: Membership| {
            handlers.on("stream-remove-all", move |message: Message, responder: Responder| {
                let members = membership.members();
                let knows = members.others.iter().any(|one| one.member.address == message.sender);
                report.send((number, knows)).expect("the test waits");
                responder.reply(Bytes::new());
            });
        }
    };
    // The gateway discovers the others through the first one, before they discover it.
    let start = |number, contact| {
        announce_one(&config, &broker.address, stop.clone(), (number, contact), note(number))
    };
    let contact = start(0, None).await;
    for number in 1..4 {
        start(number, Some(contact.clone())).await;
    }
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let options = MemberOptions::for_embedded_broker(&contact);
    let started = Gateway::start(config.clone(), options, metrics::Registry::default(), fatal);
    let (_gateway, shutdown) = started.await.unwrap();
    let mut all = BTreeMap::new();
    while all.len() < 4 {
        let news = tokio::time::timeout(TEST_TIMEOUT, requested.recv()).await;
        let (number, knows) = news.expect("all get the request").expect("the brokers live");
        assert!(all.insert(number, knows).is_none(), "broker {number} gets one request");
    }
    assert!(all.values().all(|knows| *knows), "{all:?}");
    stop.cancel();
    assert_eq!(shutdown.stop(TEST_TIMEOUT).await, 0);
}

/// A configuration with one broker, and a field that this gateway does not know.
fn configuration_payload(version: i64) -> Bytes {
    let topology = ClusterTopology { version, ..ClusterTopology::default() };
    [configuration::encode(Some(&topology)), vec![0x98, 0x06, 0x07]].concat().into()
}

/// Starts a gateway and one broker with these additional handlers, and waits for the leader.
async fn join_broker(
    stop: &CancellationToken,
    handlers: impl FnOnce(&mut Handlers),
) -> (Gateway, Shutdown, FakeBroker) {
    let (mut config, broker) = (config(), FakeBroker::start(&[1]).await);
    config.cluster.name = broker::CLUSTER.to_owned();
    let more = |all: &mut Handlers, _| handlers(all);
    let contact = announce_one(&config, &broker.address, stop.clone(), (0, None), more).await;
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let member = MemberOptions::for_embedded_broker(&contact);
    let (gateway, shutdown) =
        Gateway::start(config, member, metrics::Registry::default(), fatal).await.unwrap();
    eventually("a leader", || gateway.view().has_leader(PartitionId(1))).await;
    (gateway, shutdown, broker)
}

#[tokio::test]
async fn the_configuration_is_requested_until_it_arrives() {
    let stop = CancellationToken::new();
    let (requests, mut requested) = tokio::sync::mpsc::unbounded_channel();
    let (gateway, shutdown, _broker) = join_broker(&stop, |handlers| {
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
    shutdown.stop(Duration::ZERO).await;
    stop.cancel();
}

#[tokio::test]
async fn a_leader_too_old_to_have_a_configuration_ends_the_wait() {
    let stop = CancellationToken::new();
    let (gateway, shutdown, _broker) = join_broker(&stop, |_| ()).await;
    eventually("the end of the wait", || !gateway.view().awaits_configuration).await;
    assert_eq!(gateway.view().configuration, None);
    shutdown.stop(Duration::ZERO).await;
    stop.cancel();
}

#[tokio::test]
async fn a_change_is_relayed_in_the_bytes_that_arrived() {
    let stop = CancellationToken::new();
    let (changes, mut relayed) = tokio::sync::mpsc::unbounded_channel();
    let (gateway, shutdown, _broker) = join_broker(&stop, |handlers| {
        handlers.on(configuration::GOSSIP_SUBJECT, move |message: Message, _: Responder| {
            changes.send(message.payload).unwrap();
        });
    })
    .await;

    // The sender is a broker that the gateway has not met yet.
    let options = EndpointOptions { connect_timeout: TEST_TIMEOUT, frame_bytes_max: 1 << 20 };
    let endpoint = Endpoint::new(broker::CLUSTER, Address::new("127.0.0.1", 9), options);
    let sender = Messenger::new(endpoint, MessengerOptions::default());
    let address = gateway.view().members[0].address.parse().unwrap();
    sender.send(&address, configuration::GOSSIP_SUBJECT, configuration_payload(8)).unwrap();
    let change = tokio::time::timeout(TEST_TIMEOUT, relayed.recv()).await.unwrap();
    assert_eq!(change, Some(configuration_payload(8)));
    assert_eq!(gateway.view().configuration.unwrap().version, 8);
    shutdown.stop(Duration::ZERO).await;
    stop.cancel();
}

#[tokio::test]
async fn a_held_command_finds_a_leader_whose_announcement_missed_the_gateway() {
    let (mut config, broker) = (config(), FakeBroker::start(&[1]).await);
    config.cluster.name = broker::CLUSTER.to_owned();
    (config.cluster.request_timeout, config.cluster.leader_wait) = (TEST_TIMEOUT, TEST_TIMEOUT);
    // The gateway sends no regular requests, and nothing arrives at its advertised port.
    let timers = &mut config.cluster.membership;
    (timers.probe_interval, timers.sync_interval) = (10 * TEST_TIMEOUT, 10 * TEST_TIMEOUT);
    let (stop, mut gossip) = (CancellationToken::new(), None);
    let dead = Address::new("127.0.0.1", harness::ports::next());
    let keep = |_: &mut Handlers, membership| gossip = Some(membership);
    let contact = announce_one(&config, &dead, stop.clone(), (0, None), keep).await;
    let member = MemberOptions {
        advertised_port: dead.port,
        ..MemberOptions::for_embedded_broker(&contact)
    };
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let (gateway, shutdown) =
        Gateway::start(config, member, metrics::Registry::default(), fatal).await.unwrap();
    eventually("the old leader fails", || !gateway.view().doubted_leaders.is_empty()).await;
    // Time for the synchronisation that follows the join.
    tokio::time::sleep(Duration::from_millis(500)).await;

    let leader_terms = vec![(PartitionId(1), 2)];
    let elected = BrokerInfo { leader_terms, ..info(0, &broker.address, 1) };
    gossip.unwrap().set_property(PROPERTY, Some(elected.to_property().unwrap()));
    execute(&session(&gateway), keyed(1, 3)).await.unwrap();
    shutdown.stop(Duration::ZERO).await;
    stop.cancel();
}

#[tokio::test]
async fn the_series_of_a_member_are_dropped_when_it_has_left() {
    let stop = CancellationToken::new();
    let (gateway, shutdown, broker) = join_broker(&stop, |_| ()).await;
    let first: Address = gateway.view().brokers[0].internal_address.parse().unwrap();
    let (member, mut gossip) = ((1, Some(first.clone())), None);
    let keep = |_: &mut Handlers, membership| gossip = Some(membership);
    let second = announce_one(&gateway.config(), &broker.address, stop.clone(), member, keep).await;
    let has_series = |address: &Address| {
        let mut out = metrics::Exposition::default();
        gateway.metrics().expose(&mut out);
        out.finish().contains(&format!("address=\"{address}\""))
    };
    eventually("it has series", || has_series(&second)).await;
    gossip.unwrap().leave().await;
    eventually("they are dropped", || !has_series(&second)).await;
    assert!(has_series(&first));
    shutdown.stop(Duration::ZERO).await;
    stop.cancel();
}
