//! Retries with an idempotency key that wait for an attempt at another gateway.

use std::assert_matches;

use super::broker::{FakeBroker, messenger};
use super::fixture::announce;
use super::idempotency::{all_know, create, joined, joined_with, keys_of_neighbour, response_of};
use super::*;
use crate::idempotency::Peers;
use crate::idempotency::relay::RelayRequest;
use beegate_net::{Messenger, MessengerOptions};
use beegate_routing::IdempotencyKey;
use beegate_routing::idempotency::Fingerprint;

#[tokio::test]
async fn a_new_owner_gets_the_late_response_although_the_retry_that_asked_has_timed_out() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let contact = announce(&broker.address).await;
    let refusing = |config: &mut Config| config.idempotency.enabled = false;
    let (owner, _owner_stop) = joined_with("owner", &contact, refusing).await;
    let (former, _former_stop) = joined("former", &contact).await;
    all_know(&[&owner, &former]).await;
    let [key] = keys_of_neighbour(&former).await;
    let _first = create(&session(&former), key, creation());
    let at_broker = arrived.recv().await.expect("the creation");

    let mut serving = Config::clone(&owner.shared().config());
    serving.idempotency.enabled = true;
    owner.reconfigure(serving);
    let peers = peers_of(&owner);
    eventually("authenticated", || !peers.others().is_empty()).await;
    let session = session(&owner);
    let brief = Command { timeout: Some(Duration::from_millis(10)), ..creation() };
    let error = response_of(create(&session, key, brief)).await.expect_err("no response yet");
    assert_matches!(error, GatewayError::Timeout { .. }, "{error}");
    // Longer than the retry's timeout, with the margin of a relay.
    tokio::time::sleep(Duration::from_secs(1)).await;

    at_broker.complete();
    response_of(create(&session, key, creation())).await.expect("the first attempt's response");
    assert!(arrived.try_recv().is_err(), "the broker saw one creation");
}

#[tokio::test]
async fn waiting_retries_do_not_fill_the_connection_between_gateways() {
    const BYTES: usize = 2 << 20;
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let contact = announce(&broker.address).await;
    let (owner, _owner_stop) = joined("owner", &contact).await;
    let (relay, _relay_stop) = joined("relay", &contact).await;
    all_know(&[&owner, &relay]).await;
    let peers = peers_of(&relay);
    eventually("authenticated", || !peers.others().is_empty()).await;
    let (there, _) = peers.others().remove(0);
    let send = |command: Command| {
        let request = RelayRequest {
            key: IdempotencyKey::new(None, b"order-1").expect("valid"),
            fingerprint: Fingerprint::of(&creation()),
            command: Some(command),
        };
        let peers = peers.clone();
        let there = there.clone();
        tokio::spawn(async move { peers.create(&there, &request, 2 * TEST_TIMEOUT).await })
    };

    let mut calls = vec![send(creation())];
    let at_broker = arrived.recv().await.expect("the creation");
    let large = Command { value: Bytes::from(vec![0; BYTES]), ..creation() };
    let budget = beegate_net::ServeOptions::default().in_flight_bytes;
    for count in 1..=budget / BYTES + 2 {
        calls.push(send(large.clone()));
        let observed = || owner.actors_of(|kind| kind == "idempotency").remove(0).observed;
        eventually("the owner has read the retry", || observed()["waited"] == count).await;
    }
    at_broker.complete();
    for call in calls {
        call.await.expect("no panic").expect("it was sent").expect("the attempt's response");
    }
}

#[tokio::test]
async fn a_full_queue_refuses_a_creation_and_does_not_free_a_key_that_the_other_gateway_has() {
    let broker = FakeBroker::start(&[1]).await;
    let contact = announce(&broker.address).await;
    let (relay, _relay_stop) = joined("relay", &contact).await;
    let owner = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let there = Address::new("127.0.0.1", owner.local_addr().expect("bound").port());
    let options = MessengerOptions { queued_per_peer: 1, ..MessengerOptions::default() };
    let sender = Messenger::new(endpoint(Address::new("127.0.0.1", 1)), options);
    let peers = Peers::new(relay.shared().clone(), sender.clone(), relay.fleet().clone());
    let request = RelayRequest {
        key: IdempotencyKey::new(None, b"order-1").expect("valid"),
        fingerprint: Fingerprint::of(&creation()),
        command: Some(creation()),
    };

    // The connection runs on this thread, so it cannot empty the queue between these calls.
    sender.send(&there, "earlier", Bytes::new()).expect("the queue has room");
    let response = peers.create(&there, &request, TEST_TIMEOUT).await;
    assert_matches!(response, Some(Err(GatewayError::Overloaded { .. })));
    let fetched = peers.fetch(&there, &request, TEST_TIMEOUT).await;
    assert_matches!(fetched, Err(GatewayError::OutcomeUnknown { .. }));
}

fn peers_of(gateway: &Gateway) -> Peers {
    let sender = messenger(Address::new("127.0.0.1", 1));
    Peers::new(gateway.shared().clone(), sender, gateway.fleet().clone())
}
