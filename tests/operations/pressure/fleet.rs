//! Tests that gateways joining a fleet receive their share of long-lived connections.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::process::{creation, stream};
use harness::{Retry, TEST_TIMEOUT, soon, web};
use serde_json::Value;
use tokio::task::JoinSet;
use tonic::transport::Channel;

use super::restart::{Backend, Balancer};
use crate::process::{Broker, Process, never_sent};
use crate::requests::{request, success};

/// Number of gRPC clients, each with a separate connection.
const CLIENTS: usize = 40;
/// The same for REST.
const REST_CLIENTS: usize = 24;
/// The default behavior with shorter intervals.
const SETTINGS: &[&str] = &[
    "fleet.cluster_id=grows",
    "fleet.load_interval=200ms",
    "fleet.shedding_interval=500ms",
    "fleet.shedding_min_age=2s",
];

/// A figure of each gateway's load, as the fleet reports it.
async fn loads(process: &Process, figure: &str) -> Vec<u64> {
    let response = success(request(&process.rest, "GET /cluster/gateways", Value::Null)).await;
    let gateways = response["gateways"].as_array().expect("gateways");
    gateways.iter().map(|one| one["load"][figure].as_u64().expect("a number")).collect()
}

/// Waits until `gateways` gateways have the same number of connections, within 20%.
async fn balanced(process: &Process, gateways: usize) -> Duration {
    let begin = Instant::now();
    loop {
        let counts = loads(process, "connections").await;
        let mean = CLIENTS as f64 / gateways as f64;
        let fits = |count: &u64| (*count as f64 - mean).abs() <= 0.2 * mean;
        if counts.len() == gateways && counts.iter().all(fits) {
            println!("{gateways} gateways have {counts:?} after {:?}", begin.elapsed());
            return begin.elapsed();
        }
        assert!(begin.elapsed() < TEST_TIMEOUT, "{gateways} gateways have {counts:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

fn rest_backends(gateways: &[Process]) -> Vec<Backend> {
    let backend =
        |process: &Process| Backend { address: process.rest.clone(), ..Backend::of(process) };
    gateways.iter().map(backend).collect()
}

/// Calls until it is stopped, and panics if a call fails.
async fn call_over_rest(client: reqwest::Client, address: String, stop: Arc<AtomicBool>) {
    while !stop.load(Relaxed) {
        let response =
            client.get(format!("{address}/v2/topology")).send().await.expect("a response");
        assert_eq!(response.status(), 200);
        response.bytes().await.expect("a body");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gateways_that_join_get_their_share_of_old_connections() {
    let broker = Broker::start();
    let mut gateways = Vec::new();
    for _ in 0..2 {
        gateways.push(Process::with_broker(Arc::clone(&broker), SETTINGS).await);
    }
    let (balancer, address) = Balancer::start(gateways.iter().map(Backend::of).collect()).await;
    let stop = Arc::new(AtomicBool::new(false));
    let calls = Arc::new(AtomicU64::new(0));
    let failed = Arc::new(Mutex::new(Vec::new()));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|_| {
            let endpoint = Channel::from_shared(address.clone()).expect("an address");
            let mut client = GatewayClient::new(endpoint.connect_lazy());
            let stop = Arc::clone(&stop);
            let calls = Arc::clone(&calls);
            let failed = Arc::clone(&failed);
            tokio::spawn(async move {
                while !stop.load(Relaxed) {
                    match client.topology(pb::TopologyRequest {}).await {
                        Ok(_) => drop(calls.fetch_add(1, Relaxed)),
                        // Other gRPC libraries transparently retry calls that were never sent.
                        Err(status) if never_sent(&status) => {}
                        Err(status) => failed.lock().expect("not poisoned").push(status),
                    }
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
            })
        })
        .collect();
    let (rest_balancer, rest_address) = Balancer::start(rest_backends(&gateways)).await;
    let mut rest_clients = JoinSet::new();
    for _ in 0..REST_CLIENTS {
        rest_clients.spawn(call_over_rest(web::client(), rest_address.clone(), Arc::clone(&stop)));
    }
    balanced(&gateways[0], 2).await;
    for _ in 0..2 {
        gateways.push(Process::with_broker(Arc::clone(&broker), SETTINGS).await);
    }
    *balancer.backends.lock().expect("not poisoned") = gateways.iter().map(Backend::of).collect();
    *rest_balancer.backends.lock().expect("not poisoned") = rest_backends(&gateways);
    balanced(&gateways[3], 4).await;
    // An even share is six, and the connection that asks counts too.
    let mut retry = Retry::default();
    while loads(&gateways[0], "rest_connections").await.iter().any(|count| *count < 4) {
        retry.pause("a gateway has too few REST clients").await;
    }
    stop.store(true, Relaxed);
    rest_clients.join_all().await;
    for client in clients {
        client.await.expect("no panic");
    }
    let failed = std::mem::take(&mut *failed.lock().expect("not poisoned"));
    assert!(failed.is_empty(), "{} calls failed: {:?}", failed.len(), failed.first());
    println!("{} calls", calls.load(Relaxed));
    let name = "beegate_grpc_connections_ended_total{reason=\"fleet_balance\"}";
    let mut closed = 0;
    for gateway in &gateways {
        closed += gateway.metric(name).await;
    }
    assert!((16..200).contains(&closed), "{closed} connections were closed for rebalancing");
}

#[tokio::test]
async fn rest_is_shed_only_over_http_1() {
    let crowded = Process::with_broker(Broker::start(), SETTINGS).await;
    let _empty = Process::with_broker(crowded.broker(), SETTINGS).await;
    let url = format!("{}/v2/topology", crowded.rest);
    // These are older, so they would go first.
    let http2 = [(); 3].map(|()| web::http2_client());
    for client in &http2 {
        client.get(&url).send().await.expect("a response");
    }
    let http1 = web::client();
    let mut retry = Retry::default();
    loop {
        let response = http1.get(&url).send().await.expect("a response");
        if response.headers().get("connection").is_some_and(|value| value == "close") {
            break;
        }
        response.bytes().await.expect("a body");
        retry.pause("the HTTP/1.1 connection stays").await;
    }
    let shed = crowded.metric(r#"beegate_rest_connections_ended_total{reason="fleet_balance"}"#);
    assert_eq!(shed.await, 1);
}

#[tokio::test]
async fn workers_with_a_fixed_address_keep_their_streams_when_they_are_shed() {
    let crowded = Process::with_broker(Broker::start(), SETTINGS).await;
    let empty = Process::with_broker(crowded.broker(), SETTINGS).await;
    let mut workers = Vec::new();
    for job_type in ["a", "b", "c", "d"] {
        empty.deploy(job_type).await;
        let mut client = crowded.client().await;
        let jobs = client.stream_activated_jobs(stream(job_type, "w")).await.expect("opens");
        workers.push((job_type, client, jobs.into_inner()));
    }
    let shed = r#"beegate_grpc_connections_ended_total{reason="fleet_balance"}"#;
    let mut retry = Retry::default();
    while crowded.metric(shed).await == 0 {
        retry.pause("no connection is shed").await;
    }
    let mut starter = empty.client().await;
    for (job_type, _client, mut jobs) in workers {
        let created = starter.create_process_instance(creation(job_type, String::new())).await;
        let instance = created.expect("creates").into_inner().process_instance_key;
        // Deploying has created instances too.
        loop {
            let job = soon(jobs.message()).await.expect("no error").expect("an open stream");
            if job.process_instance_key == instance {
                break;
            }
        }
    }
}
