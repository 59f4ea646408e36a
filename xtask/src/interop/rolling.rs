//! A rolling restart of two gateways behind a balancer, under the load of real gRPC clients.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};

use super::load::Load;
use super::tours::Tours;
use crate::cache;
use crate::gateway::{Backend, Gateway, Ports, get};

/// The interval of the load balancer's readiness probe.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// Enough for the balancer to notice.
const SETTINGS: &[&str] = &["drain.delay=1s", "drain.timeout=20s"];
/// Load before, between and after restarts.
const PAUSE: Duration = Duration::from_secs(1);

/// The load balancer's backends.
type Backends = Arc<Mutex<Vec<Ports>>>;

/// Restarts two gateways in front of the brokers with these internal addresses, twice each.
pub fn run(tours: &Tours, binary: &Path, brokers: &[String]) -> Result<()> {
    let start = |name: String| {
        let log = cache()?.join(format!("interop-rolling-{name}.log"));
        Gateway::start(binary, Backend::Cluster(brokers), SETTINGS, log)
    };
    let mut gateways = vec![start("0".to_owned())?, start("1".to_owned())?];
    let known = |gateways: &[Gateway]| gateways.iter().map(Gateway::ports).collect();
    let backends: Backends = Arc::new(Mutex::new(known(&gateways)));
    let port = balance(Arc::clone(&backends))?;
    let load = Load::start(&mut tours.script("load/rolling.py"), port)?;
    std::thread::sleep(PAUSE);
    for round in 2..6 {
        let new = start(round.to_string())?;
        let old = std::mem::replace(&mut gateways[round % 2], new);
        *lock(&backends) = known(&gateways);
        let took = old.stop()?;
        println!("a gateway exited within {:.1} s of SIGTERM", took.as_secs_f64());
        std::thread::sleep(PAUSE);
    }
    load.end()?;
    gateways.into_iter().try_for_each(|gateway| gateway.stop().map(drop))
}

fn lock(backends: &Backends) -> std::sync::MutexGuard<'_, Vec<Ports>> {
    backends.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Forwards new connections round robin to the ready gateways, and returns the listening port.
fn balance(backends: Backends) -> Result<u16> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).context("a port for the balancer")?;
    let port = listener.local_addr()?.port();
    let ready = Arc::new(Mutex::new(lock(&backends).clone()));
    let seen = Arc::clone(&ready);
    std::thread::spawn(move || {
        loop {
            let known = lock(&backends).clone();
            let up = |monitoring| get(monitoring, "/ready").is_ok_and(|status| status == 200);
            let up: Vec<_> = known.into_iter().filter(|ports| up(ports.monitoring)).collect();
            *lock(&seen) = up;
            std::thread::sleep(PROBE_INTERVAL);
        }
    });
    std::thread::spawn(move || {
        for (turn, client) in listener.incoming().flatten().enumerate() {
            let ready = lock(&ready).clone();
            // Like nginx and HAProxy, it tries the next gateway if one refuses the connection.
            let candidates = ready.iter().cycle().skip(turn % ready.len().max(1)).take(ready.len());
            let mut servers =
                candidates.flat_map(|ports| TcpStream::connect(("127.0.0.1", ports.grpc)));
            let Some(server) = servers.next() else { continue };
            if let Err(error) = join(client, server) {
                eprintln!("balancer: {error}");
            }
        }
    });
    Ok(port)
}

/// Copies data in both directions until both are closed.
pub(super) fn join(client: TcpStream, server: TcpStream) -> std::io::Result<()> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let copy = |mut from: TcpStream, mut to: TcpStream| {
        std::thread::spawn(move || {
            let mut buffer = [0; 16 * 1024];
            while let Ok(count @ 1..) = from.read(&mut buffer) {
                if to.write_all(&buffer[..count]).is_err() {
                    break;
                }
            }
            // Errors mean that it is closed already.
            to.shutdown(Shutdown::Write).ok();
        });
    };
    copy(client.try_clone()?, server.try_clone()?);
    copy(server, client);
    Ok(())
}
