//! Tests that requests over a limit are rejected instead of queued.

use beegate_api::grpc::proto as pb;
use harness::eventually;
use tonic::Code;

use crate::fixture::{Fixture, complete, creation, refused, take, task_process};

fn with_result() -> pb::CreateProcessInstanceWithResultRequest {
    pb::CreateProcessInstanceWithResultRequest {
        request: Some(creation("p", "{}")),
        request_timeout: 60_000,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_over_the_limit_are_rejected_without_waiting() {
    let fixture = Fixture::start(|config| config.limits.in_flight = 8).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    let client = fixture.client().await;
    // Four calls that await their instance's result use up the capacity for such calls.
    let held: Vec<_> = (0..4)
        .map(|_| {
            let mut client = client.clone();
            tokio::spawn(
                async move { client.create_process_instance_with_result(with_result()).await },
            )
        })
        .collect();
    eventually("four instances", || fixture.count("process_instances") == 4).await;
    // They stay open until their jobs are completed below, so a queued request would hang.
    for _ in 0..20 {
        let (code, message) =
            refused(client.clone().create_process_instance_with_result(with_result()).await);
        assert_eq!(code, Code::ResourceExhausted);
        let expected = "gateway limit `limits.in_flight` reached: 4 of 8 commands in use, 1 more \
                        requested, 4 reserved for calls that do not await a result";
        assert_eq!(message, expected);
        let body = br#"{"processDefinitionId":"p","awaitCompletion":true}"#;
        let response = fixture.post("/v2/process-instances", body).await;
        assert_eq!((response.status, response.header("retry-after")), (503, Some("1")));
    }
    // Workers still have capacity to complete the jobs that those calls wait for.
    let mut worker = fixture.client().await;
    for job in take(&mut worker, "t", 10).await {
        complete(&mut worker, job.key).await.expect("completes");
    }
    for call in held {
        let ended = tokio::time::timeout(harness::TEST_TIMEOUT, call).await.expect("in time");
        ended.expect("not cancelled").expect("the instance ended");
    }
    fixture.engines_empty().await;
    drop((client, worker));
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_bytes_and_per_session_limits_are_enforced() {
    let fixture = Fixture::start(|config| {
        config.limits.request_bytes = 10_000;
        config.limits.in_flight_per_session = 1;
    })
    .await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    let mut client = fixture.client().await;
    let large = format!(r#"{{"a":"{}"}}"#, "x".repeat(20_000));
    let (code, message) = refused(client.create_process_instance(creation("p", &large)).await);
    assert_eq!(code, Code::ResourceExhausted);
    assert!(message.starts_with("gateway limit `limits.request_bytes` reached"), "{message}");
    let failures = fixture.gateway.failures().recent(fixture.gateway.now());
    let named = failures.iter().find(|failure| failure.subject == "limits.request_bytes");
    assert_eq!(named.map(|failure| failure.count), Some(1), "`doctor` learns of it");
    let mut waiting = client.clone();
    let held =
        tokio::spawn(
            async move { waiting.create_process_instance_with_result(with_result()).await },
        );
    eventually("an instance", || fixture.count("process_instances") == 1).await;
    let (code, message) = refused(client.create_process_instance(creation("p", "{}")).await);
    assert_eq!(code, Code::ResourceExhausted);
    let prefix = "gateway limit `limits.in_flight_per_session` reached";
    assert!(message.starts_with(prefix), "{message}");
    // Each connection has a separate budget.
    let mut other = fixture.client().await;
    for job in take(&mut other, "t", 10).await {
        complete(&mut other, job.key).await.expect("completes");
    }
    let ended = tokio::time::timeout(harness::TEST_TIMEOUT, held).await.expect("in time");
    ended.expect("not cancelled").expect("the instance ended");
    fixture.engines_empty().await;
    drop((client, other));
    fixture.end().await;
}
