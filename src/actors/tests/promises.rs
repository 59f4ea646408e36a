//! The owner of a new idempotency key skips the gateways that have promised not to have it.

use super::broker::{FakeBroker, Member, messenger};
use super::fixture::announce;
use super::idempotency::{all_know, joined, joined_with, number_responses, once};
use super::*;
use crate::idempotency::Peers;
use crate::idempotency::relay::RelayRequest;
use beegate_routing::IdempotencyKey;
use beegate_routing::idempotency::Fingerprint;

/// A gateway with three idempotency actors.
async fn sharded(name: &str, contact: &Member) -> (Gateway, StopOnDrop) {
    let shard = |config: &mut Config| {
        config.threads.data = 3;
        config.idempotency.keys *= 3;
        config.idempotency.bytes *= 3;
    };
    joined_with(name, contact, shard).await
}

/// A gateway, seen as the owner of keys.
struct Owner {
    session: SessionHandle,
    peers: Peers,
    keys: std::ops::RangeFrom<u32>,
}

impl Owner {
    fn new(gateway: &Gateway) -> Self {
        let sender = messenger(Address::new("127.0.0.1", 1));
        let peers = Peers::new(gateway.shared().clone(), sender, gateway.fleet().clone());
        Self { session: session(gateway), peers, keys: 0.. }
    }

    fn new_key(&mut self) -> String {
        let mut keys = self.keys.by_ref().map(|number| format!("order-{number}"));
        keys.find(|key| self.peers.before_us(&digest(key)).is_empty()).expect("a key")
    }

    async fn create(&self, key: &str) -> Reply {
        once(&self.session, key, creation()).await.expect("created")
    }

    /// Creates instances until one causes no lookup at `other`.
    async fn create_until_it_skips(&mut self, other: &Gateway) {
        let received = || {
            let actors = other.actors_of(|kind| kind == "idempotency");
            actors.iter().map(|actor| actor.messages_in).sum::<u64>()
        };
        let skipped = async {
            loop {
                let before = received();
                let key = self.new_key();
                self.create(&key).await;
                if received() == before {
                    return;
                }
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, skipped).await.expect("a promise");
    }

    /// Lets the gateway at `there` stand in for this owner.
    async fn create_at(&self, there: &Address, key: &str) -> Reply {
        let fingerprint = Fingerprint::of(&creation());
        let request = RelayRequest { key: digest(key), fingerprint, command: Some(creation()) };
        self.peers.create(there, &request, TEST_TIMEOUT).await.expect("sent").expect("created")
    }
}

fn digest(key: &str) -> IdempotencyKey {
    IdempotencyKey::new(None, key.as_bytes()).expect("valid")
}

#[tokio::test]
async fn a_busy_owner_finds_the_keys_that_a_stand_in_took_before_and_during_its_promise() {
    let broker = FakeBroker::start(&[1]).await;
    number_responses(&broker);
    let contact = announce(&broker.address).await;
    let (gateway, _stop) = sharded("owner", &contact).await;
    let (stand_in, _stand_in_stop) = sharded("stand-in", &contact).await;
    all_know(&[&gateway, &stand_in]).await;
    let mut owner = Owner::new(&gateway);
    let (there, _) = owner.peers.others().remove(0);
    let mut earlier = Vec::new();
    for _ in 0..20 {
        let key = owner.new_key();
        earlier.push((owner.create_at(&there, &key).await, key));
    }

    owner.create_until_it_skips(&stand_in).await;
    for (first, key) in earlier {
        assert_eq!(owner.create(&key).await, first);
    }

    owner.create_until_it_skips(&stand_in).await;
    let key = owner.new_key();
    let first = owner.create_at(&there, &key).await;
    assert_eq!(owner.create(&key).await, first);
    owner.create_until_it_skips(&stand_in).await;
}

#[tokio::test]
async fn a_busy_owner_finds_the_keys_that_another_gateway_has_adopted() {
    let broker = FakeBroker::start(&[1]).await;
    number_responses(&broker);
    let contact = announce(&broker.address).await;
    // Successors are tried in the order of their names.
    let (adopter, _adopter_stop) = sharded("a", &contact).await;
    let (gateway, _stop) = joined("b", &contact).await;
    let (former, former_stop) = joined("c", &contact).await;
    all_know(&[&adopter, &gateway, &former]).await;
    let mut owner = Owner::new(&gateway);
    let (there, _) = owner.peers.others().remove(1);
    let key = owner.new_key();
    let first = owner.create_at(&there, &key).await;

    owner.create_until_it_skips(&adopter).await;
    former_stop.stop(TEST_TIMEOUT).await;
    all_know(&[&adopter, &gateway]).await;
    owner.create_until_it_skips(&adopter).await;
    assert_eq!(owner.create(&key).await, first);
}
