//! Two gateways behind HAProxy and then nginx, with the shipped configurations. One gateway is
//! stopped under load from real clients, and both must see the clients' source addresses.
//! nginx must reuse its connections, and HAProxy must close those of a gateway that freezes.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use xtask::program;

use super::load::Load;
use super::tours::Tours;
use crate::gateway::{self, Backend, Gateway, Ports};
use crate::{cache, ports, root, skipped};

/// The clients' source address; the proxies connect from 127.0.0.1.
const SOURCE: &str = "127.0.0.9";
/// Long enough for HAProxy to notice that a gateway is draining.
const SETTINGS: [&str; 8] = [
    "drain.delay=4s",
    "drain.timeout=20s",
    "proxies.trusted=127.0.0.1",
    // `accept` makes the PROXY header optional, so these settings work behind both proxies.
    "grpc.proxy_protocol=accept",
    "rest.proxy_protocol=accept",
    "access_log.enabled=true",
    "access_log.format=text",
    "grpc.max_connection_age=3s",
];
/// Load before and after a gateway is stopped.
const PAUSE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(20);
/// Low enough for a slow machine, where connections reach their maximum age after few calls.
const MIN_CALLS_PER_CONNECTION: usize = 2;
/// HAProxy needs about six seconds to notice a frozen gateway.
const FREEZE_TIMEOUT: Duration = Duration::from_secs(60);

/// Tests both proxies, with gateways connected to the brokers at these internal addresses.
pub fn run(tours: &Tours, binary: &Path, brokers: &[String]) -> Result<()> {
    if skipped(program("haproxy"))? || skipped(program("nginx"))? {
        return Ok(());
    }
    let began = Instant::now();
    let start = |name: &str| {
        let log = cache()?.join(format!("interop-proxies-{name}.log"));
        let file = access_log(name)?;
        std::fs::remove_file(&file).ok();
        let file = format!("access_log.file={}", file.display());
        let settings: Vec<&str> = SETTINGS.into_iter().chain([file.as_str()]).collect();
        Gateway::start(binary, Backend::Cluster(brokers), &settings, log)
    };
    let first = start("1")?;
    let second = start("2")?;
    let (haproxy, ports) = Proxy::haproxy("proxies", &[first.ports(), second.ports()])?;
    through(tours, ports, first)?;
    drop(haproxy);
    // Each gateway got the addresses of its gRPC and REST clients from the PROXY header.
    for name in ["1", "2"] {
        for frontend in ["grpc", "rest"] {
            seen(name, frontend, &format!(" peer={SOURCE}:"))?;
        }
    }
    let third = start("3")?;
    let (nginx, ports) = Proxy::nginx([&second, &third])?;
    let stopped = second.ports();
    through(tours, ports, second)?;
    drop(nginx);
    for name in ["2", "3"] {
        for frontend in ["grpc", "rest"] {
            seen(name, frontend, &format!(" forwarded_for={SOURCE} "))?;
        }
    }
    // Only the gateway that stayed counts: one that drains closes REST connections after each call.
    for frontend in ["grpc", "rest"] {
        check_reuse("3", frontend)?;
    }
    freeze(third, stopped)?;
    println!("behind HAProxy and nginx: {:.1} s", began.elapsed().as_secs_f64());
    Ok(())
}

/// Sends load through a proxy's two ports while a gateway behind it is stopped.
fn through(tours: &Tours, [grpc, rest]: [u16; 2], leaving: Gateway) -> Result<()> {
    let more = [
        ("TEST_TOUR_REST_ADDRESS", format!("127.0.0.1:{rest}")),
        ("TEST_TOUR_SOURCE", SOURCE.to_owned()),
    ];
    let load = Load::start(tours.script("load/rolling.py").envs(more), grpc)?;
    std::thread::sleep(PAUSE * 2);
    let took = leaving.stop()?;
    println!("a gateway exited within {:.1} s of SIGTERM", took.as_secs_f64());
    std::thread::sleep(PAUSE);
    load.end()
}

/// Freezes a gateway behind HAProxy, which must then close its clients' connections.
fn freeze(mut gateway: Gateway, stopped: Ports) -> Result<()> {
    let (_haproxy, ports) = Proxy::haproxy("freeze", &[gateway.ports(), stopped])?;
    let mut clients = Vec::new();
    for port in ports {
        clients.push(TcpStream::connect(("127.0.0.1", port))?);
    }
    // By the end of a later call, HAProxy has passed those connections on.
    ensure!(gateway::get(ports[1], "/v2/topology")? == 200, "HAProxy does not serve");
    crate::run(Command::new("kill").args(["-STOP", &gateway.pid().to_string()]))?;
    let began = Instant::now();
    for mut client in clients {
        client.set_read_timeout(Some(FREEZE_TIMEOUT))?;
        if let Err(error) = std::io::copy(&mut client, &mut std::io::sink()) {
            let is_closed = error.kind() == ErrorKind::ConnectionReset;
            ensure!(is_closed, "HAProxy keeps a client on a frozen gateway: {error}");
        }
    }
    println!(
        "HAProxy closed a frozen gateway's connections after {:.1} s",
        began.elapsed().as_secs_f64()
    );
    ensure!(
        !gateway.log_text().contains("panicked"),
        "something panicked:\n{}",
        gateway.log_text()
    );
    gateway.kill()
}

fn access_log(name: &str) -> Result<PathBuf> {
    Ok(cache()?.join(format!("interop-proxies-{name}-access.log")))
}

/// Checks that a gateway's access log has an entry for this frontend that contains `wanted`.
fn seen(name: &str, frontend: &str, wanted: &str) -> Result<()> {
    let file = access_log(name)?;
    let frontend = format!("frontend={frontend} ");
    let began = Instant::now();
    loop {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let count =
            text.lines().filter(|line| line.contains(&frontend) && line.contains(wanted)).count();
        if count > 0 {
            println!("{}: {count} entries with {frontend}{wanted}", file.display());
            return Ok(());
        }
        ensure!(began.elapsed() < TIMEOUT, "no `{frontend}…{wanted}` in {}", file.display());
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Counts the connections that nginx opened to a gateway. Each blocks a port for a minute after it
/// closes, except on loopback, so no call would fail here if there were too many.
fn check_reuse(name: &str, frontend: &str) -> Result<()> {
    let text = std::fs::read_to_string(access_log(name)?)?;
    let entries = text.lines().filter(|line| line.contains(&format!("frontend={frontend} ")));
    let fields = entries.flat_map(str::split_whitespace);
    let peers: Vec<&str> = fields.filter(|field| field.starts_with("peer=")).collect();
    let calls = peers.len();
    let connections = BTreeSet::from_iter(peers).len();
    let summary = format!("nginx opened {connections} connections for {calls} {frontend} calls");
    ensure!(calls > connections * MIN_CALLS_PER_CONNECTION, "{summary}");
    println!("{summary}");
    Ok(())
}

/// A running proxy, stopped on drop.
pub(crate) struct Proxy(Child);

impl Proxy {
    /// HAProxy in front of two gateways or more, and its ports for gRPC and REST.
    pub(super) fn haproxy(suite: &str, gateways: &[Ports]) -> Result<(Self, [u16; 2])> {
        let ports = two_ports()?;
        let mut pairs = vec![
            ("bind :26500 ".to_owned(), format!("bind 127.0.0.1:{} ", ports[0])),
            ("bind :8080\n".to_owned(), format!("bind 127.0.0.1:{}\n", ports[1])),
        ];
        for (port, own) in [(26500, (|at| at.grpc) as fn(&Ports) -> u16), (8080, |at| at.rest)] {
            let line = |number: usize, gateway: &Ports| {
                let own = own(gateway);
                let checked = gateway.monitoring;
                format!("server gateway-{number} 127.0.0.1:{own} port {checked}\n    ")
            };
            let mut lines: Vec<String> =
                (1..).zip(gateways).map(|(number, gateway)| line(number, gateway)).collect();
            let more = lines.split_off(1).concat();
            for (number, own) in [(1, lines.concat()), (2, more)] {
                let shipped =
                    format!("server gateway-{number} gateway-{number}:{port} port 9600\n");
                pairs.push((shipped, format!("{}\n", own.trim_end())));
            }
        }
        let name = format!("{suite}-haproxy");
        let file = substituted("deploy/haproxy/haproxy.cfg", &name, &pairs)?;
        let mut command = Command::new(program("haproxy")?);
        command.arg("-db").arg("-f").arg(file);
        Ok((Self::start(command, &name, ports)?, ports))
    }

    /// nginx in front of two gateways, and its ports for gRPC and REST.
    pub(crate) fn nginx(gateways: [&Gateway; 2]) -> Result<(Self, [u16; 2])> {
        let ports = two_ports()?;
        let mut pairs = vec![
            ("listen 26500 http2;".to_owned(), format!("listen 127.0.0.1:{} http2;", ports[0])),
            ("listen 8080;".to_owned(), format!("listen 127.0.0.1:{};", ports[1])),
        ];
        for (number, gateway) in (1..).zip(gateways) {
            for (port, own) in [(26500, gateway.grpc), (8080, gateway.rest)] {
                pairs.push((format!(" gateway-{number}:{port} "), format!(" 127.0.0.1:{own} ")));
            }
        }
        let file = substituted("deploy/nginx/nginx.conf", "nginx", &pairs)?;
        let pid = file.with_extension("pid");
        let mut command = Command::new(program("nginx")?);
        let global = format!("daemon off; error_log stderr warn; pid {};", pid.display());
        command.arg("-c").arg(file).arg("-g").arg(global);
        Ok((Self::start(command, "nginx", ports)?, ports))
    }

    fn start(mut command: Command, name: &str, ports: [u16; 2]) -> Result<Self> {
        let log = cache()?.join(format!("interop-{name}.log"));
        let out = std::fs::File::create(&log)?;
        command.stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out);
        let mut proxy = Self(command.spawn().with_context(|| format!("cannot start {name}"))?);
        let began = Instant::now();
        while ports.iter().any(|port| TcpStream::connect(("127.0.0.1", *port)).is_err()) {
            if proxy.0.try_wait()?.is_some() || began.elapsed() > TIMEOUT {
                bail!("{name} does not listen:\n{}", std::fs::read_to_string(&log)?);
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(proxy)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // Stop gracefully so that no child process is left behind. An error means that it has
        // already exited.
        Command::new("kill").args(["-TERM", &self.0.id().to_string()]).status().ok();
        self.0.wait().ok();
    }
}

fn two_ports() -> Result<[u16; 2]> {
    ports::free(2)?.try_into().map_err(|_| anyhow::anyhow!("expected two ports"))
}

/// The shipped file with these substitutions applied. Each string to replace must occur in it.
fn substituted(shipped: &str, name: &str, pairs: &[(String, String)]) -> Result<PathBuf> {
    let mut text = std::fs::read_to_string(root().join(shipped))?;
    for (shown, own) in pairs {
        ensure!(text.contains(shown.as_str()), "{shipped} has no `{shown}`");
        text = text.replace(shown.as_str(), own);
    }
    let file = cache()?.join(format!("interop-{name}.conf"));
    std::fs::write(&file, text)?;
    Ok(file)
}
