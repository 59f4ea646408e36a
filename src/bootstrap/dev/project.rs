//! What `beegate dev` adds to serving: it announces its addresses once every partition is usable,
//! deploys watched models, prints incidents, and exits with its terminal or, with `--ephemeral`,
//! with its parent.

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::BoxStream;

use super::seed;
use beegate_actors::gateway::{Gateway, SessionHandle};
use beegate_api::lifecycle::Lifecycle;
use beegate_broker::BrokerHandle;
use beegate_cli::dev::{Addresses, DevArguments};
use beegate_cli::events::describe_incident;
use beegate_cli::models::{Deployed, Model, ModelError};
use beegate_cli::output::{print, warn};
use beegate_cli::watch::{DeployError, Watcher};
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::PartitionId;
use beegate_runtime::os::{Signal, Signals};
use beegate_runtime::subsystem::{Fatal, Subsystem};

/// How long the gateway may take to find the broker's partitions.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(60);
/// Some terminals send SIGHUP just before they close.
const CLOSING: Duration = Duration::from_millis(500);

/// Why `beegate dev` cannot start.
#[derive(Debug, thiserror::Error)]
pub enum DevError {
    /// A watched folder cannot be read.
    #[error("--watch: {0}")]
    Watch(#[from] ModelError),
    /// The gateway refused a session.
    #[error("gateway: {0}")]
    Session(#[from] GatewayError),
    /// SIGHUP cannot be received.
    #[error("cannot listen for signals: {0}")]
    Signals(io::Error),
    /// The broker's partitions did not appear.
    #[error("the embedded broker's partitions have no leader after {LEADERS_TIMEOUT:?}")]
    NoLeaders,
}

/// A running `beegate dev`.
pub(super) struct Dev {
    arguments: DevArguments,
    watcher: Option<Watcher>,
    /// The session that deploys watched models. It bypasses authentication and TLS.
    session: Option<SessionHandle>,
    /// Set if it was started in a terminal.
    hangups: Option<Signals>,
}

impl Dev {
    pub(super) fn new(arguments: &DevArguments, config: &Config) -> Result<Self, DevError> {
        let watch = &arguments.watch;
        // In a cluster, one broker deploys for all.
        let deploys = !arguments.is_member() || config.broker.node_id == 0;
        let watcher = (deploys && !watch.is_empty()).then(|| Watcher::new(watch)).transpose()?;
        Ok(Self { arguments: arguments.clone(), watcher, session: None, hangups: None })
    }

    /// Waits for the leaders and deploys the watched models, before any client can connect.
    pub(super) async fn prepare(
        &mut self,
        config: &Config,
        gateway: &Gateway,
    ) -> Result<(), DevError> {
        if has_terminal() {
            self.hangups = Some(Signals::watch(&[Signal::Hangup]).map_err(DevError::Signals)?);
        }
        let started = Instant::now();
        let has_leaders =
            || (1..=config.broker.partitions).all(|id| gateway.view().has_leader(PartitionId(id)));
        // The other brokers of an embedded cluster may start much later.
        while config.broker.starts_alone() && !has_leaders() {
            if started.elapsed() > LEADERS_TIMEOUT {
                return Err(DevError::NoLeaders);
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        if let Some(watcher) = &mut self.watcher {
            let session = self.session.insert(seed::open_session(gateway)?);
            watcher.poll(&async |models: &[Model]| deploy(session, models).await).await;
        }
        Ok(())
    }

    /// Announces the addresses and starts the background work, which ends with the runtime.
    pub(super) fn start(
        self,
        config: &Config,
        addresses: Addresses,
        gateway: &Gateway,
        broker: &BrokerHandle,
        lifecycle: Lifecycle,
    ) {
        // A test may never read standard error, and a full pipe would block the broker.
        if !self.arguments.ephemeral {
            let printing = print_incidents(broker.incidents());
            actix_rt::spawn(Subsystem::optional("the printing of incidents").run(printing));
        }
        if let Some((watcher, session)) = self.watcher.zip(self.session) {
            let watching = watcher.run(async move |models| deploy(&session, models).await);
            actix_rt::spawn(Subsystem::optional("the deployment of changed models").run(watching));
        }
        if self.arguments.is_member() {
            return;
        }
        let stopped_clock = broker.controls().stopped_clock();
        let view = gateway.view();
        let version = view.cluster_version().unwrap_or("8");
        print(self.arguments.announcement(config, addresses, version, stopped_clock));
        if let Some(hangups) = self.hangups {
            let watching = end_with_terminal(hangups, lifecycle.clone());
            actix_rt::spawn(Subsystem::optional("the stop with the terminal").run(watching));
        }
        if self.arguments.ephemeral {
            let subsystem = Subsystem::essential("the stop with the parent", Fatal::of_process());
            let started = subsystem.clone().start_thread("input", move || {
                // An error, such as a closed descriptor, also means that the parent is gone.
                let _ended = io::copy(&mut io::stdin(), &mut io::sink());
                lifecycle.request_shutdown("the end of standard input");
            });
            if let Err(error) = started {
                subsystem.died(error);
            }
        }
    }
}

/// Whether a standard stream is a terminal that is still open. Under `nohup` none is, except on
/// macOS, where it leaves the input alone.
fn has_terminal() -> bool {
    let has_input = io::stdin().is_terminal() && !cfg!(target_os = "macos");
    has_input || io::stdout().is_terminal() || io::stderr().is_terminal()
}

/// While the terminal is open, SIGHUP only reloads the configuration.
async fn end_with_terminal(mut hangups: Signals, lifecycle: Lifecycle) {
    while has_terminal() {
        hangups.next().await;
        tokio::time::sleep(CLOSING).await;
    }
    lifecycle.request_shutdown("the closing of its terminal");
}

async fn deploy(session: &SessionHandle, models: &[Model]) -> Result<(), DeployError> {
    let deployed = seed::deploy(session, models).await.map_err(|error| match error {
        GatewayError::Rejected { reason, .. } => DeployError::Rejected(reason),
        other => DeployError::Unavailable(other.to_string()),
    })?;
    deployed.iter().for_each(|one: &Deployed| warn(format!("deployed {one}")));
    Ok(())
}

async fn print_incidents(mut records: BoxStream<'static, String>) {
    while let Some(records) = records.next().await {
        records.lines().filter_map(describe_incident).for_each(warn);
    }
}
