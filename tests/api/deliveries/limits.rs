//! Jobs that are too many or too large for one response.

use std::collections::BTreeSet;

use beegate_api::grpc::proto as pb;
use harness::eventually;
use serde_json::{Value, json};

use super::streams::{open, registered};
use crate::fixture::{Fixture, poll, take, task_process};
use crate::http::{Request, key_of};

const MEBIBYTE: usize = 1 << 20;

pub(super) async fn create(fixture: &Fixture, id: &str, size: usize) {
    let variables = json!({ "text": "x".repeat(size) });
    let body = json!({ "processDefinitionId": id, "variables": variables }).to_string();
    let response = fixture.post("/v2/process-instances", body.as_bytes()).await;
    assert_eq!(response.status, 200, "{response:?}");
}

async fn rest_poll(fixture: &Fixture, max: usize) -> Vec<Value> {
    let body = json!({ "type": "t", "timeout": 3_600_000, "maxJobsToActivate": max,
        "requestTimeout": -1 });
    let request = Request::new("POST", "/v2/jobs/activation").json(&body.to_string());
    let response = request.send(fixture.rest).await;
    assert_eq!(response.status, 200, "{response:?}");
    response.json()["jobs"].as_array().expect("jobs").clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rest_response_takes_no_more_jobs_once_it_is_large() {
    const JOBS: usize = 30;
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    for _ in 0..JOBS {
        create(&fixture, "p", MEBIBYTE - 1000).await;
    }
    let mut keys = BTreeSet::new();
    let mut responses = 0;
    while keys.len() < JOBS {
        let jobs = rest_poll(&fixture, JOBS).await;
        // The limit of 4 MiB, plus the rest of the batch that reaches it.
        assert!(jobs.len() <= 8, "{} jobs in one response", jobs.len());
        keys.extend(jobs.iter().map(|job| key_of(&job["jobKey"])));
        responses += 1;
        assert!(responses < 200, "{} of {JOBS} jobs came", keys.len());
    }
    assert!(responses >= JOBS / 8);
    fixture.wait_until_idle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_that_fits_no_message_fails_with_the_reason_and_does_not_loop() {
    let fixture = Fixture::start(|config| config.grpc.max_message_size = 64 * 1024).await;
    let model = task_process("p", "t").replace(r#"retries="3""#, r#"retries="1""#);
    fixture.deploy(&model).await.expect("deploys");
    create(&fixture, "p", 100_000).await;
    let mut client = fixture.client().await;
    // A waiting poll would otherwise activate the job in a loop.
    let waits = client.activate_jobs(poll("t", 5, 1_500)).await.expect("polls");
    assert!(waits.into_inner().message().await.expect("an empty OK").is_none());
    eventually("an incident", || fixture.count("incidents") == 1).await;
    let jobs = fixture.observed("job-activation");
    assert_eq!(jobs["jobs_returned"], 1, "{jobs}");

    // Small jobs next to a large one are still delivered.
    create(&fixture, "p", 10).await;
    create(&fixture, "p", 100_000).await;
    create(&fixture, "p", 10).await;
    let mut small = Vec::new();
    take_until(&mut small, &mut client, 2).await;
    assert!(small.iter().all(|job| job.variables.len() < 100));
    eventually("another incident", || fixture.count("incidents") == 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pushed_job_that_fits_no_message_fails_too() {
    let fixture = Fixture::start(|config| config.grpc.max_message_size = 64 * 1024).await;
    let model = task_process("p", "t").replace(r#"retries="3""#, r#"retries="1""#);
    fixture.deploy(&model).await.expect("deploys");
    let stream = fixture.client().await.stream_activated_jobs(open("t")).await.expect("opens");
    registered(&fixture, 1).await;
    create(&fixture, "p", 100_000).await;
    eventually("an incident", || fixture.count("incidents") == 1).await;
    create(&fixture, "p", 10).await;
    let next = harness::soon(stream.into_inner().message()).await.expect("the stream is intact");
    assert_eq!(next.expect("the small job").r#type, "t");
}

/// Polls until it has this many jobs.
pub(super) async fn take_until(
    jobs: &mut Vec<pb::ActivatedJob>,
    client: &mut pb::gateway_client::GatewayClient<tonic::transport::Channel>,
    count: usize,
) {
    let begin = std::time::Instant::now();
    while jobs.len() < count {
        assert!(begin.elapsed() < harness::TEST_TIMEOUT, "{} of {count} jobs came", jobs.len());
        jobs.extend(take(client, "t", 5).await);
    }
}
