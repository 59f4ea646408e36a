//! Grows a fleet, restarts every broker and gateway and moves every leader, under load from
//! Camunda's Java and TypeScript clients with their retries off. They connect through HAProxy, with
//! TLS and with tokens that expire during the run.
//!
//! No call may fail or hang, and every instance must finish once. After `kill -9`, the calls in
//! flight may fail, and the jobs in flight stay locked. A creation whose result outlasts its
//! gateway must be aborted, and start only one instance.

mod awaited;
mod calls;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;
use xtask::load::{Mode, Security};

use super::libraries;
use super::load::Load;
use super::proxies::Proxy;
use super::tours::url;
use crate::cluster::{Cluster, Shape};
use crate::gateway::{self, Backend, Gateway, Ports};
use crate::{cache, root, skipped};
use calls::Calls;

const GATEWAYS: usize = 3;
const CLIENTS: [&str; 3] = ["java-grpc", "java-rest", "typescript-rest"];
/// The issuer states an hour for Java's tokens, so that client renews one only after a refusal.
const JAVA_TOKEN_LIFETIME: Duration = Duration::from_secs(10);
/// The TypeScript client does not react to a refusal, but renews a token 35 s before it expires.
const NODE_TOKEN_LIFETIME: Duration = Duration::from_secs(40);
/// How long a broker is away.
const DOWNTIME: Duration = Duration::from_secs(2);
/// How long a client or a gateway may take to notice that its connection is broken.
const NOTICE_MS: u64 = 1_000;
/// Shorter than the clients' timeouts, which would end a call that hangs.
const TIMEOUT: Duration = Duration::from_secs(60);
const SETTINGS: &[&str] = &[
    "fleet.cluster_id=restarts",
    "fleet.shedding_interval=1s",
    "fleet.shedding_min_age=2s",
    "proxies.trusted=127.0.0.1",
    "grpc.proxy_protocol=accept",
    "rest.proxy_protocol=accept",
    "rest.keys=string",
    // Java's client takes seconds to send a request above the default limits.
    "grpc.max_message_size=256KB",
    "rest.max_body_size=256KB",
    // Enough for HAProxy to notice.
    "drain.delay=4s",
    // An awaited result makes a stop take this long.
    "drain.timeout=10s",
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
    if skipped(xtask::program("haproxy"))? {
        return Ok(());
    }
    let java = libraries::newest_java("beegate.tour.Restarts")?;
    let Some((mut java, node_folder)) = java.zip(libraries::node()?) else { return Ok(()) };
    let mut node = Command::new("node");
    node.arg(node_folder.join("restarts.js"));

    let security = Security::new(Mode::Oidc)?;
    let java_tokens = security.token_endpoint(JAVA_TOKEN_LIFETIME, Duration::from_secs(3_600))?;
    let node_tokens = security.token_endpoint(NODE_TOKEN_LIFETIME, NODE_TOKEN_LIFETIME)?;
    let token_cache = TempDir::new()?;
    java.env("CAMUNDA_CA_CERTIFICATE_PATH", &security.ca_file)
        .env("TEST_TOUR_TOKEN_URL", url(java_tokens.port))
        .env("TEST_TOUR_TOKEN_CACHE", token_cache.path());
    node.env("NODE_EXTRA_CA_CERTS", &security.ca_file)
        .env("CAMUNDA_CUSTOM_ROOT_CERT_PATH", &security.ca_file)
        .env("TEST_TOUR_TOKEN_URL", url(node_tokens.port));

    let mut stage = Stage::start(binary, cluster, &security)?;
    let (_haproxy, [grpc, rest]) = Proxy::haproxy("restarts", &stage.places)?;
    let start = |mut client: Command| {
        client.env("TEST_TOUR_REST", format!("https://127.0.0.1:{rest}"));
        Load::start(client.env("TEST_TOUR_CALLS", &stage.log), grpc)
    };
    let mut loads = [start(java)?, start(node)?];
    stage.phase("no restart", |_| Ok(()))?;
    stage.phase("fleet grown", Stage::grow)?;
    stage.phase("leaders moved", Stage::move_leaders)?;
    stage.phase("brokers restarted", |stage| {
        (0..cluster.shape.brokers).try_for_each(|node| stage.restart_broker(node))
    })?;
    stage.phase("gateways restarted", |stage| stage.restart_gateways(&mut loads))?;
    stage.phase("a broker killed", Stage::kill_broker)?;
    stage.phase("a gateway killed", Stage::kill_gateway)?;
    loads.into_iter().try_for_each(Load::end)?;
    Calls::read(&stage.log)?.check_nothing_doubled()?;
    xtask::concurrently(stage.gateways, Gateway::stop).map(drop)
}

/// The cluster, and the gateways in front of it.
struct Stage<'a> {
    binary: &'a Path,
    cluster: &'a Cluster,
    security: &'a Security,
    /// The ports that HAProxy knows. New gateways take them in turn.
    places: Vec<Ports>,
    /// The oldest first.
    gateways: Vec<Gateway>,
    started_gateways: usize,
    /// The clients' log of calls.
    log: PathBuf,
    /// When the current phase began.
    phase_began: u64,
    /// The times in which calls were exposed to a `kill -9`.
    kills: Vec<Range<u64>>,
}

impl<'a> Stage<'a> {
    /// Starts one gateway and deploys the process.
    fn start(binary: &'a Path, cluster: &'a Cluster, security: &'a Security) -> Result<Self> {
        let log = cache()?.join("interop-restarts-calls.jsonl");
        std::fs::write(&log, "")?;
        let mut stage = Self {
            binary,
            cluster,
            security,
            places: (0..GATEWAYS).map(|_| Ports::free()).collect::<Result<_>>()?,
            gateways: Vec::new(),
            started_gateways: 0,
            log,
            phase_began: 0,
            kills: Vec::new(),
        };
        stage.add_gateway()?;
        stage.beegate(&["deploy", "two_tasks.bpmn"])?;
        let start = ["start", "two-tasks", r#"--variables={"client":"nobody"}"#];
        let is_deployed =
            || Ok((0..cluster.shape.partitions).all(|_| stage.beegate(&start).is_ok()));
        xtask::until("every partition has the process", TIMEOUT, is_deployed)?;
        Ok(stage)
    }

    /// Runs a command against the oldest gateway, and returns its output.
    fn beegate(&self, arguments: &[&str]) -> Result<String> {
        let authorization = self.security.authorization_of("operator")?;
        let address = format!("--address=127.0.0.1:{}", self.gateways[0].grpc);
        let rest_address = format!("--rest-address=https://127.0.0.1:{}", self.gateways[0].rest);
        let mut command = Command::new(self.binary);
        command.current_dir(root().join("tests/interop/resources"));
        command.env_remove("TEST_BINARY").args(arguments).args([address, rest_address]);
        command.args(["--tls", "--ca-file"]).arg(&self.security.ca_file);
        command.env("CAMUNDA_OAUTH_TOKEN", authorization.trim_start_matches("Bearer "));
        xtask::output(&mut command)
    }

    /// Causes a disruption, waits until the clients work again, and checks their calls.
    fn phase(&mut self, name: &str, disrupt: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        disrupt(self).context(name.to_owned())?;
        let disrupted = now()?;
        let recovered = self.wait_for("every client finishes an instance", |calls| {
            calls.clients_working_since(disrupted) == CLIENTS.len()
        });
        // Jobs that were in flight at a kill stay locked.
        let safe_since = self.kills.last().map_or(0, |kill| kill.end);
        let ended = now()?;
        let finished = recovered.and_then(|()| {
            self.wait_for("every call ends and every instance finishes", |calls| {
                calls.open_since(ended).is_empty() && calls.unfinished(safe_since..ended).is_empty()
            })
        });
        let began = std::mem::replace(&mut self.phase_began, ended);
        let calls = Calls::read(&self.log)?;
        calls.check_failures(name, began..ended, &self.kills)?;
        let hung = calls.open_since(ended);
        let unfinished = calls.unfinished(safe_since..ended);
        finished.with_context(|| format!("{name}: open calls {hung:#?}, unfinished {unfinished:?}"))
    }

    fn wait_for(&self, what: &str, condition: impl Fn(&Calls) -> bool) -> Result<()> {
        let holds = || {
            // Reading the log is expensive.
            std::thread::sleep(Duration::from_millis(250));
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
        let ports = self.places[self.started_gateways % GATEWAYS];
        self.started_gateways += 1;
        let brokers = self.cluster.shape.contact_points();
        let secured = self.security.settings();
        let mut settings = SETTINGS.to_vec();
        settings.extend(secured.iter().map(String::as_str));
        let behind = Backend::Cluster(&brokers);
        self.gateways.push(Gateway::start_on(ports, &[], self.binary, behind, &settings, log)?);
        Ok(())
    }

    /// Adds the other gateways, and waits until every client uses one of them.
    fn grow(&mut self) -> Result<()> {
        (1..GATEWAYS).try_for_each(|_| self.add_gateway())?;
        for client in CLIENTS {
            xtask::until(&format!("{client} moves to a new gateway"), TIMEOUT, || {
                for gateway in &self.gateways[1..] {
                    if serves(gateway, client)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            })?;
        }
        Ok(())
    }

    /// Restarts every gateway, while each client awaits a result that never arrives.
    fn restart_gateways(&mut self, loads: &mut [Load]) -> Result<()> {
        for load in loads {
            load.notify("await a result")?;
        }
        let mut instances = awaited::Instances::default();
        xtask::until("the brokers have every awaited order", TIMEOUT, || {
            instances.add(&self.beegate(&awaited::ACTIVATE)?)?;
            Ok(instances.has_every_order())
        })?;
        let ordered = now()?;
        for _ in 0..GATEWAYS {
            self.gateways.remove(0).stop()?;
            self.add_gateway()?;
        }
        let has_ended = || {
            let has_ended = Calls::read(&self.log)?.open_since(ordered).is_empty();
            instances.add(&self.beegate(&awaited::ACTIVATE)?)?;
            Ok(has_ended)
        };
        xtask::until("every awaited call ends", TIMEOUT, has_ended).map(drop)
    }

    fn kill_gateway(&mut self) -> Result<()> {
        let began = now()?;
        self.gateways.remove(0).kill()?;
        // Until two checks have failed, a second apart, HAProxy still assigns connections to it. It
        // then closes those that it is retrying.
        std::thread::sleep(Duration::from_secs(3));
        let noticed = now()? + NOTICE_MS;
        self.kills.push(began..noticed);
        std::thread::sleep(Duration::from_millis(NOTICE_MS));
        Ok(())
    }
}

/// Whether the gateway has a connection from this client.
fn serves(gateway: &Gateway, client: &str) -> Result<bool> {
    let (status, body) = gateway::http_request("GET", gateway.admin, "/sessions", TIMEOUT)?;
    ensure!(status == 200, "/sessions returned {status}: {body}");
    let listed: Value = serde_json::from_str(&body)?;
    let sessions = listed["sessions"].as_array().with_context(|| format!("no list in {body}"))?;
    let mut own = sessions.iter().filter(|session| session["caller"] == client);
    // A refused upload closes its REST connection, so one that never polls would move anyway.
    Ok(own.any(|session| session["frontend"] == "grpc" || session["polls"].as_u64() > Some(0)))
}

/// The time by the clients' clock.
fn now() -> Result<u64> {
    Ok(SystemTime::UNIX_EPOCH.elapsed()?.as_millis().try_into()?)
}
