//! Clients that disconnect or stop reading while a job is on its way.
//!
//! A job whose last byte was sent stays locked, because a proxy may have passed it on. One that was
//! cut off returns to the broker, unless its lock is about to end.

use std::net::SocketAddr;

use beegate_api::grpc::proto as pb;
use harness::raw::frame;
use harness::{Retry, TEST_TIMEOUT, eventually, soon};
use prost::Message as _;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::Streaming;

use super::streams::{SIZE, WINDOW, narrow, open, registered};
use crate::fixture::{Fixture, creation, poll, take, task_process};
use crate::http::{Request, key_of};

/// A connection that polls for a job: preface, SETTINGS, HEADERS, DATA.
fn grpc_poll() -> Vec<u8> {
    let mut headers = Vec::new();
    for (name, value) in [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/gateway_protocol.Gateway/ActivateJobs"),
        (":authority", "beegate"),
        ("content-type", "application/grpc"),
        ("te", "trailers"),
    ] {
        // Literals, neither indexed nor Huffman coded (RFC 7541 §6.2.2).
        headers.push(0);
        for text in [name, value] {
            headers.push(u8::try_from(text.len()).expect("short"));
            headers.extend(text.as_bytes());
        }
    }
    let message = pb::ActivateJobsRequest { timeout: 3_600_000, ..poll("t", 1, 10_000) };
    let message = message.encode_to_vec();
    let mut data = vec![0];
    data.extend(u32::try_from(message.len()).expect("small").to_be_bytes());
    data.extend(message);
    let mut out = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    out.extend(frame(4, 0, 0, &[]));
    out.extend(frame(1, 4, 1, &headers));
    out.extend(frame(0, 1, 1, &data));
    out
}

/// The job in these bytes if its message is complete, and whether the call has ended.
fn grpc_job(mut bytes: &[u8]) -> (Option<i64>, bool) {
    let mut data = Vec::new();
    let mut ended = false;
    while let Some((head, rest)) = bytes.split_at_checked(9) {
        let length = usize::from(head[0]) << 16 | usize::from(head[1]) << 8 | usize::from(head[2]);
        let Some((payload, rest)) = rest.split_at_checked(length) else { break };
        if head[3] == 0 {
            data.extend(payload);
        }
        ended |= head[3] == 1 && head[4] & 1 != 0;
        bytes = rest;
    }
    let message = data.split_at_checked(5).and_then(|(prefix, rest)| {
        let length = u32::from_be_bytes(prefix[1..].try_into().expect("four"));
        rest.get(..usize::try_from(length).expect("small"))
    });
    let message = message.map(|m| pb::ActivateJobsResponse::decode(m).expect("a message"));
    (message.map(|message| message.jobs[0].key), ended)
}

fn rest_poll() -> Vec<u8> {
    let body = json!({ "type": "t", "worker": "w", "timeout": 3_600_000, "maxJobsToActivate": 1 });
    let mut request = Request::new("POST", "/v2/jobs/activation").json(&body.to_string()).bytes();
    let text = String::from_utf8(std::mem::take(&mut request)).expect("text");
    text.replace("Connection: close\r\n", "").into_bytes()
}

/// The job in this response if it is complete, and whether it is.
fn rest_job(bytes: &[u8]) -> (Option<i64>, bool) {
    let text = String::from_utf8_lossy(bytes);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return (None, false) };
    let length = head.to_lowercase();
    let length = length.split("content-length: ").nth(1).expect("a length");
    let length: usize = length.lines().next().expect("a line").parse().expect("a number");
    let body = body.get(..length);
    let body = body.map(|b| serde_json::from_str::<serde_json::Value>(b).expect("JSON"));
    let key = body.map(|body| key_of(&body["jobs"][0]["jobKey"]));
    (key, key.is_some())
}

/// Finds the job in a response, and reports whether the response is complete.
type FindJob = fn(&[u8]) -> (Option<i64>, bool);

/// Reads the complete response, and then resets the connection, as proxies do. Returns the job.
async fn read_and_reset(to: SocketAddr, request: &[u8], job: FindJob) -> i64 {
    let mut stream = TcpStream::connect(to).await.expect("connects");
    stream.write_all(request).await.expect("sends");
    let mut read = Vec::new();
    while !job(&read).1 {
        let more = stream.read_buf(&mut read);
        let more = tokio::time::timeout(TEST_TIMEOUT, more).await.expect("in time").expect("reads");
        assert!(more > 0, "ended early");
    }
    stream.set_zero_linger().expect("a socket option");
    job(&read).0.expect("a job")
}

async fn create(fixture: &Fixture, count: usize, size: usize) {
    let mut client = fixture.client().await;
    let variables = json!({ "text": "x".repeat(size) }).to_string();
    for _ in 0..count {
        client.create_process_instance(creation("p", &variables)).await.expect("creates");
    }
}

async fn start() -> Fixture {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    fixture
}

fn returned(fixture: &Fixture) -> u64 {
    fixture.observed("job-activation")["jobs_returned"].as_u64().expect("a count")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_stays_locked_when_its_connection_is_reset_after_the_last_byte() {
    let fixture = start().await;
    for (address, request, job) in
        [(fixture.grpc, grpc_poll(), grpc_job as FindJob), (fixture.rest, rest_poll(), rest_job)]
    {
        create(&fixture, 1, 200).await;
        read_and_reset(address, &request, job).await;
        eventually("the connection is closed", || fixture.sessions() == 0).await;
    }
    eventually("both are locked", || fixture.count("jobs_activated") == 2).await;
    assert_eq!(returned(&fixture), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_whose_message_is_cut_off_is_returned_with_its_retries() {
    let fixture = start().await;
    create(&fixture, 1, 2 * WINDOW).await;
    // This client never opens its flow-control window.
    let mut stream = TcpStream::connect(fixture.grpc).await.expect("connects");
    stream.write_all(&grpc_poll()).await.expect("sends");
    stream.read_exact(&mut vec![0; WINDOW]).await.expect("the start of the message");
    drop(stream);
    // The job's lock outlasts this poll, so it gets only a job that was returned.
    let response = fixture.client().await.activate_jobs(poll("t", 1, 600_000)).await;
    let message = soon(response.expect("polls").into_inner().message()).await;
    assert_eq!(message.expect("polls").expect("the job").jobs[0].retries, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lock_of_an_undelivered_job_is_none_of_its_timeouts() {
    let fixture = start().await;
    let limit = Request::new("PUT", "/job-types/t/limit").json(r#"{"timeouts": 1}"#);
    assert_eq!(limit.send(fixture.open_admin()).await.status, 200);
    // The message is cut off, and the lock is too short for a return.
    let request = pb::StreamActivatedJobsRequest { timeout: 5_000, ..open("t") };
    let stream = narrow(&fixture).await.stream_activated_jobs(request).await.expect("opens");
    registered(&fixture, 1).await;
    create(&fixture, 1, 2 * WINDOW).await;
    eventually("the job is on its way", || fixture.observed("job-streams")["accepted"] == 1).await;
    drop(stream);
    fixture.metric_reaches("beegate_jobs_maybe_lost_total", 1).await;

    let response = fixture.client().await.activate_jobs(poll("t", 1, 600_000)).await;
    let message = soon(response.expect("polls").into_inner().message()).await;
    assert_eq!(message.expect("polls").expect("the job").jobs[0].retries, 3);
}

/// A stream that was not read while its jobs timed out and went to another worker.
async fn overtaken_stream(fixture: &Fixture) -> Streaming<pb::ActivatedJob> {
    const JOBS: usize = 10;
    let request = pb::StreamActivatedJobsRequest {
        timeout: 1_000,
        worker: "only-streams".into(),
        ..open("t")
    };
    let stream = narrow(fixture).await.stream_activated_jobs(request).await.expect("opens");
    registered(fixture, 1).await;
    create(fixture, JOBS, SIZE).await;
    let mut other = fixture.client().await;
    let mut retry = Retry::default();
    let mut held = 0;
    while held < JOBS {
        held += take(&mut other, "t", 100).await.len();
        retry.pause("the other worker has all jobs").await;
    }
    stream.into_inner()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_that_timed_out_in_the_gateway_are_not_returned() {
    let fixture = start().await;
    drop(overtaken_stream(&fixture).await);
    eventually("all connections are closed", || fixture.sessions() == 0).await;
    let left_locked = || fixture.metric("beegate_jobs_maybe_lost_total") > Some(0);
    eventually("those beyond its window are left to their timeout", left_locked).await;
    assert_eq!(returned(&fixture), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_that_timed_out_in_the_gateway_are_not_delivered() {
    let fixture = start().await;
    let mut stream = overtaken_stream(&fixture).await;
    // It marks the end of the old jobs. If it times out too, the stream's poll finds it again.
    create(&fixture, 1, 0).await;
    let mut old = 0;
    while soon(stream.message()).await.expect("open").expect("a job").variables.len() > SIZE {
        old += 1;
    }
    assert!(
        old <= WINDOW / SIZE + 1,
        "{old}: only those in its window, and the one that was begun"
    );
}
