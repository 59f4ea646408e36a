//! Tests of what a client without credentials can leave in a gateway's memory, and of healthy
//! clients that look the same.

use std::collections::BTreeSet;

use bytes::Bytes;
use harness::raw::{
    DATA, END_HEADERS, END_STREAM, HEADERS, RST_STREAM, Raw, frame, get, take_frames,
};
use harness::{Retry, soon, web};
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};
use tonic_health::pb::health_client::HealthClient;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use super::abuse::series;
use crate::process::Process;
use harness::process::address;

/// The flag of a DATA frame with padding (RFC 9113 §6.1).
const PADDED: u8 = 8;

async fn health_client(process: &Process) -> HealthClient<Channel> {
    let endpoint = Channel::from_shared(process.grpc.clone()).expect("an address");
    HealthClient::new(endpoint.connect().await.expect("connects"))
}

async fn watch(
    client: &mut HealthClient<Channel>,
) -> Result<Streaming<HealthCheckResponse>, Status> {
    Ok(soon(client.watch(HealthCheckRequest::default())).await?.into_inner())
}

/// Opens watches until one is refused, but at most 5,000.
async fn fill(client: &mut HealthClient<Channel>) -> Vec<Streaming<HealthCheckResponse>> {
    let mut open = Vec::new();
    while open.len() < 5_000 {
        match watch(client).await {
            Ok(stream) => open.push(stream),
            Err(refusal) => {
                assert_eq!(refusal.code(), Code::ResourceExhausted);
                assert_eq!(refusal.message(), "too many calls of health and reflection are open");
                break;
            }
        }
    }
    open
}

#[tokio::test]
async fn a_proxy_may_have_many_health_watches_and_each_connection_keeps_its_own() {
    let process = Process::start(&[]).await;
    let mut proxy = health_client(&process).await;
    let of_proxy = fill(&mut proxy).await;
    assert_eq!(of_proxy.len(), 256 + 4_096);
    let mut other = health_client(&process).await;
    let of_other = fill(&mut other).await;
    assert_eq!(of_other.len(), 256);

    drop(of_proxy);
    let mut retry = Retry::default();
    while watch(&mut other).await.is_err() {
        retry.pause("the shared permits were not released").await;
    }
}

#[tokio::test]
async fn grpc_refusals_repeat_only_the_start_of_a_long_name() {
    const TOPOLOGY: &str = "/gateway_protocol.Gateway/Topology";
    const GRPC: &str = "application/grpc";
    let process = Process::start(&[]).await;
    let tcp = tokio::net::TcpStream::connect(address(&process.grpc)).await.expect("connects");
    let (mut client, connection) = h2::client::handshake(tcp).await.expect("a handshake");
    tokio::spawn(connection);
    let long = "a".repeat(1_000);
    let long_path = format!("/{long}");
    for (method, path, header, value) in [
        (&*long, TOPOLOGY, "content-type", GRPC),
        ("POST", &*long_path, "content-type", GRPC),
        ("POST", TOPOLOGY, "content-type", &*long),
        ("POST", TOPOLOGY, "grpc-encoding", &*long),
        ("POST", TOPOLOGY, "camunda-physical-tenant", &*long),
    ] {
        let request = http::Request::builder().method(method).uri(format!("http://beegate{path}"));
        let request = request.header(header, value).header("content-type", GRPC);
        let (response, mut body) =
            client.send_request(request.body(()).expect("a request"), false).expect("sends");
        body.send_data(Bytes::from_static(&[0; 5]), true).expect("sends");
        let response = soon(response).await.expect("a response");
        let message = String::from_utf8_lossy(response.headers()["grpc-message"].as_bytes());
        assert!(message.contains(&long[..256]) && !message.contains(&long[..257]), "{message}");
    }

    let mut health = health_client(&process).await;
    let refusal = health.check(HealthCheckRequest { service: long.clone() }).await.unwrap_err();
    assert_eq!(refusal.message(), format!("unknown service {}…", &long[..256]));
    let refusal = health.watch(HealthCheckRequest { service: long.repeat(2) }).await.unwrap_err();
    assert_eq!(refusal.code(), Code::OutOfRange);
}

#[tokio::test]
async fn rest_refusals_and_redirects_stay_short() {
    let process = Process::start(&[]).await;
    let long = "a".repeat(10_000);
    let url = format!("{}/physical-tenants/{long}/v2/topology", process.rest);
    let response = web::get(url).await.expect("a response");
    assert_eq!(response.status(), 404);
    let problem: serde_json::Value = response.json().await.expect("JSON");
    assert_eq!(problem["detail"], format!("physical tenant '{}…' does not exist", &long[..256]));
    assert_eq!(problem["instance"], format!("/physical-tenants/{}…", &long[..238]));

    let mut raw = Raw::connect(&process.rest).await;
    let request = format!("GET /operate/processes?process={long} HTTP/1.1\r\nHost: a\r\n\r\n");
    assert!(raw.send(request.as_bytes()).await);
    let response = String::from_utf8_lossy(&raw.read_some().await).into_owned();
    assert!(response.contains("location: /#processes\r\n"), "{response}");
}

#[tokio::test]
async fn a_flood_of_padding_closes_the_connection_on_both_ports() {
    let process = Process::start(&[]).await;
    let padding = frame(DATA, PADDED, 1, &[0]);
    for (frontend, url, head, reason) in [
        ("rest", &process.rest, get("/nothing"), "too_many_frames"),
        ("grpc", &process.grpc, harness::raw::headers("Topology"), "http2_abuse"),
    ] {
        let mut raw = Raw::greeted(url).await;
        raw.send(&[frame(HEADERS, END_HEADERS, 1, &head), padding.repeat(3_000)].concat()).await;
        process.metric_reaches(&series(frontend, reason), 1).await;
    }
}

/// Behind a proxy, the callers of one connection do not know of each other.
#[tokio::test]
async fn requests_that_arrive_cancelled_spare_the_others_of_their_rest_connection() {
    let process = Process::start(&[]).await;
    let request = |stream| frame(HEADERS, END_HEADERS | END_STREAM, stream, &get("/v2/topology"));
    let mut burst = request(1);
    for stream in (3..).step_by(2).take(100) {
        burst.extend(request(stream));
        burst.extend(frame(RST_STREAM, 0, stream, &8_u32.to_be_bytes()));
    }
    burst.extend(request(1_001));
    let mut raw = Raw::greeted(&process.rest).await;
    assert!(raw.send(&burst).await);

    let mut awaited = BTreeSet::from([(DATA, 1), (DATA, 1_001)]);
    let mut received = Vec::new();
    while !awaited.is_empty() {
        let bytes = raw.read_some().await;
        assert!(!bytes.is_empty(), "closed before {awaited:?}");
        received.extend(bytes);
        for arrived in take_frames(&mut received) {
            awaited.remove(&arrived);
        }
    }
}
