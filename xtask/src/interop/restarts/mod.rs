//! Restarts every broker and gateway and moves every leader, under load from Camunda's Java and
//! TypeScript clients with their retries off.
//!
//! No call may fail, and every instance must finish once. After `kill -9`, the calls in flight may
//! fail, and the jobs in flight stay locked.

mod calls;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};

use super::libraries;
use super::load::Load;
use super::rolling::{Backends, balance, lock};
use super::tours::url;
use crate::cluster::{Cluster, Shape};
use crate::gateway::{self, Backend, Gateway};
use crate::{cache, root};
use calls::Calls;

const GATEWAYS: usize = 2;
/// Java over gRPC and over REST, and TypeScript.
const CLIENTS: usize = 3;
/// How long a broker is away.
const DOWNTIME: Duration = Duration::from_secs(2);
/// How long a client or a gateway may take to notice that its connection is broken.
const NOTICE_MS: u64 = 1_000;
const TIMEOUT: Duration = Duration::from_secs(60);
const SETTINGS: &[&str] = &[
    "fleet.cluster_id=restarts",
    "rest.keys=string",
    // Enough for the balancer to notice.
    "drain.delay=1s",
    // A busy machine is no reason to fail.
    "cluster.request_timeout=60s",
    "limits.max_queue_time=0s",
];

/// Runs only this suite, on a cluster of its own.
pub fn alone(shape: Shape) -> Result<()> {
    let cluster = Cluster::start(shape)?;
    run(&gateway::build()?, &cluster)?;
    cluster.stop()
}

/// Runs the suite on this cluster, which nothing else may use meanwhile.
pub fn run(binary: &Path, cluster: &Cluster) -> Result<()> {
    let java = libraries::newest_java("beegate.tour.Restarts")?;
    let Some((java, node_folder)) = java.zip(libraries::node()?) else { return Ok(()) };
    let mut node = Command::new("node");
    node.arg(node_folder.join("restarts.js"));

    let mut stage = Stage::start(binary, cluster)?;
    let grpc = balance(Arc::clone(&stage.backends), |ports| ports.grpc)?;
    let rest = balance(Arc::clone(&stage.backends), |ports| ports.rest)?;
    let start = |mut client: Command| {
        client.env("BEEGATE_TOUR_REST", url(rest)).env("BEEGATE_TOUR_CALLS", &stage.log);
        Load::start(&mut client, grpc)
    };
    let loads = [start(java)?, start(node)?];
    stage.phase("no restart", |_| Ok(()))?;
    stage.phase("leaders moved", Stage::move_leaders)?;
    stage.phase("brokers restarted", |stage| {
        (0..cluster.shape.brokers).try_for_each(|node| stage.restart_broker(node))
    })?;
    stage.phase("gateways replaced", |stage| (0..GATEWAYS).try_for_each(|_| stage.replace()))?;
    stage.phase("a broker killed", Stage::kill_broker)?;
    stage.phase("a gateway killed", Stage::kill_gateway)?;
    loads.into_iter().try_for_each(Load::end)?;
    Calls::read(&stage.log)?.check_nothing_doubled()?;
    stage.gateways.into_iter().try_for_each(|gateway| gateway.stop().map(drop))
}

/// The cluster, and the gateways in front of it.
struct Stage<'a> {
    binary: &'a Path,
    cluster: &'a Cluster,
    /// The oldest first.
    gateways: Vec<Gateway>,
    started_gateways: usize,
    backends: Backends,
    /// The clients' log of calls.
    log: PathBuf,
    /// When the current phase began.
    phase_began: u64,
    /// The times in which calls were exposed to a `kill -9`.
    kills: Vec<Range<u64>>,
}

impl<'a> Stage<'a> {
    /// Starts the gateways and deploys the process.
    fn start(binary: &'a Path, cluster: &'a Cluster) -> Result<Self> {
        let log = cache()?.join("interop-restarts-calls.jsonl");
        std::fs::write(&log, "")?;
        let mut stage = Self {
            binary,
            cluster,
            gateways: Vec::new(),
            started_gateways: 0,
            backends: Arc::new(Mutex::default()),
            log,
            phase_began: 0,
            kills: Vec::new(),
        };
        (0..GATEWAYS).try_for_each(|_| stage.add_gateway())?;
        let address = format!("--address=127.0.0.1:{}", stage.gateways[0].grpc);
        let rest_address = format!("--rest-address={}", url(stage.gateways[0].rest));
        let beegate = |arguments: &[&str]| {
            let mut command = Command::new(binary);
            command.current_dir(root().join("tests/interop/resources"));
            command.env_remove("BEEGATE_BINARY").args(arguments).args([&address, &rest_address]);
            xtask::output(&mut command)
        };
        beegate(&["deploy", "two_tasks.bpmn"])?;
        let start = ["start", "two-tasks", r#"--variables={"client":"nobody"}"#];
        let is_deployed = || Ok((0..cluster.shape.partitions).all(|_| beegate(&start).is_ok()));
        xtask::until("every partition has the process", TIMEOUT, is_deployed)?;
        Ok(stage)
    }

    /// Causes a disruption, waits until the clients work again, and checks their calls.
    fn phase(&mut self, name: &str, disrupt: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        disrupt(self).context(name.to_owned())?;
        let disrupted = now()?;
        let recovered = self.wait_for("every client finishes an instance", |calls| {
            calls.clients_working_since(disrupted) == CLIENTS
        });
        // Jobs that were in flight at a kill stay locked.
        let safe_since = self.kills.last().map_or(0, |kill| kill.end);
        let ended = now()?;
        let finished = recovered.and_then(|()| {
            self.wait_for("every instance finishes", |calls| {
                calls.unfinished(safe_since..ended).is_empty()
            })
        });
        let began = std::mem::replace(&mut self.phase_began, ended);
        let calls = Calls::read(&self.log)?;
        calls.check_failures(name, began..ended, &self.kills)?;
        finished.with_context(|| format!("{name}: {:?}", calls.unfinished(safe_since..ended)))
    }

    fn wait_for(&self, what: &str, condition: impl Fn(&Calls) -> bool) -> Result<()> {
        let holds = || {
            // Reading the log is expensive.
            std::thread::sleep(Duration::from_millis(100));
            Ok(condition(&Calls::read(&self.log)?))
        };
        xtask::until(what, TIMEOUT, holds).map(drop)
    }

    /// Moves each partition to the next broker, and back.
    fn move_leaders(&mut self) -> Result<()> {
        for (partition, leader) in self.cluster.wait_for_leaders(TIMEOUT)? {
            for broker in [(leader + 1) % self.cluster.shape.brokers, leader] {
                self.cluster.fault(&format!("move {partition} {broker}"))?;
            }
        }
        Ok(())
    }

    fn restart_broker(&self, node: u16) -> Result<()> {
        self.cluster.fault(&format!("stop broker {node}"))?;
        self.bring_back(node)
    }

    fn kill_broker(&mut self) -> Result<()> {
        let began = now()?;
        self.cluster.fault("kill broker 0")?;
        self.kills.push(began..now()? + NOTICE_MS);
        self.bring_back(0)
    }

    fn bring_back(&self, node: u16) -> Result<()> {
        std::thread::sleep(DOWNTIME);
        self.cluster.fault(&format!("start broker {node}"))
    }

    fn add_gateway(&mut self) -> Result<()> {
        let log = cache()?.join(format!("interop-restarts-{}.log", self.started_gateways));
        self.started_gateways += 1;
        let brokers = self.cluster.shape.contact_points();
        let gateway = Gateway::start(self.binary, Backend::Cluster(&brokers), SETTINGS, log)?;
        lock(&self.backends).push(gateway.ports());
        self.gateways.push(gateway);
        Ok(())
    }

    /// Starts a new gateway and stops the oldest.
    fn replace(&mut self) -> Result<()> {
        self.add_gateway()?;
        self.gateways.remove(0).stop()?;
        lock(&self.backends).remove(0);
        Ok(())
    }

    fn kill_gateway(&mut self) -> Result<()> {
        let began = now()?;
        self.gateways.remove(0).kill()?;
        let noticed = now()? + NOTICE_MS;
        self.kills.push(began..noticed);
        lock(&self.backends).remove(0);
        std::thread::sleep(Duration::from_millis(NOTICE_MS));
        Ok(())
    }
}

/// The time by the clients' clock.
fn now() -> Result<u64> {
    Ok(SystemTime::UNIX_EPOCH.elapsed()?.as_millis().try_into()?)
}
