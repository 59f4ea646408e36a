//! Tests in which the broker stops under load and a new one starts at the same address.

use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use beegate_model::{Key, PartitionId};
use harness::{TEST_TIMEOUT, eventually, soon};
use tonic::{Code, Status};

use crate::fixture::{Fixture, complete, creation, task_process};
use crate::http::Request;

/// The request timeout.
const TIMEOUT: Duration = Duration::from_secs(2);

impl Fixture {
    async fn stop_broker(&mut self) {
        let broker = self.broker.take().expect("runs");
        tokio::task::spawn_blocking(|| broker.stop()).await.expect("stops");
    }

    fn start_broker(&mut self) {
        self.broker = Some(crate::setup::start_broker(&self.config));
    }

    /// Waits until commands succeed on every partition again, and returns the time that took.
    async fn recovered(&self) -> Duration {
        let begin = Instant::now();
        let mut client = self.client().await;
        for partition in 1..=self.config.broker.partitions {
            let key = Key::new(PartitionId(partition), 7).0;
            loop {
                let response = complete(&mut client, key).await.expect_err("no such job");
                if response.code() == Code::NotFound {
                    break;
                }
                assert!(begin.elapsed() < TEST_TIMEOUT, "partition {partition}: {response}");
            }
        }
        begin.elapsed()
    }
}

/// Repeats a call until it fails. Returns the status of the failed call.
async fn until_failure<F>(call: impl Fn() -> F) -> Status
where
    F: Future<Output = Result<(), Status>>,
{
    loop {
        if let Err(status) = call().await {
            return status;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_fails_and_the_gateway_recovers_when_the_broker_restarts() {
    // An ephemeral port could be reused by another test's broker while this one is down.
    let ports = harness::ports::free(2).expect("free ports");
    let mut fixture = Fixture::start(|config| {
        config.cluster.request_timeout = TIMEOUT;
        (config.broker.command_port, config.broker.internal_port) = (ports[0], ports[1]);
    })
    .await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    let client = fixture.client().await;

    // Start calls that await their instance's result, and a load of short commands.
    let held: Vec<_> = (0..6)
        .map(|_| {
            let mut client = client.clone();
            let request = pb::CreateProcessInstanceWithResultRequest {
                request: Some(creation("p", "{}")),
                request_timeout: 60_000,
                ..Default::default()
            };
            tokio::spawn(async move { client.create_process_instance_with_result(request).await })
        })
        .collect();
    let rest = fixture.rest;
    let held_rest = tokio::spawn(async move {
        let body = r#"{"processDefinitionId":"p","awaitCompletion":true}"#;
        Request::new("POST", "/v2/process-instances").json(body).send(rest).await
    });
    eventually("instances", || fixture.count("process_instances") == 7).await;
    let load: Vec<_> = (0..8)
        .map(|_| {
            let client = client.clone();
            tokio::spawn(until_failure(move || {
                let mut client = client.clone();
                async move { client.create_process_instance(creation("p", "{}")).await.map(drop) }
            }))
        })
        .collect();
    let keyed: Vec<_> = (0..8)
        .map(|index| {
            let client = client.clone();
            tokio::spawn(until_failure(move || {
                let mut client = client.clone();
                async move {
                    let message = pb::PublishMessageRequest {
                        name: "m".into(),
                        correlation_key: format!("k{index}"),
                        ..Default::default()
                    };
                    client.publish_message(message).await.map(drop)
                }
            }))
        })
        .collect();
    eventually("the load is running", || fixture.count("process_instances") > 7 + 8).await;
    fixture.stop_broker().await;

    // These commands were sent and may have been executed, so they are not retried.
    for call in held {
        let ended = soon(call).await.expect("runs");
        let status = ended.expect_err("its broker is gone");
        assert_eq!(status.code(), Code::Aborted, "{status}");
        assert!(status.message().ends_with("was closed"), "{status}");
    }
    let response = soon(held_rest).await.expect("runs");
    assert_eq!(response.status, 502, "{response:?}");
    for call in load.into_iter().chain(keyed) {
        let status = soon(call).await.expect("runs");
        let sent = status.code() == Code::Aborted;
        assert!(sent || status.code() == Code::Unavailable, "{status}");
    }

    // Without a broker, both frontends wait for a leader until the timeout.
    let key = Key::new(PartitionId(1), 7).0;
    let begin = Instant::now();
    let path = format!("/v2/jobs/{key}/completion");
    let mut worker = client.clone();
    let (late, response) = tokio::join!(complete(&mut worker, key), async {
        let response = fixture.post(&path, b"{}").await;
        assert!(begin.elapsed() >= TIMEOUT / 2);
        response
    });
    assert_eq!(late.expect_err("no broker is running").code(), Code::Unavailable);
    assert_eq!(response.status, 503, "{response:?}");
    assert!(response.body.contains("not executed"), "{response:?}");
    drop(worker);

    fixture.start_broker();
    let took = fixture.recovered().await;
    println!("recovered in {took:?}");
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    fixture.client().await.create_process_instance(creation("p", "{}")).await.expect("creates");
    drop(client);
    fixture.end().await;
}

/// A held command must not be executed after its client has given up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rest_command_is_held_until_its_client_leaves_or_the_broker_is_back() {
    let ports = harness::ports::free(2).expect("free ports");
    let mut fixture = Fixture::start(|config| {
        config.cluster.request_timeout = TEST_TIMEOUT * 10;
        config.cluster.leader_wait = TEST_TIMEOUT * 10;
        (config.broker.command_port, config.broker.internal_port) = (ports[0], ports[1]);
    })
    .await;
    fixture.stop_broker().await;
    let gateway = fixture.gateway.clone();
    let rest = fixture.rest;
    eventually("the loss is noticed", || !gateway.view().has_leader(PartitionId(1))).await;
    let held = |count: u64| {
        let actors = gateway.actors();
        let waiting =
            actors.iter().filter_map(|actor| actor.observed["waiting_for_retry"].as_u64());
        waiting.sum::<u64>() == count
    };
    let path = format!("/v2/jobs/{}/completion", Key::new(PartitionId(1), 7));
    let complete = || {
        let request = Request::new("POST", &path).json("{}");
        tokio::spawn(async move { request.send(rest).await })
    };
    let impatient = complete();
    eventually("it is held", || held(1)).await;
    impatient.abort();
    eventually("it is dropped", || held(0)).await;

    let patient = complete();
    eventually("it is held", || held(1)).await;
    fixture.start_broker();
    let response = soon(patient).await.expect("runs");
    assert_eq!(response.status, 404, "the new broker knows no such job: {response:?}");
    fixture.end().await;
}

/// The gateway has declared the broker dead before a new one starts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_declared_dead_is_rediscovered() {
    let mut fixture = Fixture::start(|config| {
        config.cluster.request_timeout = TIMEOUT;
        config.cluster.membership.probe_interval = Duration::from_millis(200);
        config.cluster.membership.failure_timeout = Duration::from_secs(1);
    })
    .await;
    fixture.stop_broker().await;
    eventually("the broker is declared dead", || fixture.gateway.view().brokers.is_empty()).await;
    fixture.start_broker();
    let took = fixture.recovered().await;
    println!("rediscovered in {took:?}");
    fixture.end().await;
}

/// A worker's poll and stream survive a broker restart and receive the new broker's jobs.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn polls_and_streams_survive_a_broker_restart() {
    let mut fixture = Fixture::start(|config| config.cluster.request_timeout = TIMEOUT).await;
    let mut client = fixture.client().await;
    let mut poller = client.clone();
    let polled = tokio::spawn(async move {
        let response = poller.activate_jobs(crate::fixture::poll("polled", 1, 60_000)).await?;
        response.into_inner().message().await
    });
    let open = pb::StreamActivatedJobsRequest {
        r#type: "pushed".into(),
        worker: "w".into(),
        timeout: 60_000,
        ..Default::default()
    };
    let mut stream = client.stream_activated_jobs(open).await.expect("opens").into_inner();
    eventually("the poll waits", || fixture.work().iter().any(|work| work.contains("open=1")))
        .await;
    fixture.stop_broker().await;
    fixture.start_broker();
    fixture.recovered().await;
    for id in ["polled", "pushed"] {
        fixture.deploy(&task_process(id, id)).await.expect("deploys");
    }
    eventually("the stream is registered again", || {
        // Query the new broker, because the gateway may not have noticed that the old one is gone.
        let broker = fixture.broker().observe();
        broker["job_stream_registrations"] == 1
    })
    .await;
    for id in ["polled", "pushed"] {
        client.create_process_instance(creation(id, "{}")).await.expect("creates");
    }
    let polled = tokio::time::timeout(TEST_TIMEOUT, polled).await.expect("woken");
    let polled = polled.expect("runs").expect("jobs").expect("a message").jobs.remove(0);
    complete(&mut client, polled.key).await.expect("completes");
    let pushed = tokio::time::timeout(TEST_TIMEOUT, stream.message()).await;
    let pushed = pushed.expect("pushed").expect("a job").expect("a message");
    complete(&mut client, pushed.key).await.expect("completes");
    fixture.engines_empty().await;
    drop((client, stream));
    fixture.end().await;
}
