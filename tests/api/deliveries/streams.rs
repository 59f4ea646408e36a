//! Job streams under HTTP/2 flow control, and their end when the gateway stops.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::raw::{DATA, END_HEADERS, END_STREAM, HEADERS, Raw, frame, headers};
use harness::{TEST_TIMEOUT, eventually};
use serde_json::json;
use tonic::transport::Channel;

use crate::fixture::{Fixture, complete, creation, poll, task_process};

/// The smallest window that HTTP/2 clients commonly have.
pub(super) const WINDOW: usize = 65_535;
/// Bytes of variables of a job.
pub(super) const SIZE: usize = 10_000;

pub(super) fn open(job_type: &str) -> pb::StreamActivatedJobsRequest {
    pb::StreamActivatedJobsRequest {
        r#type: job_type.into(),
        worker: "w".into(),
        timeout: 3_600_000,
        ..Default::default()
    }
}

/// A client on its own connection, with a window of [`WINDOW`] bytes.
pub async fn narrow(fixture: &Fixture) -> GatewayClient<Channel> {
    let endpoint = Channel::from_shared(format!("http://{}", fixture.grpc)).expect("an address");
    let window = u32::try_from(WINDOW).expect("small");
    let endpoint = endpoint.initial_stream_window_size(window);
    GatewayClient::new(endpoint.connect().await.expect("connects"))
}

fn streams(fixture: &Fixture) -> serde_json::Value {
    fixture.observed("job-streams")
}

pub async fn registered(fixture: &Fixture, clients: usize) {
    eventually("the broker knows the stream", || {
        let streams = streams(fixture);
        let mut listed = streams["registrations"].as_array().into_iter().flatten();
        streams["clients"] == clients && listed.all(|one| one["brokers"] == 1)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_does_not_read_holds_no_more_than_its_windows() {
    const JOBS: u64 = 60;
    let window = u64::try_from(WINDOW / SIZE).expect("small");
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    // Both are clients of one logical stream.
    let mut blocked = narrow(&fixture).await;
    let unread = blocked.stream_activated_jobs(open("t")).await.expect("opens");
    registered(&fixture, 1).await;
    let mut client = fixture.client().await;
    let variables = json!({ "text": "x".repeat(SIZE) }).to_string();
    let mut create = async |count| {
        for _ in 0..count {
            client.create_process_instance(creation("p", &variables)).await.expect("creates");
        }
    };
    // Alone, it gets more than fits into its window.
    create(window + 2).await;
    eventually("they are pushed", || streams(&fixture)["accepted"] == window + 2).await;
    let mut reader = narrow(&fixture).await;
    let mut reads = reader.stream_activated_jobs(open("t")).await.expect("opens").into_inner();
    registered(&fixture, 2).await;
    assert_eq!(streams(&fixture)["streams"], 1);

    let read = Arc::new(AtomicU64::new(0));
    let count = Arc::clone(&read);
    let reading = tokio::spawn(async move {
        while let Some(job) = reads.message().await.expect("open") {
            complete(&mut reader, job.key).await.expect("completes");
            count.fetch_add(1, SeqCst);
        }
    });
    create(JOBS - window - 2).await;
    // The client's window, the job that does not fit into it, and those queued in the gateway. All
    // others reach the reader.
    let max = window + 1 + fixture.config.limits.pushed_bytes as u64 / SIZE as u64 + 1;
    eventually("the reader has all others", || {
        let held = fixture.count("jobs_activated");
        held + read.load(SeqCst) == JOBS && (window + 1..=max).contains(&held)
    })
    .await;

    // When it disconnects, the jobs beyond its window are returned or go to the reader.
    drop((unread, blocked));
    eventually("what waited in the gateway is back", || fixture.count("jobs_activated") == window)
        .await;
    assert_eq!(fixture.count("incidents") + fixture.count("jobs_failed"), 0);
    // The jobs within its window stay locked, because they had reached it.
    reading.abort();
    drop(client);
    fixture.wait_until_idle().await;
}

/// Creates many instances at once while each worker receives jobs on its own stream. Every third
/// worker is slow.
async fn burst(workers: usize) {
    const JOBS: usize = 1_000;
    const AT_ONCE: usize = 100;
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    let (arrived, mut jobs) = tokio::sync::mpsc::unbounded_channel();
    for worker in 0..workers {
        let mut client = fixture.client().await;
        let arrived = arrived.clone();
        let mut stream = client.stream_activated_jobs(open("t")).await.expect("opens").into_inner();
        let pause = Duration::from_millis(if worker % 3 == 2 { 30 } else { 0 });
        tokio::spawn(async move {
            while let Ok(Some(job)) = stream.message().await {
                tokio::time::sleep(pause).await;
                arrived.send(job.key).ok();
            }
        });
    }
    registered(&fixture, workers).await;
    let creators = (0..AT_ONCE).map(|_| {
        let creating = fixture.client();
        async move {
            let mut client = creating.await;
            for _ in 0..JOBS / AT_ONCE {
                client.create_process_instance(creation("p", "{}")).await.expect("creates");
            }
        }
    });
    futures::future::join_all(creators).await;
    let mut keys = std::collections::BTreeSet::new();
    for _ in 0..JOBS {
        let key = tokio::time::timeout(TEST_TIMEOUT, jobs.recv()).await;
        let key = key.unwrap_or_else(|_| panic!("{} of {JOBS}: {}", keys.len(), streams(&fixture)));
        assert!(keys.insert(key.expect("workers run")), "a job came twice");
    }
    assert!(jobs.try_recv().is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_job_of_a_burst_arrives_once() {
    for workers in [1, 3, 30] {
        burst(workers).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_streams_and_polls_end_cleanly_when_the_gateway_stops() {
    const STREAMS: usize = 40;
    // Connections that are still open after this time are cut off, even if only the machine is slow.
    let fixture = Fixture::start(|config| config.drain.timeout = 2 * TEST_TIMEOUT).await;
    let client = fixture.client().await;
    let mut ends = Vec::new();
    for _ in 0..STREAMS {
        let mut client = client.clone();
        ends.push(tokio::spawn(async move {
            let mut stream = client.stream_activated_jobs(open("t")).await?.into_inner();
            stream.message().await.map(|job| job.is_none())
        }));
        let mut client = fixture.client().await;
        ends.push(tokio::spawn(async move {
            let mut response = client.activate_jobs(poll("t", 1, 600_000)).await?.into_inner();
            response.message().await.map(|message| message.is_none())
        }));
    }
    registered(&fixture, STREAMS).await;
    eventually("all polls wait", || fixture.observed("job-activation")["open"] == STREAMS).await;
    drop(client);
    let stopped = tokio::spawn(fixture.drain());
    for end in ends {
        let end = tokio::time::timeout(TEST_TIMEOUT, end).await.expect("ends").expect("no panic");
        assert_eq!(end.map_err(|status| status.to_string()), Ok(true), "an empty OK");
    }
    tokio::time::timeout(TEST_TIMEOUT, stopped).await.expect("stops").expect("no panic");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "only there can TCP watch the host instead")]
async fn only_the_stream_of_a_node_worker_outlasts_a_missed_ping() {
    let fixture = Fixture::start(|_| ()).await;
    let request = prost::Message::encode_to_vec(&open("t"));
    let message = [&[0, 0, 0, 0, request.len() as u8], &request[..]].concat();
    let mut clients = Vec::new();
    for agent in [b"grpc-node", b"grpc-java"] {
        let head = [&headers("StreamActivatedJobs")[..], b"\0\x0auser-agent\x09", agent].concat();
        let mut client = Raw::greeted(&fixture.grpc.to_string()).await;
        assert!(client.send(&frame(HEADERS, END_HEADERS, 1, &head)).await);
        assert!(client.send(&frame(DATA, END_STREAM, 1, &message)).await);
        clients.push(client);
        registered(&fixture, clients.len()).await;
    }
    clients[1].ended().await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    registered(&fixture, 1).await;
    fixture.client().await.create_process_instance(creation("p", "{}")).await.expect("creates");
    let mut received = Vec::new();
    while !harness::raw::frames(&received).contains(&(DATA, 1)) {
        let bytes = clients[0].read_some().await;
        assert!(!bytes.is_empty(), "the stream ended without the job");
        received.extend(bytes);
    }
}
