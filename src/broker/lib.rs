//! The embedded broker: a cluster member that executes processes (ADR 0005).
//!
//! It is reached only over loopback in the real protocol, so a gateway cannot tell it from a JVM
//! broker, and a JVM gateway can be pointed at it.
//!
//! ```text
//! command port ──▶ command_api, management ──▶ partition 1..N (one engine each)
//! internal port ─▶ membership, configuration, jobs            │
//!                     ▲────── hub ◀── jobs, messages ◀────────┘
//! ```
//!
//! With a folder for its data, each partition has a file there (`store`) with what its engine did, which
//! `journal` writes before anybody hears of it. Several brokers that share a folder are one cluster
//! (`leadership`, `siblings`): each partition has one leader and no replica, is away while that one is,
//! and can be handed over.
//!
//! Everything runs on one thread with one current-thread runtime: memory stays small, and engines
//! need no locks. Invariants: whatever arrives at a port ends in an answer, in the end of its own
//! connection, or in nothing; a panic of an engine ends its partition, never the process.

mod announcement;
mod authorization;
mod batches;
mod cluster_variables;
mod command_api;
mod configuration;
mod directory;
mod dry_run;
mod error;
mod export;
mod exporting;
mod history;
mod hub;
mod jobs;
mod journal;
mod leadership;
mod led;
mod limits;
mod management;
mod member;
mod onlookers;
mod partition;
mod reply;
mod search;
mod server;
mod siblings;
mod store;
mod streams;
mod testing;
#[cfg(test)]
mod tests;
mod time;

use std::io;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use tokio_util::sync::CancellationToken;

pub use beegate_bpmn as bpmn;
pub use beegate_engine as engine;
pub use beegate_feel as feel;

use beegate_config as config;
use beegate_runtime::task;
use beegate_wire::address::Address;
use engine::{Engine, EngineConfig};
use error::PARTITIONS_MAX;
use hub::Hub;
use led::Processor;
use partition::Engines;

pub use announcement::VERSION;
pub use dry_run::deploy as dry_run;
pub use error::BrokerError;
pub use limits::Limits;
pub use testing::Controls;

/// A running broker. Dropping it stops the broker, too.
#[derive(Debug)]
pub struct BrokerHandle {
    command_address: Address,
    internal_address: Address,
    hub: Arc<Hub>,
    reads: Option<String>,
    stop: CancellationToken,
    thread: Option<JoinHandle<()>>,
}

/// Starts a broker and returns once it serves, which takes milliseconds; blocks the caller so long.
///
/// # Errors
/// See [`BrokerError`].
pub fn start(
    config: &config::Broker,
    cluster: &config::Cluster,
) -> Result<BrokerHandle, BrokerError> {
    start_with(config, cluster, Limits::default(), engines(config))
}

fn engines(config: &config::Broker) -> Engines<Engine> {
    let partitions = config.partitions;
    let keep_history = !config.data.is_empty();
    let keep_records = config.keeps_records();
    Arc::new(move |id| {
        let config = EngineConfig::new(id, partitions);
        Engine::new(EngineConfig { keep_history, keep_records, ..config })
    })
}

/// [`start`] with other limits and engines.
fn start_with<P: Processor>(
    config: &config::Broker,
    cluster: &config::Cluster,
    limits: Limits,
    engines: Engines<P>,
) -> Result<BrokerHandle, BrokerError> {
    check(config)?;
    let stop = CancellationToken::new();
    let (ready, started) = mpsc::sync_channel(1);
    let (config, cluster) = (config.clone(), cluster.clone());
    let stopped = stop.clone();
    let run = move || {
        let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return report(&ready, Err(error.into())),
        };
        runtime.block_on(async {
            let server = match server::Sockets::bind(&config).await {
                Ok(sockets) => server::Server::new(sockets, &config, &cluster, limits, &engines),
                Err(error) => Err(error),
            };
            match server {
                Ok(server) => {
                    let hub = Arc::clone(server.hub());
                    match serve_searches(&hub).await {
                        Ok(reads) => {
                            report(&ready, Ok((hub, reads)));
                            server.run(stopped).await;
                        }
                        Err(error) => report(&ready, Err(error.into())),
                    }
                }
                Err(error) => report(&ready, Err(error)),
            }
        });
        log::info!("event=broker_stopped");
    };
    let thread = std::thread::Builder::new().name("broker".to_owned()).spawn(run)?;
    let (hub, reads) = started.recv().map_err(|_| BrokerError::Ended)??;
    Ok(BrokerHandle::new(hub, stop, Some(thread), reads))
}

async fn serve_searches(hub: &Hub) -> io::Result<Option<String>> {
    match hub.search() {
        Some(search) => search::serve(Arc::clone(search), hub.time().clone()).await.map(Some),
        None => Ok(None),
    }
}

/// Starts a broker on the runtime of the caller instead of a thread of its own. It runs until the
/// handle is dropped or the runtime is.
///
/// # Errors
/// See [`BrokerError`].
pub async fn start_here(
    config: &config::Broker,
    cluster: &config::Cluster,
) -> Result<BrokerHandle, BrokerError> {
    check(config)?;
    let engines = engines(config);
    let sockets = server::Sockets::bind(config).await?;
    let server = server::Server::new(sockets, config, cluster, Limits::default(), &engines)?;
    let (hub, stop) = (Arc::clone(server.hub()), CancellationToken::new());
    task::spawn(server.run(stop.clone()));
    Ok(BrokerHandle::new(hub, stop, None, None))
}

fn check(config: &config::Broker) -> Result<(), BrokerError> {
    if (1..=PARTITIONS_MAX).contains(&config.partitions) {
        return Ok(());
    }
    Err(BrokerError::Partitions(config.partitions))
}

fn report<T>(ready: &mpsc::SyncSender<T>, what: T) {
    if ready.send(what).is_err() {
        log::debug!("event=broker_start_abandoned");
    }
}

impl BrokerHandle {
    fn new(
        hub: Arc<Hub>,
        stop: CancellationToken,
        thread: Option<JoinHandle<()>>,
        reads: Option<String>,
    ) -> Self {
        let command_address = hub.command_address().clone();
        let internal_address = hub.messenger().endpoint().advertised().clone();
        log::info!(
            "event=broker_started command_api={command_address} internal={internal_address}"
        );
        Self { command_address, internal_address, hub, reads, stop, thread }
    }

    /// For tests of processes.
    #[must_use]
    pub fn controls(&self) -> Controls {
        Controls::new(Arc::clone(&self.hub))
    }

    /// Where searches and lookups are answered, over HTTP: what stands before `/v2`.
    #[must_use]
    pub fn reads(&self) -> Option<&str> {
        self.reads.as_deref()
    }

    /// Where commands are taken.
    #[must_use]
    pub fn command_address(&self) -> &Address {
        &self.command_address
    }

    /// Where members are taken: the contact point for gateways.
    #[must_use]
    pub fn internal_address(&self) -> &Address {
        &self.internal_address
    }

    /// Its state for the admin endpoint. Never waits for an engine; at most 100 ms old.
    #[must_use]
    pub fn observe(&self) -> serde_json::Value {
        self.hub.observe()
    }

    /// [`Self::observe`], to be called from elsewhere.
    pub fn observer(&self) -> impl Fn() -> serde_json::Value + Send + Sync + 'static {
        let hub = Arc::clone(&self.hub);
        move || hub.observe()
    }

    /// What happens from the call on, each record as a line of JSON.
    pub fn events(
        &self,
    ) -> impl Fn() -> futures::stream::BoxStream<'static, String> + Send + Sync + 'static {
        let hub = Arc::clone(&self.hub);
        move || Box::pin(hub.onlookers().lines())
    }

    /// Whether its thread lives; one without a thread lives as long as its runtime.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.thread.as_ref().is_none_or(|thread| !thread.is_finished())
    }

    /// Stops serving, closes all connections and waits for the thread. What the engines hold is
    /// gone then, unless `broker.data` names a folder for it.
    pub fn stop(mut self) {
        self.stop.cancel();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            log::error!("event=broker_panicked");
        }
    }
}

impl Drop for BrokerHandle {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}
