//! Load generation for counts, figures and PGO training.

mod client;
mod stub;
pub mod valgrind;

use std::path::Path;

use anyhow::{Context as _, Result};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::cache;
use crate::gateway::{Backend, Gateway};
pub use client::{Call, Client};
use stub::Stub;

/// A gateway between load clients and a stub broker. The clients and the broker share one thread.
pub struct Rig {
    pub gateway: Gateway,
    stub: Stub,
    runtime: Runtime,
}

impl Rig {
    /// Starts the broker and the gateway. Commands and jobs carry `variables` bytes of variables.
    pub fn start(
        binary: &Path,
        partitions: u16,
        variables: usize,
        settings: &[&str],
    ) -> Result<Self> {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let stub = runtime.block_on(Stub::start(partitions, order(variables)))?;
        let logs = cache()?.join("load");
        std::fs::create_dir_all(&logs)?;
        let (contact, log) =
            ([stub.address.to_string()], logs.join(format!("{}.log", stub.address.port)));
        let gateway = Gateway::start(binary, Backend::Cluster(&contact), settings, log)?;
        Ok(Self { gateway, stub, runtime })
    }

    /// Connects `count` clients, spread over `connections` connections.
    pub fn clients(&self, call: Call, count: usize, connections: usize) -> Result<Vec<Client>> {
        let Self { gateway, stub, runtime } = self;
        runtime.block_on(Client::connect(gateway, stub, call, count, connections))
    }

    /// Makes `calls` sequential calls with each client.
    pub fn run(&self, clients: &mut Vec<Client>, calls: usize) -> Result<()> {
        self.runtime.block_on(async {
            let run = |mut client: Client| async move {
                for _ in 0..calls {
                    client.call().await?;
                }
                anyhow::Ok(client)
            };
            let running: JoinSet<_> = clients.drain(..).map(run).collect();
            *clients = running.join_all().await.into_iter().collect::<Result<_>>()?;
            Ok(())
        })
    }

    /// Like [`Rig::run`], and returns the gateway's CPU time per call in µs.
    pub fn cost(&self, clients: &mut Vec<Client>, calls: usize) -> Result<f64> {
        let before = self.cpu_nanos()?;
        self.run(clients, calls)?;
        let used = self.cpu_nanos()?.saturating_sub(before);
        Ok(used as f64 / 1e3 / (calls * clients.len()) as f64)
    }

    /// The CPU time of all threads from the scheduler's statistics, which are more precise than
    /// ticks.
    fn cpu_nanos(&self) -> Result<u64> {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.gateway.pid()))?;
        threads
            .map(|thread| {
                let stat = std::fs::read_to_string(thread?.path().join("schedstat"))?;
                Ok(stat.split(' ').next().context("schedstat is empty")?.parse::<u64>()?)
            })
            .sum()
    }

    pub fn stop(self) -> Result<()> {
        self.gateway.stop().map(drop)
    }
}

/// Variables of about this size that resemble an order.
fn order(bytes: usize) -> String {
    let item = |n: usize| {
        serde_json::json!({
            "sku": format!("ART-{n:05}"), "quantity": n % 9 + 1, "price": 12.25 + (n % 80) as f64,
            "gift": n.is_multiple_of(2), "note": "leave it at the back door",
        })
    };
    match bytes / 94 {
        0 => "{}".to_owned(),
        items => serde_json::json!({"items": (0..items).map(item).collect::<Vec<_>>()}).to_string(),
    }
}
