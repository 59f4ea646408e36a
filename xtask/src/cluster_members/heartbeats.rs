//! Heartbeats on the connection over which a broker pushes jobs.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::commands::Client;
use super::process::{Peers, TIMEOUT, Version};
use crate::cache;
use crate::gateway::{Backend, Gateway, Ports};

const PUSH_SUBJECT: &[u8] = b"stream-push";
/// Longer than a broker waits for the reply to a heartbeat.
const IDLE: Duration = Duration::from_secs(20);

/// A connection through the firewall.
#[derive(Default)]
struct Flow {
    /// Whether the firewall drops all its packets.
    is_dropped: AtomicBool,
    is_closed_by_broker: AtomicBool,
}

/// A broker keeps an idle connection, and replaces one that a firewall has dropped.
pub fn check(version: &Version, peers: &mut Peers, binary: &Path, short: bool) -> Result<()> {
    let ports = Ports::free()?;
    let listener = TcpListener::bind(harness::ports::address())?;
    let advertised = format!("cluster.advertised_port={}", listener.local_addr()?.port());
    let pushes = start_firewall(listener, ports.internal);
    let settings = [super::SETTINGS, &[&advertised]].concat();
    let log = cache()?.join(format!("peers-8.{}-heartbeats.log", version.minor));
    let cluster = Backend::Cluster(&peers.contact_points);
    let gateway = Gateway::start_on(ports, &[], binary, cluster, &settings, log)?;
    let client = Client::connect(gateway.grpc, gateway.rest)?;
    super::jobs_are_pushed(peers, &client, "before-firewall")?;
    let flow = pushes.recv_timeout(TIMEOUT)?;
    let is_closed = || flow.is_closed_by_broker.load(Relaxed);
    if !short {
        thread::sleep(IDLE);
    }
    ensure!(!is_closed(), "a working connection was closed");
    flow.is_dropped.store(true, Relaxed);
    xtask::until("the broker closes the dead connection", TIMEOUT, || Ok(is_closed()))?;
    super::jobs_are_pushed(peers, &client, "after-firewall")?;
    gateway.stop().map(drop)
}

/// Relays connections to `port`, and reports the flow of each push.
fn start_firewall(listener: TcpListener, port: u16) -> Receiver<Arc<Flow>> {
    let (pushes, reported) = mpsc::channel();
    thread::spawn(move || {
        for broker in listener.incoming().map_while(Result::ok) {
            // A gateway that has stopped is still probed for a while.
            let Ok(gateway) = TcpStream::connect(("127.0.0.1", port)) else { continue };
            let flow = Arc::<Flow>::default();
            let pushes = pushes.clone();
            thread::spawn(move || {
                thread::scope(|scope| {
                    scope.spawn(|| relay(&gateway, &broker, &flow, &pushes));
                    let ended = relay(&broker, &gateway, &flow, &pushes);
                    flow.is_closed_by_broker.store(true, Relaxed);
                    ended
                })
            });
        }
    });
    reported
}

/// Relays one direction until its sender closes it.
fn relay(
    mut from: &TcpStream,
    mut to: &TcpStream,
    flow: &Arc<Flow>,
    pushes: &Sender<Arc<Flow>>,
) -> io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = [0; 4096];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        let bytes = &buffer[..length];
        if bytes.windows(PUSH_SUBJECT.len()).any(|window| window == PUSH_SUBJECT) {
            pushes.send(Arc::clone(flow)).map_err(io::Error::other)?;
        }
        if !flow.is_dropped.load(Relaxed) {
            to.write_all(bytes)?;
        }
    }
    if flow.is_dropped.load(Relaxed) { Ok(()) } else { to.shutdown(Shutdown::Write) }
}
