//! Tests of clients behind proxies: their addresses in sessions and in the access log, and which
//! proxies are trusted.

use std::time::Instant;

use harness::{Retry, TEST_TIMEOUT};
use serde_json::Value;

use super::abuse::series;
use crate::process::Process;
use harness::raw::{
    END_HEADERS, END_STREAM, HEADERS, PREFACE, Raw, SETTINGS, frame, frames, headers,
};

/// A PROXY protocol v2 header for this client address.
fn v2_header(client: [u8; 4], port: u16) -> Vec<u8> {
    let begin = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c";
    [&begin[..], &client, &[127, 0, 0, 1], &port.to_be_bytes(), &[0, 80]].concat()
}

const GET: &str = "GET /v2/topology HTTP/1.1\r\nHost: a\r\n";

/// Sends these bytes to the REST port and reads up to the end of the first response's headers.
async fn exchange(process: &Process, bytes: &[u8]) -> String {
    let mut raw = Raw::connect(&process.rest).await;
    raw.send(bytes).await;
    let mut response = Vec::new();
    let begin = Instant::now();
    while !response.windows(4).any(|end| end == b"\r\n\r\n") {
        let more = raw.read_some().await;
        if more.is_empty() {
            break;
        }
        response.extend(more);
        assert!(begin.elapsed() < TEST_TIMEOUT, "no response");
    }
    String::from_utf8_lossy_owned(response)
}

/// Waits for access log entries in which a field has this value, and returns them.
async fn logged(file: &std::path::Path, field: &str, value: &str) -> Vec<Value> {
    let mut retry = Retry::default();
    loop {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let entries = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let found: Vec<Value> = entries.filter(|entry| entry[field] == value).collect();
        if !found.is_empty() {
            return found;
        }
        retry.pause(&format!("no {field} {value} in {text}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_behind_proxies_are_identified_by_their_original_address() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("access.log");
    let log = format!("access_log.file={}", file.display());
    let process = Process::start(&[
        "proxies.trusted=127.0.0.0/8",
        "grpc.proxy_protocol=accept",
        "rest.proxy_protocol=required",
        "access_log.enabled=true",
        "access_log.format=json",
        &log,
    ])
    .await;
    // Connections with a missing or incomplete PROXY header are not served.
    for begin in [&b"GET /v2/topology HTTP/1.1\r\n\r\n"[..], b"PROXY TCP4 x\r\n"] {
        assert_eq!(exchange(&process, begin).await, "");
    }
    process.metric_reaches(&series("rest", "proxy_protocol"), 2).await;
    // Both protocol versions. `X-Forwarded-For` is ignored, because the client is not a proxy.
    let forged = format!("{GET}X-Forwarded-For: 203.0.113.1\r\n\r\n");
    let with = |header: &[u8]| [header, forged.as_bytes()].concat();
    let response = exchange(&process, &with(&v2_header([198, 51, 100, 7], 4711))).await;
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
    let response = exchange(&process, &with(b"PROXY TCP6 2001:db8::7 ::1 4712 80\r\n")).await;
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
    for peer in ["198.51.100.7:4711", "[2001:db8::7]:4712"] {
        let entries = logged(&file, "peer", peer).await;
        assert_eq!(entries[0]["forwarded_for"], Value::Null);
    }
    // A proxy that connects on its own behalf and forwards requests.
    let through = format!("PROXY UNKNOWN\r\n{GET}X-Forwarded-For: 203.0.113.9, 192.0.2.5\r\n\r\n");
    assert!(exchange(&process, through.as_bytes()).await.starts_with("HTTP/1.1 200 "));
    let entries = logged(&file, "forwarded_for", "192.0.2.5").await;
    assert!(entries[0]["peer"].as_str().is_some_and(|peer| peer.starts_with("127.0.0.1:")));
    // gRPC with a PROXY header, and without one from a trusted proxy.
    for (client, header) in
        [("198.51.100.8:9", v2_header([198, 51, 100, 8], 9)), ("127.0.0.1:", Vec::new())]
    {
        let mut raw = Raw::connect(&process.grpc).await;
        let call = frame(HEADERS, END_HEADERS | END_STREAM, 1, &headers("Topology"));
        let greeting = [&header[..], PREFACE, &frame(SETTINGS, 0, 0, &[]), &call].concat();
        assert!(raw.send(&greeting).await);
        let mut response = Vec::new();
        let begin = Instant::now();
        while !frames(&response).contains(&(HEADERS, 1)) {
            assert!(begin.elapsed() < TEST_TIMEOUT, "no response");
            response.extend(raw.read_some().await);
        }
        let sessions = process.admin_json("/actors").await;
        assert!(sessions.to_string().contains(&format!("\"peer\":\"{client}")), "{sessions}");
    }
}

/// The PROXY header has the same timeout as the request headers that follow it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_incomplete_proxy_header_times_out() {
    let process = Process::start(&[
        "proxies.trusted=127.0.0.0/8",
        "grpc.proxy_protocol=accept",
        "rest.proxy_protocol=required",
        "abuse.header_timeout=500ms",
    ])
    .await;
    for (frontend, address) in [("grpc", &process.grpc), ("rest", &process.rest)] {
        let counted = process.metric(&series(frontend, "slow_headers")).await;
        let mut raw = Raw::connect(address).await;
        raw.send(&v2_header([198, 51, 100, 7], 1)[..20]).await;
        raw.ended().await;
        process.metric_reaches(&series(frontend, "slow_headers"), counted + 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unexpected_proxy_header_is_refused_and_named_with_its_keys() {
    // REST accepts no header, and gRPC none from this address.
    let settings = ["proxies.trusted=192.0.2.0/24", "grpc.proxy_protocol=accept"];
    let process = Process::start(&settings).await;
    let versions =
        [b"PROXY TCP4 192.0.2.7 192.0.2.1 1 2\r\n".to_vec(), v2_header([192, 0, 2, 7], 1)];
    let mut retry = Retry::default();
    let mut sent = 0;
    while !process.admin_json("/problems").await.to_string().contains("proxy_header_refused") {
        for header in &versions {
            let response = exchange(&process, &[header, GET.as_bytes(), b"\r\n"].concat()).await;
            assert!(response.starts_with("HTTP/1.1 400 "), "{response}");
            let mut raw = Raw::connect(&process.grpc).await;
            raw.send(&[&header[..], PREFACE].concat()).await;
            raw.ended().await;
            sent += 1;
        }
        retry.pause("no problem is reported").await;
    }
    // In the order of their first warnings, because `logged` skips the lines before its own.
    for frontend in ["rest", "grpc"] {
        process.logged(&format!("keys={frontend}.proxy_protocol,proxies.trusted")).await;
        assert_eq!(process.metric(&series(frontend, "proxy_protocol")).await, sent);
    }
}
