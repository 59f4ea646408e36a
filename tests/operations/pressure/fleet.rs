//! Tests that gateways joining a fleet receive their share of long-lived connections.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use beegate::api::grpc::proto as pb;
use beegate::api::grpc::proto::gateway_client::GatewayClient;
use harness::TEST_TIMEOUT;
use serde_json::Value;
use tonic::transport::Channel;

use super::restart::{Backend, Balancer};
use crate::process::{Broker, Process, never_sent};
use crate::requests::{request, success};

/// Number of clients, each with a separate connection.
const CLIENTS: usize = 40;
/// The default behavior with shorter intervals.
const SETTINGS: &[&str] = &[
    "fleet.cluster_id=grows",
    "fleet.load_interval=200ms",
    "fleet.shedding_interval=500ms",
    "fleet.shedding_min_age=2s",
];

/// Open gRPC connections per gateway, as the fleet reports them.
async fn connections(process: &Process) -> Vec<u64> {
    let response = success(request(&process.rest, "GET /cluster/gateways", Value::Null)).await;
    let gateways = response["gateways"].as_array().expect("gateways");
    gateways.iter().map(|one| one["load"]["connections"].as_u64().expect("a number")).collect()
}

/// Waits until `gateways` gateways have the same number of connections, within 20%.
async fn balanced(process: &Process, gateways: usize) -> Duration {
    let begin = Instant::now();
    loop {
        let counts = connections(process).await;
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gateways_that_join_get_their_share_of_old_connections() {
    let broker = Broker::start();
    let mut gateways = Vec::new();
    for _ in 0..2 {
        gateways.push(Process::with_broker(Arc::clone(&broker), SETTINGS).await);
    }
    let (balancer, address) = Balancer::start(gateways.iter().map(Backend::of).collect()).await;
    let stop = Arc::new(AtomicBool::new(false));
    let (calls, failed) = (Arc::new(AtomicU64::new(0)), Arc::new(Mutex::new(Vec::new())));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|_| {
            let endpoint = Channel::from_shared(address.clone()).expect("an address");
            let mut client = GatewayClient::new(endpoint.connect_lazy());
            let (stop, calls) = (Arc::clone(&stop), Arc::clone(&calls));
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
    balanced(&gateways[0], 2).await;
    for _ in 0..2 {
        gateways.push(Process::with_broker(Arc::clone(&broker), SETTINGS).await);
    }
    *balancer.backends.lock().expect("not poisoned") = gateways.iter().map(Backend::of).collect();
    balanced(&gateways[3], 4).await;
    stop.store(true, Relaxed);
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
