//! Creations with an idempotency key.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::broker::{FakeBroker, Member, info, messenger, view};
use super::fixture::{announce, join, start};
use super::scenes::link::Link;
use super::*;
use crate::gateway::MemberOptions;
use crate::idempotency::Peers;
use crate::idempotency::relay::RelayRequest;
use beegate_metrics::connections::Connections;
use beegate_model::ErrorCode;
use beegate_net::RequestError;
use beegate_routing::IdempotencyKey;
use beegate_routing::idempotency::Fingerprint;
use beegate_wire::broker_info::property_of;

/// Sends a creation with a key, in its own task.
pub(super) fn create(session: &SessionHandle, key: &'static str, command: Command) -> Call {
    let session = session.clone();
    tokio::spawn(async move { once(&session, key, command).await })
}

pub(super) async fn once(
    session: &SessionHandle,
    key: &str,
    command: Command,
) -> Result<Reply, GatewayError> {
    session.execute_once(key.as_bytes(), None, Fingerprint::of(&command), command, None).await.0
}

pub(super) async fn response_of(created: Call) -> Result<Reply, GatewayError> {
    tokio::time::timeout(TEST_TIMEOUT, created)
        .await
        .expect("a response in time")
        .expect("no panic")
}

#[tokio::test]
async fn creations_with_the_same_key_run_once() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let other = session(&gateway);
    let session = session(&gateway);
    let first = create(&session, "order-1", creation());
    let held = arrived.recv().await.expect("the first one");
    let second = create(&other, "order-1", creation());
    let third = create(&other, "order-2", creation());
    let fourth = arrived.recv().await.expect("the one with another key");
    held.complete();
    fourth.complete();
    let reply = response_of(first).await.expect("created");
    assert_eq!(response_of(second).await, Ok(reply.clone()));
    assert!(response_of(third).await.is_ok());
    assert_eq!(response_of(create(&other, "order-1", creation())).await, Ok(reply));
    let differs = Command { value: Bytes::from_static(b"\x81"), ..creation() };
    let refused = response_of(create(&session, "order-1", differs)).await;
    assert_eq!(refused, Err(GatewayError::IdempotencyKeyReused));
    let illegal = response_of(create(&session, "order 1", creation())).await;
    assert_matches!(illegal, Err(GatewayError::InvalidArgument(_)));
    assert!(arrived.try_recv().is_err(), "the broker saw two creations");
    let observed = gateway.actors_of(|kind| kind == "idempotency").remove(0).observed;
    assert_eq!((&observed["keys"], &observed["ran"]), (&2.into(), &2.into()), "{observed}");
    assert!(observed["response_bytes"].as_u64() > Some(0), "{observed}");
    let mut out = beegate_metrics::Exposition::default();
    gateway.metrics().expose(&mut out);
    let metrics = out.finish();
    for line in [
        r#"beegate_idempotent_creations_total{outcome="ran"} 2"#,
        "beegate_idempotency_keys 2",
        &format!("beegate_idempotency_bytes {}", observed["response_bytes"]),
        "beegate_idempotency_evicted_total 0",
    ] {
        assert!(metrics.lines().any(|found| found == line), "{line}\nnot in\n{metrics}");
    }
    assert_eq!(shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn keys_are_spread_over_as_many_threads_as_the_capacity_allows() {
    for (factor, actors) in [(1, 1), (3, 3), (9, 4)] {
        let broker = FakeBroker::start(&[1]).await;
        let mut config = config();
        config.threads.data = 4;
        config.idempotency.keys *= factor;
        config.idempotency.bytes *= factor;
        let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
        let session = session(&gateway);
        for number in (0..40).chain(0..40) {
            let key = format!("order-{number}");
            once(&session, &key, creation()).await.expect("created");
        }
        let sent = |kind: &str| {
            let all = gateway.actors_of(|other| other == kind);
            all.iter().map(|actor| actor.messages_out).filter(|&sent| sent > 0).collect::<Vec<_>>()
        };
        assert_eq!((sent("idempotency").len(), sent("dispatcher").len()), (actors, actors));
        assert_eq!(sent("dispatcher").iter().sum::<u64>(), 40, "each runs once");
        let first = gateway.actors().into_iter().find(|actor| actor.name == "idempotency").unwrap();
        assert_eq!(
            (&first.observed["keys"], &first.observed["replayed"]),
            (&40.into(), &40.into())
        );
    }
}

#[tokio::test]
async fn an_expired_key_is_evicted_without_new_keys() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    config.idempotency.ttl = Duration::from_millis(10);
    let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let keys =
        || gateway.actors_of(|kind| kind == "idempotency").remove(0).observed["keys"].clone();
    for key in ["first", "second"] {
        response_of(create(&session(&gateway), key, creation())).await.expect("created");
        eventually("evicted", || keys() == 0).await;
    }
}

#[tokio::test]
async fn a_late_response_is_cached_for_the_retry() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let brief = Command { timeout: Some(Duration::from_millis(100)), ..creation() };
    connected(&gateway).await;
    let error = response_of(create(&session, "late", brief)).await.expect_err("no response yet");
    assert_matches!(error, GatewayError::Timeout { .. }, "{error}");
    // A client that goes away does not cancel the attempt either.
    let gone = create(&session, "gone", creation());
    let late = arrived.recv().await.expect("the late one");
    let abandoned = arrived.recv().await.expect("the other one");
    gone.abort();
    late.complete();
    abandoned.complete();
    assert!(response_of(create(&session, "late", creation())).await.is_ok());
    assert!(response_of(create(&session, "gone", creation())).await.is_ok());
    assert!(arrived.try_recv().is_err(), "the broker saw each once");
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_creation_with_an_unknown_outcome_is_not_repeated() {
    let broker = FakeBroker::start(&[1]).await;
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    broker.on_command(|arrived| arrived.fail(ErrorCode::ResourceExhausted, "full"));
    let full = response_of(create(&session, "a", creation())).await;
    assert_matches!(full, Err(GatewayError::AllPartitionsFailed { .. }));
    broker.on_command(|arrived| arrived.fail(ErrorCode::InternalError, "broken"));
    let broken = response_of(create(&session, "a", creation())).await;
    assert_matches!(broken, Err(GatewayError::Broker { .. }));
    broker.on_command(super::broker::Arrived::complete);
    let unknown = response_of(create(&session, "a", creation())).await.expect_err("not again");
    assert!(unknown.to_string().contains("broken"), "{unknown}");
    assert_matches!(unknown, GatewayError::OutcomeUnknown { .. });
    assert!(response_of(create(&session, "b", creation())).await.is_ok());
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_creation_that_finds_no_leader_is_reported_as_not_executed() {
    let mut config = config();
    config.cluster.request_timeout = Duration::from_millis(200);
    let (gateway, _shutdown) = gateway(config, view(1, &[None]));
    let error = response_of(create(&session(&gateway), "a", creation())).await.unwrap_err();
    assert!(error.provably_not_executed(), "{error:?}");
}

#[tokio::test]
async fn keys_are_ignored_unless_enabled() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    config.idempotency.enabled = false;
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    for differs in [b"\x80", b"\x81"] {
        let command = Command { value: Bytes::from_static(differs), ..creation() };
        assert!(response_of(create(&session, "a", command)).await.is_ok());
    }
    let mut wanted = Config::clone(&gateway.shared().config());
    wanted.idempotency.enabled = true;
    wanted.idempotency.keys = 1;
    gateway.reconfigure(wanted);
    for key in ["a", "b", "a"] {
        assert!(response_of(create(&session, key, creation())).await.is_ok());
    }
    let observed = gateway.actors_of(|kind| kind == "idempotency").remove(0).observed;
    assert_eq!((&observed["ran"], &observed["evicted"]), (&3.into(), &2.into()), "{observed}");
    shutdown.stop(TEST_TIMEOUT).await;
}

const SECRET: &str = "known to the fleet";

pub(super) async fn joined(name: &str, contact: &Member) -> (Gateway, StopOnDrop) {
    joined_as(name, contact, "fleet").await
}

async fn joined_as(name: &str, contact: &Member, fleet: &str) -> (Gateway, StopOnDrop) {
    joined_with(name, contact, |config| config.fleet.cluster_id = fleet.to_owned()).await
}

pub(super) async fn joined_with(
    name: &str,
    contact: &Member,
    change: impl FnOnce(&mut Config),
) -> (Gateway, StopOnDrop) {
    let mut config = of_fleet(name);
    change(&mut config);
    let (gateway, shutdown) = join(config, contact).await;
    gateway.fleet().serve(1, None);
    (gateway, shutdown)
}

pub(super) fn of_fleet(name: &str) -> Config {
    let mut config = config();
    config.threads.data = 1;
    config.cluster.member_id = name.to_owned();
    config.cluster.membership.gossip_interval = Duration::from_millis(20);
    // A suspect would lose its keys, and a busy machine must not make one.
    config.cluster.membership.probe_timeout = TEST_TIMEOUT;
    config.fleet.cluster_id = "fleet".to_owned();
    config.fleet.secret = SECRET.to_owned();
    config.fleet.load_interval = Duration::from_millis(100);
    config
}

pub(super) async fn all_know(gateways: &[&Gateway]) {
    eventually("the fleet", || {
        let known =
            |gateway: &&Gateway| {
                let fleet = gateway.fleet().view();
                let addresses = gateway.view();
                fleet.members.iter().all(|member| {
                    addresses.members.iter().any(|known| known.id == member.gossip_id)
                }) && fleet.members.len() == gateways.len()
                    && !fleet.members.iter().any(|member| member.suspect)
            };
        gateways.iter().all(known)
    })
    .await;
}

/// Makes the broker respond to each command with its number, and returns their count.
pub(super) fn number_responses(broker: &FakeBroker) -> Arc<AtomicUsize> {
    let count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&count);
    broker.on_command(move |arrived| {
        arrived.respond(Bytes::from(counter.fetch_add(1, Relaxed).to_string()));
    });
    count
}

/// This gateway's response for each key.
pub(super) async fn responses(gateway: &Gateway, keys: usize) -> Vec<Bytes> {
    responses_to(&session(gateway), keys).await
}

async fn responses_to(session: &SessionHandle, keys: usize) -> Vec<Bytes> {
    let mut responses = Vec::new();
    for key in 0..keys {
        let key = format!("order-{key}");
        let created = once(session, &key, creation());
        let response = tokio::time::timeout(TEST_TIMEOUT, created).await.expect("in time");
        responses.push(response.expect("created").value);
    }
    responses
}

#[tokio::test]
async fn gateways_of_a_fleet_create_once_together() {
    const KEYS: usize = 24;
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let (one, one_stop) = joined("one", &contact).await;
    let (two, two_stop) = joined("two", &contact).await;
    all_know(&[&one, &two]).await;

    // A healthy gateway gets a whole second for a lookup. With the 100 ms of a suspect, a short
    // pause there would make its keys look new, and create them again.
    let peers =
        Peers::new(one.shared().clone(), messenger(broker.address.clone()), one.fleet().clone());
    eventually("authenticated", || !peers.others().is_empty()).await;
    let (_, timeout) = peers.others().remove(0);
    assert_eq!(timeout, Duration::from_secs(1));

    // Through both gateways concurrently, then again.
    let (through_one, through_two) = tokio::join!(responses(&one, KEYS), responses(&two, KEYS));
    assert_eq!(through_one, through_two);
    assert_eq!(created.load(Relaxed), KEYS, "each once");
    let cached = |gateway: &Gateway| {
        let observed = gateway.actors_of(|kind| kind == "idempotency").remove(0).observed;
        usize::try_from(observed["keys"].as_u64().expect("a number")).expect("few")
    };
    assert!(cached(&one) > 0 && cached(&two) > 0, "{} and {}", cached(&one), cached(&two));
    assert_eq!(cached(&one) + cached(&two), KEYS);

    // A new gateway owns keys that others had before, and queries them.
    let (three, three_stop) = joined("three", &contact).await;
    all_know(&[&one, &two, &three]).await;
    assert_eq!(responses(&three, KEYS).await, through_one);
    assert_eq!(responses(&one, KEYS).await, through_one);
    assert_eq!(created.load(Relaxed), KEYS, "none again");
    assert!(cached(&three) > 0);

    one_stop.stop(TEST_TIMEOUT).await;
    all_know(&[&two, &three]).await;
    assert_eq!(responses(&two, KEYS).await, through_one);
    assert_eq!(responses(&three, KEYS).await, through_one);
    for stop in [two_stop, three_stop] {
        stop.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn an_owner_finds_the_keys_that_another_gateway_took_without_its_knowledge() {
    const KEYS: usize = 24;
    let broker = FakeBroker::start(&[1]).await;
    number_responses(&broker);
    let contact = announce(&broker.address).await;
    // The owner refuses its keys at first, although its fleet does not change for a whole ttl.
    let refusing = |config: &mut Config| {
        config.idempotency.enabled = false;
        config.idempotency.ttl = Duration::from_millis(1);
    };
    let (owner, owner_stop) = joined_with("owner", &contact, refusing).await;
    let (other, other_stop) = joined("other", &contact).await;
    all_know(&[&owner, &other]).await;
    let first = responses(&other, KEYS).await;

    let mut serving = Config::clone(&owner.shared().config());
    serving.idempotency.enabled = true;
    owner.reconfigure(serving);
    assert_eq!(responses(&owner, KEYS).await, first);
    for stop in [owner_stop, other_stop] {
        stop.stop(TEST_TIMEOUT).await;
    }
}

/// Ends the session's connection as its frontend does at the end of a drain.
async fn interrupt(session: &SessionHandle) {
    let control = session.attach(Default::default(), Arc::new(Connections::new("grpc")));
    control.run(std::future::pending::<()>(), std::future::ready(()), || ()).await;
}

#[track_caller]
fn assert_unknown(response: Result<Reply, GatewayError>) {
    assert_matches!(response, Err(GatewayError::OutcomeUnknown { .. }));
}

#[tokio::test]
async fn a_closing_session_admits_only_jobs_results_and_interrupts_none_of_them() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let completion = |job| keyed(1, job);
    let mut early = Box::pin(session.execute(completion(1)));
    assert!(futures::poll!(&mut early).is_pending());
    let at_broker = arrived.recv().await.expect("the completion");
    interrupt(&session).await;
    assert!(futures::poll!(&mut early).is_pending());

    let sent = number_responses(&broker);
    let refused = session.execute(creation()).await.expect_err("not admitted");
    assert_eq!((&refused, refused.http_status()), (&GatewayError::SessionClosing, 503));
    assert_eq!(response_of(create(&session, "a", creation())).await, Err(refused));
    at_broker.complete();
    early.await.expect("completed");
    session.execute(completion(2)).await.expect("completed");
    assert_eq!(sent.load(Relaxed), 1);
}

#[tokio::test]
async fn an_interrupted_caller_may_retry_unless_its_gateway_loses_the_key() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let first = session(&gateway);
    let second = session(&gateway);
    let created = create(&first, "a", creation());
    let at_broker = arrived.recv().await.expect("the creation");
    interrupt(&first).await;
    assert_eq!(response_of(created).await, Err(GatewayError::Interrupted));
    at_broker.complete();
    response_of(create(&second, "a", creation())).await.expect("the first attempt's response");

    let created = create(&second, "b", creation());
    let _at_broker = arrived.recv().await.expect("the creation");
    gateway.inject_panics("idempotency").await.expect("the actor exists");
    assert_unknown(response_of(created).await);

    let created = create(&second, "c", creation());
    let _at_broker = arrived.recv().await.expect("the creation");
    gateway.fleet().leave();
    interrupt(&second).await;
    assert_unknown(response_of(created).await);
}

/// Waits for a fleet of two, and returns keys that the neighbour of `relay` owns.
pub(super) async fn keys_of_neighbour<const N: usize>(relay: &Gateway) -> [&'static str; N] {
    let unused = messenger(Address::new("127.0.0.1", 1));
    let peers = Peers::new(relay.shared().clone(), unused, relay.fleet().clone());
    eventually("authenticated", || !peers.others().is_empty()).await;
    let mut keys = (0..1_000).map(|number| format!("order-{number}")).filter(|key| {
        !peers.before_us(&IdempotencyKey::new(None, key.as_bytes()).expect("valid")).is_empty()
    });
    std::array::from_fn(|_| &*keys.next().expect("a key").leak())
}

#[tokio::test]
async fn a_stopping_owner_serves_the_keys_that_it_has_and_takes_no_others() {
    let broker = FakeBroker::start(&[1]).await;
    let contact = announce(&broker.address).await;
    let (owner, _owner_stop) = joined("owner", &contact).await;
    let (relay, _relay_stop) = joined("relay", &contact).await;
    all_know(&[&owner, &relay]).await;
    let [old, new] = keys_of_neighbour(&relay).await;
    let created = number_responses(&broker);
    let session = session(&relay);
    let first = response_of(create(&session, old, creation())).await.expect("created");
    owner.shared().admission().stop();
    assert_eq!(response_of(create(&session, old, creation())).await, Ok(first));
    response_of(create(&session, new, creation())).await.expect("created");
    assert_eq!(created.load(Relaxed), 2);
    assert_eq!(owner.actors_of(|kind| kind == "idempotency").remove(0).observed["keys"], 1);
}

#[tokio::test]
async fn a_relayed_caller_may_retry_only_while_the_owner_stays() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let contact = announce(&broker.address).await;
    let (owner, owner_stop) = joined("owner", &contact).await;
    let (relay, _relay_stop) = joined("relay", &contact).await;
    all_know(&[&owner, &relay]).await;
    let [healthy, draining, gone] = keys_of_neighbour(&relay).await.map(|key| {
        let session = session(&relay);
        (create(&session, key, creation()), session)
    });
    let _at_broker = [arrived.recv().await, arrived.recv().await, arrived.recv().await];
    interrupt(&healthy.1).await;
    assert_eq!(response_of(healthy.0).await, Err(GatewayError::Interrupted));

    owner.fleet().leave();
    let has_heard = || relay.fleet().view().members.iter().any(|one| !one.own && !one.is_usable());
    eventually("the owner's announcement", has_heard).await;
    interrupt(&draining.1).await;
    assert_unknown(response_of(draining.0).await);

    let began = std::time::Instant::now();
    owner_stop.stop(Duration::ZERO).await;
    assert!(began.elapsed() >= Duration::from_millis(250), "it waits for the last relayed calls");
    assert_unknown(response_of(gone.0).await);
}

#[tokio::test]
async fn a_broken_link_to_a_healthy_owner_allows_a_retry() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let contact = announce(&broker.address).await;
    let port = harness::ports::next();
    let link = Link::to(&Address::new("127.0.0.1", port)).await;
    let options = MemberOptions::for_embedded_broker(&contact.address);
    let options = MemberOptions { port, advertised_port: link.address.port, ..options };
    let (owner, _owner_stop) = start(of_fleet("owner"), options).await;
    eventually("a leader", || owner.view().has_leader(PartitionId(1))).await;
    let (relay, _relay_stop) = gateway(of_fleet("relay"), ClusterView::default());
    let sender = messenger(Address::new("127.0.0.1", 1));
    let peers = Peers::new(relay.shared().clone(), sender, relay.fleet().clone());
    let request = RelayRequest {
        key: IdempotencyKey::new(None, b"order-1").expect("valid"),
        fingerprint: Fingerprint::of(&creation()),
        command: Some(creation()),
    };

    let mut relayed = Box::pin(peers.create(&link.address, &request, TEST_TIMEOUT));
    let at_broker = tokio::select! {
        ended = &mut relayed => panic!("{ended:?}"),
        at_broker = arrived.recv() => at_broker.expect("the creation"),
    };
    link.reset();
    let error = relayed.await.expect("it was sent").expect_err("the link broke");
    assert_eq!(error.http_status(), 502, "{error}");

    at_broker.complete();
    let retried = peers.create(&link.address, &request, TEST_TIMEOUT).await;
    retried.expect("it was sent").expect("the first attempt's response");
    assert!(arrived.try_recv().is_err(), "the broker saw one creation");
}

#[tokio::test]
async fn gateways_of_a_fleet_share_keys_within_each_physical_tenant() {
    const KEYS: usize = 12;
    let brokers = [FakeBroker::start(&[1]).await, FakeBroker::of_group("billing", &[1]).await];
    let created = brokers.each_ref().map(number_responses);
    let contact = announce(&brokers[0].address).await;
    let billing = info(0, &brokers[1].address, &[1]).to_property().unwrap();
    contact.membership.set_property(&property_of("billing"), Some(billing));
    let (one, one_stop) = joined("one", &contact).await;
    let (two, two_stop) = joined("two", &contact).await;
    all_know(&[&one, &two]).await;
    let known =
        || [&one, &two].iter().all(|gateway| gateway.for_physical_tenant("billing").is_some());
    eventually("the group", known).await;

    let there = [&one, &two].map(|gateway| {
        session(gateway)
            .for_call(in_physical_tenant(&gateway.for_physical_tenant("billing").unwrap()))
    });
    let through_one = responses_to(&there[0], KEYS).await;
    assert_eq!(responses_to(&there[1], KEYS).await, through_one);
    let counts = || created.each_ref().map(|created| created.load(Relaxed));
    assert_eq!(counts(), [0, KEYS], "each once, and there");
    assert_eq!(responses(&one, KEYS).await, responses(&two, KEYS).await);
    assert_eq!(counts(), [KEYS, KEYS], "the same keys mean others here");
    one_stop.stop(TEST_TIMEOUT).await;
    all_know(&[&two]).await;
    assert_eq!(responses_to(&there[1], KEYS).await, through_one, "handed over within the group");
    two_stop.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn unauthenticated_peers_create_nothing() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let (guarded, guarded_stop) = joined("guarded", &contact).await;
    let (alone, alone_stop) = joined_as("alone", &contact, "").await;
    let open = |config: &mut Config| config.fleet.secret.clear();
    let (open, open_stop) = joined_with("open", &contact, open).await;
    let lenient = |config: &mut Config| config.fleet.admit_unauthenticated = true;
    let (lenient, lenient_stop) = joined_with("lenient", &contact, lenient).await;
    let messenger = messenger(Address::new("127.0.0.1", 1));
    let all = [(&guarded, "guarded"), (&alone, "alone"), (&open, "open"), (&lenient, "lenient")];
    for (gateway, name) in all {
        let address = || {
            let view = gateway.view();
            view.members.iter().find(|member| &*member.id.0 == name)?.address.parse().ok()
        };
        eventually("its address", || address().is_some()).await;
        let there: Address = address().expect("it was present a moment ago");
        for subject in [
            "beegate-create-once",
            "beegate-recall",
            "beegate-adopt-keys",
            "beegate-promise-keys",
            "beegate-withdraw-promise",
        ] {
            let request =
                messenger.request(&there, subject, Bytes::from_static(b"\x01"), TEST_TIMEOUT);
            let refused = request.await;
            assert_matches!(refused, Err(RequestError::NoHandler { .. }));
        }
    }
    assert_eq!(created.load(Relaxed), 0);
    for stop in [guarded_stop, alone_stop, open_stop, lenient_stop] {
        stop.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn a_fleet_creates_while_it_gets_a_secret() {
    const KEYS: usize = 12;
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let without = |config: &mut Config| config.fleet.secret.clear();
    let first = |config: &mut Config| config.fleet.admit_unauthenticated = true;
    let (old, old_stop) = joined_with("old", &contact, without).await;
    let (one, one_stop) = joined_with("one", &contact, first).await;
    let (two, two_stop) = joined_with("two", &contact, first).await;
    all_know(&[&old, &one, &two]).await;
    // Gateways with the secret share keys with each other; the one without owns its own.
    let verified = |gateway: &Gateway| {
        gateway.fleet().view().members.iter().filter(|member| member.authenticated).count()
    };
    eventually("their proofs", || (verified(&one), verified(&two), verified(&old)) == (2, 2, 1))
        .await;
    let through_one = responses(&one, KEYS).await;
    assert_eq!(responses(&two, KEYS).await, through_one);
    assert_eq!(created.load(Relaxed), KEYS, "each once");
    assert_ne!(responses(&old, KEYS).await, through_one);
    assert_eq!(created.load(Relaxed), 2 * KEYS);
    for stop in [old_stop, one_stop, two_stop] {
        stop.stop(TEST_TIMEOUT).await;
    }
}
