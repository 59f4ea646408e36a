//! The embedded broker: a cluster member that executes processes (ADR 0005).
//!
//! It is reached only over loopback in the real protocol, so a gateway treats it like a JVM broker,
//! and a JVM gateway can connect to it.
//!
//! ```text
//! command port ──▶ commands ──────▶ partition 1..N ─▶ outputs ─┬─▶ cluster, jobs ─▶ members
//! internal port ─▶ cluster, jobs ─▶ (one engine each)          └─▶ export, search
//! ```
//!
//! With a data directory, each partition writes its events to a log file there before it releases
//! any output. Brokers that share a directory form one cluster: each partition has one leader and
//! no replica, and can be handed over. It is unavailable while that leader is down, unless
//! `broker.failover` lets another broker take it.
//!
//! The ports and all engines share one thread with a current-thread runtime, so engines need no
//! locks. Blocking I/O runs on other threads: one for each partition's log, one that writes the search
//! database, one for each running query and one for each exporter.
//!
//! Invariants: input on a port is responded to, ignored, or closes its own connection. An engine
//! panic fails its partition, never the process.

mod access;
mod backlog;
mod cluster;
mod commands;
mod controls;
mod data;
pub mod dry_run;
mod error;
mod export;
mod handle;
mod jobs;
mod limits;
mod metadata;
mod outputs;
mod partition;
mod recovery;
mod reply;
mod rest;
mod search;
mod server;
#[cfg(test)]
mod tests;
mod time;
mod unavailable;

use std::io;
use std::sync::{Arc, mpsc};

use tokio_util::sync::CancellationToken;

pub use beegate_bpmn as bpmn;
pub use beegate_engine as engine;
pub use beegate_feel as feel;
pub use beegate_xml as xml;

use beegate_config as config;
use beegate_model::event;
use beegate_runtime::subsystem::{Fatal, Subsystem};
use beegate_runtime::task;

use data::DataDirectory;
use engine::{Engine, EngineConfig, Secrets};
use error::PARTITIONS_MAX;

use partition::{Engines, LeadError, Processor};

pub use cluster::Node;
pub use controls::Controls;
pub use data::has_data;
pub use dry_run::deploy as dry_run;
pub use error::BrokerError;
pub use handle::BrokerHandle;
pub use limits::Limits;
pub use search::explain::text::similar;
pub use time::ClockChange;

/// The Zeebe version whose protocol and record format this broker implements.
pub const VERSION: &str = beegate_model::Release::SUPPORTED_VERSION;

/// The part of a frame that is reserved for what surrounds the record of a response.
const ENVELOPE_BYTES: usize = 1 << 10;

/// Starts a broker and blocks until it serves, which takes milliseconds. `frame_size` is the largest
/// frame that its gateways accept.
pub fn start(
    config: &config::Broker,
    cluster: &config::Cluster,
    frame_size: usize,
) -> Result<BrokerHandle, BrokerError> {
    let started = start_with(config, cluster, Limits::default(), engines(config, frame_size));
    if let Err(BrokerError::Data(failure)) = &started
        && !config.data.is_empty()
        && let Some(cause) = data::missing_permission(config.data.as_ref(), &failure.to_string())
    {
        return Err(BrokerError::Data(cause.into()));
    }
    started
}

fn engines(config: &config::Broker, frame_size: usize) -> Engines<Engine> {
    let partitions = config.partitions;
    let keep_history = !config.data.is_empty();
    let keep_records = config.records_events();
    let keep_details = !config.export_to.is_empty();
    let release = config.camunda_version.release();
    let options = beegate_engine::ProcessOptions {
        ordered_inputs: config.input_mappings == config::MappingMode::Ordered,
        ordered_outputs: config.output_mappings == config::MappingMode::Ordered,
        conditions_in_file_order: config.conditions_in_file_order,
        unique_business_ids: config.unique_business_ids,
    };
    let max_variable_bytes = config.variables_size / usize::from(partitions.max(1));
    let max_expression_steps = config.expression_steps;
    let secrets: Secrets = config.secrets.iter().filter_map(config::NamedSecret::expose).collect();
    Arc::new(move |id| {
        let config = EngineConfig {
            max_variable_bytes,
            max_expression_steps,
            max_response_bytes: frame_size.saturating_sub(ENVELOPE_BYTES),
            keep_details,
            secrets: secrets.clone(),
            ..EngineConfig::new(id, partitions)
        };
        Engine::new(EngineConfig { keep_history, keep_records, release, options, ..config })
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
    let data = open_data(config)?;
    let stop = CancellationToken::new();
    let (ready, started) = mpsc::sync_channel(1);
    let config = config.clone();
    let cluster = cluster.clone();
    let stopped = stop.clone();
    let opened = data.clone();
    let run = move || {
        let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return report(&ready, Err(error.into())),
        };
        let start = async {
            let sockets = server::Sockets::bind(&config).await?;
            let mut server =
                server::Server::new(sockets, &config, &cluster, limits, &engines, opened)?;
            server.start().await;
            let reads = serve_searches(&server.components().context).await?;
            Ok((server, reads))
        };
        match runtime.block_on(start) {
            Ok((server, reads)) => {
                report(&ready, Ok((server.components().clone(), reads)));
                runtime.block_on(server.run(stopped));
            }
            Err(error) => report(&ready, Err(error)),
        }
        event!(Info, "broker_stopped");
    };
    let thread = Subsystem::essential("the embedded broker", Fatal::of_process())
        .start_thread("broker", run)?;
    match started.recv().unwrap_or(Err(BrokerError::Ended)) {
        Ok((components, reads)) => {
            Ok(BrokerHandle::new(components, stop, Some(thread), reads, data))
        }
        Err(error) => {
            if thread.join().is_err() {
                event!(Error, "broker_panicked");
            }
            if let Some(data) = data {
                data.discard_if_new();
            }
            Err(error)
        }
    }
}

async fn serve_searches(context: &Arc<commands::Context>) -> io::Result<Option<String>> {
    match &context.search {
        Some(search) => rest::serve(Arc::clone(search), Arc::clone(context)).await.map(Some),
        None => Ok(None),
    }
}

/// Starts a broker on the caller's runtime instead of its own thread. It runs until the handle or
/// the runtime is dropped.
pub async fn start_here(
    config: &config::Broker,
    cluster: &config::Cluster,
) -> Result<BrokerHandle, BrokerError> {
    check(config)?;
    let engines = engines(config, Limits::default().frame_bytes);
    let sockets = server::Sockets::bind(config).await?;
    let limits = Limits::default();
    let data = open_data(config)?;
    let mut server = server::Server::new(sockets, config, cluster, limits, &engines, data.clone())?;
    server.start().await;
    let components = server.components().clone();
    let stop = CancellationToken::new();
    task::spawn(server.run(stop.clone()));
    Ok(BrokerHandle::new(components, stop, None, None, data))
}

fn open_data(config: &config::Broker) -> Result<Option<Arc<DataDirectory>>, LeadError> {
    Ok(DataDirectory::open(config)?.map(Arc::new))
}

fn check(config: &config::Broker) -> Result<(), BrokerError> {
    if (1..=PARTITIONS_MAX).contains(&config.partitions) {
        return Ok(());
    }
    Err(BrokerError::Partitions(config.partitions))
}

fn report<T>(ready: &mpsc::SyncSender<T>, result: T) {
    if ready.send(result).is_err() {
        event!(Debug, "broker_start_abandoned");
    }
}
