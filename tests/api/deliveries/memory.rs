//! Jobs and their results when the gateway's budgets for bytes are used up.

use std::assert_matches;
use std::time::Duration;

use beegate_api::grpc::proto as pb;
use beegate_error::Limit;
use futures::TryStreamExt as _;
use futures::future::join_all;
use harness::{eventually, soon};
use serde_json::json;
use tonic::Code;
use tonic::codec::CompressionEncoding::Gzip;

use super::limits::{create, take_until};
use super::streams::{narrow, open, registered};
use crate::fixture::{Fixture, creation, empty_process, poll, refused, task_process};

const JOB_BYTES: usize = 600_000;

/// A gateway in which one unread job makes all polls wait.
async fn tight() -> Fixture {
    let fixture = Fixture::start(|config| config.limits.response_bytes = JOB_BYTES).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    fixture
}

fn unread(fixture: &Fixture) -> usize {
    fixture.gateway.budget(Limit::ResponseBytes).used()
}

/// Polls with the default window of HTTP/2, which only the caller opens.
async fn rest_poll(fixture: &Fixture) -> h2::RecvStream {
    let socket = tokio::net::TcpStream::connect(fixture.rest).await.expect("connects");
    let (mut client, connection) = h2::client::handshake(socket).await.expect("speaks HTTP/2");
    tokio::spawn(connection);
    let head = http::Request::post(format!("http://{}/v2/jobs/activation", fixture.rest));
    let head = head.header("content-type", "application/json").body(()).expect("a request");
    let (response, mut body) = client.send_request(head, false).expect("sends");
    let request = json!({ "type": "t", "timeout": 3_600_000, "maxJobsToActivate": 1 });
    body.send_data(request.to_string().into(), true).expect("sends");
    let response = soon(response).await.expect("begins");
    assert_eq!(response.status(), 200);
    response.into_body()
}

async fn another_worker_gets_the_job(fixture: &Fixture) {
    take_until(&mut Vec::new(), &mut fixture.client().await, 1).await;
    eventually("the memory is free", || unread(fixture) == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unread_poll_gives_up_its_memory_and_its_job() {
    let fixture = tight().await;
    create(&fixture, "p", JOB_BYTES).await;
    let request = pb::ActivateJobsRequest { timeout: 3_600_000, ..poll("t", 1, 60_000) };
    let stalled = narrow(&fixture).await.activate_jobs(request).await.expect("begins");
    another_worker_gets_the_job(&fixture).await;
    let status = stalled.into_inner().message().await.expect_err("was cut off");
    assert_matches!(status.code(), Code::Unavailable | Code::Internal, "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn so_does_a_stream_with_a_large_job() {
    let fixture = tight().await;
    let _stalled = narrow(&fixture).await.stream_activated_jobs(open("t")).await.expect("opens");
    registered(&fixture, 1).await;
    create(&fixture, "p", JOB_BYTES).await;
    another_worker_gets_the_job(&fixture).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn so_does_a_poll_over_rest() {
    let fixture = tight().await;
    create(&fixture, "p", JOB_BYTES).await;
    let _stalled = rest_poll(&fixture).await;
    another_worker_gets_the_job(&fixture).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn so_does_a_stream_whose_large_job_is_queued_behind_a_small_one() {
    let fixture = tight().await;
    let _stalled = narrow(&fixture).await.stream_activated_jobs(open("t")).await.expect("opens");
    registered(&fixture, 1).await;
    for bytes in [50_000, 30_000, JOB_BYTES] {
        create(&fixture, "p", bytes).await;
    }
    eventually("the large job is queued", || unread(&fixture) > 0).await;
    another_worker_gets_the_job(&fixture).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_reader_keeps_its_job() {
    let fixture = tight().await;
    create(&fixture, "p", JOB_BYTES).await;
    let mut body = rest_poll(&fixture).await;
    let mut json = Vec::new();
    while let Some(piece) = body.data().await {
        let piece = piece.expect("is not cut off");
        // 15 s in all.
        tokio::time::sleep(Duration::from_micros(25 * piece.len() as u64)).await;
        body.flow_control().release_capacity(piece.len()).expect("opens the window");
        json.extend(piece);
    }
    assert!(json.len() > JOB_BYTES && json.ends_with(b"]}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_poll_that_has_sent_a_job_does_not_fail() {
    let fixture = tight().await;
    // The first partition to be asked has one job, and the window closes within the second.
    for _ in 0..2 {
        create(&fixture, "p", 40_000).await;
    }
    let request = pb::ActivateJobsRequest { timeout: 3_600_000, ..poll("t", 2, 60_000) };
    let response = narrow(&fixture).await.activate_jobs(request).await.expect("begins");
    eventually("both jobs are activated", || fixture.count("jobs_activated") == 2).await;
    // A request in flight holds memory too, and its job would find none if it came after the others.
    let is_stuck = || {
        let mut actors = fixture.gateway.actors().into_iter().map(|actor| actor.observed);
        actors.any(|it| it["jobs_delivered"] == 1 && it["requests_in_flight"] == 0)
    };
    eventually("the second job is stuck", || is_stuck() && unread(&fixture) > 0 && is_stuck())
        .await;
    let _others = fixture.gateway.response_bytes(JOB_BYTES).expect("fits");
    tokio::time::sleep(Duration::from_secs(13)).await;
    let batches: Vec<_> = response.into_inner().try_collect().await.expect("succeeds");
    assert_eq!(batches.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_wait_for_room() {
    let fixture = Fixture::start(|config| {
        config.limits.request_bytes = 4 << 20;
        config.cluster.request_timeout = harness::TEST_TIMEOUT;
    })
    .await;
    // Leaves them only what one connection at a time may borrow.
    let others = fixture.gateway.budget(Limit::ResultBytes);
    let _all = others.take_always(4 << 20);
    let job_key = (1 << 51) + 1;
    let variables = json!({ "text": "x".repeat(450_000) });
    let over_grpc = async |number| {
        let client = fixture.client().await;
        let client = if number < 3 { client } else { client.send_compressed(Gzip) };
        let variables = variables.to_string();
        let request = pb::CompleteJobRequest { job_key, variables, ..Default::default() };
        let complete = async |_| client.clone().complete_job(request.clone()).await;
        // Together they exceed the window of their connection.
        join_all((0..4).map(complete)).await
    };
    let body = json!({ "variables": variables }).to_string();
    let path = format!("/v2/jobs/{job_key}/completion");
    let over_rest = (0..2).map(|_| fixture.post(&path, body.as_bytes()));
    let (grpc, rest) = tokio::join!(join_all((0..6).map(over_grpc)), join_all(over_rest));
    // Only the broker knows that there is no such job.
    for response in grpc.into_iter().flatten() {
        assert_eq!(response.expect_err("no job").code(), Code::NotFound);
    }
    assert!(rest.iter().all(|response| response.status == 404), "{rest:?}");
    assert_eq!((others.usage().waiting, others.usage().refused), (0, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_response_is_dropped_only_while_others_take_twice_the_budget() {
    let fixture = tight().await;
    fixture.deploy(&empty_process("empty")).await.expect("deploys");
    let variables = |bytes| json!({ "text": "x".repeat(bytes) });
    let over_grpc = async |bytes| {
        let request = Some(creation("empty", &variables(bytes).to_string()));
        let request = pb::CreateProcessInstanceWithResultRequest { request, ..Default::default() };
        fixture.client().await.create_process_instance_with_result(request).await.map(drop)
    };
    let others = fixture.gateway.response_bytes(2 * JOB_BYTES).expect("fits");
    over_grpc(100).await.expect("a small response passes");
    let text = "the command was executed, but its response exceeds limits.response_bytes";
    assert_eq!(refused(over_grpc(JOB_BYTES).await), (Code::Aborted, text.to_owned()));
    let body = json!({
        "processDefinitionId": "empty", "awaitCompletion": true, "variables": variables(JOB_BYTES),
    });
    let response = fixture.post("/v2/process-instances", body.to_string().as_bytes()).await;
    assert_eq!(response.status, 502);
    drop(others);
    over_grpc(2 * JOB_BYTES).await.expect("one response may exceed the budget");
}
