//! Tests of REST over HTTP/2 and HTTP/1.1: abusive clients, connection age limits and shutdown.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use harness::{Retry, TEST_TIMEOUT, web};
use serde_json::json;
use tokio::task::JoinSet;

use super::abuse::{attack_on, series};
use super::restart::{Backend, Balancer, DRAIN};
use crate::process::Process;
use harness::raw::{
    CONTINUATION, DATA, END_HEADERS, END_STREAM, Ended, GOAWAY, HEADERS, PING, PREFACE, PRIORITY,
    RST_STREAM, Raw, SETTINGS, WINDOW_UPDATE, frame, frames, get, post, take_frames,
};

const TOPOLOGY: &str = "/v2/topology";

async fn flood(process: &Process, reason: &str, bytes: Vec<u8>) -> Vec<Ended> {
    attack_on("rest", process, &[reason], || async {
        let mut raw = Raw::greeted(&process.rest).await;
        raw.flood(|_| bytes.clone(), 200_000).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn frame_floods_close_the_connection() {
    let process = Process::start(&["threads.http=1", "abuse.window_updates=1000"]).await;
    let window = frame(WINDOW_UPDATE, 0, 0, &1u32.to_be_bytes());
    for (reason, bytes) in [
        ("too_many_pings", frame(PING, 0, 0, &[7; 8])),
        ("too_many_settings", frame(SETTINGS, 0, 0, &[])),
        ("too_many_frames", frame(PRIORITY, 0, 1, &[0, 0, 0, 0, 1])),
        ("too_many_window_updates", window),
    ] {
        flood(&process, reason, bytes).await;
    }
    attack_on("rest", &process, &["http2_abuse", "too_many_resets"], || async {
        let mut raw = Raw::greeted(&process.rest).await;
        let rapid_reset = |n: u32| {
            let stream = 2 * n + 1;
            let mut bytes = frame(HEADERS, END_HEADERS | END_STREAM, stream, &get(TOPOLOGY));
            bytes.extend(frame(RST_STREAM, 0, stream, &8u32.to_be_bytes()));
            bytes
        };
        raw.flood(rapid_reset, 200_000).await
    })
    .await;
    attack_on("rest", &process, &["http2_abuse", "too_many_continuations"], || async {
        let mut raw = Raw::greeted(&process.rest).await;
        raw.send(&frame(HEADERS, 0, 1, &get(TOPOLOGY))).await;
        raw.flood(|_| frame(CONTINUATION, 0, 1, &[]), 100_000).await
    })
    .await;
}

/// HAProxy makes a frame of each chunk, and a client that streams its JSON sends tiny ones.
#[tokio::test]
async fn a_fast_upload_in_tiny_frames_gets_its_response() {
    let process = Process::start(&[]).await;
    let mut raw = Raw::greeted(&process.rest).await;
    let mut bytes = frame(HEADERS, END_HEADERS, 1, &post("/v2/signals/broadcast"));
    bytes.extend(frame(DATA, 0, 1, b" ").repeat(150_000));
    bytes.extend(frame(DATA, END_STREAM, 1, br#"{"signalName": "s"}"#));
    for part in bytes.chunks(256 << 10) {
        assert!(raw.send(part).await);
    }
    let mut received = Vec::new();
    while !take_frames(&mut received).contains(&(HEADERS, 1)) {
        let more = raw.read_some().await;
        assert!(!more.is_empty(), "the connection was closed");
        received.extend(more);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn incomplete_requests_time_out() {
    let settings = ["abuse.header_timeout=500ms", "abuse.body_timeout=1s", "limits.connections=4"];
    let process = Process::start(&settings).await;
    // A silent client occupies a connection slot only until the timeout.
    let prefixes: [&[u8]; 5] = [
        b"",
        &PREFACE[..10],
        PREFACE,
        &[PREFACE, &frame(SETTINGS, 0, 0, &[]), &frame(HEADERS, 0, 1, &get(TOPOLOGY))].concat(),
        b"GET /v2/topology HT",
    ];
    futures::future::join_all(prefixes.map(async |prefix| {
        let process = Process::start(&settings).await;
        attack_on("rest", &process, &["slow_headers"], || async {
            let mut raw = Raw::connect(&process.rest).await;
            raw.send(prefix).await;
            raw.ended().await
        })
        .await;
    }))
    .await;
    // A body may take longer than its timeout, as long as it keeps arriving.
    let mut raw = Raw::connect(&process.rest).await;
    let head = "POST /v2/process-instances HTTP/1.1\r\nHost: a\r\n\
        Content-Type: application/json\r\nContent-Length: 100\r\n\r\n";
    raw.send(head.as_bytes()).await;
    for _ in 0..100 {
        tokio::time::sleep(Duration::from_millis(20)).await;
        raw.send(b" ").await;
    }
    assert!(raw.read_some().await.starts_with(b"HTTP/1.1 400 "));
    // A slow body is counted against the request, not the connection.
    let counted = process.metric(&series("rest", "slow_headers")).await;
    let mut raw = Raw::connect(&process.rest).await;
    raw.send(format!("{head}{{").as_bytes()).await;
    let response = raw.read_some().await;
    assert!(response.starts_with(b"HTTP/1.1 408 "), "{}", String::from_utf8_lossy(&response));
    raw.ended().await;
    assert_eq!(process.metric(&series("rest", "slow_headers")).await, counted);
}

/// Sends sequential requests with one client until stopped. Counts them and collects failures.
async fn requests(
    client: reqwest::Client,
    url: String,
    stop: Arc<AtomicBool>,
    done: Arc<AtomicUsize>,
) -> Vec<String> {
    let mut failed = Vec::new();
    while !stop.load(Relaxed) {
        match client.get(&url).send().await {
            Ok(response) if response.status() == 200 => match response.bytes().await {
                Ok(_) => drop(done.fetch_add(1, Relaxed)),
                Err(error) => failed.push(format!("{error:?}")),
            },
            Ok(response) => failed.push(response.status().to_string()),
            Err(error) => failed.push(format!("{error:?}")),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    failed
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_connections_close_without_failing_a_request() {
    let old = ["rest.max_connection_age=300ms", "rest.max_connection_age_grace=20s"];
    let process = Process::start(&old).await;
    let url = format!("{}{TOPOLOGY}", process.rest);
    for client in [web::http2_client(), web::client()] {
        let aged = process.metric(&series("rest", "max_connection_age")).await;
        let stop = Arc::new(AtomicBool::new(false));
        let done = Arc::<AtomicUsize>::default();
        let running =
            tokio::spawn(requests(client, url.clone(), Arc::clone(&stop), Arc::clone(&done)));
        let mut retry = Retry::default();
        while process.metric(&series("rest", "max_connection_age")).await < aged + 4 {
            retry.pause("no connection reaches its maximum age").await;
        }
        stop.store(true, Relaxed);
        let failed = running.await.expect("not cancelled");
        assert_eq!(failed, Vec::<String>::new(), "{} succeeded", done.load(Relaxed));
        assert!(done.load(Relaxed) > 0);
    }
}

/// RFC 9113 §6.8: an initial GOAWAY with the maximum stream id, then one with the last stream id.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_connection_closes_with_two_goaways() {
    let process = Process::start(&["rest.max_connection_idle=2s"]).await;
    let mut raw = Raw::greeted(&process.rest).await;
    raw.send(&frame(HEADERS, END_HEADERS | END_STREAM, 1, &get(TOPOLOGY))).await;
    let mut bytes = Vec::new();
    let begin = Instant::now();
    while !frames(&bytes).contains(&(GOAWAY, 0)) || !frames(&bytes).ends_with(&[(PING, 0)]) {
        assert!(begin.elapsed() < TEST_TIMEOUT, "no GOAWAY: {:?}", frames(&bytes));
        let more = raw.read_some().await;
        assert!(!more.is_empty(), "closed without GOAWAY: {:?}", frames(&bytes));
        bytes.extend(more);
    }
    assert!(frames(&bytes).contains(&(HEADERS, 1)), "the request got a response");
    // The connection stays open until the client acknowledges, so it serves a request in transit.
    assert!(raw.send(&frame(HEADERS, END_HEADERS | END_STREAM, 3, &get(TOPOLOGY))).await);
    while !frames(&bytes).contains(&(HEADERS, 3)) {
        let more = raw.read_some().await;
        assert!(!more.is_empty(), "closed without a response: {:?}", frames(&bytes));
        bytes.extend(more);
    }
    // There may also be a PING that keeps the connection alive.
    let ping = frame(PING, 0, 0, &[0; 8]);
    let pings = bytes.windows(ping.len()).filter(|part| part[..9] == ping[..9]);
    let acks: Vec<u8> = pings.flat_map(|ping| frame(PING, 1, 0, &ping[9..])).collect();
    assert!(raw.send(&acks).await);
    let ended = raw.ended().await;
    assert_eq!(ended.goaway, Some((0, String::new())), "{ended:?}");
    assert!(process.metric(&series("rest", "max_connection_idle")).await >= 1);
}

/// One of two gateways behind a balancer shuts down under HTTP/1.1 and HTTP/2 load.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_shuts_down_without_failing_a_request() {
    let mut leaving = Process::start(&DRAIN).await;
    let staying = Process::with_broker(leaving.broker(), &DRAIN).await;
    let backend = |process: &Process| Backend {
        address: process.rest.clone(),
        monitoring: process.monitoring.clone(),
    };
    let (_balancer, address) = Balancer::start(vec![backend(&leaving), backend(&staying)]).await;
    let stop = Arc::new(AtomicBool::new(false));
    let done = Arc::<AtomicUsize>::default();
    let mut load = JoinSet::new();
    for n in 0..6 {
        let client = if n % 2 == 0 { web::http2_client() } else { web::client() };
        let url = format!("{address}{TOPOLOGY}");
        load.spawn(requests(client, url, Arc::clone(&stop), Arc::clone(&done)));
    }
    // Waiting polls get a response over both protocols.
    let poll = |client: reqwest::Client| {
        let body = json!({
            "type": "none", "timeout": 1000, "maxJobsToActivate": 1, "requestTimeout": 300_000,
        });
        client.post(format!("{}/v2/jobs/activation", leaving.rest)).json(&body).send()
    };
    let polls = [web::http2_client(), web::client()].map(|client| tokio::spawn(poll(client)));
    let mut retry = Retry::default();
    while done.load(Relaxed) < 100 {
        retry.pause("no load").await;
    }
    let begin = Instant::now();
    leaving.signal("TERM");
    assert_eq!(leaving.ended().await, Some(0));
    println!("ended after {:?}, {} requests", begin.elapsed(), done.load(Relaxed));
    for poll in polls {
        let response = poll.await.expect("not cancelled").expect("a response");
        assert_eq!(response.text().await.expect("a string"), r#"{"jobs":[]}"#);
    }
    let before = done.load(Relaxed);
    while done.load(Relaxed) < before + 50 {
        assert!(begin.elapsed() < TEST_TIMEOUT, "no gateway is serving");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    stop.store(true, Relaxed);
    let failed: Vec<String> = load.join_all().await.into_iter().flatten().collect();
    assert_eq!(failed, Vec::<String>::new());
}
