//! Polls for jobs over REST, end to end against the embedded broker.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use beegate::config::Config;
use beegate_api::grpc::proto as pb;
use beegate_model::{Key, PartitionId};
use beegate_wire::record::{JobRecord, Record as _};
use futures::future::join3;
use harness::broker::{FakeBroker, view};
use harness::{TEST_TIMEOUT, eventually, soon};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use crate::fixture::{self, Fixture, task_process};
use crate::http::{Request, key_of, post};

/// A gateway whose broker has the process `waits`, with jobs of the type `work`, on three partitions.
pub async fn with_process(change: impl FnOnce(&mut Config)) -> Fixture {
    let fixture = Fixture::start(|config| {
        // No probe may rescue a poll that misses its notification before the test times out.
        config.long_polling.probe_timeout = Duration::from_secs(600);
        change(config);
    })
    .await;
    fixture.deploy(&task_process("waits", "work")).await.expect("deploys");
    fixture
}

/// Waits until the only poll has got no jobs from any of the three partitions.
pub async fn poll_waits(fixture: &Fixture) {
    eventually("the poll waits", || {
        let jobs = fixture.observed("job-activation");
        jobs["requests"] == 3 && jobs["requests_in_flight"] == 0
    })
    .await;
}

/// A poll; the jobs are locked for longer than any test runs.
fn activation(max: usize, request_timeout: i64) -> Request {
    let body = json!({
        "type": "work", "worker": "w", "timeout": 3_600_000, "maxJobsToActivate": max,
        "requestTimeout": request_timeout,
    });
    Request::new("POST", "/v2/jobs/activation").json(&body.to_string())
}

fn partition(job: &Value) -> i64 {
    key_of(&job["jobKey"]) >> 51
}

/// Starts instances, round robin over the partitions. Each creates a job.
async fn create(fixture: &Fixture, count: usize, variables: &Value) {
    let body = json!({ "processDefinitionId": "waits", "variables": variables }).to_string();
    for _ in 0..count {
        let response = post(fixture.rest, "/v2/process-instances", &body).await;
        assert_eq!(response.status, 200, "{response:?}");
    }
}

async fn poll(fixture: &Fixture, max: usize, request_timeout: i64) -> Vec<Value> {
    let response = activation(max, request_timeout).send(fixture.rest).await;
    assert_eq!(response.status, 200, "{response:?}");
    serde_json::from_value(response.json()["jobs"].take()).expect("jobs")
}

/// Polls until `count` jobs have arrived.
async fn collect(fixture: &Fixture, count: usize) -> Vec<Value> {
    let begin = Instant::now();
    let mut jobs = Vec::new();
    while jobs.len() < count {
        assert!(begin.elapsed() < TEST_TIMEOUT, "{} of {count} jobs arrived", jobs.len());
        jobs.extend(poll(fixture, count - jobs.len(), 200).await);
    }
    jobs
}

#[tokio::test]
async fn other_commands_do_not_disturb_the_round_robin_of_creations() {
    let fixture = with_process(|_| ()).await;
    for _ in 0..6 {
        for _ in 0..2 {
            let response =
                post(fixture.rest, "/v2/signals/broadcast", r#"{"signalName":"s"}"#).await;
            assert_eq!(response.status, 200, "{response:?}");
        }
        create(&fixture, 1, &json!({})).await;
    }
    let mut partitions: Vec<i64> = collect(&fixture, 6).await.iter().map(partition).collect();
    partitions.sort_unstable();
    assert_eq!(partitions, [1, 1, 2, 2, 3, 3]);
}

#[tokio::test]
async fn a_poll_brings_the_jobs_of_all_partitions() {
    let fixture = with_process(|_| ()).await;
    assert_eq!(poll(&fixture, 5, -1).await, Vec::<Value>::new());

    create(&fixture, 1, &json!({ "a": 1 })).await;
    let one = poll(&fixture, 5, -1).await;
    assert_eq!(one.len(), 1);
    assert_eq!((&one[0]["variables"], &one[0]["retries"]), (&json!({ "a": 1 }), &json!(3)));

    // More than are requested, on every partition.
    create(&fixture, 9, &json!({})).await;
    let some = poll(&fixture, 5, -1).await;
    assert_eq!(some.len(), 5);
    // Fewer than are requested.
    let rest = poll(&fixture, 50, -1).await;
    assert_eq!(rest.len(), 4);
    let all: Vec<&Value> = some.iter().chain(&rest).collect();
    let partitions: BTreeSet<i64> = all.iter().map(|job| partition(job)).collect();
    assert_eq!(partitions, BTreeSet::from([1, 2, 3]));
    let keys: BTreeSet<i64> = all.iter().map(|job| key_of(&job["jobKey"])).collect();
    assert_eq!(keys.len(), 9);
    assert_eq!(poll(&fixture, 50, -1).await, Vec::<Value>::new());
    assert_eq!(fixture.observed("job-activation")["jobs_returned"], 0);
}

#[tokio::test]
async fn a_job_that_is_created_later_wakes_the_poll() {
    let fixture = with_process(|_| ()).await;
    let created_later = async {
        poll_waits(&fixture).await;
        create(&fixture, 1, &json!({})).await;
    };
    assert_eq!(tokio::join!(poll(&fixture, 5, 60_000), created_later).0.len(), 1);
}

#[tokio::test]
async fn jobs_of_a_disconnected_client_are_available_again() {
    const JOBS: usize = 12;
    let one_response = |config: &mut Config| config.grpc.max_message_size = 32 << 20;
    let fixture = with_process(one_response).await;
    // More than the buffers between server and client hold, so the response gets stuck.
    create(&fixture, JOBS, &json!({ "text": "x".repeat(1 << 20) })).await;
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_recv_buffer_size(4096).expect("a small buffer");
    let mut client = socket.connect(fixture.rest).await.expect("connects");
    client.write_all(&activation(JOBS, 60_000).bytes()).await.expect("writes");
    client.readable().await.expect("the response begins");
    let delivered = &fixture.observed("job-activation")["jobs_delivered"];
    assert_eq!(delivered, 0, "the response fitted into buffers");
    drop(client);
    let again = collect(&fixture, JOBS).await;
    assert!(again.iter().all(|job| job["retries"] == 3), "retries are unchanged");
    assert_eq!(fixture.observed("job-activation")["jobs_returned"], JOBS);

    // A client that disconnects while it waits takes no job with it.
    let mut client = tokio::net::TcpStream::connect(fixture.rest).await.expect("connects");
    client.write_all(&activation(1, 60_000).bytes()).await.expect("writes");
    eventually("it waits", || fixture.observed("job-activation")["open"] == 1).await;
    drop(client);
    create(&fixture, 1, &json!({})).await;
    let job = collect(&fixture, 1).await.remove(0);
    assert_eq!(job["retries"], 3);
}

#[tokio::test]
async fn a_half_closed_client_still_receives_jobs() {
    let fixture = with_process(|_| ()).await;
    let mut client = tokio::net::TcpStream::connect(fixture.rest).await.expect("connects");
    client.write_all(&activation(1, 60_000).bytes()).await.expect("writes");
    client.shutdown().await.expect("half-closes");
    let mut probe = [0; 25];
    let mut response = String::new();
    client.read_exact(&mut probe).await.expect("the gateway probes the client");
    assert_eq!(&probe, b"HTTP/1.1 100 Continue\r\n\r\n");
    create(&fixture, 1, &json!({})).await;
    let read = client.read_to_string(&mut response);
    tokio::time::timeout(TEST_TIMEOUT, read).await.expect("in time").expect("reads");
    assert!(response.starts_with("HTTP/1.1 200") && response.contains("jobKey"), "{response}");
    eventually("it is delivered", || fixture.observed("job-activation")["jobs_delivered"] != 0)
        .await;

    // A client that disconnects afterwards takes no job with it.
    let mut client = tokio::net::TcpStream::connect(fixture.rest).await.expect("connects");
    client.write_all(&activation(1, 60_000).bytes()).await.expect("writes");
    client.shutdown().await.expect("half-closes");
    client.readable().await.expect("the gateway probes the client");
    drop(client);
    create(&fixture, 1, &json!({})).await;
    assert_eq!(collect(&fixture, 1).await.remove(0)["retries"], 3);

    // A client of HTTP/1.0 cannot be probed, so its poll ends.
    let poll = String::from_utf8(activation(1, 600_000).bytes()).expect("text");
    let mut client = tokio::net::TcpStream::connect(fixture.rest).await.expect("connects");
    client.write_all(poll.replace("HTTP/1.1", "HTTP/1.0").as_bytes()).await.expect("writes");
    client.shutdown().await.expect("half-closes");
    harness::soon(client.read_to_string(&mut response)).await.expect("reads");
    assert!(response.ends_with(r#"{"jobs":[]}"#), "{response}");
}

#[tokio::test]
async fn pollers_of_both_frontends_share_the_jobs() {
    const JOBS: usize = 60;
    let fixture = with_process(|_| ()).await;
    let keys = RefCell::new(Vec::new());
    let over_rest = async || {
        while keys.borrow().len() < JOBS {
            let jobs = poll(&fixture, 4, 300).await;
            keys.borrow_mut().extend(jobs.iter().map(|job| key_of(&job["jobKey"])));
        }
    };
    let over_grpc = async {
        let mut client = fixture.client().await;
        let request =
            pb::ActivateJobsRequest { timeout: 3_600_000, ..fixture::poll("work", 4, 300) };
        while keys.borrow().len() < JOBS {
            let mut responses = client.activate_jobs(request.clone()).await.unwrap().into_inner();
            while let Some(response) = responses.message().await.unwrap() {
                keys.borrow_mut().extend(response.jobs.iter().map(|job| job.key));
            }
        }
    };
    let mut pollers = std::pin::pin!(join3(over_rest(), over_rest(), over_grpc));
    let variables = json!({});
    tokio::select! {
        _ = &mut pollers => {}
        () = create(&fixture, JOBS, &variables) => { soon(pollers).await; }
    }
    let keys = keys.take();
    assert_eq!(keys.len(), JOBS);
    assert_eq!(keys.iter().collect::<BTreeSet<_>>().len(), JOBS, "no job is delivered twice");
}

#[tokio::test]
async fn a_poll_waits_for_a_partition_that_takes_most_of_the_job_timeout() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let slow = Duration::from_secs(4);
    let mut held = broker.hold();
    let leaders = view(1, &[Some(&broker.address); 2]);
    let fixture = Fixture::detached(crate::setup::config(), leaders);
    let partitions = async {
        for delay in [Duration::ZERO, slow] {
            let arrived = soon(held.recv()).await.expect("an activation");
            let mut batch = arrived.activation().expect("an activation");
            batch.job_keys.push(Key::new(PartitionId(arrived.partition), 7).0);
            batch.jobs.push(JobRecord { retries: 3, ..Default::default() });
            tokio::time::sleep(delay).await;
            arrived.respond(batch.to_bytes());
        }
    };
    let body = r#"{"type": "t", "timeout": 5000, "maxJobsToActivate": 2, "requestTimeout": 60000}"#;
    let (response, ()) = tokio::join!(post(fixture.rest, "/v2/jobs/activation", body), partitions);
    assert_eq!(response.json()["jobs"].as_array().map(Vec::len), Some(2), "{response:?}");
}
