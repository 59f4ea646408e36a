//! The stored responses and unused claims of a gateway that stops.

use std::assert_matches;
use std::sync::atomic::Ordering::Relaxed;

use super::broker::{Arrived, FakeBroker, view};
use super::claims::Pair;
use super::fixture::announce;
use super::idempotency::{
    all_know, create, joined, joined_with, number_responses, once, response_of, responses,
};
use super::*;

const KEYS: usize = 24;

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
    let pair = Pair::start().await;
    pair.fail_at_first("unused").await;
    let created = number_responses(&pair.broker);
    let first = once(&pair.sessions[0], "used", creation()).await;
    let command = creation();
    let fingerprint = crate::gateway::Fingerprint::of(&command);
    for (key, found) in [("used", Some(first)), ("unused", None), ("new", None)] {
        let session = &pair.sessions[1];
        assert_eq!(session.find_attempt(key.as_bytes(), None, fingerprint, &command).await, found);
    }
    assert_eq!(created.load(Relaxed), 1);
    for key in ["unused", "new"] {
        once(&pair.sessions[1], key, creation()).await.expect("the lookup has not used it");
    }
}

#[tokio::test]
async fn an_unused_claim_passes_to_the_gateway_that_stays() {
    let mut pair = Pair::start().await;
    pair.fail_at_first("a").await;
    let created = number_responses(&pair.broker);
    pair.stops.remove(0).stop(TEST_TIMEOUT).await;
    for _ in 0..2 {
        once(&pair.sessions[1], "a", creation()).await.expect("created");
    }
    assert_eq!(created.load(Relaxed), 1);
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
async fn a_creation_that_outlasts_its_gateway_is_not_repeated() {
    let mut pair = Pair::start().await;
    let mut arrived = pair.broker.hold();
    let _call = create(&pair.sessions[0], "a", creation());
    let _at_broker = arrived.recv().await.expect("the creation");
    pair.stops.remove(0).stop(Duration::ZERO).await;
    all_know(&[&pair.gateways[1]]).await;
    let retry = once(&pair.sessions[1], "a", creation()).await;
    assert_matches!(retry, Err(GatewayError::OutcomeUnknown { .. }));
    assert!(arrived.try_recv().is_err(), "the broker saw one creation");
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
async fn a_stopping_gateway_awaits_the_response_for_a_retry_at_another_one() {
    let mut pair = Pair::start().await;
    let mut arrived = pair.broker.hold();
    let call = create(&pair.sessions[0], "a", creation());
    let at_broker = arrived.recv().await.expect("the creation");
    call.abort();
    tokio::join!(pair.stops.remove(0).stop(TEST_TIMEOUT), complete_later(at_broker));
    once(&pair.sessions[1], "a", creation()).await.expect("the first response");
    assert!(arrived.try_recv().is_err(), "the broker saw one creation");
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
