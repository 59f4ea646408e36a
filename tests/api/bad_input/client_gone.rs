//! Tests of clients that cancel their calls or disconnect.

use std::time::Duration;

use beegate_api::grpc::proto as pb;
use harness::eventually;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::fixture::{Fixture, complete, creation, poll, take, task_process};
use crate::http::Request;

const CALLS: u64 = 200;

/// The call that the n-th client makes before it disconnects.
async fn call(fixture: &Fixture, number: u64) {
    let mut client = fixture.client().await;
    match number % 5 {
        0 => {
            let created = client.create_process_instance(creation("p", r#"{"a":1}"#)).await;
            drop(created);
        }
        1 => {
            let polled = client.activate_jobs(poll("t", 5, 60_000)).await;
            if let Ok(response) = polled {
                drop(response.into_inner().message().await);
            }
        }
        2 => {
            let open = pb::StreamActivatedJobsRequest {
                r#type: "t".into(),
                worker: "w".into(),
                timeout: 60_000,
                ..Default::default()
            };
            if let Ok(response) = client.stream_activated_jobs(open).await {
                drop(response.into_inner().message().await);
            }
        }
        3 => {
            let with_result = pb::CreateProcessInstanceWithResultRequest {
                request: Some(creation("p", "{}")),
                request_timeout: 60_000,
                ..Default::default()
            };
            drop(client.create_process_instance_with_result(with_result).await);
        }
        _ => {
            let request = Request::new("POST", "/v2/process-instances")
                .json(r#"{"processDefinitionId":"p"}"#)
                .bytes();
            let mut stream = TcpStream::connect(fixture.rest).await.expect("connects");
            // Some clients disconnect in the middle of their request.
            let sent = request.len() - usize::try_from(number % 3).expect("small") * 10;
            stream.write_all(&request[..sent]).await.expect("writes");
            if !number.is_multiple_of(3) {
                return;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_calls_leak_nothing_and_lose_no_jobs() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    // A deterministic sequence of delays, from zero to slightly after the response.
    let mut rng = 1u64;
    let mut max_delay = 30_000;
    for round in 0..CALLS / 20 {
        let calls = (0..20).map(|index| {
            rng = rng.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let delay = Duration::from_micros((rng >> 33) % max_delay);
            let fixture = &fixture;
            async move {
                // Dropping the future cancels the call.
                drop(tokio::time::timeout(delay, call(fixture, round * 20 + index)).await);
            }
        });
        futures::future::join_all(calls).await;
        // Responses take longer on a busy machine.
        if fixture.count("process_instances") == 0 {
            max_delay *= 2;
        }
    }
    fixture.wait_until_idle().await;
    fixture.refresh_counts().await;
    // Jobs in transit to a disconnected client are returned. Jobs that a client received but did
    // not complete stay locked until their timeout and do not count as lost.
    eventually("every instance has its job", || {
        let jobs = ["jobs_activatable", "jobs_activated", "jobs_failed"];
        let jobs: u64 = jobs.iter().map(|state| fixture.count(state)).sum();
        jobs == fixture.count("process_instances")
    })
    .await;
    assert_eq!(fixture.count("jobs_failed"), 0, "returned jobs keep their retries");
    assert!(fixture.count("process_instances") > 0, "some calls succeeded");

    // A job may still be on its way back when a poll finds none.
    let mut client = fixture.client().await;
    let mut retry = harness::Retry::default();
    while fixture.count("jobs_activatable") > 0 {
        for job in take(&mut client, "t", 50).await {
            complete(&mut client, job.key).await.expect("completes");
        }
        retry.pause("not all jobs are activated").await;
    }
    drop(client);
    fixture.end().await;
}
