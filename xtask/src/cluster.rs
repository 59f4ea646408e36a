//! A cluster of embedded brokers on loopback, one process each, for manual testing and the suites.
//!
//! `up` leaves the processes running and records their ids in the cache; `down` stops exactly
//! those. A [`Cluster`] does both and runs until it is dropped.

mod control;

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::cache;
use crate::gateway::{self, get, http_request};

const START_LIMIT: Duration = Duration::from_secs(60);
const STOP_LIMIT: Duration = Duration::from_secs(20);
/// The default for `--ports`. It is below the ephemeral range, so that no outgoing connection
/// occupies one of the ports.
const PORTS: u16 = 27000;

/// The size and ports of a cluster.
#[derive(Clone, Debug)]
pub struct Shape {
    /// Number of brokers.
    pub brokers: u16,
    /// Number of partitions.
    pub partitions: u16,
    /// The first port. Concurrent clusters need different values.
    pub ports: u16,
    /// Port offsets of relocated brokers, by node id.
    pub moved: BTreeMap<u16, u16>,
}

impl Default for Shape {
    fn default() -> Self {
        Self { brokers: 3, partitions: 3, ports: PORTS, moved: BTreeMap::new() }
    }
}

impl Shape {
    /// Parses `--brokers N --partitions N --ports N`.
    pub fn from_args(words: &[&str]) -> Result<Self> {
        Self::default().with_args(words)
    }

    /// Overrides fields with command-line arguments.
    pub fn with_args(self, words: &[&str]) -> Result<Self> {
        let mut shape = self;
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let mut value = || words.next().with_context(|| format!("{word} needs a value"));
            match *word {
                "--brokers" => shape.brokers = value()?.parse()?,
                "--partitions" => shape.partitions = value()?.parse()?,
                "--ports" => shape.ports = value()?.parse()?,
                other => bail!("unknown option {other}"),
            }
        }
        if !(1..=40).contains(&shape.brokers) {
            bail!("--brokers must be from 1 to 40");
        }
        Ok(shape)
    }

    /// Internal addresses of the brokers.
    pub fn contact_points(&self) -> Vec<String> {
        let address = |node| format!("127.0.0.1:{}", self.broker_ports(node).internal);
        (0..self.brokers).map(address).collect()
    }

    /// The ports of a broker.
    pub fn broker_ports(&self, node: u16) -> gateway::Ports {
        let base = self.ports + node * 10 + self.moved.get(&node).unwrap_or(&0);
        gateway::Ports {
            command: base + 1,
            internal: base + 2,
            monitoring: base + 3,
            grpc: base + 4,
            rest: base + 5,
            admin: base + 6,
        }
    }

    /// The settings that make a process a broker of this cluster.
    fn settings_of(&self, node: u16, folder: &Path) -> Vec<String> {
        let ports = self.broker_ports(node);
        let mut settings = vec![
            format!("grpc.port={}", ports.grpc),
            format!("rest.port={}", ports.rest),
            format!("monitoring.port={}", ports.monitoring),
            format!("admin.port={}", ports.admin),
            format!("broker.command_port={}", ports.command),
            format!("broker.internal_port={}", ports.internal),
            format!("broker.node_id={node}"),
            format!("broker.partitions={}", self.partitions),
        ];
        if self.brokers > 1 {
            settings.extend([
                format!("broker.cluster_size={}", self.brokers),
                format!("broker.contact_points={}", self.contact_points().join(",")),
                format!("broker.data={}", folder.display()),
            ]);
        }
        settings
    }
}

fn folder(ports: u16) -> Result<PathBuf> {
    Ok(cache()?.join(format!("cluster-{ports}")))
}

/// A running cluster that is stopped on drop.
pub struct Cluster {
    /// The cluster's size and ports.
    pub shape: Shape,
    binary: PathBuf,
    folder: PathBuf,
}

impl Cluster {
    /// Starts the cluster and waits until it is ready. Stops leftovers of an earlier run on the
    /// same ports first.
    pub fn start(shape: Shape) -> Result<Self> {
        let folder = folder(shape.ports)?;
        stop(&folder)?;
        let cluster = Self { shape, binary: gateway::build()?.canonicalize()?, folder };
        cluster.start_all()?;
        Ok(cluster)
    }

    fn start_all(&self) -> Result<()> {
        fs::remove_dir_all(&self.folder).ok();
        fs::create_dir_all(&self.folder)?;
        let began = Instant::now();
        (0..self.shape.brokers).try_for_each(|node| self.start_broker(node))?;
        (0..self.shape.brokers).try_for_each(|node| self.wait_until_ready(node))?;
        (0..self.shape.brokers).try_for_each(|node| self.wait_until_it_knows_all(node))?;
        println!(
            "{} brokers are ready after {:.1} s",
            self.shape.brokers,
            began.elapsed().as_secs_f64()
        );
        Ok(())
    }

    /// Starts a broker process with its existing partition data. Does not wait until it is ready.
    pub fn start_broker(&self, node: u16) -> Result<()> {
        let log = self.broker_log(node);
        let log = OpenOptions::new().create(true).append(true).open(log)?;
        let mut start = Command::new(&self.binary);
        for setting in self.shape.settings_of(node, &self.folder) {
            start.args(["--set", &setting]);
        }
        let child = start
            // Run outside the repository, so that its config.toml is not picked up.
            .current_dir(&self.folder)
            .env_remove("BEEGATE_BINARY")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot start {}", self.binary.display()))?;
        fs::write(self.folder.join(format!("broker-{node}.pid")), child.id().to_string())?;
        Ok(())
    }

    /// Waits until a broker is ready.
    pub fn wait_until_ready(&self, node: u16) -> Result<()> {
        let (monitoring, began) = (self.shape.broker_ports(node).monitoring, Instant::now());
        while began.elapsed() < START_LIMIT {
            if get(monitoring, "/ready").is_ok_and(|status| (200..300).contains(&status)) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        bail!(
            "broker {node} is not ready after {START_LIMIT:?}; logs are in {}",
            self.folder.display()
        )
    }

    /// A broker is ready with its own partitions, before it has heard of the other brokers.
    fn wait_until_it_knows_all(&self, node: u16) -> Result<()> {
        let rest = self.shape.broker_ports(node).rest;
        let knows_all = || {
            let (_, body) = http_request("GET", rest, "/v2/topology", START_LIMIT)?;
            let topology: serde_json::Value = serde_json::from_str(&body)?;
            let brokers = topology["brokers"].as_array().map_or(0, Vec::len);
            // That is the view of the gateway in its process. A new gateway gets the broker's own.
            let log = fs::read_to_string(self.broker_log(node))?;
            let has_added =
                |other| log.contains(&format!("cluster::member] event=member_added id={other} "));
            let mut others = (0..self.shape.brokers).filter(|other| *other != node);
            Ok(brokers == usize::from(self.shape.brokers) && others.all(has_added))
        };
        crate::until(&format!("broker {node} knows all brokers"), START_LIMIT, knows_all).map(drop)
    }

    /// The path of a broker's log.
    pub fn broker_log(&self, node: u16) -> PathBuf {
        self.folder.join(format!("broker-{node}.log"))
    }

    /// Stops the cluster. Unlike dropping it, this returns errors.
    pub fn stop(self) -> Result<()> {
        stop(&self.folder).map(drop)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(error) = stop(&self.folder) {
            eprintln!("xtask: the cluster may still be running: {error:#}");
        }
    }
}

/// Starts a cluster and leaves it running.
pub fn up(shape: Shape) -> Result<()> {
    if !pids(&folder(shape.ports)?).is_empty() {
        bail!("a cluster is up already; `cargo xtask cluster down` stops it");
    }
    let cluster = Cluster::start(shape)?;
    for node in 0..cluster.shape.brokers {
        let ports = cluster.shape.broker_ports(node);
        println!(
            "broker {node}: gRPC 127.0.0.1:{}, REST http://127.0.0.1:{}, admin http://127.0.0.1:{}",
            ports.grpc, ports.rest, ports.admin
        );
    }
    println!("cluster.initial_contact_points = {:?}", cluster.shape.contact_points());
    std::mem::forget(cluster);
    Ok(())
}

/// Stops the cluster that `up` started on the ports given by `--ports N`.
pub fn down(words: &[&str]) -> Result<()> {
    let stopped = stop(&folder(Shape::from_args(words)?.ports)?)?;
    println!("stopped {stopped} processes");
    Ok(())
}

/// Transfers leadership of a partition in a running cluster: `PARTITION BROKER [--ports N]`.
pub fn lead(words: &[&str]) -> Result<()> {
    let [partition, broker, options @ ..] = words else { bail!("expected PARTITION and BROKER") };
    let shape = Shape::from_args(options)?;
    control::hand_over(&shape, partition.parse()?, broker.parse()?)
}

/// Ids of the processes started by `up` that are still running.
fn pids(folder: &Path) -> Vec<(PathBuf, u32)> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|e| e == "pid"))
        .filter_map(|path| Some((path.clone(), fs::read_to_string(path).ok()?.parse().ok()?)))
        // The pid may have been reused, so check the working directory.
        .filter(|(_, pid)| fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd == folder))
        .collect()
}

/// Stops the processes started in this folder and returns their number.
fn stop(folder: &Path) -> Result<usize> {
    let running = pids(folder);
    for (_, pid) in &running {
        signal_group("-TERM", *pid)?;
        // A suspended process only exits after it is resumed.
        signal_group("-CONT", *pid)?;
    }
    let began = Instant::now();
    while !pids(folder).is_empty() && began.elapsed() < STOP_LIMIT {
        std::thread::sleep(Duration::from_millis(50));
    }
    for (_, pid) in pids(folder) {
        signal_group("-KILL", pid)?;
    }
    for (path, _) in &running {
        fs::remove_file(path)?;
    }
    Ok(running.len())
}

fn signal_group(signal: &str, pid: u32) -> Result<()> {
    Command::new("kill").args([signal, "--", &format!("-{pid}")]).status()?;
    Ok(())
}
