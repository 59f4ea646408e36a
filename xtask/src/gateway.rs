//! Builds the gateway's shipped binary and runs it on free ports.

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::{ports, root, run};

/// Builds the binary as it is shipped, unless `TEST_BINARY` names an existing one.
pub fn build() -> Result<PathBuf> {
    if let Some(binary) = std::env::var_os("TEST_BINARY") {
        return Ok(binary.into());
    }
    Ok(crate::dist::build_for_tests(&["beegate"])?.join("beegate"))
}

/// The cargo target directory, shared by all builds.
pub fn target_folder() -> PathBuf {
    let configured = std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    configured.unwrap_or_else(|| root().join("target"))
}

/// The brokers behind a gateway.
#[derive(Clone, Copy, Debug)]
pub enum Backend<'a> {
    /// Its embedded broker.
    Embedded,
    /// Brokers with these internal addresses.
    Cluster(&'a [String]),
    /// An unreachable contact point: the gateway serves requests but never becomes ready.
    Nothing,
}

impl Backend<'_> {
    fn contact_points(&self) -> Vec<String> {
        match self {
            Self::Embedded => Vec::new(),
            Self::Cluster(contact_points) => contact_points.to_vec(),
            Self::Nothing => vec![UNREACHABLE.to_owned()],
        }
    }
}

/// An address that nothing listens on: the port is privileged and unused.
pub const UNREACHABLE: &str = "127.0.0.1:1";

/// The ports of a gateway. The command port belongs to its embedded broker.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "the names say it")]
pub struct Ports {
    pub grpc: u16,
    pub rest: u16,
    pub monitoring: u16,
    pub admin: u16,
    pub command: u16,
    pub internal: u16,
}

impl Ports {
    /// Allocates currently free ports.
    pub fn free() -> Result<Self> {
        let ports = ports::free(6)?;
        let [grpc, rest, monitoring, admin, command, internal] = ports[..] else {
            bail!("expected six ports");
        };
        Ok(Self { grpc, rest, monitoring, admin, command, internal })
    }
}

/// A running gateway, with its embedded broker or in front of a cluster.
pub struct Gateway {
    child: Child,
    log: PathBuf,
    /// The gRPC port.
    pub grpc: u16,
    /// The REST port.
    pub rest: u16,
    /// The port for health checks and metrics.
    pub monitoring: u16,
    /// The admin port.
    pub admin: u16,
    /// The cluster protocol port. With an embedded broker, this is the broker's port.
    pub internal: u16,
    /// Time from exec until `/ready` succeeded.
    pub ready_after: Duration,
}

impl Gateway {
    /// Starts the binary on free ports and waits until it is ready. Its log goes to `log`, and
    /// `more` contains additional `--set` settings, or options such as `--config=FILE`.
    pub fn start(binary: &Path, behind: Backend, more: &[&str], log: PathBuf) -> Result<Self> {
        Self::start_with_env(&[], binary, behind, more, log)
    }

    /// Like [`Gateway::start`], with additional environment variables.
    pub fn start_with_env(
        environment: &[(&str, &str)],
        binary: &Path,
        behind: Backend,
        more: &[&str],
        log: PathBuf,
    ) -> Result<Self> {
        Self::start_on(Ports::free()?, environment, binary, behind, more, log)
    }

    /// Like [`Gateway::start_with_env`], on the given ports.
    pub fn start_on(
        ports: Ports,
        environment: &[(&str, &str)],
        binary: &Path,
        behind: Backend,
        more: &[&str],
        log: PathBuf,
    ) -> Result<Self> {
        let Ports { grpc, rest, monitoring, admin, command, internal } = ports;
        let out = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
        let mut set = vec![
            format!("grpc.port={grpc}"),
            format!("rest.port={rest}"),
            format!("monitoring.port={monitoring}"),
            format!("admin.port={admin}"),
            // There is no balancer that needs time to notice the shutdown.
            "drain.delay=0s".to_owned(),
            // Most clients expect numeric keys, regardless of the broker version.
            "rest.keys=number".to_owned(),
        ];
        match behind {
            Backend::Embedded => set.extend([
                format!("broker.command_port={command}"),
                format!("broker.internal_port={internal}"),
            ]),
            Backend::Cluster(_) | Backend::Nothing => set.extend([
                "broker.enabled=false".to_owned(),
                "authentication.mode=none".to_owned(),
                "cluster.host=127.0.0.1".to_owned(),
                format!("cluster.port={internal}"),
                format!("cluster.initial_contact_points={}", behind.contact_points().join(",")),
            ]),
        }
        set.extend(more.iter().map(|&pair| pair.to_owned()));
        let mut start = Command::new(binary);
        for pair in &set {
            if !pair.starts_with("--") {
                start.arg("--set");
            }
            start.arg(pair);
        }
        // These variables are for xtask. To the gateway they are unknown settings.
        for name in [
            "ARTIFACTS",
            "BINARY",
            "CACHE",
            "COMMIT",
            "INTEROP_REQUIRE",
            "OPENSEARCH",
            "SOURCE_URL",
        ] {
            start.env_remove(format!("BEEGATE_{name}"));
        }
        start.envs(environment.iter().copied());
        // Run outside the repository, so that its config.toml is not picked up.
        start.current_dir(std::env::temp_dir());
        start.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out);
        stop_leftover(&log);
        let began = Instant::now();
        let child = start.spawn().with_context(|| format!("cannot start {}", binary.display()))?;
        let note = format!("{} grpc.port={grpc}", child.id());
        std::fs::write(log.with_extension("pid"), note)?;
        let ready_after = Duration::ZERO;
        let mut gateway = Self { child, log, grpc, rest, monitoring, admin, internal, ready_after };
        let (port, path) = match behind {
            Backend::Nothing => (rest, "/v2/topology"),
            Backend::Embedded | Backend::Cluster(_) => (monitoring, "/ready"),
        };
        gateway.wait_until_ready(began, port, path)?;
        Ok(gateway)
    }

    fn wait_until_ready(&mut self, began: Instant, port: u16, path: &str) -> Result<()> {
        while began.elapsed() < harness::TEST_TIMEOUT {
            if get(port, path).is_ok_and(|status| (200..300).contains(&status)) {
                self.ready_after = began.elapsed();
                return Ok(());
            }
            if let Some(status) = self.child.try_wait()? {
                bail!("the gateway exited with {status}:\n{}", self.log_text());
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        bail!("not ready after {:?}:\n{}", harness::TEST_TIMEOUT, self.log_text())
    }

    /// The gateway's ports. With an embedded broker, the internal port is the broker's.
    pub fn ports(&self) -> Ports {
        let Self { grpc, rest, monitoring, admin, internal, .. } = *self;
        Ports { grpc, rest, monitoring, admin, command: 0, internal }
    }

    /// Process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The log so far.
    pub fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_else(|e| format!("(no log: {e})"))
    }

    /// Stops the gateway and returns its log.
    pub fn stop_and_read(self) -> Result<String> {
        let log = self.log.clone();
        self.stop()?;
        std::fs::read_to_string(&log).with_context(|| format!("cannot read {}", log.display()))
    }

    /// Kills the gateway with SIGKILL.
    pub fn kill(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Stops the gateway gracefully, and checks that it exited successfully and never panicked.
    pub fn stop(mut self) -> Result<Duration> {
        let began = Instant::now();
        let pid = self.pid().to_string();
        run(Command::new("kill").args(["-TERM", &pid]))?;
        while began.elapsed() < Duration::from_secs(40) {
            if let Some(status) = self.child.try_wait()? {
                let took = began.elapsed();
                let log = self.log_text();
                if !status.success() {
                    bail!("the gateway exited with {status} after SIGTERM:\n{log}");
                }
                if log.contains("panicked") {
                    bail!("something panicked:\n{log}");
                }
                return Ok(took);
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        bail!("still running 40 s after SIGTERM:\n{}", self.log_text())
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        // Leave no process behind after a failure. An error only means that it has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Stops the gateway that an interrupted run with the same log left behind.
fn stop_leftover(log: &Path) {
    let note = std::fs::read_to_string(log.with_extension("pid")).unwrap_or_default();
    let Some((pid, port)) = note.split_once(' ') else { return };
    // The pid may have been reused, so check that the port is among the process's arguments.
    let arguments = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    if arguments.split('\0').any(|argument| argument == port) {
        println!("stopping the gateway of an interrupted run, process {pid}");
        // An error only means that the process has just exited.
        Command::new("kill").args(["-KILL", pid]).status().ok();
    }
}

/// Status of a GET on loopback.
pub fn get(port: u16, path: &str) -> Result<u16> {
    Ok(http_request("GET", port, path, Duration::from_secs(5))?.0)
}

/// Sends a request without a body on loopback and returns the response's status and body.
pub fn http_request(
    method: &str,
    port: u16,
    path: &str,
    timeout: Duration,
) -> Result<(u16, String)> {
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], port));
    let mut stream = TcpStream::connect_timeout(&address, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    // Use HTTP/1.0, whose bodies end with the connection and are never chunked.
    write!(stream, "{method} {path} HTTP/1.0\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let status = response.split_whitespace().nth(1).context("no status line")?.parse()?;
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    Ok((status, body.to_owned()))
}
