//! Gateways that find each other by gossip, over real sockets.

use std::time::Duration;

use crate::gateway::{Gateway, MemberOptions, SessionHandle, SessionInfo, Shutdown};
use crate::runtime::supervise::Fatal;
use crate::tests::{TEST_TIMEOUT, eventually};
use beegate_config::Config;
use beegate_metrics as metrics;
use beegate_model::Frontend;
use beegate_wire::Address;

async fn gateway(cluster_id: &str, rack: &str, contact: Option<&Address>) -> (Gateway, Shutdown) {
    let mut config = Config::defaults();
    config.threads.data = 1;
    config.fleet.cluster_id = cluster_id.to_owned();
    config.fleet.rack_id = rack.to_owned();
    config.fleet.load_interval = Duration::from_millis(100);
    config.cluster.member_id = format!("gateway-{cluster_id}-{rack}");
    config.cluster.membership.gossip_interval = Duration::from_millis(20);
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let metrics = metrics::Registry::default();
    let member = MemberOptions {
        contact_points: contact.into_iter().cloned().collect(),
        ..MemberOptions::for_embedded_broker(&Address::new("127.0.0.1", 1))
    };
    Gateway::start(config, member, metrics, fatal).await.expect("starts")
}

async fn address(gateway: &Gateway) -> Address {
    let own = || {
        let topology = gateway.actors_of(|kind| kind == "topology").pop();
        let address = topology.map(|actor| actor.observed["own_address"].clone());
        address.and_then(|text| text.as_str()?.parse().ok())
    };
    eventually("a member", || own().is_some()).await;
    own().expect("it was present a moment ago")
}

fn names(gateway: &Gateway) -> Vec<String> {
    gateway.fleet().view().members.iter().map(|one| one.announcement.member_id.clone()).collect()
}

fn open(gateway: &Gateway, frontend: Frontend) -> SessionHandle {
    let info = SessionInfo { frontend, peer: None, principal: None };
    gateway.open_session(info).expect("open")
}

#[tokio::test]
async fn gateways_of_a_fleet_announce_their_load_and_shutdown() {
    // With a contact point, it would admit nobody until that has responded.
    let (one, one_stop) = gateway("blue", "a", None).await;
    let _panics = harness::panics::PanicCheck::start();
    let contact = address(&one).await;
    let (two, two_stop) = gateway("blue", "b", Some(&contact)).await;
    let (other, other_stop) = gateway("red", "c", Some(&contact)).await;
    let (alone, alone_stop) = gateway("", "d", Some(&contact)).await;
    assert_eq!(names(&one), Vec::<String>::new(), "it does not serve yet");
    for (gateway, port) in [(&one, 1001), (&two, 1002), (&other, 1003), (&alone, 1004)] {
        gateway.fleet().serve(port, Some(port + 100));
    }
    let both = ["gateway-blue-a", "gateway-blue-b"];
    for gateway in [&one, &two] {
        eventually("both", || names(gateway) == both).await;
        eventually("the other fleet", || gateway.fleet().view().ignored.foreign == 1).await;
    }
    eventually("itself", || names(&other) == ["gateway-red-c"]).await;
    eventually("itself", || names(&alone) == ["gateway--d"]).await;
    let seen = || two.fleet().view().member("gateway-blue-a").cloned();
    let first = seen().expect("there");
    assert_eq!(
        (first.announcement.grpc.as_str(), first.announcement.rest.as_str()),
        ("127.0.0.1:1001", "127.0.0.1:1101")
    );
    assert_eq!((first.announcement.rack.as_str(), first.own), ("a", false));

    let sessions: Vec<_> = (0..3).map(|_| open(&one, Frontend::Grpc)).collect();
    let _rest = open(&one, Frontend::Rest);
    let connections = || seen().map(|one| one.announcement.load.connections);
    eventually("its connections", || connections() == Some(3)).await;
    drop(sessions);
    eventually("their end", || connections() == Some(0)).await;
    assert!(one.fleet().announced() >= 3);
    assert_eq!(alone.fleet().announced(), 0, "nothing is announced");

    let mut changes = two.fleet().changes();
    one.fleet().leave();
    eventually("its draining", || seen().is_some_and(|one| one.announcement.draining)).await;
    assert!(changes.borrow_and_update().version >= 3);
    one_stop.stop(TEST_TIMEOUT).await;
    eventually("its end", || names(&two) == ["gateway-blue-b"]).await;
    for stop in [two_stop, other_stop, alone_stop] {
        stop.stop(Duration::ZERO).await;
    }
}

#[tokio::test]
async fn a_single_gateway_is_idle_until_a_client_connects() {
    let (alone, _stop) = gateway("", "a", Some(&Address::new("127.0.0.1", 1))).await;
    alone.fleet().serve(1001, None);
    let actor = || alone.actors_of(|kind| kind == "fleet").pop().expect("there");
    eventually("at rest", || names(&alone).len() == 1 && actor().idle_ms > 2_000).await;
    let before = actor().messages_in;
    let _client = open(&alone, Frontend::Grpc);
    eventually("notified", || actor().messages_in > before).await;
    eventually("published", || alone.fleet().view().members[0].announcement.load.connections == 1)
        .await;
}
