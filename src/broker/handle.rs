//! The handle of a running broker: its addresses, its status and its shutdown.

use std::sync::Arc;
use std::thread::JoinHandle;

use tokio_util::sync::CancellationToken;

use crate::cluster::Node;
use crate::controls::Controls;
use crate::data::DataDirectory;
use crate::error::BrokerError;
use crate::partition::{LeadError, Partition};
use crate::server::Components;
use beegate_model::{Millis, PartitionHealth, event};
use beegate_wire::address::Address;

/// A running broker. Dropping it stops the broker.
#[derive(Debug)]
pub struct BrokerHandle {
    command_address: Address,
    internal_address: Address,
    pub(crate) components: Components,
    data: Option<Arc<DataDirectory>>,
    reads: Option<String>,
    stop: CancellationToken,
    thread: Option<JoinHandle<()>>,
}

impl BrokerHandle {
    pub(crate) fn new(
        components: Components,
        stop: CancellationToken,
        thread: Option<JoinHandle<()>>,
        reads: Option<String>,
        data: Option<Arc<DataDirectory>>,
    ) -> Self {
        let node = &components.context.node;
        let command_address = node.command_address.clone();
        let internal_address = node.messenger.endpoint().advertised().clone();
        event!(Info, "broker_started", command_api = command_address, internal = internal_address);
        Self { command_address, internal_address, components, data, reads, stop, thread }
    }

    /// The controls for process tests.
    pub fn controls(&self) -> Controls {
        self.components.controls.clone()
    }

    /// The broker as a member of its cluster.
    pub fn node(&self) -> Arc<Node> {
        Arc::clone(&self.components.context.node)
    }

    /// The base URL of the HTTP API for searches and lookups, without `/v2`.
    pub fn reads(&self) -> Option<&str> {
        self.reads.as_deref()
    }

    /// The address of the command API.
    pub fn command_address(&self) -> &Address {
        &self.command_address
    }

    /// The internal address, which is the contact point for gateways.
    pub fn internal_address(&self) -> &Address {
        &self.internal_address
    }

    /// The status for the admin endpoint. It never waits for an engine and is at most 100 ms old.
    pub fn observe(&self) -> serde_json::Value {
        status(&self.components)
    }

    /// A closure that describes the records which exporters have skipped, if there are any.
    pub fn export_loss(&self) -> impl Fn() -> Option<String> + Send + Sync + 'static {
        let sinks = Arc::clone(&self.components.sinks);
        move || sinks.exporters.loss()
    }

    /// [`Self::observe`] as a closure that can outlive the borrow.
    pub fn observer(&self) -> impl Fn() -> serde_json::Value + Send + Sync + 'static {
        let components = self.components.clone();
        move || status(&components)
    }

    /// Returns a function that subscribes to new records, each as a line of JSON.
    pub fn events(
        &self,
    ) -> impl Fn() -> futures::stream::BoxStream<'static, String> + Send + Sync + 'static {
        let sinks = Arc::clone(&self.components.sinks);
        move || Box::pin(sinks.subscribers.lines())
    }

    /// Subscribes to the new records of incidents, each as a line of JSON.
    pub fn incidents(&self) -> futures::stream::BoxStream<'static, String> {
        Box::pin(self.components.sinks.incident_subscribers.lines())
    }

    /// Returns a function that says when the engines next have work without a new input. While
    /// they are at work, that time is not in the future.
    pub fn next_due(&self) -> impl Fn() -> Option<Millis> + Send + Sync + 'static {
        let node = Arc::clone(&self.components.context.node);
        // Twice, because a message can move to a partition that was just read.
        move || {
            node.partitions
                .iter()
                .chain(node.partitions.iter())
                .filter_map(Partition::next_due)
                .min()
        }
    }

    /// Returns a function that lists the job streams as `/actuator/jobstreams/remote` does.
    pub fn job_streams(&self) -> impl Fn() -> Vec<serde_json::Value> + Send + Sync + 'static {
        let jobs = Arc::clone(&self.components.jobs);
        move || jobs.describe_streams()
    }

    /// Whether its thread is running. A broker without a thread always counts as running.
    pub fn is_running(&self) -> bool {
        self.thread.as_ref().is_none_or(|thread| !thread.is_finished())
    }

    /// Reports that the seed is applied. Until then, a new data directory does not count as created.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn seeded(&self) -> Result<(), BrokerError> {
        Ok(self.data.iter().try_for_each(|data| data.complete()).map_err(LeadError::from)?)
    }

    /// Stops after a failed start, and removes the data directory if this start created it.
    pub fn abandon(mut self) {
        let data = self.data.take();
        self.stop();
        if let Some(data) = data {
            data.discard_if_new();
        }
    }

    /// Stops serving, closes all connections and waits for the thread. The engines' state is lost
    /// unless `broker.data` is set.
    pub fn stop(mut self) {
        self.stop.cancel();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            event!(Error, "broker_panicked");
        }
    }
}

impl Drop for BrokerHandle {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

fn status(Components { context, jobs, exporting, sinks, .. }: &Components) -> serde_json::Value {
    let node = &context.node;
    let partitions = node.partitions.iter().map(|partition| {
        serde_json::json!({
            "id": partition.id(),
            "leader": partition.term().is_some(),
            "healthy": partition.health() == PartitionHealth::Healthy,
            "queued_commands": partition.queued_commands(),
            "stats": partition.stats(),
        })
    });
    serde_json::json!({
        "node_id": node.leadership.node(),
        "command_address": node.command_address.to_string(),
        "internal_address": node.messenger.endpoint().advertised().to_string(),
        "members": node.membership.members().others.len(),
        "job_stream_registrations": jobs.registrations(),
        "exporting": exporting.name(),
        "exporters": sinks.exporters.status(),
        "search": sinks.search.as_ref().map(|search| serde_json::json!({
            "queued_records": search.backlog().records(),
            "held_records": search.feed.held_records(),
            "failure": search.failure(),
        })),
        "partitions": partitions.collect::<Vec<_>>(),
    })
}
