//! The embedded broker's part in the life of the process, with its seed and `beegate dev`.

use std::sync::Arc;
use std::time::Duration;

use super::dev::{Dev, DevError};
use super::seed::{Seed, SeedError};
use beegate_actors::gateway::{Gateway, MemberOptions};
use beegate_admin::{
    BrokerProblem, ClockNotice, Components, EVENTS, Lifecycle, Observation, TestBroker, Time,
};
use beegate_api::command_path::CommandPath;
use beegate_api::http::DocumentStore;
use beegate_broker::{self as broker, BrokerError, BrokerHandle};
use beegate_config::Config;
use beegate_model::event;
use beegate_tools::dev::{Addresses, DevArguments};

/// How long the ports stay closed while the gateway looks for the embedded broker.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the embedded broker cannot start.
#[derive(Debug, thiserror::Error)]
pub enum EmbeddedError {
    /// The broker itself did not start.
    #[error("embedded broker: {0}")]
    Broker(#[from] BrokerError),
    /// The seed could not be applied.
    #[error(transparent)]
    Seed(#[from] SeedError),
    /// `beegate dev` did not start.
    #[error(transparent)]
    Dev(#[from] DevError),
}

/// A running embedded broker.
pub(super) struct Embedded {
    broker: BrokerHandle,
    seed: Option<Seed>,
    dev: Option<Dev>,
}

impl Embedded {
    /// Starts the broker if the configuration asks for it, and points the configuration at it.
    pub(super) fn start(
        config: &mut Config,
        dev: Option<&DevArguments>,
    ) -> Result<Option<Self>, EmbeddedError> {
        let seed = Seed::read(config)?;
        if !config.embedded_broker() {
            return Ok(None);
        }
        let dev = dev.map(|dev| Dev::new(dev, config)).transpose()?;
        let broker = broker::start(&config.broker, &config.cluster)?;
        if let Some(reads) = broker.reads() {
            config.use_embedded_broker(reads);
        }
        Ok(Some(Self { broker, seed, dev }))
    }

    /// The gateway's membership settings. The broker occupies the well-known ports, so the gateway
    /// uses a free one.
    pub(super) fn member_options(&self) -> MemberOptions {
        MemberOptions::for_embedded_broker(self.broker.internal_address())
    }

    /// Applies the seed and deploys the watched models, before any client can connect.
    pub(super) async fn prepare(
        &mut self,
        config: &Config,
        gateway: &Gateway,
    ) -> Result<(), EmbeddedError> {
        if config.broker.starts_alone() {
            wait_for_leaders(gateway, config.broker.partitions).await;
        }
        if let Some(seed) = self.seed.take() {
            seed.apply(gateway).await?;
        }
        self.broker.seeded()?;
        if let Some(dev) = &mut self.dev {
            dev.prepare(config, gateway).await?;
        }
        Ok(())
    }

    /// Starts the background work of `beegate dev`, once the ports are open.
    pub(super) fn announce(
        &mut self,
        config: &Config,
        addresses: Addresses,
        gateway: &Gateway,
        lifecycle: &Lifecycle,
    ) {
        if let Some(dev) = self.dev.take() {
            dev.start(config, addresses, gateway, &self.broker, lifecycle.clone());
        }
    }

    /// The broker as a member of its cluster.
    pub(super) fn node(&self) -> Arc<broker::Node> {
        self.broker.node()
    }

    /// The broker's controls for process tests, served on the monitoring port.
    pub(super) fn test_broker(&self, documents: Option<Arc<DocumentStore>>) -> TestBroker {
        let for_time = self.broker.controls();
        let for_purge = self.broker.controls();
        let for_health = self.broker.controls();
        let for_schedule = self.broker.controls();
        let next_due = self.broker.next_due();
        let export_loss = self.broker.export_loss();
        TestBroker {
            time: Box::new(move |change| {
                let controls = for_time.clone();
                Box::pin(async move {
                    let change = match change {
                        Time::Read => return Ok(controls.now()),
                        Time::Add(millis) => broker::ClockChange::Add(millis),
                        Time::Pin(at) => broker::ClockChange::Pin(at),
                        Time::Reset => broker::ClockChange::Reset,
                    };
                    controls.change_clock(change).await
                })
            }),
            purge: Box::new(move || {
                let (controls, documents) = (for_purge.clone(), documents.clone());
                let clear = async move {
                    let Some(documents) = documents else { return Ok(()) };
                    let cleared = documents.clear().await;
                    cleared.map_err(|error| format!("the documents cannot be deleted: {error}"))
                };
                Box::pin(async move { controls.purge_with(clear).await })
            }),
            schedule: Box::new(move || (for_schedule.now(), next_due())),
            streams: Box::new(self.broker.job_streams()),
            problem: Box::new(move || {
                let reason = for_health.problem().or_else(&export_loss)?;
                Some(BrokerProblem { reason, is_outage: for_health.refuses_all() })
            }),
        }
    }

    /// What the diagnosis needs to know about the broker.
    pub(super) fn components(&self, config: &Config) -> Components {
        let (controls, status) = (self.broker.controls(), self.broker.observer());
        let exports = !config.broker.export_to.is_empty();
        let export_failure = move || {
            exports.then(&status)?["exporters"].as_array()?.iter().find_map(|exporter| {
                Some(format!(
                    "exporting to {} fails: {}",
                    exporter["target"],
                    exporter["failure"].as_str()?
                ))
            })
        };
        let fault = Box::new(move || controls.problem().or_else(&export_failure));
        Components { broker: Some(fault), is_dev: self.dev.is_some(), ..Components::default() }
    }

    pub(super) fn clock_notice(&self) -> ClockNotice {
        let controls = self.broker.controls();
        Box::new(move || controls.stopped_clock())
    }

    /// The broker's endpoints on the admin port.
    pub(super) fn observations(&self, config: &Config) -> Vec<Observation> {
        let description = "the embedded broker: partitions, their engines, open incidents";
        let mut observations =
            vec![Observation::new("/broker", description, self.broker.observer())];
        if config.broker.records_events() {
            let description = "the embedded broker's events, live, as JSON lines";
            observations.push(Observation::live(EVENTS, description, self.broker.events()));
        }
        observations
    }

    /// Stops the broker.
    pub(super) fn stop(self) {
        self.broker.stop();
    }

    /// Stops the broker after a failed start, and removes a data directory that this start created.
    pub(super) fn abandon(self) {
        self.broker.abandon();
    }
}

/// Waits until the gateway reaches the embedded broker's partitions, so that it starts ready.
async fn wait_for_leaders(gateway: &Gateway, partitions: u16) {
    let changed = Arc::new(tokio::sync::Notify::new());
    let notifier = Arc::clone(&changed);
    gateway.on_view(move || notifier.notify_one());
    let is_known = || {
        let view = gateway.view();
        let led = view.partitions.iter().filter(|partition| partition.leader.is_some());
        !view.awaits_configuration && led.count() >= usize::from(partitions)
    };
    let known = async {
        while !is_known() {
            changed.notified().await;
        }
        while !CommandPath::of(gateway).is_open {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    if tokio::time::timeout(LEADERS_TIMEOUT, known).await.is_err() {
        event!(Warn, "embedded_broker_not_found", timeout_ms = LEADERS_TIMEOUT.as_millis());
    }
}
