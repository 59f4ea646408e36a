//! Several upstreams, some of which fail.

use std::time::Duration;

use beegate::config::AuthenticationMode;
use harness::{Retry, eventually};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpSocket, TcpStream};

use super::{Cluster, FOUND, forwarding_to, gateway, request, search, send};

const BUSY: &str =
    "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 4\r\n\r\nbusy";

/// An address that refuses connections.
fn closed() -> String {
    format!("http://{}", harness::ports::address())
}

#[actix_rt::test]
async fn a_request_moves_to_the_next_upstream_unless_it_may_have_changed_something() {
    let busy = Cluster::start(BUSY).await;
    let found = Cluster::start(FOUND).await;
    let addresses = [closed(), busy.base(), found.base()];
    assert_eq!(send(forwarding_to(&addresses), search()).await.status, 200);
    assert_eq!((busy.count(), found.count()), (1, 1));

    let response = send(forwarding_to(&addresses[..2]), search()).await;
    assert_eq!((response.status, response.body.as_str()), (503, "busy"));
    let response = send(forwarding_to(&addresses[..1]), search()).await;
    assert_eq!((response.status, response.json()["title"].as_str()), (503, Some("UNAVAILABLE")));

    let create = || request("POST /v2/users").json(r#"{"username":"demo"}"#);
    assert_eq!(send(forwarding_to(&addresses), create()).await.status, 503);
    assert!(busy.last().ends_with(r#"{"username":"demo"}"#), "the body survives a refused connect");
    assert_eq!(found.count(), 1, "a change is not sent again");

    let dropping = Cluster::start("").await;
    let addresses = [dropping.base(), found.base()];
    let response = send(forwarding_to(&addresses), create()).await;
    assert_eq!((response.status, response.json()["title"].as_str()), (502, Some("ABORTED")));
    assert_eq!((dropping.count(), found.count()), (1, 1));
    assert_eq!(send(forwarding_to(&addresses), search()).await.status, 200);
    assert_eq!(found.count(), 2);
}

#[actix_rt::test]
async fn only_reads_are_repeated_and_an_upstream_that_drops_them_leaves_the_rotation() {
    let found = Cluster::start(FOUND).await;
    for (line, status, attempts) in [
        ("GET /v2/new", 200, 2),
        ("POST /v2/new/search", 200, 2),
        ("PUT /v2/new/search", 502, 1),
        ("POST /v2/new", 502, 1),
    ] {
        let dropping = Cluster::start("").await;
        let fixture = gateway(forwarding_to(&[dropping.base(), found.base()]));
        for expected in [status, 200, 200] {
            assert_eq!(request(line).send(fixture.rest).await.status, expected, "{line}");
        }
        assert_eq!(dropping.count(), attempts, "{line}");
    }
}

#[actix_rt::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs a full backlog that ignores connections")]
async fn an_upstream_that_accepts_no_connection_is_skipped() {
    let socket = TcpSocket::new_v4().expect("a socket");
    let address = harness::ports::address();
    socket.set_reuseaddr(true).expect("an option");
    socket.bind(address).expect("a free port");
    let _full = (socket.listen(0).expect("listens"), TcpStream::connect(address).await.unwrap());
    let addresses = [format!("http://{address}"), Cluster::start(FOUND).await.base()];
    assert_eq!(send(forwarding_to(&addresses), search()).await.status, 200);
}

#[actix_rt::test]
async fn an_upstream_that_hangs_leaves_the_rotation_and_returns_when_it_recovers() {
    let hangs = std::rc::Rc::new(std::cell::Cell::new(true));
    let state = hangs.clone();
    let flaky = Cluster::with(move |_| (!state.get()).then(|| FOUND.to_owned())).await;
    let healthy = Cluster::start(FOUND).await;
    let mut config = forwarding_to(&[flaky.base(), healthy.base()]);
    config.rest.reads_timeout = Duration::from_secs(3);
    let fixture = gateway(config);
    let to = fixture.rest;
    assert_eq!(search().send(to).await.status, 504);
    for _ in 0..10 {
        assert_eq!(search().send(to).await.status, 200);
    }
    assert_eq!((flaky.count(), healthy.count()), (1, 10));
    hangs.set(false);
    let mut retry = Retry::default();
    while flaky.count() < 3 {
        assert_eq!(search().send(to).await.status, 200);
        retry.pause("the upstream does not return to the rotation").await;
    }
}

#[actix_rt::test]
async fn an_upstream_is_probed_when_a_client_gives_up_on_it() {
    let probed = std::rc::Rc::new(std::cell::Cell::new(false));
    let seen = probed.clone();
    let hanging = Cluster::with(move |request| {
        if request.starts_with("get /v2/topology ") && request.contains("user-agent: beegate/") {
            seen.set(true);
        }
        None
    })
    .await;
    let mut config = forwarding_to(&[hanging.base()]);
    config.rest.reads_timeout = Duration::from_secs(3600);
    let fixture = gateway(config);
    let mut client = TcpStream::connect(fixture.rest).await.expect("connects");
    client.write_all(&search().bytes()).await.expect("writes");
    eventually("the search arrives", || hanging.count() == 1).await;
    drop(client);
    eventually("the upstream is probed", || probed.get()).await;
}

#[actix_rt::test]
async fn a_proxy_without_servers_leaves_the_rotation() {
    for status in [502, 504] {
        let response = BUSY.replace("503", &status.to_string());
        let gone = Cluster::with(move |_| Some(response.clone())).await;
        let healthy = Cluster::start(FOUND).await;
        let config = || forwarding_to(&[gone.base(), healthy.base()]);
        let fixture = gateway(config());
        for _ in 0..4 {
            assert_eq!(search().send(fixture.rest).await.status, 200);
        }
        drop(fixture);
        assert_eq!((gone.count(), healthy.count()), (1, 4));
        let fixture = gateway(config());
        let to = fixture.rest;
        let create = async || request("POST /v2/users").json("{}").send(to).await.status;
        assert_eq!(create().await, status, "a change is not sent again");
        let mut retry = Retry::default();
        while (create().await, create().await) != (200, 200) {
            retry.pause("changes still go to the proxy").await;
        }
    }
}

#[actix_rt::test]
async fn a_401_refuses_the_caller_whatever_its_body() {
    let cut_off = "HTTP/1.1 401 Unauthorized\r\nContent-Length: 100\r\n\r\n{";
    let mut config = forwarding_to(&[Cluster::start(cut_off).await.base()]);
    config.authentication.mode = AuthenticationMode::Cluster;
    config.authentication.timeout = harness::TEST_TIMEOUT;
    let topology = request("GET /v2/topology").header("Authorization", "Basic ZGVtbzpkZW1v");
    assert_eq!(send(config, topology).await.status, 401);
}

#[actix_rt::test]
async fn the_only_upstream_stays_in_use_after_one_slow_search() {
    let is_slow = std::rc::Rc::new(std::cell::Cell::new(true));
    let state = is_slow.clone();
    let cluster = Cluster::with(move |_| (!state.get()).then(|| FOUND.to_owned())).await;
    let mut config = forwarding_to(&[cluster.base()]);
    config.rest.reads_timeout = Duration::from_secs(5);
    let fixture = gateway(config);
    assert_eq!(search().send(fixture.rest).await.status, 504);
    is_slow.set(false);
    assert_eq!(search().send(fixture.rest).await.status, 200);
}
