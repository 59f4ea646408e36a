//! The course of one history: preparation, faults under load, and the end of all instances.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use tokio_util::task::TaskTracker;
use xtask::cluster::Shape;

use super::calls::{Api, Clients};
use super::checks::{is_deployed_as_reported, ticks};
use super::cluster::{Cluster, Port};
use super::history::{
    BROKERS, Command, Ending, Fault, GATEWAYS, History, Outcome, PARTITIONS, SLOTS, Span, TICKS,
    now,
};
use super::load::{generate, sleep};
use super::models::{LIMITED, ORDER, PAID, PAUSED, PROCESSES, QUICK};
use super::schedule::{Step, steps};
use super::workers;
use crate::client::partition_of;

/// The time for anything that must happen in a healthy cluster, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);
/// The milliseconds between two operations.
const LOAD_INTERVAL: u64 = 250;

pub fn record(
    binary: &Path,
    settings: &[String],
    seed: u64,
    ports: u16,
    folder: &Path,
) -> Result<History> {
    let shape = Shape { brokers: BROKERS, partitions: PARTITIONS, ports };
    let threads = [2, 16, 1, 8][(seed % 4) as usize];
    let settings = [&[format!("threads.data={threads}")], settings].concat();
    let mut cluster = Cluster::start(binary, &settings, &shape, folder)?;
    // The clients have a thread of their own, because faults block this one.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let tasks = TaskTracker::new();
    let clients = runtime.block_on(prepare(shape, &tasks))?;
    // Each step has a fixed number of operations, so that a slow machine does not get more of them.
    let load = |count, interval| {
        let operations = generate(Arc::clone(&clients), tasks.clone(), count, interval);
        tasks.spawn_on(operations, runtime.handle());
    };
    let mut faults = Vec::new();
    for step in steps(seed) {
        if let Step::Wait(time) = step {
            load(time.unsigned_abs() / LOAD_INTERVAL, LOAD_INTERVAL);
            cluster.apply(step)?;
            continue;
        }
        // A burst, so that the fault meets commands in flight.
        load(5, 8);
        std::thread::sleep(Duration::from_millis(10));
        let start = now();
        let error = cluster.apply(step).err().map(|error| format!("{error:#}"));
        faults.push(Fault { step, span: Span::since(start), error });
    }
    let ending = runtime.block_on(finish(&clients, &tasks))?;
    drop(runtime);
    let mut history = std::mem::take(&mut *clients.history.lock());
    history.calls.sort_by_key(|call| call.span.start);
    history.jobs.sort_by_key(|job| job.activated);
    Ok(History { faults, ending, log: cluster.stop()?, ..history })
}

async fn prepare(shape: Shape, tasks: &TaskTracker) -> Result<Arc<Clients>> {
    let clients = Arc::new(Clients::new(shape)?);
    for process in PROCESSES {
        let response = clients.send(process, &Command::Deploy).await;
        ensure!(response.outcome == Outcome::Accepted, "deploying {process}: {}", response.error);
    }
    ensure!(recovers(&clients, 0).await, "the cluster is incomplete before the first fault");
    change_rule(&clients, Method::POST, &format!("{PAUSED}/pause")).await?;
    change_rule(&clients, Method::POST, &format!("{LIMITED}/limit?concurrent={SLOTS}")).await?;
    workers::start(&clients, tasks);
    Ok(clients)
}

/// Lets every instance end, and inspects the cluster.
async fn finish(clients: &Clients, tasks: &TaskTracker) -> Result<Ending> {
    let mut ending = Ending::default();
    clients.history.lock().rules_lifted = now();
    change_rule(clients, Method::POST, &format!("{PAUSED}/resume")).await?;
    change_rule(clients, Method::DELETE, &format!("{LIMITED}/limit")).await?;
    tasks.close();
    tokio::time::timeout(2 * TIMEOUT, tasks.wait()).await.context("jobs keep coming")?;
    for gateway in 0..GATEWAYS {
        if !recovers(clients, gateway).await {
            ending.unrecovered.push(gateway);
        }
    }
    let calls = clients.history.lock().calls.clone();
    for call in calls.iter().filter(|call| call.command == Command::Deploy).skip(PROCESSES.len()) {
        eventually(async || {
            let partitions = partitions_with(clients, 0, &call.id).await;
            let is_settled = is_deployed_as_reported(call, &partitions);
            ending.deployed.insert(call.id.clone(), partitions);
            is_settled
        })
        .await;
    }
    eventually(async || {
        pay_open_orders(clients).await;
        let has_ticked = ticks(&clients.history.lock()) >= TICKS;
        has_ticked && running(clients).await.is_ok_and(|count| count == 0) && tasks.is_empty()
    })
    .await;
    Ok(Ending { running: running(clients).await?, ..ending })
}

/// Whether a condition comes to hold.
async fn eventually(mut holds: impl AsyncFnMut() -> bool) -> bool {
    let began = Instant::now();
    while began.elapsed() < TIMEOUT {
        if holds().await {
            return true;
        }
        sleep(500).await;
    }
    false
}

async fn json(request: RequestBuilder) -> Result<Value> {
    Ok(request.send().await?.error_for_status()?.json().await?)
}

async fn change_rule(clients: &Clients, method: Method, path: &str) -> Result<()> {
    json(clients.request(method, 0, Port::Admin, &format!("/job-types/{path}"))).await.map(drop)
}

/// Whether a gateway comes to know the other one, and to reach all partitions.
async fn recovers(clients: &Clients, gateway: u16) -> bool {
    eventually(async || {
        let fleet = json(clients.request(Method::GET, gateway, Port::Rest, "/cluster/gateways"));
        let size = |fleet: Value| fleet["gateways"].as_array().map_or(0, Vec::len);
        fleet.await.is_ok_and(|fleet| size(fleet) == usize::from(GATEWAYS))
            && partitions_with(clients, gateway, QUICK).await.len() == usize::from(PARTITIONS)
    })
    .await
}

/// The partitions on which a process can be started. Creations over gRPC go to each in turn.
async fn partitions_with(clients: &Clients, gateway: u16, process: &str) -> BTreeSet<i32> {
    let mut partitions = BTreeSet::new();
    for _ in 0..PARTITIONS {
        let id = format!("probe-{}", clients.number());
        let response = clients.send_to(gateway, Api::Grpc, &id, &Command::create(process)).await;
        partitions.extend(response.instance.map(partition_of));
    }
    partitions
}

/// Pays for the orders whose payment was never acknowledged.
async fn pay_open_orders(clients: &Clients) {
    let order = Command::create(ORDER);
    let payment = Command::Publish { name: PAID };
    let mut ordered = BTreeSet::new();
    let mut paid = BTreeSet::new();
    for call in &clients.history.lock().calls {
        let is_stored = matches!(call.response.outcome, Outcome::Accepted | Outcome::Exists);
        if call.command == order {
            ordered.insert(call.id.clone());
        } else if call.command == payment && is_stored {
            paid.insert(call.id.clone());
        }
    }
    for id in ordered.difference(&paid) {
        clients.send(id, &payment).await;
    }
}

/// The number of instances that the leaders have.
async fn running(clients: &Clients) -> Result<u64> {
    let mut count = 0;
    for broker in 0..BROKERS {
        let url = format!("http://127.0.0.1:{}/broker", clients.shape.admin_port(broker));
        let state = json(clients.http.get(url)).await?;
        let partitions = state["partitions"].as_array().context("no partitions")?;
        for led in partitions.iter().filter(|partition| partition["leader"] == true) {
            count += led["stats"]["engine"]["process_instances"].as_u64().context("no count")?;
        }
    }
    Ok(count)
}
