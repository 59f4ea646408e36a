//! Tests of joining, updates and failure detection with real members on loopback.

use std::assert_matches;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::*;
use crate::{Endpoint, EndpointOptions, MessengerOptions, ServeOptions};
use beegate_model::MemberState;
use beegate_wire::swim::{Datagram, GOSSIP_SUBJECT};
use beegate_wire::swim::{PROBE_REQUEST_SUBJECT, PROBE_SUBJECT, SYNC_SUBJECT};

struct Node {
    membership: Membership,
    events: mpsc::Receiver<Event>,
    address: Address,
    _stop: tokio_util::sync::DropGuard,
    driver: tokio::task::JoinHandle<()>,
}

impl Drop for Node {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

async fn start(id: &str, contact_points: Vec<Address>) -> Node {
    start_with_timeout(id, contact_points, SwimConfig::default().probe_timeout).await
}

async fn start_with_timeout(id: &str, contact_points: Vec<Address>, probe_timeout: Millis) -> Node {
    start_deaf_until(async {}, id, contact_points, probe_timeout).await
}

/// A member that accepts no connection before `opens`.
async fn start_deaf_until(
    opens: impl Future<Output = ()> + Send + 'static,
    id: &str,
    contact_points: Vec<Address>,
    probe_timeout: Millis,
) -> Node {
    let (listener, udp) = bind("127.0.0.1", harness::ports::next()).await.unwrap();
    let address = Address::new("127.0.0.1", udp.local_addr().unwrap().port());
    let endpoint = Endpoint::new(
        "zeebe-cluster",
        address.clone(),
        EndpointOptions { connect_timeout: Duration::from_secs(1), frame_bytes_max: 1 << 20 },
    );
    let candidate = Candidate::new();
    let membership = candidate.membership();
    let mut handlers = Handlers::new();
    candidate.register(&mut handlers);
    let stop = CancellationToken::new();
    let serving = ServeOptions::default();
    let accepting = listener.serve(endpoint.clone(), handlers.into(), serving, stop.clone());
    tokio::spawn(async {
        opens.await;
        accepting.await;
    });
    let options = MembershipOptions {
        id: MemberId::new(id),
        version: Version::new(8, 6, 0),
        properties: Properties::from([("name".to_owned(), id.to_owned())]),
        config: SwimConfig {
            gossip_interval: Millis(20),
            probe_interval: Millis(50),
            probe_timeout,
            failure_timeout: Millis(200),
            sync_interval: Millis(200),
            ..SwimConfig::default()
        },
        contact_points,
        seed: 1,
    };
    let messenger = Messenger::new(endpoint, MessengerOptions::default());
    let (sender, events) = mpsc::channel(64);
    let driver = tokio::spawn(candidate.run(options, messenger, udp, sender));
    Node { membership, events, address, _stop: stop.drop_guard(), driver }
}

impl Node {
    async fn wait_for(&mut self, what: impl Fn(&Event) -> bool) -> Event {
        let found = async {
            loop {
                let event = self.events.recv().await.expect("the driver runs");
                if what(&event) {
                    return event;
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(10), found).await.expect("takes too long")
    }

    /// Waits for a state of the member list. Events about several members come in no fixed order.
    async fn wait_until(&mut self, holds: impl Fn(&Members) -> bool) -> Arc<Members> {
        loop {
            let members = self.membership.members();
            if holds(&members) {
                return members;
            }
            self.wait_for(|_| true).await;
        }
    }
}

/// Whether the member `id` is alive, and has this name among its properties.
fn knows(id: &'static str, name: &'static str) -> impl Fn(&Members) -> bool {
    move |members| {
        members.by_id(&MemberId::new(id)).is_some_and(|known| {
            known.member.state == Some(MemberState::Alive)
                && known.member.properties["name"] == name
        })
    }
}

fn added(id: &'static str) -> impl Fn(&Event) -> bool {
    move |event| matches!(event, Event::MemberAdded(member) if member.id.as_str() == id)
}

#[tokio::test]
async fn members_join_through_a_contact_point_and_are_removed_when_they_die() {
    let mut broker = start("0", Vec::new()).await;
    let contact = vec![broker.address.clone()];
    let mut one = start("gateway-1", contact.clone()).await;
    let mut two = start("gateway-2", contact).await;
    broker.wait_until(knows("gateway-1", "gateway-1")).await;
    one.wait_until(knows("0", "0")).await;
    two.wait_until(knows("0", "0")).await;
    // The gateways only know the broker; they learn of each other by gossip or synchronisation.
    one.wait_until(knows("gateway-2", "gateway-2")).await;
    let members = two.wait_until(knows("gateway-1", "gateway-1")).await;
    assert_eq!(members.own.as_ref().unwrap().id.as_str(), "gateway-2");
    assert_eq!(members.by_address(&one.address).unwrap().member.id.as_str(), "gateway-1");

    harness::eventually("a member list arrives", || two.membership.members().counters.syncs > 0)
        .await;

    broker.membership.set_property("name", Some("renamed".to_owned()));
    two.wait_until(knows("0", "renamed")).await;

    let address = one.address.clone();
    drop(one);
    broker.wait_until(|members| members.by_address(&address).is_none()).await;
}

#[tokio::test]
async fn leaving_member_is_removed_without_being_suspected() {
    let mut broker = start_with_timeout("0", Vec::new(), Millis(2_000)).await;
    let mut gateway = start("gateway", vec![broker.address.clone()]).await;
    broker.wait_for(added("gateway")).await;
    gateway.wait_for(added("0")).await;
    gateway.membership.leave().await;
    // Otherwise its response to the next probe would announce it too.
    gateway.driver.abort();
    let first = broker
        .wait_for(|event| matches!(event, Event::ReachabilityChanged(_) | Event::MemberRemoved(_)))
        .await;
    let Event::MemberRemoved(member) = first else { panic!("{first:?}") };
    assert_eq!(member.id.as_str(), "gateway");
}

#[tokio::test]
async fn each_contact_point_has_the_result_of_its_own_requests() {
    use tokio::io::AsyncWriteExt as _;

    let broker = start("0", Vec::new()).await;
    let refusing = Address::new("127.0.0.1", harness::ports::next());
    let mute = Address::new("127.0.0.1", harness::ports::next());
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", mute.port)).await.unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            if stream.write_all(&crate::tests::HANDSHAKE).await.is_ok() {
                crate::tests::read_to_end(&mut stream).await;
            }
        }
    });
    let gateway = start("gateway", vec![broker.address.clone(), refusing, mute]).await;
    harness::eventually("only the mute one is past its handshake", || {
        let members = gateway.membership.members();
        let results = members.contacts.iter().map(|it| (it.failure.is_some(), it.unanswered));
        results.eq([(false, false), (true, false), (true, true)])
    })
    .await;
}

#[tokio::test]
async fn a_probe_clears_the_doubt_about_the_advertised_address() {
    let broker = start("0", Vec::new()).await;
    let port = CancellationToken::new();
    let opens = port.clone().cancelled_owned();
    let contacts = vec![broker.address.clone()];
    let mut gateway = start_deaf_until(opens, "gateway", contacts, Millis(60_000)).await;
    gateway.wait_for(added("0")).await;
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(13)).await;
    tokio::time::resume();
    let unanswered = || gateway.membership.members().unanswered_invitations;
    harness::eventually("an invitation is unanswered", || unanswered() > 0).await;
    port.cancel();
    harness::eventually("a probe has arrived", || unanswered() == 0).await;
}

#[tokio::test]
async fn hostile_datagrams_and_requests_are_ignored() {
    let mut node = start("0", Vec::new()).await;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let to = (&*node.address.host, node.address.port);
    let other = Datagram {
        source: Address::new("127.0.0.1", 1),
        subject: "nobody".to_owned(),
        payload: vec![1, 2, 3],
    };
    let gossip = Datagram { subject: GOSSIP_SUBJECT.to_owned(), ..other.clone() };
    let preamble = beegate_wire::frame::cluster_preamble("zeebe-cluster");
    for bytes in [
        Vec::new(),
        vec![0xff; 1400],
        other.encode(preamble),
        gossip.encode(preamble),
        gossip.encode(1),
    ] {
        socket.send_to(&bytes, to).await.unwrap();
    }
    let endpoint = Endpoint::new(
        "zeebe-cluster",
        Address::new("127.0.0.1", 9),
        EndpointOptions { connect_timeout: Duration::from_secs(1), frame_bytes_max: 1 << 20 },
    );
    let messenger = Messenger::new(endpoint, MessengerOptions::default());
    for subject in [PROBE_SUBJECT, SYNC_SUBJECT, PROBE_REQUEST_SUBJECT] {
        let body = bytes::Bytes::from_static(b"\xff\xfe\x00garbage");
        let timeout = Duration::from_secs(5);
        let error = messenger.request(&node.address, subject, body, timeout).await.unwrap_err();
        assert_matches!(error, crate::RequestError::Remote(_), "{subject}: {error}");
    }
    // It still accepts new members.
    let _gateway = start("gateway", vec![node.address.clone()]).await;
    node.wait_for(added("gateway")).await;
    assert_eq!(node.membership.members().others.len(), 1);
}

#[tokio::test]
async fn wildcard_covers_ipv4_and_ipv6() {
    let (listener, udp) = bind("0.0.0.0", 0).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let options =
        EndpointOptions { connect_timeout: Duration::from_secs(1), frame_bytes_max: 1 << 20 };
    let endpoint = Endpoint::new("zeebe-cluster", Address::new("127.0.0.1", port), options);
    let mut datagram = [0; 8];
    for ip in ["127.0.0.1", "::1"] {
        // Only if the machine has IPv6.
        let Ok(other) = UdpSocket::bind((ip, 0)).await else { continue };
        tokio::net::TcpStream::connect((ip, port)).await.expect("listens");
        let there = Address::new(ip, other.local_addr().unwrap().port());
        driver::send(&endpoint, &udp, &there, b"hello").await.expect("sends");
        let (length, _) = other.recv_from(&mut datagram).await.unwrap();
        assert_eq!(datagram.get(..length), Some(b"hello".as_slice()));
        other.send_to(b"hi", (ip, port)).await.unwrap();
        assert_eq!(udp.recv_from(&mut datagram).await.unwrap().0, 2);
    }
    let taken = bind("0.0.0.0", port).await.expect_err("the port is bound");
    assert_eq!(taken.kind(), std::io::ErrorKind::AddrInUse);
}

#[tokio::test]
async fn gossip_is_also_received_over_tcp() {
    let mut node = start("0", Vec::new()).await;
    let unknown = start("1", Vec::new()).await;
    harness::eventually("it runs", || unknown.membership.members().own.is_some()).await;
    let gossip = beegate_wire::swim::encode_gossip(unknown.membership.members().own.as_slice());
    let messenger = Messenger::new(crate::tests::endpoint(9), MessengerOptions::default());
    let subject = "atomix-membership-gossip";
    messenger.send(&node.address, subject, gossip.into()).unwrap();
    node.wait_for(added("1")).await;
}

#[tokio::test]
async fn syncs_share_a_connection_and_replace_it_once_when_it_falls_silent() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    let broker = start("0", Vec::new()).await;
    let mut gateway = start_with_timeout("gateway", Vec::new(), Millis(2_000)).await;
    let relay = tokio::net::TcpListener::bind(harness::ports::address()).await.unwrap();
    let address = Address::new("127.0.0.1", relay.local_addr().unwrap().port());
    let membership = gateway.membership.clone();
    let port = broker.address.port;
    tokio::spawn(async move {
        loop {
            membership.sync_with(vec![address.clone()]);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    // The first connection stays open after its handshake, but nothing passes.
    let (mut dead, _) = harness::soon(relay.accept()).await.unwrap();
    let mut handshake = [0; 6];
    dead.read_exact(&mut handshake).await.unwrap();
    dead.write_all(&handshake).await.unwrap();

    let (mut second, _) = harness::soon(relay.accept()).await.unwrap();
    let mut upstream = tokio::net::TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut second, &mut upstream).await });
    gateway.wait_for(added("0")).await;
    let third = tokio::time::timeout(Duration::from_secs(3), relay.accept()).await;
    assert!(third.is_err(), "the following syncs use the second connection");
}

#[test]
fn a_stopping_broker_is_not_taken_for_a_foreign_one() {
    let refusal = |subject: &str| crate::RequestError::NoHandler {
        subject: subject.to_owned(),
        address: Address::new("127.0.0.1", 26502),
    };
    assert!(driver::denies_being_embedded(&refusal(IS_EMBEDDED)));
    for subject in [SYNC_SUBJECT, PROBE_SUBJECT, PROBE_REQUEST_SUBJECT] {
        assert!(!driver::denies_being_embedded(&refusal(subject)), "{subject}");
    }
}
