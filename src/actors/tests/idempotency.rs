//! Creations with an idempotency key.

use std::assert_matches;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::broker::{FakeBroker, Member, info, messenger, view};
use super::fixture::{announce, join};
use super::*;
use beegate_metrics::connections::Connections;
use beegate_model::{ErrorCode, Millis};
use beegate_net::RequestError;
use beegate_routing::idempotency::{Fingerprint, IdempotencyKey};
use beegate_runtime::clock::wall;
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
        assert_eq!(sent("dispatcher").iter().sum::<u64>(), 80, "each is claimed and runs once");
        let first = gateway.actors().into_iter().find(|actor| actor.name == "idempotency").unwrap();
        assert_eq!(
            (&first.observed["keys"], &first.observed["replayed"]),
            (&40.into(), &40.into())
        );
    }
}

#[tokio::test]
async fn an_expired_key_is_evicted_without_new_keys() {
    let (gateway, _shutdown) = gateway(config(), view(1, &[None]));
    let folder = tempfile::tempdir().unwrap();
    save_key(folder.path(), "default", "a", wall() + Millis(500));
    gateway.restore_idempotency_keys(folder.path());
    let keys =
        || gateway.actors_of(|kind| kind == "idempotency").remove(0).observed["keys"].clone();
    eventually("restored", || keys() == 1).await;
    eventually("evicted", || keys() == 0).await;
}

pub(super) const KEY_FILE: &str = "idempotency-keys-zeebe-cluster-26500.bin";

/// Writes the file of release 0.2.0, with one key for [`creation`].
pub(super) fn save_key(folder: &Path, physical_tenant: &str, key: &str, expires: Millis) {
    let fingerprint = Fingerprint::of(&creation());
    let key = IdempotencyKey::new(None, key.as_bytes(), &creation()).unwrap();
    let keys = vec![(physical_tenant, vec![(*key.bytes(), *fingerprint.bytes(), expires.0)])];
    let bytes = bincode::encode_to_vec((1_u8, keys), bincode::config::standard()).unwrap();
    std::fs::write(folder.join(KEY_FILE), bytes).unwrap();
}

#[tokio::test]
async fn a_late_response_is_cached_for_the_retry() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let brief = Command { timeout: Some(Duration::from_secs(1)), ..creation() };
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
    broker.on_command(|arrived| arrived.fail(ErrorCode::ResourceExhausted, "no disk space"));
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
    for key in ["a", "b"] {
        assert!(response_of(create(&session, key, creation())).await.is_ok());
    }
    assert_unknown(response_of(create(&session, "a", creation())).await);
    let observed = gateway.actors_of(|kind| kind == "idempotency").remove(0).observed;
    assert_eq!((&observed["ran"], &observed["evicted"]), (&2.into(), &1.into()), "{observed}");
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
    // A suspect gets little time to respond, and a busy machine must not make one.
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

    // Through both gateways concurrently, then again.
    let (through_one, through_two) = tokio::join!(responses(&one, KEYS), responses(&two, KEYS));
    assert_eq!(through_one, through_two);
    assert_eq!(created.load(Relaxed), KEYS, "each once");
    let cached = |gateway: &Gateway| {
        let observed = gateway.actors_of(|kind| kind == "idempotency").remove(0).observed;
        usize::try_from(observed["keys"].as_u64().expect("a number")).expect("few")
    };
    assert_eq!(cached(&one) + cached(&two), KEYS);

    let (three, three_stop) = joined("three", &contact).await;
    all_know(&[&one, &two, &three]).await;
    assert_eq!(responses(&three, KEYS).await, through_one);
    assert_eq!(responses(&one, KEYS).await, through_one);
    assert_eq!(created.load(Relaxed), KEYS, "none again");

    one_stop.stop(TEST_TIMEOUT).await;
    all_know(&[&two, &three]).await;
    assert_eq!(responses(&two, KEYS).await, through_one);
    assert_eq!(responses(&three, KEYS).await, through_one);
    for stop in [two_stop, three_stop] {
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
async fn an_attempt_outlasts_its_caller_and_a_restart_of_its_actor() {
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
    let at_broker = arrived.recv().await.expect("the creation");
    gateway.inject_panics("idempotency").await.expect("the actor exists");
    assert_matches!(response_of(created).await, Err(GatewayError::Timeout { .. }));
    at_broker.complete();
    let keys = || gateway.actors_of(|kind| kind == "idempotency")[0].observed["keys"].clone();
    eventually("its response", || keys() == 1).await;
    response_of(create(&second, "b", creation())).await.expect("the first attempt's response");
    assert_unknown(response_of(create(&second, "a", creation())).await);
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
async fn unauthenticated_peers_get_no_responses() {
    let broker = FakeBroker::start(&[1]).await;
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
        for subject in ["beegate-find-key", "beegate-adopt-outcomes"] {
            let request =
                messenger.request(&there, subject, Bytes::from_static(b"\x01"), TEST_TIMEOUT);
            let refused = request.await;
            assert_matches!(refused, Err(RequestError::NoHandler { .. }));
        }
    }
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
    // Gateways with the secret share their responses; the one without refuses their keys.
    let verified = |gateway: &Gateway| {
        gateway.fleet().view().members.iter().filter(|member| member.authenticated).count()
    };
    eventually("their proofs", || (verified(&one), verified(&two), verified(&old)) == (2, 2, 1))
        .await;
    let through_one = responses(&one, KEYS).await;
    assert_eq!(responses(&two, KEYS).await, through_one);
    assert_eq!(created.load(Relaxed), KEYS, "each once");
    assert_unknown(once(&session(&old), "order-0", creation()).await);
    once(&session(&old), "new", creation()).await.expect("created");
    for stop in [old_stop, one_stop, two_stop] {
        stop.stop(TEST_TIMEOUT).await;
    }
}
