//! Tests of `limits.request_bytes`: excess requests are rejected immediately with a reason, workers
//! still get through, and the memory is released.

use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use harness::{Retry, TEST_TIMEOUT, soon, web};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::process::{MIB, Process, address, complete, creation, document, take};

const BUDGET: usize = 64 * MIB;

/// Worst-case memory use outside the budget: receive buffers (1 MiB for each of 20 connections),
/// transcoding buffers (decoded JSON and MsgPack with spare capacity, on two threads), write
/// buffers of broker connections, and memory that the allocator retains briefly.
const ALLOWANCE: usize = 56 * MIB;

/// Memory that may remain in use after all requests have completed.
const RETAINED_MAX: usize = 32 * MIB;

const CONNECTIONS: usize = 20;
const CALLS: usize = 200;

fn with_result() -> pb::CreateProcessInstanceWithResultRequest {
    pb::CreateProcessInstanceWithResultRequest {
        request: Some(creation("large", document(MIB))),
        request_timeout: 300_000,
        fetch_variables: vec!["none".to_owned()],
    }
}

/// The rejection names the limit in machine-readable form.
fn is_over_the_limit(status: &Status) -> bool {
    let details = status.get_error_details();
    let info = details.error_info();
    status.code() == Code::ResourceExhausted
        && info.is_some_and(|info| {
            info.reason == "GATEWAY_LIMIT"
                && info.domain == "beegate"
                && info.metadata.get("limit").is_some_and(|limit| limit == "limits.request_bytes")
        })
        && details.retry_info().is_some_and(|retry| retry.retry_delay.is_some())
}

/// Starts calls that await their instance's result. Returns the admitted calls and the number of
/// rejected ones.
async fn flood(process: &Process) -> (Vec<tokio::task::JoinHandle<Result<(), Status>>>, usize) {
    let mut calls = Vec::new();
    for _ in 0..CONNECTIONS {
        let client = process.client().await;
        for _ in 0..CALLS / CONNECTIONS {
            let mut client = client.clone();
            let call = async move {
                client.create_process_instance_with_result(with_result()).await.map(drop)
            };
            calls.push(tokio::spawn(call));
        }
    }
    // Once nothing has changed for a while, every call is either rejected or waiting.
    let mut refused = 0;
    let mut changed = Instant::now();
    let quiet = |refused| if CALLS - refused > 32 { TEST_TIMEOUT } else { Duration::from_secs(3) };
    while changed.elapsed() < quiet(refused) {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let now = calls.iter().filter(|call| call.is_finished()).count();
        if now != refused {
            (refused, changed) = (now, Instant::now());
        }
    }
    let (ended, held): (Vec<_>, Vec<_>) = calls.into_iter().partition(|call| call.is_finished());
    for call in ended {
        let status = call.await.expect("not cancelled").expect_err("nobody completes jobs");
        assert!(is_over_the_limit(&status), "{status:?}");
    }
    (held, refused)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_hundred_large_creations_stay_within_the_budget() {
    let settings = ["limits.request_bytes=64MB", "threads.grpc=2", "threads.data=2"];
    let process = Process::start(&settings).await;
    process.deploy("large").await;
    process.deploy("small").await;
    let mut worker = process.client().await;
    for key in take(&mut worker, "large", 100).await {
        complete(&mut worker, key).await.expect("completes");
    }
    let small = take(&mut worker, "small", 100).await;
    assert!(small.len() >= 3, "{small:?}");
    let before = process.resident();

    for round in 0..2 {
        let (held, refused) = flood(&process).await;
        let peak = process.peak();
        let now = process.resident();
        println!(
            "round {round}: held={} refused={refused} before={} peak={} now={} MiB",
            held.len(),
            before / MIB,
            peak / MIB,
            now / MIB
        );
        // Calls that await a result get half of the budget, for requests and for commands.
        assert!((16..=32).contains(&held.len()), "{} are held", held.len());
        assert_eq!(held.len() + refused, CALLS);
        assert!(peak < before + BUDGET + ALLOWANCE, "{peak} after {before}");

        // Large REST requests are rejected too, with a `Retry-After` header.
        let body = format!(
            r#"{{"processDefinitionId":"large","awaitCompletion":true,"variables":{}}}"#,
            document(4 * MIB - 200)
        );
        let post = web::client()
            .post(format!("{}/v2/process-instances", process.rest))
            .header("content-type", "application/json")
            .body(body);
        let response = post.send().await.expect("a response");
        assert_eq!(response.status(), 503);
        assert!(response.headers().contains_key("retry-after"), "{response:?}");
        assert!(response.text().await.expect("a string").contains("limits.request_bytes"));

        // Workers get through, and their completions finish the calls that hold the memory.
        if let Some(key) = small.get(round) {
            complete(&mut worker, *key).await.expect("completes");
        }
        let jobs = take(&mut worker, "large", 200).await;
        assert_eq!(jobs.len(), held.len());
        for key in jobs {
            complete(&mut worker, key).await.expect("completes");
        }
        for call in held {
            let ended = tokio::time::timeout(TEST_TIMEOUT, call).await.expect("in time");
            ended.expect("not cancelled").expect("the instance ended");
        }
    }
    assert_eq!(process.request_bytes_metric("beegate_limit_used").await, 0);
    assert!(process.request_bytes_metric("beegate_limit_refused_total").await >= 2 * 160);
    // An idle gateway returns free memory to the operating system.
    let begin = Instant::now();
    while process.resident() > before + RETAINED_MAX {
        assert!(begin.elapsed() < TEST_TIMEOUT, "{} are left", process.resident());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    println!("released after {:?}: {} MiB", begin.elapsed(), process.resident() / MIB);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rest_bodies_are_charged_when_announced_or_received() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let process = Process::start(&["limits.request_bytes=8MB", "rest.max_body_size=4MB"]).await;
    let address = process.rest.trim_start_matches("http://").to_owned();
    let head = |length: &str| {
        format!(
            "POST /v2/process-instances HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
             {length}\r\n\r\n"
        )
    };
    // Two clients use most of the budget, then send nothing. Beyond half of it, only what has
    // arrived counts.
    let mut silent = Vec::new();
    let mut retry = Retry::default();
    for (sent, used) in [(0, 3_600_000), (3_599_999, 7_199_999)] {
        let mut stream = tokio::net::TcpStream::connect(&address).await.expect("connects");
        stream.write_all(head("Content-Length: 3600000").as_bytes()).await.expect("sends");
        stream.write_all(&vec![b' '; sent]).await.expect("sends");
        silent.push(stream);
        while process.request_bytes_metric("beegate_limit_used").await < used {
            retry.pause("the bytes are not reserved").await;
        }
    }
    assert!(process.get(&process.admin, "/sessions").await.contains("3600000"));
    let refused = async |request: Vec<u8>| {
        let mut stream = tokio::net::TcpStream::connect(&address).await.expect("connects");
        stream.write_all(&request).await.expect("sends");
        let mut response = vec![0; 4096];
        let read = tokio::time::timeout(TEST_TIMEOUT, stream.read(&mut response)).await;
        let length = read.expect("in time").expect("a response");
        String::from_utf8_lossy(&response[..length]).into_owned()
    };
    let response = refused(head("Content-Length: 1000000").into_bytes()).await;
    assert!(response.starts_with("HTTP/1.1 503 "), "{response}");
    assert!(response.to_ascii_lowercase().contains("retry-after: "), "{response}");
    // A body without an announced length is rejected too.
    let mut chunked = head("Transfer-Encoding: chunked").into_bytes();
    let chunk = vec![b' '; 100_000];
    for _ in 0..5 {
        chunked.extend_from_slice(b"186a0\r\n");
        chunked.extend_from_slice(&chunk);
        chunked.extend_from_slice(b"\r\n");
    }
    let response = refused(chunked).await;
    assert!(response.starts_with("HTTP/1.1 503 "), "{response}");
    // A worker's call is admitted: the broker responds that the job does not exist.
    let completion = |key: u64| {
        let path = format!("{}/v2/jobs/{key}/completion", process.rest);
        web::client().post(path).json(&serde_json::json!({"variables": {"a": 1}})).send()
    };
    assert_eq!(completion(1 << 51).await.expect("a response").status(), 404);
    // The reservation is released when the client disconnects.
    drop(silent);
    let body = format!(r#"{{"processDefinitionId":"none","variables":{}}}"#, document(MIB));
    let begin = Instant::now();
    loop {
        let post = web::client()
            .post(format!("{}/v2/process-instances", process.rest))
            .header("content-type", "application/json")
            .body(body.clone());
        let status = post.send().await.expect("a response").status();
        if status == 404 {
            break;
        }
        assert_eq!(status, 503);
        assert!(begin.elapsed() < TEST_TIMEOUT, "the reservation was not released");
    }
}

/// Its share must apply before anybody else needs room, because a stalled client gives nothing back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_connection_gets_most_of_the_budget_but_leaves_room_for_others() {
    let process = Process::start(&["limits.request_bytes=8MB"]).await;
    let socket = tokio::net::TcpStream::connect(address(&process.grpc)).await.expect("connects");
    let (mut stalled, connection) = h2::client::handshake(socket).await.expect("speaks HTTP/2");
    tokio::spawn(connection);
    let path = format!("{}/gateway_protocol.Gateway/CreateProcessInstance", process.grpc);
    // Each message lacks its last byte.
    let message = [&[0], &100_000_u32.to_be_bytes()[..], &vec![0; 99_999]].concat();
    let mut calls = Vec::from_iter((0..100).map(|_| {
        let head = http::Request::post(&path).header("content-type", "application/grpc");
        let head = head.body(()).expect("a request");
        let (response, mut body) = stalled.send_request(head, false).expect("sends");
        body.send_data(message.clone().into(), false).expect("sends");
        (response, body)
    }));
    // 64 fit into its share. Their frames interleave, so any 36 of the calls may be refused.
    let mut responses: FuturesUnordered<_> = calls.iter_mut().map(|call| &mut call.0).collect();
    for _ in 0..36 {
        let refusal = soon(responses.next()).await.expect("a call").expect("a response");
        let refusal = Status::from_header_map(refusal.headers()).expect("a status");
        assert!(is_over_the_limit(&refusal), "{refusal:?}");
    }
    let used = process.request_bytes_metric("beegate_limit_used").await;
    assert!(used > 6_000_000, "{used}");

    let large = creation("none", document(800_000));
    let rejection = process.client().await.create_process_instance(large).await;
    assert_eq!(rejection.expect_err("no such process").code(), Code::NotFound);
}
