//! Measures the cost of persistence in the embedded broker (`--data`): calls, alternating with an
//! in-memory broker, and startup with many instances.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tokio::task::JoinSet;
use tonic::transport::Channel;

use super::{GatewayClient, create_request, deploy, pb, rss_mb};
use crate::cache;
use crate::gateway::{Backend, Gateway};

const IN_FLIGHT: usize = 64;
const CONNECTIONS: usize = 8;
const ROUNDS: usize = 15;
const CREATIONS: i64 = 10_000;
const WAITING: i64 = 100_000;
const STARTS: usize = 5;

/// Measures and prints.
pub fn run(binary: &Path) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let folder = cache()?.join("figures-data");
    let start = |persistent: bool| {
        let data = format!("broker.data={}", folder.display());
        let set: &[&str] = if persistent { &[&data] } else { &[] };
        let log = cache()?.join(if persistent { "figures-kept.log" } else { "figures-memory.log" });
        Gateway::start(binary, Backend::Embedded, set, log)
    };
    let delete_data = || match std::fs::remove_dir_all(&folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    };

    let mut ready = [Vec::new(), Vec::new()];
    for _ in 0..ROUNDS {
        for (persistent, times) in ready.iter_mut().enumerate() {
            delete_data()?;
            let gateway = start(persistent == 1)?;
            times.push(gateway.ready_after.as_secs_f64() * 1000.0);
            gateway.stop()?;
        }
    }
    let [memory, persistent] = ready.map(Spread::of);
    println!(
        "ready after exec, {ROUNDS} starts: {memory} ms in memory, {persistent} ms with a new folder"
    );

    delete_data()?;
    let (memory, persistent) = (start(false)?, start(true)?);
    let mut ratios = Vec::new();
    runtime.block_on(async {
        for gateway in [&memory, &persistent] {
            deploy(&address(gateway)).await?;
            create(gateway, CREATIONS).await?;
        }
        for round in 0..ROUNDS {
            // Alternate the order to avoid bias.
            let (first, second) =
                if round % 2 == 0 { (&memory, &persistent) } else { (&persistent, &memory) };
            let times = (create(first, CREATIONS).await?, create(second, CREATIONS).await?);
            let ratio = times.1.as_secs_f64() / times.0.as_secs_f64();
            ratios.push(if round % 2 == 0 { ratio } else { 1.0 / ratio });
        }
        anyhow::Ok(())
    })?;
    println!(
        "{CREATIONS} creations, 1 KB of variables, {IN_FLIGHT} in flight, {ROUNDS} alternating rounds: with a \
         folder they take {} times as long as in memory",
        Spread::of(ratios)
    );
    memory.stop()?;
    persistent.stop()?;

    delete_data()?;
    let (memory, persistent) = (start(false)?, start(true)?);
    for (gateway, name) in [(&memory, "in memory"), (&persistent, "with a folder")] {
        runtime.block_on(async {
            deploy(&address(gateway)).await?;
            create(gateway, WAITING).await
        })?;
        let size = rss_mb(gateway.pid())?;
        println!("RSS with {WAITING} waiting instances of 1 KB, {name}: {size:.0} MB");
    }
    memory.stop()?;
    let mut running = persistent;
    for how in ["stopped", "killed"] {
        let mut times = Vec::new();
        for _ in 0..STARTS {
            match how {
                "killed" => running.kill()?,
                _ => drop(running.stop()?),
            }
            let began = Instant::now();
            running = start(true)?;
            runtime.block_on(create(&running, 1))?;
            times.push(began.elapsed().as_secs_f64() * 1000.0);
        }
        let times = Spread::of(times);
        println!(
            "from exec to the first creation with {WAITING} waiting, {how} before: {times} ms"
        );
    }
    running.stop()?;
    Ok(delete_data()?)
}

fn address(gateway: &Gateway) -> String {
    format!("http://127.0.0.1:{}", gateway.grpc)
}

/// Measures the time for `count` creations.
async fn create(gateway: &Gateway, count: i64) -> Result<Duration> {
    let left = Arc::new(AtomicI64::new(count));
    let mut callers = JoinSet::new();
    let began = Instant::now();
    for _ in 0..CONNECTIONS {
        let channel = Channel::from_shared(address(gateway))?.connect().await?;
        for _ in 0..IN_FLIGHT / CONNECTIONS {
            callers.spawn(create_sequentially(channel.clone(), Arc::clone(&left)));
        }
    }
    while let Some(ended) = callers.join_next().await {
        ended??;
    }
    Ok(began.elapsed())
}

async fn create_sequentially(channel: Channel, left: Arc<AtomicI64>) -> Result<()> {
    let mut client = GatewayClient::new(channel);
    let request: pb::CreateProcessInstanceRequest = create_request();
    while left.fetch_sub(1, Ordering::Relaxed) > 0 {
        let created = client.create_process_instance(request.clone()).await?.into_inner();
        ensure!(created.process_instance_key > 0, "no key");
    }
    Ok(())
}

/// Median, minimum and maximum.
struct Spread(f64, f64, f64);

impl Spread {
    fn of(mut all: Vec<f64>) -> Self {
        all.sort_by(f64::total_cmp);
        Self(all[all.len() / 2], all[0], all[all.len() - 1])
    }
}

impl std::fmt::Display for Spread {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.2} ({:.2} to {:.2})", self.0, self.1, self.2)
    }
}
