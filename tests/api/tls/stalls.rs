//! Clients that stall, on every port and protocol, with and without TLS. The times are those of
//! `docs/reference/limits.md`.

use std::assert_matches;

use futures::future::join_all;
use harness::raw::{self, END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, frame};
use harness::soon;
use tokio_util::either::Either;

use super::*;

/// `abuse.header_timeout` and `abuse.body_timeout`, in seconds.
const CONFIGURED: u64 = 5;
/// For slow machines. No other timer ends a connection this early.
const MARGIN: u64 = 30;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Port {
    Grpc,
    Rest,
    Monitoring,
    Admin,
    Members,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Protocol {
    Http1,
    Http2,
    Cluster,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Stall {
    TlsHandshake,
    Silence,
    Preface,
    FirstHead,
    LaterHead,
    Body,
    ChunkedBody,
    Document,
    DocumentBatch,
    /// The request is refused without its body being read.
    RefusedBody,
    RefusedChunkedBody,
}

use {Port::*, Protocol::*, Stall::*};

const HEADS_1: &[Stall] = &[Silence, FirstHead, LaterHead];
const HEADS_2: &[Stall] = &[Silence, Preface, FirstHead, LaterHead];
const BODIES_1: &[Stall] = &[Body, ChunkedBody, RefusedBody, RefusedChunkedBody];

/// Where a client stalls, and within how many seconds that ends.
const LIMITS: &[(&[Port], Protocol, &[Stall], u64)] = &[
    (&[Grpc, Rest, Monitoring, Admin], Http2, &[TlsHandshake], 10),
    (&[Grpc, Rest], Http2, HEADS_2, CONFIGURED),
    (&[Grpc, Rest], Http2, &[Body], CONFIGURED),
    (&[Rest], Http1, HEADS_1, CONFIGURED),
    (&[Rest], Http1, BODIES_1, CONFIGURED),
    (&[Rest], Http1, &[Document, DocumentBatch], CONFIGURED),
    (&[Monitoring, Admin], Http2, HEADS_2, 10),
    (&[Monitoring, Admin], Http2, &[Body], 10),
    (&[Monitoring, Admin], Http1, HEADS_1, 5),
    (&[Monitoring, Admin], Http1, BODIES_1, 10),
    (&[Members], Cluster, &[TlsHandshake, Silence], 5),
];

type Stream = Either<TcpStream, TlsStream<TcpStream>>;

impl Port {
    /// The status of a POST to an unknown path.
    fn refusal(self) -> u16 {
        if self == Admin { 405 } else { 404 }
    }

    /// A path whose handler reads the body of a POST.
    fn path(self) -> &'static str {
        match self {
            Grpc => "/gateway_protocol.Gateway/Topology",
            Rest => "/v2/process-instances",
            _ => "/actuator/loggers/stalled",
        }
    }
}

async fn start(has_tls: bool) -> Secured {
    secured(|config| {
        let Config { grpc, rest, monitoring, admin, cluster, abuse, .. } = config;
        for tls in [&mut grpc.tls, &mut rest.tls, &mut monitoring.tls, &mut admin.tls] {
            tls.enabled = has_tls;
        }
        cluster.tls.enabled = has_tls;
        monitoring.management = true;
        abuse.header_timeout = Duration::from_secs(CONFIGURED);
        abuse.body_timeout = Duration::from_secs(CONFIGURED);
    })
    .await
}

impl Secured {
    fn has_tls(&self) -> bool {
        self.config.rest.tls.enabled
    }

    fn speaks(&self, port: Port, protocol: Protocol) -> bool {
        self.has_tls() || protocol != Http2 || matches!(port, Grpc | Rest)
    }

    fn address(&self, port: Port) -> SocketAddr {
        match port {
            Grpc => self.grpc,
            Rest => self.rest,
            Monitoring => self.monitoring,
            Admin => self.admin,
            // Gateways and the embedded broker have the same listener.
            Members => ([127, 0, 0, 1], self.config.broker.internal_port).into(),
        }
    }

    async fn connect(&self, port: Port, protocol: Protocol) -> Stream {
        if !self.has_tls() {
            return Either::Left(TcpStream::connect(self.address(port)).await.expect("connects"));
        }
        let alpn: &[&[u8]] = if protocol == Http2 { &[b"h2"] } else { &[] };
        let client = Client::new(&self.authority, None, alpn);
        Either::Right(client.connect(self.address(port)).await.expect("connects"))
    }

    /// An HTTP/2 client that answers pings.
    async fn http2(&self, port: Port) -> h2::client::SendRequest<Bytes> {
        let stream = self.connect(port, Http2).await;
        let (client, connection) = h2::client::handshake(stream).await.expect("a handshake");
        tokio::spawn(connection);
        client
    }

    /// Stalls, and returns when the gateway has ended that.
    async fn stall(&self, port: Port, protocol: Protocol, stall: Stall) {
        match (protocol, stall) {
            (_, TlsHandshake) => {
                let tcp = TcpStream::connect(self.address(port)).await.expect("connects");
                rest_after(Either::Left(tcp), &[0x16, 3, 1, 1, 0]).await;
            }
            (_, Silence) => drop(rest_after(self.connect(port, protocol).await, b"").await),
            (Http2, Body) => stall_http2_body(self.http2(port).await, port).await,
            (Http2, _) => stall_http2_head(self.connect(port, protocol).await, stall).await,
            _ => stall_http1(self.connect(port, protocol).await, port, stall).await,
        }
    }
}

/// Sends the last bytes, and reads until the connection ends.
async fn rest_after(mut stream: Stream, bytes: &[u8]) -> String {
    stream.write_all(bytes).await.expect("writes");
    let mut rest = Vec::new();
    let _closed_or_reset = stream.read_to_end(&mut rest).await;
    String::from_utf8_lossy_owned(rest)
}

fn post(path: &str, rest: &str) -> String {
    format!("POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n{rest}")
}

async fn stall_http1(mut stream: Stream, port: Port, stall: Stall) {
    const SIZED: &str = "Content-Length: 9\r\n\r\n{";
    const CHUNKED: &str = "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n";
    if stall == LaterHead {
        // A complete chunked body leaves the connection open.
        let first = post(port.path(), &format!("{CHUNKED}1\r\n}}\r\n0\r\n\r\n"));
        stream.write_all(first.as_bytes()).await.expect("writes");
        stream.read_u8().await.expect("a response");
    }
    let upload = |path| post(path, SIZED).replace("application/json", crate::http::FORM);
    let (request, status) = match stall {
        Document => (upload("/v2/documents"), 408),
        DocumentBatch => (upload("/v2/documents/batch"), 408),
        Body => (post(port.path(), SIZED), 408),
        ChunkedBody => (post(port.path(), CHUNKED), 408),
        RefusedBody => (post("/nothing", SIZED), port.refusal()),
        RefusedChunkedBody => (post("/nothing", CHUNKED), port.refusal()),
        _ => (post(port.path(), ""), 408),
    };
    let response = rest_after(stream, request.as_bytes()).await;
    assert!(response.contains(&format!("HTTP/1.1 {status} ")), "{port:?} {stall:?}: {response}");
}

async fn stall_http2_head(mut stream: Stream, stall: Stall) {
    if stall == Preface {
        rest_after(stream, &PREFACE[..10]).await;
        return;
    }
    stream.write_all(&[PREFACE, &frame(SETTINGS, 0, 0, &[])].concat()).await.expect("writes");
    let head = raw::get("/nothing");
    if stall == LaterHead {
        let first = frame(HEADERS, END_HEADERS | END_STREAM, 1, &head);
        stream.write_all(&first).await.expect("writes");
        let mut received = Vec::new();
        while !raw::frames(&received).contains(&(HEADERS, 1)) {
            assert_ne!(stream.read_buf(&mut received).await.expect("a response"), 0);
        }
    }
    rest_after(stream, &frame(HEADERS, 0, 3, &head)).await;
}

fn http2_post(port: Port, path: &str) -> Request<()> {
    let media_type = if port == Grpc { "application/grpc" } else { "application/json" };
    let request = Request::post(format!("http://localhost{path}"));
    request.header("content-type", media_type).body(()).expect("a request")
}

/// Only the request ends, because the connection may have others.
async fn stall_http2_body(mut client: h2::client::SendRequest<Bytes>, port: Port) {
    let (response, mut body) =
        client.send_request(http2_post(port, port.path()), false).expect("sends");
    body.send_data(Bytes::from_static(&[0]), false).expect("sends");
    let response = response.await.expect("a response");
    if port == Grpc {
        assert_eq!(response.headers()["grpc-status"], "4", "DEADLINE_EXCEEDED");
    } else {
        assert_eq!(response.status(), 408, "{port:?}");
    }
}

#[tokio::test]
async fn every_stall_ends() {
    let gateways = [start(false).await, start(true).await];
    let mut cases = Vec::new();
    for &(ports, protocol, stalls, seconds) in LIMITS {
        for &port in ports {
            cases.extend(stalls.iter().map(|&stall| (port, protocol, stall, seconds)));
        }
    }
    let mut clients = Vec::new();
    for gateway in &gateways {
        for &(port, protocol, stall, seconds) in &cases {
            if !gateway.speaks(port, protocol) || (stall == TlsHandshake && !gateway.has_tls()) {
                continue;
            }
            clients.push(async move {
                let limit = Duration::from_secs(seconds + MARGIN);
                let began = std::time::Instant::now();
                let ended = tokio::time::timeout(limit, gateway.stall(port, protocol, stall)).await;
                if matches!(port, Grpc | Rest) && !matches!(stall, RefusedBody | RefusedChunkedBody)
                {
                    // The clock of actix-http lags on a busy machine.
                    let is_coarse = protocol == Http1 && HEADS_1.contains(&stall);
                    let waited = began.elapsed().as_secs();
                    assert!(is_coarse || waited >= seconds, "{port:?} {protocol:?} {stall:?}");
                }
                ended.map_err(|_| (port, protocol, stall, gateway.has_tls()))
            });
        }
    }
    let open = Vec::from_iter(join_all(clients).await.into_iter().filter_map(Result::err));
    assert_eq!(open, []);
}

#[tokio::test]
async fn polls_streams_and_unused_connections_outlast_the_limits() {
    const POLL: &str = r#"{"type":"a","timeout":1,"maxJobsToActivate":1,"requestTimeout":11000}"#;
    const ACTIVATION: &str = "/v2/jobs/activation";
    let gateway = start(true).await;
    let mut unused = Vec::new();
    for port in [Grpc, Rest, Monitoring, Admin] {
        unused.push((port, gateway.http2(port).await));
    }
    let client = Client::new(&gateway.authority, None, &[b"h2"]);
    let mut grpc = client.grpc(gateway.grpc).await.expect("connects");
    let mut streaming = grpc.clone();
    let stream = tokio::spawn(async move {
        let jobs = streaming.stream_activated_jobs(harness::process::stream("b", "worker")).await;
        jobs?.into_inner().message().await
    });
    let grpc_poll = async {
        let poll = pb::ActivateJobsRequest {
            request_timeout: 11_000,
            ..harness::process::poll("a", "worker")
        };
        let mut jobs = grpc.activate_jobs(poll).await.expect("a response").into_inner();
        assert_eq!(jobs.message().await.expect("no error"), None);
    };
    let mut idle = gateway.connect(Rest, Http1).await;
    idle.write_all(post("/nothing", "\r\n").as_bytes()).await.expect("writes");
    idle.read_u8().await.expect("a response");
    idle.write_all(b"\r\n").await.expect("writes");
    let http1_poll = async {
        // A line break after the body does not begin another request.
        let rest = format!("Content-Length: {}\r\n\r\n{POLL}\r\n", POLL.len());
        let mut stream = gateway.connect(Rest, Http1).await;
        stream.write_all(post(ACTIVATION, &rest).as_bytes()).await.expect("writes");
        let mut status = [0; 12];
        stream.read_exact(&mut status).await.expect("a response");
        assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 200");
    };
    let http2_poll = async {
        let mut client = gateway.http2(Rest).await;
        let (response, mut body) =
            client.send_request(http2_post(Rest, ACTIVATION), false).expect("sends");
        body.send_data(POLL.into(), true).expect("sends");
        assert_eq!(response.await.expect("a response").status(), 200);
    };
    soon(async { tokio::join!(grpc_poll, http1_poll, http2_poll) }).await;
    assert!(!stream.is_finished(), "{:?}", stream.await);
    let last = post("/nothing", "Connection: close\r\n\r\n");
    let response = soon(rest_after(idle, last.as_bytes())).await;
    assert!(response.contains("HTTP/1.1 404 "), "{response}");
    for (port, mut client) in unused {
        let sent = client.send_request(http2_post(port, "/nothing"), true);
        let (response, _) = sent.unwrap_or_else(|error| panic!("{port:?}: {error}"));
        soon(response).await.expect("a response");
    }
}

#[tokio::test]
async fn only_the_ports_for_operators_limit_the_streams_of_a_connection() {
    let gateway = start(true).await;
    for (port, streams) in
        [(Monitoring, 1_024), (Admin, 1_024), (Grpc, i32::MAX as usize), (Rest, usize::MAX)]
    {
        let mut client = gateway.http2(port).await;
        // The port's settings arrive before its first response.
        let (response, _) = client.send_request(http2_post(port, "/nothing"), true).expect("sends");
        soon(response).await.expect("a response");
        assert_eq!(client.current_max_send_streams(), streams, "{port:?}");
    }
}

#[tokio::test]
async fn oversized_headers_are_refused() {
    let gateway = start(true).await;
    for port in [Rest, Monitoring, Admin] {
        let long_name = post("/nothing", &format!("{}: x\r\n\r\n", "a".repeat(70_000)));
        let stream = gateway.connect(port, Http1).await;
        let response = soon(rest_after(stream, long_name.as_bytes())).await;
        assert_matches!(response.get(9..12), Some("400" | "431"), "{port:?}: {response}");
        for (kibibytes, status) in [(127, port.refusal()), (129, 431)] {
            let mut request = http2_post(port, "/nothing");
            request.headers_mut().insert("x", "a".repeat(kibibytes * 1024).parse().expect("ASCII"));
            let (response, _) =
                gateway.http2(port).await.send_request(request, true).expect("sends");
            assert_eq!(soon(response).await.expect("a response").status(), status, "{port:?}");
        }
    }
}
