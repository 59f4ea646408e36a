//! The idempotency keys of a gateway that stops.

use std::assert_matches;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::mpsc::UnboundedReceiver;

use super::broker::{Arrived, FakeBroker, Member, view};
use super::fixture::announce;
use super::idempotency::{
    all_know, create, joined, joined_with, keys_of_neighbour, number_responses, response_of,
    responses,
};
use super::*;

const KEYS: usize = 24;

/// A creation that `other` has relayed to its key's owner, and that waits at the broker.
struct Relayed {
    arrived: UnboundedReceiver<Arrived>,
    other: Gateway,
    session: SessionHandle,
    key: &'static str,
    call: Call,
    _running: (StopOnDrop, Gateway, Member, FakeBroker),
}

impl Relayed {
    /// Also returns the creation at the broker, and the owner's stop.
    async fn start() -> (Self, Arrived, StopOnDrop) {
        let broker = FakeBroker::start(&[1]).await;
        let mut arrived = broker.hold();
        let contact = announce(&broker.address).await;
        let (owner, owner_stop) = joined("owner", &contact).await;
        let (other, other_stop) = joined("other", &contact).await;
        all_know(&[&owner, &other]).await;
        let [key] = keys_of_neighbour(&other).await;
        let session = session(&other);
        let call = create(&session, key, creation());
        let at_broker = arrived.recv().await.expect("the creation");
        let _running = (other_stop, owner, contact, broker);
        (Self { arrived, other, session, key, call, _running }, at_broker, owner_stop)
    }

    /// The response to a retry after the owner has left. It must not reach the broker.
    async fn retry(mut self) -> Result<Reply, GatewayError> {
        all_know(&[&self.other]).await;
        let response = response_of(create(&self.session, self.key, creation())).await;
        assert!(self.arrived.try_recv().is_err(), "the broker saw one creation");
        response
    }
}

/// Completes a creation once a stop has had time to begin.
async fn complete_later(at_broker: Arrived) {
    tokio::time::sleep(Duration::from_millis(200)).await;
    at_broker.complete();
}

#[tokio::test]
async fn keys_outlast_the_replacement_of_every_gateway() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let (mut gateway, mut stop) = joined("first", &contact).await;
    let first = responses(&gateway, KEYS).await;
    for name in ["second", "third"] {
        let (next, next_stop) = joined(name, &contact).await;
        all_know(&[&gateway, &next]).await;
        stop.stop(TEST_TIMEOUT).await;
        all_know(&[&next]).await;
        gateway = next;
        stop = next_stop;
    }
    assert_eq!(responses(&gateway, KEYS).await, first);
    assert_eq!(created.load(Relaxed), KEYS);
}

#[tokio::test]
async fn a_lookup_finds_the_key_of_another_gateway_and_creates_nothing() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let (owner, _owner_stop) = joined("owner", &contact).await;
    let (other, _other_stop) = joined("other", &contact).await;
    all_know(&[&owner, &other]).await;
    let [used, unused] = keys_of_neighbour(&other).await;
    let session = session(&other);
    let first = response_of(create(&session, used, creation())).await;
    let fingerprint = crate::gateway::Fingerprint::of(&creation());
    let timeout = Some(TEST_TIMEOUT);
    assert_eq!(
        session.find_creation(used.as_bytes(), None, fingerprint, timeout).await,
        Some(first)
    );
    assert_eq!(session.find_creation(unused.as_bytes(), None, fingerprint, timeout).await, None);
    assert_eq!(created.load(Relaxed), 1);
    response_of(create(&session, unused, creation())).await.expect("the key is still unused");
}

#[tokio::test]
async fn keys_pass_over_gateways_that_ignore_them_or_stop_too() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let (owner, owner_stop) = joined("owner", &contact).await;
    let first = responses(&owner, KEYS).await;
    // Successors are tried in the order of their names.
    let ignore = |config: &mut Config| config.idempotency.enabled = false;
    let (ignoring, _ignoring_stop) = joined_with("a", &contact, ignore).await;
    let (stopping, _stopping_stop) = joined("b", &contact).await;
    let (staying, _staying_stop) = joined("c", &contact).await;
    all_know(&[&owner, &ignoring, &stopping, &staying]).await;
    stopping.shared().admission().stop();

    owner_stop.stop(TEST_TIMEOUT).await;
    let keys =
        || staying.actors_of(|kind| kind == "idempotency").remove(0).observed["keys"].clone();
    eventually("the keys", || keys() == KEYS).await;
    all_know(&[&ignoring, &stopping, &staying]).await;
    assert_eq!(responses(&staying, KEYS).await, first);
    assert_eq!(created.load(Relaxed), KEYS);
}

#[tokio::test]
async fn a_creation_that_outlasts_its_owner_is_not_repeated() {
    let (relayed, _at_broker, owner_stop) = Relayed::start().await;
    owner_stop.stop(Duration::ZERO).await;
    let retry = relayed.retry().await;
    assert_matches!(retry, Err(GatewayError::OutcomeUnknown { .. }));
}

#[tokio::test]
async fn a_lone_gateway_waits_only_for_creations_whose_callers_wait() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let gone = create(&session, "gone", creation());
    let _never_completed = arrived.recv().await.expect("the first creation");
    gone.abort();
    let waiting = create(&session, "waiting", creation());
    let at_broker = arrived.recv().await.expect("the second creation");

    let (cut_off, ()) = tokio::join!(shutdown.stop(TEST_TIMEOUT), complete_later(at_broker));
    assert_eq!(cut_off, 0);
    response_of(waiting).await.expect("created");
}

#[tokio::test]
async fn a_stopping_owner_awaits_the_response_for_a_retry_at_another_gateway() {
    let (relayed, at_broker, owner_stop) = Relayed::start().await;
    relayed.call.abort();
    tokio::join!(owner_stop.stop(TEST_TIMEOUT), complete_later(at_broker));
    relayed.retry().await.expect("the first response");
}

#[tokio::test]
async fn a_fleet_shares_keys_only_while_all_its_gateways_honour_them() {
    let broker = FakeBroker::start(&[1]).await;
    let contact = announce(&broker.address).await;
    let (one, _one_stop) = joined("one", &contact).await;
    let (two, _two_stop) = joined("two", &contact).await;
    all_know(&[&one, &two]).await;
    eventually("shared", || one.shares_idempotency_keys()).await;

    let mut ignoring = Config::clone(&two.shared().config());
    ignoring.idempotency.enabled = false;
    two.reconfigure(ignoring);
    assert!(!two.shares_idempotency_keys());
    eventually("no longer shared", || !one.shares_idempotency_keys()).await;
}
