//! Bodies in both directions: size, incremental delivery, server-sent events and stalls.

use std::net::SocketAddr;
use std::time::Duration;

use harness::{Retry, soon};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::{Cluster, FOUND, SEARCH, forwarding_to, gateway, listen, read_until, request, search};

const CHUNKED: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n";
const UPLOAD: &str =
    "POST /v2/documents HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n";

async fn write(stream: &mut TcpStream, data: &str) {
    stream.write_all(data.as_bytes()).await.expect("writes");
}

/// Sends the start of a request through the gateway. Returns the client's and the upstream's socket
/// once the upstream has received `until`.
async fn open(
    to: SocketAddr,
    listener: &TcpListener,
    start: &str,
    until: &str,
) -> (TcpStream, TcpStream) {
    let mut client = TcpStream::connect(to).await.expect("connects");
    write(&mut client, start).await;
    let (mut upstream, _) = soon(listener.accept()).await.expect("a connection");
    read_until(&mut upstream, until).await;
    (client, upstream)
}

/// What is left to read on a connection that is closed or reset.
async fn rest_of(mut stream: TcpStream) -> String {
    let mut rest = Vec::new();
    let _reset = soon(stream.read_to_end(&mut rest)).await;
    String::from_utf8(rest).expect("UTF-8")
}

#[actix_rt::test]
async fn bodies_of_ten_megabytes_pass_with_the_default_limits() {
    let cluster = Cluster::start(FOUND).await;
    let body = "0123456789".repeat(1 << 20);
    let fixture = gateway(forwarding_to(&[cluster.base()]));
    for path in ["/v2/documents", SEARCH] {
        let response = request(&format!("POST {path}")).json(&body).send(fixture.rest).await;
        assert_eq!(response.status, 200, "{path}");
        assert!(cluster.last().split_once("\r\n\r\n").expect("a body").1 == body);
    }
}

#[actix_rt::test]
async fn both_directions_are_streamed_at_the_same_time() {
    let (listener, address) = listen().await;
    let fixture = gateway(forwarding_to(&[format!("http://{address}")]));
    let start = format!("{UPLOAD}3\r\none\r\n");
    let (mut client, mut upstream) = open(fixture.rest, &listener, &start, "one").await;
    write(&mut upstream, &format!("{CHUNKED}\r\n3\r\ntwo\r\n")).await;
    read_until(&mut client, "two").await;
    write(&mut client, "5\r\nthree\r\n0\r\n\r\n").await;
    assert!(read_until(&mut upstream, "0\r\n\r\n").await.contains("three"));
    write(&mut upstream, "4\r\nfour\r\n0\r\n\r\n").await;
    assert!(read_until(&mut client, "0\r\n\r\n").await.contains("four"));
}

#[actix_rt::test]
async fn a_refusal_before_the_end_of_an_upload_reaches_the_client() {
    let (listener, address) = listen().await;
    let fixture = gateway(forwarding_to(&[format!("http://{address}")]));
    let start = format!("{UPLOAD}3\r\none\r\n");
    let (mut client, mut upstream) = open(fixture.rest, &listener, &start, "one").await;
    // The upstream closes with unread bytes, which resets the connection.
    write(&mut client, "3\r\ntwo\r\n").await;
    soon(upstream.peek(&mut [0])).await.expect("more of the upload");
    write(&mut upstream, "HTTP/1.1 413 \r\nContent-Length: 9\r\n\r\ntoo large").await;
    drop(upstream);
    assert!(read_until(&mut client, "too large").await.starts_with("HTTP/1.1 413"));
}

#[actix_rt::test]
async fn an_unfinished_upload_never_looks_complete() {
    let (listener, address) = listen().await;
    let mut config = forwarding_to(&[format!("http://{address}")]);
    config.abuse.body_timeout = Duration::from_secs(2);
    let fixture = gateway(config);
    let start = format!("{UPLOAD}3\r\none\r\n");
    let (mut client, upstream) = open(fixture.rest, &listener, &start, "one").await;
    assert!(read_until(&mut client, "\r\n").await.starts_with("HTTP/1.1 408"));
    assert!(!rest_of(upstream).await.contains("0\r\n"));
}

#[actix_rt::test]
async fn a_steady_upload_outlasts_both_timeouts() {
    const TIMEOUT: Duration = Duration::from_secs(5);
    let (listener, address) = listen().await;
    let mut config = forwarding_to(&[format!("http://{address}")]);
    (config.abuse.body_timeout, config.rest.reads_timeout) = (TIMEOUT, TIMEOUT);
    let fixture = gateway(config);
    let start = format!("{UPLOAD}3\r\none\r\n");
    let (mut client, mut upstream) = open(fixture.rest, &listener, &start, "one").await;
    for _ in 0..60 {
        tokio::time::sleep(TIMEOUT / 50).await;
        write(&mut client, "4\r\nmore\r\n").await;
    }
    write(&mut client, "0\r\n\r\n").await;
    read_until(&mut upstream, "0\r\n\r\n").await;
    write(&mut upstream, "HTTP/1.1 201 \r\nContent-Length: 0\r\n\r\n").await;
    assert!(read_until(&mut client, "\r\n").await.starts_with("HTTP/1.1 201"));
}

#[actix_rt::test]
async fn an_event_stream_outlives_the_timeout_that_cuts_other_responses_off() {
    let (listener, address) = listen().await;
    let mut config = forwarding_to(&[format!("http://{address}")]);
    config.rest.reads_timeout = Duration::from_secs(2);
    config.limits.reads = 2;
    let fixture = gateway(config);
    let to = fixture.rest;
    let get = "GET /mcp/cluster HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let (mut listening, mut events) = open(to, &listener, get, "\r\n\r\n").await;
    let head = format!("{CHUNKED}Content-Type: text/event-stream\r\n\r\n");
    write(&mut events, &format!("{head}9\r\ndata: 1\n\n\r\n")).await;
    read_until(&mut listening, "data: 1\n\n").await;

    let (mut reading, mut stalling) = open(to, &listener, get, "\r\n\r\n").await;
    // It stalls after a whole line, where an event stream may be silent.
    write(&mut stalling, &format!("{CHUNKED}\r\n4\r\n<a>\n\r\n")).await;
    read_until(&mut reading, "<a>").await;
    let full = search().send(to).await;
    assert_eq!((full.status, full.header("retry-after")), (503, Some("1")));
    assert!(full.body.contains("limits.reads"), "{full:?}");
    assert!(!rest_of(reading).await.contains("0\r\n"), "a cut response looks complete");

    write(&mut events, "9\r\ndata: 2\n\n\r\n").await;
    read_until(&mut listening, "data: 2\n\n").await;
    // The heartbeat, which also reveals that the client has gone.
    read_until(&mut listening, "\r\n:\n").await;
    drop(listening);
    let mut retry = Retry::default();
    while events.write_all(b"1\r\n\n\r\n").await.is_ok() {
        retry.pause("the upstream connection stays open").await;
    }
}

#[actix_rt::test]
async fn searches_that_hang_leave_half_of_the_request_bytes_to_commands() {
    let (listener, address) = listen().await;
    let mut config = forwarding_to(&[format!("http://{address}")]);
    config.limits.request_bytes = 10_000;
    let fixture = gateway(config);
    let to = fixture.rest;
    let head = format!("POST {SEARCH} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3000");
    let search = format!("{head}\r\n\r\n{:>3000}", "{}");
    let _hanging = open(to, &listener, &search, "{}").await;
    let mut second = TcpStream::connect(to).await.expect("connects");
    write(&mut second, &search).await;
    read_until(&mut second, "5000 reserved").await;
}

#[actix_rt::test]
async fn a_drain_ends_event_streams_cleanly() {
    let (listener, address) = listen().await;
    let config = forwarding_to(&[format!("http://{address}")]);
    let fixture = gateway(config);
    let get = "GET /mcp/cluster HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let (mut client, mut events) = open(fixture.rest, &listener, get, "\r\n\r\n").await;
    let head = format!("{CHUNKED}Content-Type: text/event-stream\r\n\r\n");
    write(&mut events, &format!("{head}9\r\ndata: 1\n\n\r\n")).await;
    read_until(&mut client, "data: 1\n\n").await;
    fixture.frontends.lifecycle.drain("a test");
    read_until(&mut client, "0\r\n\r\n").await;
}

#[actix_rt::test]
async fn a_drain_lets_the_event_stream_of_a_call_finish() {
    let (listener, address) = listen().await;
    let config = forwarding_to(&[format!("http://{address}")]);
    let fixture = gateway(config);
    let post = "POST /mcp/cluster HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}";
    let (mut client, mut events) = open(fixture.rest, &listener, post, "{}").await;
    write(&mut events, &format!("{CHUNKED}Content-Type: text/event-stream\r\n\r\n")).await;
    read_until(&mut client, "\r\n\r\n").await;
    fixture.frontends.lifecycle.drain("a test");
    write(&mut events, "9\r\ndata: 1\n\n\r\n0\r\n\r\n").await;
    assert!(read_until(&mut client, "0\r\n\r\n").await.contains("data: 1"));
}

#[actix_rt::test]
async fn an_upstream_that_stalls_in_its_body_leaves_the_rotation() {
    let (listener, address) = listen().await;
    let healthy = Cluster::start(FOUND).await;
    let mut config = forwarding_to(&[format!("http://{address}"), healthy.base()]);
    config.rest.reads_timeout = Duration::from_secs(2);
    let fixture = gateway(config);
    let to = fixture.rest;
    let get = "GET /v2/variables/1 HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let (client, mut stalling) = open(to, &listener, get, "\r\n\r\n").await;
    write(&mut stalling, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{").await;
    rest_of(client).await;
    for _ in 0..4 {
        assert_eq!(search().send(to).await.status, 200);
    }
}

#[actix_rt::test]
async fn http_1_0_and_websocket_offers_get_bodies_that_they_can_read() {
    let chunked =
        |_: &str| Some(format!("{CHUNKED}Connection: close\r\n\r\n2\r\n{{}}\r\n0\r\n\r\n"));
    let cluster = Cluster::with(chunked).await;
    let offer = "HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: WebSocket";
    let fixture = gateway(forwarding_to(&[cluster.base()]));
    for version in ["HTTP/1.0", "HTTP/1.0\r\nConnection: keep-alive", offer] {
        for (start, body) in [
            (format!("GET /v2/variables/1 {version}"), ""),
            (format!("POST {SEARCH} {version}\r\nContent-Length: 3"), "{ }"),
            (format!("POST /v2/users {version}\r\nContent-Length: 3"), "{ }"),
        ] {
            let mut client = TcpStream::connect(fixture.rest).await.expect("connects");
            write(&mut client, &format!("{start}\r\n\r\n{body}")).await;
            let response = rest_of(client).await;
            assert!(response.ends_with("\r\n\r\n{}"), "{start}: {response}");
            assert!(!response.contains("chunked"), "{start}: {response}");
            assert!(cluster.last().ends_with(&format!("\r\n\r\n{body}")), "{start}");
        }
    }
}

#[actix_rt::test]
async fn the_head_of_a_response_may_have_32_kib() {
    // hyper checks the size only between two reads, so a somewhat larger head may pass.
    for (bytes, of_write, of_read) in [(32 * 1024, 200, 200), (96 * 1024, 502, 503)] {
        let start = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\nX: ";
        let head = format!("{start}{}\r\n\r\n", "x".repeat(bytes - start.len() - 4));
        let cluster = Cluster::with(move |_| Some(head.clone())).await;
        let fixture = gateway(forwarding_to(&[cluster.base()]));
        assert_eq!(request("DELETE /v2/new").send(fixture.rest).await.status, of_write);
        assert_eq!(search().send(fixture.rest).await.status, of_read);
    }
}

#[actix_rt::test]
async fn a_response_that_its_client_does_not_read_is_cut_off() {
    let (listener, address) = listen().await;
    let mut config = forwarding_to(&[format!("http://{address}")]);
    config.rest.reads_timeout = Duration::from_secs(5);
    let fixture = gateway(config);
    let get = "GET /v2/documents/a HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let (_client, mut upstream) = open(fixture.rest, &listener, get, "\r\n\r\n").await;
    write(&mut upstream, "HTTP/1.1 200 OK\r\n\r\n").await;
    soon(tokio::io::copy(&mut tokio::io::repeat(0), &mut upstream)).await.expect_err("closed");
}

/// Without their bodies, the budget has room for over 50,000 responses.
#[actix_rt::test]
async fn unread_responses_count_by_their_size_until_their_connection_is_closed() {
    let page = "x".repeat(20 << 10);
    let api =
        harness::mock::serve(move |_| harness::mock::Response::new(200).set_body_string(&page));
    let fixture = gateway(forwarding_to(&[api]));
    let socket = TcpStream::connect(fixture.rest).await.expect("connects");
    socket.set_nodelay(true).expect("an option");
    let mut never_reads = h2::client::Builder::new();
    let opened = never_reads.initial_window_size(0).handshake::<_, bytes::Bytes>(socket).await;
    let (mut sender, connection) = opened.expect("HTTP/2");
    actix_rt::spawn(connection);
    let mut unread = Vec::new();
    'sending: loop {
        assert!(unread.len() < 15_000, "the connection is still open");
        let mut heads = Vec::new();
        for _ in 0..16 {
            let get = ::http::Request::get("http://localhost/v2/license").body(()).expect("valid");
            let Ok(ready) = sender.ready().await else { break 'sending };
            sender = ready;
            let Ok((head, _)) = sender.send_request(get, true) else { break 'sending };
            heads.push(head);
        }
        for head in heads {
            let Ok(response) = soon(head).await else { break 'sending };
            unread.push(response);
        }
    }
    assert!(unread.len() > 9_000, "closed after {} responses", unread.len());
    fixture
        .metric_reaches(r#"beegate_rest_connections_ended_total{reason="http2_abuse"}"#, 1)
        .await;
}
