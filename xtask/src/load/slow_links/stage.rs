//! One run of a draw: a gateway with its brokers and applications.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::TEST_TIMEOUT;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::application::{Application, Tally};
use super::brokers::{Broker, PARTITIONS};
use super::draw::{Draw, Fault, Role, Trouble};
use crate::gateway::{Backend, Gateway, Ports, http_request};
use crate::load::clients::thread;

/// The settings of both runs.
const COMMON: &[&str] = &[
    "grpc.host=127.0.0.1",
    "rest.host=127.0.0.1",
    "authentication.mode=none",
    // With one thread, any response shows that the gateway has had CPU time for all connections.
    "threads.data=1",
    // These would measure how busy the machine is.
    "limits.max_queue_time=0s",
    "cluster.request_timeout=60s",
    "cluster.connect_timeout=30s",
    "cluster.membership.probe_timeout=30s",
];

/// A party that gets no CPU time for this long is not healthy: to the gateway, it is about to stall.
const PAUSE_MAX: Duration = Duration::from_secs(4);

pub struct Stage<'a> {
    draw: &'a Draw,
    gateway: Gateway,
    brokers: Vec<Arc<Broker>>,
    healthy: Vec<Arc<Application>>,
    troubled: Option<Arc<Application>>,
    /// Runs the healthy applications, which must not wait for the work of the others.
    runtime: Runtime,
    /// Runs the troubled application and the first brokers.
    background: Runtime,
    /// The last broker dies with this.
    last_broker: Option<Runtime>,
    was_paused: Arc<AtomicBool>,
    _log_folder: TempDir,
}

impl<'a> Stage<'a> {
    /// Starts the brokers, and a gateway with these further settings.
    pub fn start(binary: &Path, draw: &'a Draw, settings: &[&str]) -> Result<Self> {
        let runtime = thread()?;
        let background = thread()?;
        let last_broker = thread()?;
        let ports = Ports::free()?;
        let was_paused = Arc::default();
        runtime.spawn(watch_for_pauses(Arc::clone(&was_paused)));
        let start = |partition| {
            let runtime = if partition == PARTITIONS { &last_broker } else { &background };
            runtime.block_on(Broker::start(partition, ports.internal))
        };
        let brokers: Vec<_> = (1..=PARTITIONS).map(start).collect();
        let contacts: Vec<_> = brokers.iter().map(|broker| broker.address()).collect();
        let folder = TempDir::new()?;
        let settings = [COMMON, settings].concat();
        let log = folder.path().join("beegate.log");
        let stage = Self {
            draw,
            gateway: Gateway::start_on(
                ports,
                &[],
                binary,
                Backend::Cluster(&contacts),
                &settings,
                log,
            )?,
            brokers,
            healthy: Vec::new(),
            troubled: None,
            runtime,
            background,
            last_broker: Some(last_broker),
            was_paused,
            _log_folder: folder,
        };
        crate::until("the gateway knows all leaders", TEST_TIMEOUT, || {
            Ok(stage.topology()?.to_lowercase().matches(r#""leader""#).count() == contacts.len())
        })?;
        Ok(stage)
    }

    fn topology(&self) -> Result<String> {
        Ok(http_request("GET", self.gateway.rest, "/v2/topology", TEST_TIMEOUT)?.1)
    }

    /// Returns when the gateway, the applications and the brokers have each had CPU time.
    pub fn wait_for_turn(&self) -> Result<()> {
        self.topology()?;
        for runtime in [&self.runtime, &self.background] {
            runtime.block_on(runtime.spawn(tokio::task::yield_now()))?;
        }
        Ok(())
    }

    /// Whether the machine has stalled the healthy applications. The gateway cannot cause that.
    pub fn was_paused(&self) -> bool {
        self.was_paused.load(Relaxed)
    }

    fn healthy_brokers(&self) -> &[Arc<Broker>] {
        match self.draw.trouble {
            Trouble::Broker(_) => &self.brokers[..self.brokers.len() - 1],
            Trouble::Client(_) => &self.brokers,
        }
    }

    pub fn start_trouble(&mut self) -> Result<()> {
        let Draw { trouble, troubled, .. } = self.draw;
        let last = &self.brokers[self.brokers.len() - 1];
        match trouble {
            Trouble::Broker(Fault::Slow) => last.delay(Duration::from_secs(12)),
            Trouble::Broker(Fault::Stalled) => last.delay(Duration::MAX),
            Trouble::Broker(Fault::Dead) => self.last_broker = None,
            Trouble::Client(_) => {}
        }
        // Workers ask the troubled broker anyway, while the others show how large their jobs are.
        let brokers = match (trouble, troubled.role) {
            (Trouble::Broker(_), Role::Results | Role::Messages) => std::slice::from_ref(last),
            _ => self.healthy_brokers(),
        };
        let stalls = matches!(trouble, Trouble::Client(Fault::Stalled | Fault::Dead));
        let _context = self.background.enter();
        let name = "troubled".to_owned();
        let ports = self.gateway.ports();
        self.troubled = Some(Application::start(name, troubled, brokers, ports, stalls)?);
        Ok(())
    }

    pub fn start_healthy(&mut self) -> Result<()> {
        if let (Trouble::Client(Fault::Dead), Some(troubled)) = (self.draw.trouble, &self.troubled)
        {
            self.runtime.block_on(troubled.link.cut());
        }
        let _context = self.runtime.enter();
        for (number, party) in self.draw.healthy.iter().enumerate() {
            let name = format!("healthy-{number}");
            let ports = self.gateway.ports();
            self.healthy.push(Application::start(
                name,
                party,
                self.healthy_brokers(),
                ports,
                false,
            )?);
        }
        Ok(())
    }

    /// Whether each healthy party has done its work or has had an error.
    pub fn is_settled(&self) -> bool {
        self.healthy.iter().all(|application| application.is_settled())
    }

    /// The tally of each healthy party. Fails if the gateway has panicked.
    pub fn tallies(&self) -> Result<Vec<Tally>> {
        let log = self.gateway.log_text();
        ensure!(!log.contains("panicked"), "something panicked:\n{log}");
        Ok(self.healthy.iter().map(|application| application.tally().clone()).collect())
    }

    /// The metrics that show which limits are at work.
    pub fn limits_at_work(&self) -> Result<Vec<String>> {
        let (_, metrics) = http_request("GET", self.gateway.monitoring, "/metrics", TEST_TIMEOUT)?;
        let names = ["_limit_used", "_limit_wait", "_limit_refused", "_connections_ended"];
        let is_relevant = |line: &&str| {
            let value = line.rsplit(' ').next().and_then(|value| value.parse::<f64>().ok());
            value.is_some_and(|value| value > 0.0) && names.iter().any(|name| line.contains(name))
        };
        Ok(metrics.lines().filter(is_relevant).map(str::to_owned).collect())
    }
}

async fn watch_for_pauses(was_paused: Arc<AtomicBool>) {
    let mut last_turn = Instant::now();
    while last_turn.elapsed() < PAUSE_MAX {
        last_turn = Instant::now();
        tokio::time::sleep(PAUSE_MAX / 20).await;
    }
    was_paused.store(true, Relaxed);
}
