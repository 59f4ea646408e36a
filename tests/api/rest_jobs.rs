//! Polls for jobs over REST, end to end against the embedded broker.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use beegate::actors::Gateway;
use beegate::api::grpc::proto::{self as pb, gateway_client::GatewayClient};
use beegate::broker;
use beegate::config::Config;
use harness::{TEST_TIMEOUT, eventually};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use crate::http::Request;
use crate::setup::{Frontends, config, start_gateway};

const PROCESS: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
  <process id="waits" isExecutable="true">
    <startEvent id="start"/>
    <sequenceFlow id="f1" sourceRef="start" targetRef="task"/>
    <serviceTask id="task"><extensionElements>
      <zeebe:taskDefinition type="work"/></extensionElements></serviceTask>
    <sequenceFlow id="f2" sourceRef="task" targetRef="end"/>
    <endEvent id="end"/>
  </process>
</definitions>"#;

/// A gateway and the addresses of its frontends.
#[derive(Clone)]
struct System {
    rest: SocketAddr,
    grpc: SocketAddr,
    gateway: Gateway,
}

/// Runs `test` against a gateway connected to an embedded broker of three partitions.
fn system<F: Future<Output = ()>>(test: impl FnOnce(System) -> F) {
    system_with(|_| (), test);
}

/// Like `system`, with a changed configuration.
fn system_with<F: Future<Output = ()>>(
    change: impl FnOnce(&mut Config),
    test: impl FnOnce(System) -> F,
) {
    let mut config = config();
    change(&mut config);
    // No probe may rescue a poll that misses its notification before the test times out.
    config.long_polling.probe_timeout = Duration::from_secs(600);
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    actix_rt::System::new().block_on(async {
        let (gateway, shutdown) = start_gateway(&config, &broker).await;
        let frontends = Frontends::open(&config, &gateway);
        let system = System { rest: frontends.rest, grpc: frontends.grpc, gateway };
        system.deploy().await;
        test(system).await;
        frontends.close().await;
        shutdown.stop(Duration::ZERO).await;
    });
    broker.stop();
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
    job["jobKey"].as_i64().expect("a key") >> 51
}

impl System {
    async fn deploy(&self) {
        let body = format!(
            "--b\r\nContent-Disposition: form-data; name=\"resources\"; filename=\"p.bpmn\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n{PROCESS}\r\n--b--\r\n"
        );
        let mut request = Request::new("POST", "/v2/deployments")
            .header("Content-Type", "multipart/form-data; boundary=b");
        request.body = Some(body.into_bytes());
        assert_eq!(request.send(self.rest).await.status, 200);
    }

    /// Starts instances, round robin over the partitions. Each creates a job.
    async fn create(&self, count: usize, variables: &Value) {
        let body = json!({ "processDefinitionId": "waits", "variables": variables }).to_string();
        let begin = Instant::now();
        let mut created = 0;
        while created < count {
            let request = Request::new("POST", "/v2/process-instances").json(&body);
            let response = request.send(self.rest).await;
            // Deployments reach the other partitions a moment later.
            let early = response.status == 404 && begin.elapsed() < TEST_TIMEOUT;
            assert!(response.status == 200 || early, "{response:?}");
            created += usize::from(response.status == 200);
        }
    }

    async fn poll(&self, max: usize, request_timeout: i64) -> Vec<Value> {
        let response = activation(max, request_timeout).send(self.rest).await;
        assert_eq!(response.status, 200, "{response:?}");
        response.json()["jobs"].as_array().expect("jobs").clone()
    }

    /// Polls until `count` jobs have arrived.
    async fn collect(&self, count: usize) -> Vec<Value> {
        let (begin, mut jobs) = (Instant::now(), Vec::new());
        while jobs.len() < count {
            assert!(begin.elapsed() < TEST_TIMEOUT, "{} of {count} jobs arrived", jobs.len());
            jobs.extend(self.poll(count - jobs.len(), 200).await);
        }
        jobs
    }

    /// The snapshot of the job activation actor.
    fn activations(&self) -> Value {
        let actors = self.gateway.actors();
        let actor = actors.iter().find(|actor| actor.kind == "job-activation");
        actor.expect("job activation").observed.clone()
    }
}

#[test]
fn other_commands_do_not_disturb_the_round_robin_of_creations() {
    system(|system| async move {
        // Until the deployment has reached all partitions, a failed creation would lose its turn.
        let mut reached = BTreeSet::new();
        while reached.len() < 3 {
            system.create(1, &json!({})).await;
            reached.extend(system.collect(1).await.iter().map(partition));
        }
        for _ in 0..6 {
            for _ in 0..2 {
                let signal = Request::new("POST", "/v2/signals/broadcast");
                let response = signal.json(r#"{"signalName":"s"}"#).send(system.rest).await;
                assert_eq!(response.status, 200, "{response:?}");
            }
            system.create(1, &json!({})).await;
        }
        let mut partitions: Vec<i64> = system.collect(6).await.iter().map(partition).collect();
        partitions.sort_unstable();
        assert_eq!(partitions, [1, 1, 2, 2, 3, 3]);
    });
}

#[test]
fn a_poll_brings_the_jobs_of_all_partitions() {
    system(|system| async move {
        assert_eq!(system.poll(5, -1).await, Vec::<Value>::new());

        system.create(1, &json!({ "a": 1 })).await;
        let one = system.poll(5, -1).await;
        assert_eq!(one.len(), 1);
        assert_eq!((&one[0]["variables"], &one[0]["retries"]), (&json!({ "a": 1 }), &json!(3)));

        // More than are requested, on every partition.
        system.create(9, &json!({})).await;
        let some = system.poll(5, -1).await;
        assert_eq!(some.len(), 5);
        // Fewer than are requested.
        let rest = system.poll(50, -1).await;
        assert_eq!(rest.len(), 4);
        let all: Vec<&Value> = some.iter().chain(&rest).collect();
        let partitions: BTreeSet<i64> = all.iter().map(|job| partition(job)).collect();
        assert_eq!(partitions, BTreeSet::from([1, 2, 3]));
        let keys: BTreeSet<i64> = all.iter().map(|job| job["jobKey"].as_i64().unwrap()).collect();
        assert_eq!(keys.len(), 9);
        assert_eq!(system.poll(50, -1).await, Vec::<Value>::new());
        assert_eq!(system.activations()["jobs_given_back"], 0);
    });
}

#[test]
fn a_job_that_is_created_later_wakes_the_poll() {
    system(|system| async move {
        let poller = system.clone();
        let poll = actix_rt::spawn(async move { poller.poll(5, 60_000).await });
        // The poll waits once all three partitions have replied without jobs.
        let waits = || {
            let jobs = system.activations();
            jobs["questions"] == 3 && jobs["questions_under_way"] == 0
        };
        eventually("the poll waits", waits).await;
        system.create(1, &json!({})).await;
        assert_eq!(poll.await.expect("a response").len(), 1);
    });
}

#[test]
fn jobs_of_a_disconnected_client_are_available_again() {
    const JOBS: usize = 12;
    let one_response = |config: &mut Config| config.grpc.max_message_size = 32 << 20;
    system_with(one_response, |system| async move {
        // More than the buffers between server and client hold, so the response gets stuck.
        system.create(JOBS, &json!({ "text": "x".repeat(1 << 20) })).await;
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.set_recv_buffer_size(4096).expect("a small buffer");
        let mut client = socket.connect(system.rest).await.expect("connects");
        client.write_all(&activation(JOBS, 60_000).bytes()).await.expect("writes");
        client.readable().await.expect("the response begins");
        assert_eq!(system.activations()["jobs_delivered"], 0, "the response fitted into buffers");
        drop(client);
        let again = system.collect(JOBS).await;
        assert!(again.iter().all(|job| job["retries"] == 3), "retries are unchanged");
        assert_eq!(system.activations()["jobs_given_back"], JOBS);

        // A client that disconnects while it waits takes no job with it.
        let mut client = tokio::net::TcpStream::connect(system.rest).await.expect("connects");
        client.write_all(&activation(1, 60_000).bytes()).await.expect("writes");
        eventually("it waits", || system.activations()["open"] == 1).await;
        drop(client);
        system.create(1, &json!({})).await;
        let job = system.collect(1).await.remove(0);
        assert_eq!(job["retries"], 3);
    });
}

#[test]
fn a_half_closed_client_still_receives_jobs() {
    system(|system| async move {
        let mut client = tokio::net::TcpStream::connect(system.rest).await.expect("connects");
        client.write_all(&activation(1, 60_000).bytes()).await.expect("writes");
        client.shutdown().await.expect("half-closes");
        let (mut probe, mut response) = ([0; 25], String::new());
        client.read_exact(&mut probe).await.expect("the gateway probes the client");
        assert_eq!(&probe, b"HTTP/1.1 100 Continue\r\n\r\n");
        system.create(1, &json!({})).await;
        let read = client.read_to_string(&mut response);
        tokio::time::timeout(TEST_TIMEOUT, read).await.expect("in time").expect("reads");
        assert!(response.starts_with("HTTP/1.1 200") && response.contains("jobKey"), "{response}");
        eventually("it is delivered", || system.activations()["jobs_delivered"] != 0).await;

        // A client that disconnects afterwards takes no job with it.
        let mut client = tokio::net::TcpStream::connect(system.rest).await.expect("connects");
        client.write_all(&activation(1, 60_000).bytes()).await.expect("writes");
        client.shutdown().await.expect("half-closes");
        client.readable().await.expect("the gateway probes the client");
        drop(client);
        system.create(1, &json!({})).await;
        assert_eq!(system.collect(1).await.remove(0)["retries"], 3);
    });
}

#[test]
fn pollers_of_both_frontends_share_the_jobs() {
    const JOBS: usize = 60;
    system(|system| async move {
        let keys = Arc::new(Mutex::new(Vec::new()));
        let done = Arc::new(AtomicUsize::new(0));
        let mut pollers = Vec::new();
        for _ in 0..2 {
            let (system, keys, done) = (system.clone(), Arc::clone(&keys), Arc::clone(&done));
            pollers.push(actix_rt::spawn(async move {
                while done.load(SeqCst) < JOBS {
                    let jobs = system.poll(4, 300).await;
                    done.fetch_add(jobs.len(), SeqCst);
                    let taken = jobs.iter().map(|job| job["jobKey"].as_i64().expect("a key"));
                    keys.lock().unwrap().extend(taken);
                }
            }));
        }
        let address = format!("http://{}", system.grpc);
        let mut client = GatewayClient::connect(address).await.expect("connects");
        let (by_grpc, counted) = (Arc::clone(&keys), Arc::clone(&done));
        pollers.push(actix_rt::spawn(async move {
            while counted.load(SeqCst) < JOBS {
                let request = pb::ActivateJobsRequest {
                    r#type: "work".into(),
                    worker: "w".into(),
                    timeout: 3_600_000,
                    max_jobs_to_activate: 4,
                    request_timeout: 300,
                    ..Default::default()
                };
                let mut responses = client.activate_jobs(request).await.unwrap().into_inner();
                while let Some(response) = responses.message().await.unwrap() {
                    counted.fetch_add(response.jobs.len(), SeqCst);
                    by_grpc.lock().unwrap().extend(response.jobs.iter().map(|job| job.key));
                }
            }
        }));
        system.create(JOBS, &json!({})).await;
        for poller in pollers {
            tokio::time::timeout(TEST_TIMEOUT, poller).await.expect("all jobs arrive").unwrap();
        }
        let keys = keys.lock().unwrap();
        assert_eq!(keys.len(), JOBS);
        assert_eq!(keys.iter().collect::<BTreeSet<_>>().len(), JOBS, "no job is delivered twice");
    });
}
