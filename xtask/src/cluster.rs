//! The suites' cluster of embedded brokers: `beegate dev --brokers N`, disrupted by `beegate fault`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::{cache, gateway};

/// The defaults of a real cluster, which `dev` relaxes.
const REAL_GOSSIP: [&str; 4] = [
    "--set=cluster.membership.probe_timeout=100ms",
    "--set=cluster.membership.probe_interval=1s",
    "--set=cluster.membership.gossip_fanout=2",
    "--set=cluster.membership.failure_timeout=10s",
];

/// The size and ports of a cluster.
#[derive(Clone, Debug, clap::Args)]
pub struct Shape {
    /// Number of brokers.
    #[arg(long, default_value_t = 3)]
    pub brokers: u16,
    /// Number of partitions.
    #[arg(long, default_value_t = 3)]
    pub partitions: u16,
    /// The first port. Concurrent clusters need different values.
    #[arg(long, default_value_t = 28500)]
    pub ports: u16,
}

impl Shape {
    /// Three brokers with a partition each. The ports should be below the ephemeral range, so that no
    /// outgoing connection occupies one.
    pub const fn at(ports: u16) -> Self {
        Self { brokers: 3, partitions: 3, ports }
    }

    /// Internal addresses of the brokers.
    pub fn contact_points(&self) -> Vec<String> {
        (0..self.brokers).map(|node| format!("127.0.0.1:{}", self.ports + node * 10 + 2)).collect()
    }

    /// The admin port of a broker.
    pub const fn admin_port(&self, node: u16) -> u16 {
        self.ports + node * 10 + 6
    }
}

/// A running `beegate dev` with the gossip of a real cluster. It is stopped on drop.
pub struct Dev {
    binary: PathBuf,
    process: Child,
    control: String,
}

impl Dev {
    /// Starts it with further arguments, and waits until it is ready.
    pub fn start(binary: &Path, shape: &Shape, arguments: &[String], log: Stdio) -> Result<Self> {
        let binary = binary.canonicalize()?;
        let mut process = Command::new(&binary)
            .args(["dev", "--ephemeral", "--set=log.level=info"])
            .args(REAL_GOSSIP)
            .arg(format!("--brokers={}", shape.brokers))
            .arg(format!("--partitions={}", shape.partitions))
            .arg(format!("--set=broker.command_port={}", shape.ports + 1))
            .arg(format!("--set=broker.internal_port={}", shape.ports + 2))
            .args(arguments)
            .env_remove("TEST_BINARY")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()?;
        let mut line = String::new();
        BufReader::new(process.stdout.take().context("no pipe")?).read_line(&mut line)?;
        let announced: serde_json::Value =
            serde_json::from_str(&line).context("the cluster did not start")?;
        let control = announced["control"].as_str().context("no control address")?.to_owned();
        Ok(Self { binary, process, control })
    }

    /// Runs `beegate fault` with these words, such as `kill broker 1`.
    pub fn fault(&self, words: &str) -> Result<Status> {
        let mut command = Command::new(&self.binary);
        command.args(["fault", "--json", "--address", &self.control]).args(words.split(' '));
        let output = command.output()?;
        ensure!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(serde_json::from_slice(&output.stdout)?)
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        // Waiting closes its standard input, which stops it.
        if let Err(error) = self.process.wait() {
            eprintln!("xtask: the cluster may still be running: {error}");
        }
    }
}

/// Brokers without a gateway. A dead one's partitions stay unavailable, which is harder on a
/// gateway than a failover.
pub struct Cluster {
    /// The cluster's size and ports.
    pub shape: Shape,
    dev: Dev,
    log: PathBuf,
}

impl Cluster {
    /// Starts the cluster and waits until it is ready.
    pub fn start(shape: Shape) -> Result<Self> {
        let log = cache()?.join(format!("cluster-{}.log", shape.ports));
        let arguments = ["--set=broker.failover=false".to_owned()];
        let dev = Dev::start(&gateway::build()?, &shape, &arguments, File::create(&log)?.into())
            .with_context(|| format!("see {}", log.display()))?;
        let cluster = Self { shape, dev, log };
        // The suites start gateways of their own, with other builds and settings.
        cluster.fault("stop gateway 0")?;
        Ok(cluster)
    }

    /// Runs `beegate fault` with these words, such as `kill broker 1`.
    pub fn fault(&self, words: &str) -> Result<()> {
        self.dev.fault(words).map(drop)
    }

    /// The leader of each partition that has one.
    pub fn leaders(&self) -> Result<BTreeMap<u16, u16>> {
        let brokers = self.dev.fault("status")?.brokers.into_iter();
        Ok(brokers.flat_map(|it| it.partitions.into_iter().map(move |led| (led, it.id))).collect())
    }

    /// Waits until every partition has a leader and returns the leaders.
    pub fn wait_for_leaders(&self, limit: Duration) -> Result<BTreeMap<u16, u16>> {
        let mut leaders = BTreeMap::new();
        crate::until("every partition has a leader", limit, || {
            leaders = self.leaders()?;
            Ok(leaders.len() == usize::from(self.shape.partitions))
        })?;
        Ok(leaders)
    }

    /// What a broker has logged so far.
    pub fn broker_log(&self, node: u16) -> Result<String> {
        let log = fs::read_to_string(&self.log)?;
        let prefix = format!("broker {node}: ");
        Ok(log.split_inclusive('\n').filter(|line| line.starts_with(&prefix)).collect())
    }

    /// Stops the cluster. Unlike dropping it, this returns errors.
    pub fn stop(mut self) -> Result<()> {
        let exit = self.dev.process.wait()?;
        ensure!(exit.success(), "the cluster ended with {exit}; see {}", self.log.display());
        Ok(())
    }
}

/// The processes of a cluster.
#[derive(Deserialize)]
pub struct Status {
    /// The brokers, by id.
    pub brokers: Vec<Process>,
    /// The gateways, by id.
    pub gateways: Vec<Process>,
}

/// A broker or a gateway.
#[derive(Deserialize)]
pub struct Process {
    id: u16,
    /// Its process id, unless it is down.
    pub pid: Option<u32>,
    #[serde(default)]
    partitions: Vec<u16>,
}
