//! Tests of clients that abuse HTTP. Each is disconnected and counted by reason, uses little
//! memory, and does not disrupt other clients.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::{Retry, TEST_TIMEOUT, soon, web};
use tokio::task::JoinHandle;
use tonic::transport::Channel;

use crate::process::{MIB, Process, never_sent, poll};
use harness::raw::{
    CONTINUATION, DATA, END_HEADERS, END_STREAM, Ended, HEADERS, PING, PREFACE, PRIORITY,
    RST_STREAM, Raw, SETTINGS, WINDOW_UPDATE, frame, frames, headers, indexed_headers, take_frames,
};

/// The HTTP/2 error code for excessive load (RFC 9113 §7).
const ENHANCE_YOUR_CALM: u32 = 11;
/// The flag of a response to a ping.
const ACK: u8 = 1;

/// Memory allowed for an attack: the buffers of a few connections, and allocator overhead.
const MEMORY: usize = 24 * MIB;

/// A well-behaved client that makes sequential calls, none of which may fail. The `abuse`
/// benchmark measures its latency.
pub struct Bystander {
    stop: Arc<AtomicBool>,
    calls: JoinHandle<()>,
}

impl Bystander {
    pub async fn start(process: &Process) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let mut client = process.client().await;
        let stopped = Arc::clone(&stop);
        let calls = tokio::spawn(async move {
            loop {
                // Read the flag first, so that the last call starts after the attack.
                let is_last = stopped.load(Relaxed);
                while let Err(status) = client.topology(pb::TopologyRequest {}).await {
                    assert!(never_sent(&status), "the bystander's call failed: {status:?}");
                }
                if is_last {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        });
        Self { stop, calls }
    }

    /// Stops the client and checks that all of its calls succeeded.
    pub async fn finish(self) {
        self.stop.store(true, Relaxed);
        soon(self.calls).await.expect("every call succeeds");
    }
}

pub fn series(frontend: &str, reason: &str) -> String {
    format!("beegate_{frontend}_connections_ended_total{{reason=\"{reason}\"}}")
}

/// Number of times an attack is repeated, each time on a new connection.
const TIMES: u64 = 5;

/// Counts a frontend's connections that were closed for one of these reasons.
async fn ended(process: &Process, frontend: &str, reasons: &[&str]) -> u64 {
    let mut sum = 0;
    for reason in reasons {
        sum += process.metric(&series(frontend, reason)).await;
    }
    sum
}

/// Runs an attack on the gRPC port, and checks its cost and that it is counted under one of
/// `reasons`. Where h2's limit is close to ours, timing decides which is reached first.
async fn attack<F: Future<Output = Ended>>(
    process: &Process,
    reasons: &[&str],
    once: impl FnMut() -> F,
) -> Vec<Ended> {
    attack_on("grpc", process, reasons, once).await
}

/// Like [`attack`], for the given frontend.
pub async fn attack_on<F: Future<Output = Ended>>(
    frontend: &str,
    process: &Process,
    reasons: &[&str],
    mut once: impl FnMut() -> F,
) -> Vec<Ended> {
    let memory = process.peak();
    let counted = ended(process, frontend, reasons).await;
    let reason = reasons.join(" or ");
    let bystander = Bystander::start(process).await;
    let mut all = Vec::new();
    for _ in 0..TIMES {
        all.push(once().await);
    }
    bystander.finish().await;
    let more = process.peak().saturating_sub(memory);
    println!("{reason}: {} KiB", more / 1024);
    assert!(more < MEMORY, "{reason} costs {more} bytes");
    let mut retry = Retry::default();
    while ended(process, frontend, reasons).await < counted + TIMES {
        retry.pause(&format!("{reason} is not counted: {all:?}")).await;
    }
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn frame_floods_close_the_connection() {
    let process = Process::start(&["threads.grpc=2", "abuse.window_updates=1000"]).await;
    // Warm up, so that one-time allocations do not count towards the first attack.
    Bystander::start(&process).await.finish().await;
    let kinds: [(&str, Vec<u8>); 5] = [
        ("too_many_pings", frame(PING, 0, 0, &[7; 8])),
        ("too_many_settings", frame(SETTINGS, 0, 0, &[])),
        ("too_many_settings", frame(PING, 1, 0, &[7; 8])),
        ("too_many_frames", frame(PRIORITY, 0, 1, &[0, 0, 0, 0, 1])),
        ("too_many_frames", frame(0xf0, 0, 0, b"unknown")),
    ];
    for (reason, bytes) in kinds {
        attack(&process, &[reason], || async {
            let mut raw = Raw::greeted(&process.grpc).await;
            raw.flood(|_| bytes.clone(), 200_000).await
        })
        .await;
    }
    attack(&process, &["too_many_window_updates"], || async {
        let mut raw = Raw::greeted(&process.grpc).await;
        raw.flood(|_| frame(WINDOW_UPDATE, 0, 0, &1u32.to_be_bytes()), 300_000).await
    })
    .await;
}

/// gateway-behaviour §1: a client that pings every second is disconnected on its third ping.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn the_strict_ping_policy_matches_the_jvm_gateway() {
    let process = Process::start(&["grpc.ping_policy=strict"]).await;
    let ended = attack(&process, &["too_many_pings"], || async {
        let mut raw = Raw::greeted(&process.grpc).await;
        for _ in 0..3 {
            tokio::time::sleep(Duration::from_millis(50)).await;
            raw.send(&frame(PING, 0, 0, &[7; 8])).await;
        }
        raw.ended().await
    })
    .await;
    for one in ended {
        assert_eq!(one.goaway, Some((ENHANCE_YOUR_CALM, "too_many_pings".to_owned())), "{one:?}");
        assert!(one.graceful, "the client can read the GOAWAY");
    }
    // Each response forgives the pings before it.
    let mut raw = Raw::greeted(&process.grpc).await;
    let mut received = Vec::new();
    for stream in (1..20).step_by(2) {
        let call = frame(HEADERS, END_HEADERS | END_STREAM, stream, &headers("Topology"));
        assert!(raw.send(&[frame(PING, 0, 0, &[7; 8]), call].concat()).await);
        while !frames(&received).contains(&(HEADERS, stream)) {
            let bytes = raw.read_some().await;
            assert!(!bytes.is_empty(), "closed before call {stream}");
            received.extend(bytes);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn rapid_resets_close_the_connection() {
    let process = Process::start(&["threads.grpc=2"]).await;
    // h2 detects the attack if streams are reset before they are accepted. Otherwise the gateway
    // does.
    let rapid_reset = || async {
        let mut raw = Raw::greeted(&process.grpc).await;
        let call = |n: u32| {
            let stream = 2 * n + 1;
            let mut bytes = frame(HEADERS, END_HEADERS, stream, &headers("Topology"));
            bytes.extend(frame(RST_STREAM, 0, stream, &8u32.to_be_bytes()));
            bytes
        };
        raw.flood(call, 200_000).await
    };
    attack(&process, &["http2_abuse", "too_many_resets"], rapid_reset).await;
    let process = Process::start(&["threads.grpc=2", "abuse.resets=10"]).await;
    attack(&process, &["http2_abuse", "too_many_resets"], || async {
        let mut raw = Raw::greeted(&process.grpc).await;
        for n in 0..200u32 {
            let stream = 2 * n + 1;
            raw.send(&frame(HEADERS, END_HEADERS, stream, &headers("Topology"))).await;
            // Give the gateway time to accept the stream, or h2 detects the attack first.
            tokio::time::sleep(Duration::from_millis(4)).await;
            if !raw.send(&frame(RST_STREAM, 0, stream, &8u32.to_be_bytes())).await {
                break;
            }
        }
        raw.ended().await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn continuation_and_empty_data_floods_close_the_connection() {
    let process = Process::start(&["threads.grpc=2"]).await;
    // Endless CONTINUATION frames: h2 limits them per header block, the gateway per connection.
    for max in [50, 100_000] {
        attack(&process, &["http2_abuse", "too_many_continuations"], || async {
            let mut raw = Raw::greeted(&process.grpc).await;
            raw.send(&frame(HEADERS, 0, 1, &headers("Topology"))).await;
            raw.flood(|_| frame(CONTINUATION, 0, 1, &[]), max).await
        })
        .await;
    }
    // Complete header blocks, each split into several frames.
    attack(&process, &["too_many_continuations"], || async {
        let mut raw = Raw::greeted(&process.grpc).await;
        let pieces = |n: u32| {
            let stream = 2 * n + 1;
            let mut bytes = frame(HEADERS, END_STREAM, stream, &headers("Nothing"));
            bytes.extend(frame(CONTINUATION, 0, stream, &[]));
            bytes.extend(frame(CONTINUATION, END_HEADERS, stream, &[]));
            bytes
        };
        raw.flood(pieces, 100_000).await
    })
    .await;
    attack(&process, &["http2_abuse"], || async {
        let mut raw = Raw::greeted(&process.grpc).await;
        raw.send(&frame(HEADERS, END_HEADERS, 1, &headers("CreateProcessInstance"))).await;
        raw.flood(|_| frame(DATA, 0, 1, &[]), 100_000).await
    })
    .await;
}

/// One long header is added to the HPACK table and referenced repeatedly: 16 KiB expand to 50 MB.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn header_bombs_are_not_expanded() {
    let process = Process::start(&["threads.grpc=2"]).await;
    let memory = process.peak();
    let mut raw = Raw::greeted(&process.grpc).await;
    let bystander = Bystander::start(&process).await;
    // Literal with incremental indexing, a 1-byte name and a 3,000-byte value (RFC 7541 §5.1,
    // §6.2.1).
    let mut bomb = vec![0x40, 1, b'x', 0x7f, 0xb9, 0x16];
    bomb.extend([b'y'; 3000]);
    bomb.extend(vec![0xbe; 13_000]);
    for n in 0..200u32 {
        let mut bytes = frame(HEADERS, END_HEADERS | END_STREAM, 2 * n + 1, &bomb);
        bytes.extend(frame(PING, 0, 0, &[7; 8]));
        if n % 50 == 0 && !raw.send(&bytes).await {
            break;
        }
    }
    let response = raw.read_some().await;
    assert!(!response.is_empty(), "the server responds");
    bystander.finish().await;
    let more = process.peak().saturating_sub(memory);
    println!("header bombs: {} KiB", more / 1024);
    assert!(more < MEMORY, "{more} bytes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn incomplete_requests_time_out() {
    let settings = ["abuse.header_timeout=500ms", "abuse.body_timeout=1s"];
    let process = Process::start(&settings).await;
    let prefixes: [&[u8]; 4] = [
        b"",
        &PREFACE[..10],
        PREFACE,
        &[PREFACE, &frame(SETTINGS, 0, 0, &[]), &frame(HEADERS, 0, 1, &headers("Topology"))]
            .concat(),
    ];
    futures::future::join_all(prefixes.map(async |prefix| {
        let process = Process::start(&settings).await;
        attack(&process, &["slow_headers"], || async {
            let mut raw = Raw::connect(&process.grpc).await;
            raw.send(prefix).await;
            raw.ended().await
        })
        .await;
    }))
    .await;
    // If the body never arrives, only the call fails and the connection stays open.
    let mut raw = Raw::greeted(&process.grpc).await;
    raw.send(&frame(HEADERS, END_HEADERS, 1, &headers("CreateProcessInstance"))).await;
    let begin = Instant::now();
    let mut response = Vec::new();
    while !frames(&response).contains(&(HEADERS, 1)) {
        assert!(begin.elapsed() < TEST_TIMEOUT, "no response");
        response.extend(raw.read_some().await);
    }
    assert!(raw.send(&frame(HEADERS, END_HEADERS, 3, &headers("Topology"))).await);
    // REST: incomplete headers, and an incomplete body.
    for part in [
        "GET /v2/topology HT",
        "POST /v2/process-instances HTTP/1.1\r\nHost: a\r\n\
        Content-Type: application/json\r\nContent-Length: 100\r\n\r\n{",
    ] {
        let mut raw = Raw::connect(&process.rest).await;
        raw.send(part.as_bytes()).await;
        let response = raw.read_some().await;
        let response = String::from_utf8_lossy(&response);
        assert!(response.starts_with("HTTP/1.1 408 "), "{response}");
        assert!(raw.ended().await.goaway.is_none());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_request_head_has_its_own_timeout() {
    let process = Process::start(&["abuse.header_timeout=5s"]).await;
    let mut raw = Raw::greeted(&process.grpc).await;
    let mut unsent = Vec::new();
    // For longer than the timeout, each packet ends inside the next head.
    for stream in (1..).step_by(2).take(70) {
        unsent.extend(frame(HEADERS, END_HEADERS, stream, &headers("Topology")));
        let rest = unsent.split_off(unsent.len() - 10);
        assert!(raw.send(&unsent).await, "the connection is closed");
        unsent = [rest, frame(DATA, END_STREAM, stream, &[0; 5])].concat();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(ended(&process, "grpc", &["slow_headers"]).await, 0);
    // The last head stays incomplete.
    raw.ended().await;
    assert_eq!(ended(&process, "grpc", &["slow_headers"]).await, 1);
}

/// Checks that `limit` admits `most` gRPC connections, and refuses only the next one.
async fn fill(process: &Process, limit: &str, most: usize) -> (GatewayClient<Channel>, Vec<Raw>) {
    let mut client = process.client().await;
    client.topology(pb::TopologyRequest {}).await.expect("is admitted");
    let mut held = Vec::new();
    for number in 2..=most + 1 {
        let mut raw = Raw::greeted(&process.grpc).await;
        // The kernel completes a connection before the gateway has admitted or refused it.
        assert_eq!(raw.read_some().await.is_empty(), number > most, "connection {number}");
        held.push(raw);
    }
    assert_eq!(process.metric(&series("grpc", limit)).await, 1);
    client.topology(pb::TopologyRequest {}).await.expect("existing connections stay open");
    (client, held)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connections_and_calls_have_limits() {
    let settings = ["limits.connections=4", "limits.calls_per_connection=3", "threads.http=1"];
    let process = Process::start(&settings).await;
    let held = fill(&process, "limits.connections", 4).await;
    drop(held);
    // REST responds with an error.
    let rest = format!("{}/v2/topology", process.rest);
    let mut statuses = Vec::new();
    let mut clients = Vec::new();
    for _ in 0..6 {
        let client = web::client();
        let response = client.get(&rest).send().await.expect("a response");
        statuses.push(response.status().as_u16());
        // Read the body to the end so that the connection is reused.
        response.bytes().await.expect("a body");
        clients.push(client);
    }
    assert_eq!(statuses, [200, 200, 200, 200, 503, 503]);
    assert_eq!(process.metric(&series("rest", "limits.connections")).await, 2);
    // The limit on calls per connection.
    let poll = pb::ActivateJobsRequest { request_timeout: 60_000, ..poll("none", "w") };
    let mut client = process.client().await;
    let mut retry = Retry::default();
    while client.topology(pb::TopologyRequest {}).await.is_err() {
        retry.pause("the dropped connections still fill the limit").await;
    }
    let mut polls = tokio::task::JoinSet::new();
    for _ in 0..4 {
        let mut client = client.clone();
        let poll = poll.clone();
        polls.spawn(async move { client.activate_jobs(poll).await.map(drop) });
    }
    let refused = polls.join_next().await.expect("one ends").expect("not cancelled");
    let refused = refused.expect_err("three may wait");
    assert_eq!(refused.code(), tonic::Code::ResourceExhausted);
    assert!(refused.message().contains("limits.calls_per_connection"), "{refused:?}");
    polls.abort_all();
    while polls.join_next().await.is_some() {}
    let begin = Instant::now();
    while client.topology(pb::TopologyRequest {}).await.is_err() {
        assert!(begin.elapsed() < TEST_TIMEOUT, "the capacity was not released");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn connections_per_address_are_limited() {
    let process = Process::start(&["limits.connections_per_address=3", "threads.http=1"]).await;
    let _held = fill(&process, "limits.connections_per_address", 3).await;
    let mut other = Raw::connect_from([127, 0, 0, 2], &process.grpc).await;
    assert!(other.send(&[PREFACE, &frame(SETTINGS, 0, 0, &[])].concat()).await);
    assert_eq!(frames(&other.read_some().await)[0].0, SETTINGS, "another address is served");

    let request = b"GET /v2/topology HTTP/1.1\r\nHost: a\r\n\r\n";
    let mut statuses = Vec::new();
    let mut held = Vec::new();
    for last in [1, 1, 1, 1, 2] {
        let mut raw = Raw::connect_from([127, 0, 0, last], &process.rest).await;
        assert!(raw.send(request).await);
        let response = raw.read_some().await;
        statuses.push(String::from_utf8_lossy(&response[9..12]).into_owned());
        held.push(raw);
    }
    assert_eq!(statuses, ["200", "200", "200", "503", "200"]);
    assert_eq!(process.metric(&series("rest", "limits.connections_per_address")).await, 1);
    drop(held);
    let begin = Instant::now();
    loop {
        let mut raw = Raw::connect_from([127, 0, 0, 1], &process.rest).await;
        assert!(raw.send(request).await);
        if raw.read_some().await.starts_with(b"HTTP/1.1 200") {
            break;
        }
        assert!(begin.elapsed() < TEST_TIMEOUT, "the capacity was not released");
    }
}

/// A connection reaches its maximum age under load. The client reconnects and no call fails.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_and_idle_connections_receive_goaway() {
    let old = ["grpc.max_connection_age=500ms", "grpc.max_connection_age_grace=10s"];
    let process = Process::start(&old).await;
    let aged = series("grpc", "max_connection_age");
    let bystander = Bystander::start(&process).await;
    let mut retry = Retry::default();
    while process.metric(&aged).await < 4 {
        retry.pause("no connection reaches its maximum age").await;
    }
    bystander.finish().await;
    let process = Process::start(&["grpc.max_connection_idle=300ms"]).await;
    let mut raw = Raw::greeted(&process.grpc).await;
    // The last GOAWAY follows the response to a ping (RFC 9113 §6.8).
    let mut received = Vec::new();
    while !frames(&received).contains(&(PING, 0)) {
        let bytes = raw.read_some().await;
        assert!(!bytes.is_empty(), "the connection is closed without a ping");
        received.extend(bytes);
    }
    let head = &frame(PING, 0, 0, &[0; 8])[..9];
    let ping = received.windows(17).find_map(|window| window.strip_prefix(head));
    assert!(raw.send(&frame(PING, ACK, 0, ping.expect("a ping"))).await);
    let ended = raw.ended().await;
    assert_eq!(ended.goaway, Some((0, String::new())), "{ended:?}");
    assert!(process.metric(&series("grpc", "max_connection_idle")).await >= 1);
}

/// tonic ends each request with an empty frame of its own, so h2 counts the message as a small frame.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "memory is read from /proc")]
async fn a_burst_of_small_requests_is_no_attack() {
    const CALLS: usize = 10_000;
    // On a busy machine, a debug build needs longer than this limit for the calls of one read.
    let process = Process::start(&["limits.max_queue_time=0s"]).await;
    let (first, repeated) = indexed_headers("Topology");
    let mut burst = frame(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
    for stream in (1..).step_by(2).take(CALLS) {
        let head = if stream == 1 { &first } else { &repeated };
        burst.extend(frame(HEADERS, END_HEADERS, stream, head));
        burst.extend(frame(DATA, 0, stream, &[0; 5]));
        burst.extend(frame(DATA, END_STREAM, stream, &[]));
    }
    let mut raw = Raw::greeted(&process.grpc).await;
    assert!(raw.send(&burst).await);
    let mut received = Vec::new();
    let mut responses = BTreeSet::new();
    while responses.len() < CALLS {
        let bytes = raw.read_some().await;
        assert!(!bytes.is_empty(), "the connection is closed after {} responses", responses.len());
        received.extend(bytes);
        let messages = take_frames(&mut received).into_iter().filter(|(kind, _)| *kind == DATA);
        responses.extend(messages.map(|(_, stream)| stream));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reloaded_rate_applies_to_new_connections() {
    let process = Process::embedded("[abuse]\npings = 100000").await;
    process.rewrite("[abuse]\npings = 1");
    process.signal("HUP");
    let mut retry = Retry::default();
    while ended(&process, "grpc", &["too_many_pings"]).await == 0 {
        let mut raw = Raw::greeted(&process.grpc).await;
        raw.send(&frame(PING, 0, 0, &[7; 8]).repeat(100)).await;
        retry.pause("the old rate still applies").await;
    }
}
