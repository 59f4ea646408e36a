//! Partitions that share a socket to their broker.

use std::assert_matches;
use std::sync::{Arc, Mutex};

use futures::future::join_all;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::broker::{Arrived, FakeBroker, view};
use super::failures::raw_broker;
use super::*;

/// A broker behind a relay that counts connections and can cut them.
struct Relayed {
    broker: FakeBroker,
    address: Address,
    relays: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl Relayed {
    async fn start() -> Self {
        let broker = FakeBroker::start(&Vec::from_iter(1..=40)).await;
        let listener = TcpListener::bind(harness::ports::address()).await.unwrap();
        let address = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
        let relays = Arc::new(Mutex::new(Vec::new()));
        let all = Arc::clone(&relays);
        let behind = broker.address.to_string();
        tokio::spawn(async move {
            loop {
                let (mut near, _) = listener.accept().await.unwrap();
                let mut far = TcpStream::connect(&behind).await.unwrap();
                all.lock().unwrap().push(tokio::spawn(async move {
                    // A reset ends the relay like a normal close.
                    let _end = tokio::io::copy_bidirectional(&mut near, &mut far).await;
                }));
            }
        });
        Self { broker, address, relays }
    }

    fn accepted(&self) -> usize {
        self.relays.lock().unwrap().len()
    }

    fn open(&self) -> usize {
        self.relays.lock().unwrap().iter().filter(|relay| !relay.is_finished()).count()
    }
}

/// A view in which only partitions 9 and 10 have leaders.
fn led_by(term: i64, ninth: &Relayed, tenth: &Relayed) -> ClusterView {
    let mut leaders = vec![None; 8];
    leaders.extend([Some(&ninth.address), Some(&tenth.address)]);
    view(term, &leaders)
}

/// One broker that leads both, and a session on the first thread.
async fn fixture() -> (Relayed, Gateway, SessionHandle, StopOnDrop) {
    let relayed = Relayed::start().await;
    let (gateway, shutdown) = gateway(config(), led_by(1, &relayed, &relayed));
    let session = session(&gateway);
    both_respond(&session).await;
    (relayed, gateway, session, shutdown)
}

async fn both_respond(session: &SessionHandle) {
    for partition in [9, 10] {
        assert_eq!(execute(session, keyed(partition, 1)).await.unwrap().partition.0, partition);
    }
}

fn health(gateway: &Gateway, partition: u16) -> serde_json::Value {
    observed(gateway, partition)["health"].clone()
}

#[tokio::test]
async fn forty_partitions_need_nine_sockets_a_thread_and_each_gets_its_own_replies() {
    let relayed = Relayed::start().await;
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&relayed.address); 40]));
    for sockets in [9, 18] {
        let session = session(&gateway);
        for partition in 1..=40 {
            execute(&session, keyed(partition, 1)).await.unwrap();
        }
        assert_eq!(relayed.accepted(), sockets);
        let mut arrived = relayed.broker.hold();
        // Each partition sends more than fits into a burst.
        let value = Bytes::from(vec![0x80; 130 << 10]);
        let command = |n: u16| Command { value: value.clone(), ..keyed(n / 3 + 1, n.into()) };
        let calls: Vec<_> = (0..120).map(|n| call(&session, command(n))).collect();
        let mut held = Vec::new();
        while held.len() < 120 {
            held.push(tokio::time::timeout(TEST_TIMEOUT, arrived.recv()).await.unwrap().unwrap());
        }
        held.into_iter().rev().for_each(Arrived::complete);
        for (n, reply) in (0..).zip(join_all(calls).await) {
            assert_eq!(reply.unwrap().unwrap().key, command(n).key);
        }
        relayed.broker.on_command(Arrived::complete);
    }
    assert_eq!(shutdown.stop(TEST_TIMEOUT).await, 0);
}

#[tokio::test]
async fn a_broken_socket_fails_the_commands_of_all_its_partitions_and_is_opened_once() {
    let (relayed, _gateway, session, _shutdown) = fixture().await;
    let mut arrived = relayed.broker.hold();
    let calls = [9, 10].map(|partition| (partition, call(&session, unrepeatable(partition, 2))));
    let _held = (arrived.recv().await, arrived.recv().await);
    relayed.relays.lock().unwrap()[0].abort();
    for (partition, call) in calls {
        let error = call.await.unwrap().unwrap_err();
        let GatewayError::ConnectionClosed { detail } = &error else { panic!("{error}") };
        assert!(detail.contains(&format!("partition {partition} ")), "{detail}");
    }
    relayed.broker.on_command(Arrived::complete);
    both_respond(&session).await;
    assert_eq!(relayed.accepted(), 2);
}

#[tokio::test]
async fn a_socket_stays_until_its_last_partition_has_moved() {
    let (old, gateway, session, _shutdown) = fixture().await;
    let new = Relayed::start().await;
    let mut arrived = old.broker.hold();
    let [moved, stayed] = [9, 10].map(|partition| call(&session, unrepeatable(partition, 2)));
    let held = [arrived.recv().await.unwrap(), arrived.recv().await.unwrap()];
    gateway.publish(led_by(1, &new, &old));
    let error = moved.await.unwrap().unwrap_err();
    assert_matches!(error, GatewayError::LeaderChanged { .. }, "{error}");
    // One of these replies is for a slot that is no longer in use.
    held.into_iter().for_each(Arrived::complete);
    assert_eq!(stayed.await.unwrap().unwrap().key, unrepeatable(10, 2).key);

    gateway.publish(led_by(1, &new, &new));
    eventually("closed", || old.open() == 0).await;
    both_respond(&session).await;
    assert_eq!((old.accepted(), new.accepted()), (1, 1));
}

#[tokio::test]
async fn only_the_unresponsive_partition_is_ejected() {
    let (relayed, gateway, session, _shutdown) = fixture().await;
    relayed.broker.on_command(|arrived| {
        if arrived.partition == 10 {
            arrived.complete();
        }
    });
    relayed.broker.on_probe(drop);
    let waits = call(&session, keyed(9, 2));
    while health(&gateway, 9) != "stuck" {
        assert!(!waits.is_finished(), "it is {}", health(&gateway, 9));
        execute(&session, keyed(10, 2)).await.unwrap();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(health(&gateway, 10), "healthy");
}

#[tokio::test]
async fn no_partition_joins_a_socket_that_is_silent() {
    let sockets = Arc::new(Mutex::new(Vec::new()));
    let cached = Arc::clone(&sockets);
    let address = raw_broker(move |socket, _| {
        cached.lock().unwrap().push(socket);
        async {}
    })
    .await;
    let mut leaders = [None; 10];
    leaders[8] = Some(&address);
    let (gateway, _shutdown) = gateway(config(), view(1, &leaders));
    let waits = call(&session(&gateway), keyed(9, 1));
    eventually("ejected", || health(&gateway, 9) == "silent").await;
    leaders[9] = Some(&address);
    gateway.publish(view(1, &leaders));
    eventually("a second socket", || sockets.lock().unwrap().len() == 2).await;
    assert!(!waits.is_finished(), "the first one is still open");
}
