//! What the feature `broker` adds to the life of the process: the embedded broker, its seed, and
//! `beegate dev`.

use std::sync::Arc;
use std::time::Duration;

use super::member::Member;
use super::project::{Dev, DevError};
use super::seed::{Seed, SeedError};
use beegate_actors::gateway::{Gateway, MemberOptions, StartError};
use beegate_admin::{
    BrokerProblem, ClockNotice, Components, Diagnosis, EVENTS, Observation, TestBroker, Time,
};
use beegate_api::http::DocumentStore;
use beegate_api::lifecycle::Lifecycle;
use beegate_broker::{self as broker, BrokerError, BrokerHandle};
use beegate_cli::dev::{Addresses, DevArguments};
use beegate_config::{Config, ReadsApi};
use beegate_model::event;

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

/// The parts that serve development. In front of a real cluster all are absent, and the methods
/// add nothing to the start.
pub(crate) struct Development {
    broker: Option<BrokerHandle>,
    seed: Option<Seed>,
    dev: Option<Dev>,
    /// Set in each process of `beegate dev --brokers N`, also in a gateway without a broker.
    member: Option<Member>,
}

impl Development {
    /// Starts the broker if the configuration asks for it.
    pub(crate) fn start(
        config: &Config,
        dev: Option<&DevArguments>,
    ) -> Result<Self, EmbeddedError> {
        let mut member = None;
        if dev.is_some_and(DevArguments::is_member) {
            member = Some(Member::attach().map_err(DevError::Signals)?);
        }
        let seed = Seed::read(config)?;
        if !config.brokers().is_embedded() {
            return Ok(Self { broker: None, seed: None, dev: None, member });
        }
        let dev = dev.map(|dev| Dev::new(dev, config)).transpose()?;
        let broker = broker::start(&config.broker, &config.cluster, config.limits.frame_size)?;
        Ok(Self { broker: Some(broker), seed, dev, member })
    }

    /// Where the gateway reads. Nothing else may take an address for the embedded broker's.
    pub(crate) fn reads_api(&self, config: &Config) -> ReadsApi {
        ReadsApi::choose(config, self.broker.as_ref().and_then(BrokerHandle::reads))
    }

    /// The gateway's membership settings. An embedded broker occupies the well-known ports, so the
    /// gateway then uses a free one.
    pub(crate) fn member_options(&self, config: &Config) -> Result<MemberOptions, StartError> {
        match &self.broker {
            Some(broker) => Ok(MemberOptions::for_embedded_broker(broker.internal_address())),
            None => MemberOptions::configured(config),
        }
    }

    /// Whether a cancelled start leaves no half of a seed. A directory that other brokers may
    /// already use cannot be removed, so a signal must then wait for the seed.
    pub(crate) fn can_cancel(&self, config: &Config) -> bool {
        self.seed.is_none() || config.broker.starts_alone()
    }

    /// Applies the seed and deploys the watched models, before any client can connect.
    pub(crate) async fn prepare(
        &mut self,
        config: &Config,
        gateway: &Gateway,
    ) -> Result<(), EmbeddedError> {
        let Some(broker) = &mut self.broker else { return Ok(()) };
        if config.broker.starts_alone() {
            wait_for_leaders(gateway, config.broker.partitions).await;
        }
        if let Some(seed) = self.seed.take() {
            seed.apply(gateway).await?;
        }
        broker.seeded()?;
        if let Some(dev) = &mut self.dev {
            dev.prepare(config, gateway).await?;
        }
        Ok(())
    }

    /// Starts the background work of `beegate dev`, once the ports are open.
    pub(crate) fn start_background_work(
        &mut self,
        config: &Config,
        addresses: Addresses,
        gateway: &Gateway,
        diagnosis: &Arc<Diagnosis>,
        lifecycle: &Lifecycle,
    ) {
        if let Some(member) = self.member.take() {
            let node = self.broker.as_ref().map(BrokerHandle::node);
            let notice = self.broker.as_ref().map(clock_notice);
            member.start(config, addresses, gateway.clone(), Arc::clone(diagnosis), node, notice);
        }
        let Some(broker) = &self.broker else { return };
        diagnosis.set_clock_notice(clock_notice(broker));
        if let Some(dev) = self.dev.take() {
            dev.start(config, addresses, gateway, broker, lifecycle.clone());
        }
    }

    /// The broker's controls for process tests, served on the monitoring port.
    pub(crate) fn test_broker(&self, documents: Option<Arc<DocumentStore>>) -> Option<TestBroker> {
        let broker = self.broker.as_ref()?;
        let for_time = broker.controls();
        let for_purge = broker.controls();
        let for_health = broker.controls();
        let for_schedule = broker.controls();
        let next_due = broker.next_due();
        let export_loss = broker.export_loss();
        Some(TestBroker {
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
                let controls = for_purge.clone();
                let documents = documents.clone();
                let clear = async move {
                    let Some(documents) = documents else { return Ok(()) };
                    let cleared = documents.clear().await;
                    cleared.map_err(|error| format!("the documents cannot be deleted: {error}"))
                };
                Box::pin(async move { controls.purge_with(clear).await })
            }),
            schedule: Box::new(move || (for_schedule.now(), next_due())),
            streams: Box::new(broker.job_streams()),
            problem: Box::new(move || {
                let reason = for_health.problem().or_else(&export_loss)?;
                Some(BrokerProblem { reason, is_outage: for_health.refuses_all() })
            }),
        })
    }

    /// What the diagnosis needs to know about the broker.
    pub(crate) fn components(&self, config: &Config) -> Components {
        let Some(broker) = &self.broker else { return Components::default() };
        let controls = broker.controls();
        let status = broker.observer();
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

    /// The broker's endpoints on the admin port.
    pub(crate) fn observations(&self, config: &Config) -> Vec<Observation> {
        let Some(broker) = &self.broker else { return Vec::new() };
        let description = "the embedded broker: partitions, their engines, open incidents";
        let mut observations = vec![Observation::new("/broker", description, broker.observer())];
        if config.broker.records_events() {
            let description = "the embedded broker's events, live, as JSON lines";
            observations.push(Observation::live(EVENTS, description, broker.events()));
        }
        observations
    }

    /// Stops the broker.
    pub(crate) fn stop(self) {
        if let Some(broker) = self.broker {
            broker.stop();
        }
    }

    /// Stops the broker after a failed start, and removes a data directory that this start created.
    pub(crate) fn abandon(self) {
        if let Some(broker) = self.broker {
            broker.abandon();
        }
    }
}

fn clock_notice(broker: &BrokerHandle) -> ClockNotice {
    let controls = broker.controls();
    Box::new(move || controls.stopped_clock())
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
        while !gateway.command_path().is_open {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    if tokio::time::timeout(LEADERS_TIMEOUT, known).await.is_err() {
        event!(Warn, "embedded_broker_not_found", timeout_ms = LEADERS_TIMEOUT.as_millis());
    }
}
