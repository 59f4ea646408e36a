//! Cluster membership: drives the SWIM core with sockets and timers.
//!
//! ```text
//!  Handlers ──requests──▶ ┌──────────┐ ──TCP──▶ probes, synchronisations
//!  UDP ─────datagrams───▶ │  driver  │ ──UDP──▶ gossip
//!  Membership ──changes─▶ └──────────┘ ──▶ Members (snapshot), events
//! ```
//!
//! Both the gateway's topology and the embedded broker use it. Invariants: the SWIM core sees one
//! input at a time and a monotonic clock; incoming requests beyond a limit are dropped, so that a
//! flood cannot grow memory; names are resolved again every few seconds.

mod driver;
mod members;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot, watch};

pub use members::{Contact, Members};

use super::handlers::{Handlers, Message, Responder};
use super::listen::Listener;
use super::messaging::Messenger;
use super::sockets::UdpSocket;
use beegate_config as config;
use beegate_gossip::{Event, Input, Limits, SwimConfig, SwimIdentity};
use beegate_model::{MemberId, Millis, event};
use beegate_runtime::clock::whole_millis;
use beegate_wire::address::Address;
use beegate_wire::swim::{GOSSIP_SUBJECT, Properties, RequestKind, Version, decode_gossip};
use driver::{Control, Driver, IS_EMBEDDED, Inbound};

/// Capacity of the queue of incoming requests.
const INBOUND_MAX: usize = 1024;
/// How long the leave announcement may delay shutdown.
const LEAVE_LIMIT: Duration = Duration::from_millis(500);
/// Number of ephemeral TCP ports to try until one is also free for UDP.
const EPHEMERAL_ATTEMPTS: usize = 16;

/// Settings of the local member.
#[derive(Clone, Debug)]
pub struct MembershipOptions {
    /// Our member id.
    pub id: MemberId,
    /// The version advertised to peers.
    pub version: Version,
    /// Our initial properties.
    pub properties: Properties,
    /// Timers and limits.
    pub config: SwimConfig,
    /// Initial contact points.
    pub contact_points: Vec<Address>,
    /// Seed for the order of probes.
    pub seed: u64,
}

/// A handle to the membership. Cheap to clone; the driver stops when all handles are dropped.
#[derive(Clone, Debug)]
pub struct Membership {
    control: mpsc::UnboundedSender<Control>,
    members: watch::Sender<Arc<Members>>,
}

/// A membership whose driver is not running yet. It already queues requests.
#[derive(Debug)]
pub struct Candidate {
    membership: Membership,
    control: mpsc::UnboundedReceiver<Control>,
    requests: mpsc::Sender<Inbound>,
    inbound: mpsc::Receiver<Inbound>,
    is_embedded_broker: bool,
}

impl Candidate {
    /// Prepares a membership.
    pub fn new() -> Self {
        let (control, changes) = mpsc::unbounded_channel();
        let (requests, inbound) = mpsc::channel(INBOUND_MAX);
        let membership = Membership { control, members: watch::Sender::default() };
        Self { membership, control: changes, requests, inbound, is_embedded_broker: false }
    }

    /// Prepares the membership of an embedded broker. It stays away from real brokers, because
    /// they would evict the one whose id it has.
    pub fn embedded_broker() -> Self {
        Self { is_embedded_broker: true, ..Self::new() }
    }

    /// Returns a handle, which lists no members until the driver runs.
    pub fn membership(&self) -> Membership {
        self.membership.clone()
    }

    /// Registers the handlers of the membership subjects.
    pub fn register(&self, handlers: &mut Handlers) {
        if self.is_embedded_broker {
            handlers
                .on(IS_EMBEDDED, |_: Message, responder: Responder| responder.reply(Bytes::new()));
        }
        // Brokers that have UDP switched off gossip on this subject.
        let gossip = self.requests.clone();
        handlers.on(GOSSIP_SUBJECT, move |message: Message, _: Responder| {
            let from = message.sender.clone();
            let inbound = |updates| Inbound::Gossip { from, updates };
            let inbound = decode_gossip(&message.payload).map(inbound);
            if !inbound.is_ok_and(|inbound| gossip.try_send(inbound).is_ok()) {
                event!(Debug, "gossip_dropped", from = message.sender);
            }
        });
        for kind in [RequestKind::Probe, RequestKind::Sync, RequestKind::ProbeFor] {
            let requests = self.requests.clone();
            handlers.on(kind.subject(), move |message: Message, responder: Responder| {
                match kind.decode_request(&message.payload) {
                    Err(error) => responder.error(error.to_string()),
                    Ok(request) => {
                        if requests.try_send(Inbound::Request(request, responder)).is_err() {
                            event!(Warn, "membership_request_dropped", from = message.sender);
                        }
                    }
                }
            });
        }
    }

    /// Runs the membership until all handles or the event receiver are dropped. `messenger`
    /// provides our address, and `udp` is bound to its port.
    pub async fn run(
        self,
        options: MembershipOptions,
        messenger: Messenger,
        udp: UdpSocket,
        events: mpsc::Sender<Event>,
    ) {
        let Self { membership, control, requests, inbound, is_embedded_broker } = self;
        let members = membership.members.clone();
        drop((membership, requests));
        let identity = SwimIdentity {
            id: options.id,
            address: messenger.endpoint().advertised().clone(),
            version: Some(options.version),
            properties: options.properties,
        };
        let driver = Driver::new(
            identity,
            options.config,
            options.contact_points,
            options.seed,
            is_embedded_broker,
        );
        driver.run(control, inbound, members, messenger, udp, events).await;
    }
}

impl Default for Candidate {
    fn default() -> Self {
        Self::new()
    }
}

impl Membership {
    /// The current snapshot.
    pub fn members(&self) -> Arc<Members> {
        Arc::clone(&self.members.borrow())
    }

    /// Subscribes to snapshots. One is published after each change, and otherwise at most once a
    /// second while there is traffic.
    pub fn snapshots(&self) -> watch::Receiver<Arc<Members>> {
        self.members.subscribe()
    }

    /// Sets one of our properties; `None` removes it.
    pub fn set_property(&self, name: &str, value: Option<String>) {
        self.change(Control::Input(Input::SetProperty { name: name.to_owned(), value }));
    }

    /// Asks one of these members for what it knows. The rate is bounded over all callers.
    pub fn sync_with(&self, candidates: Vec<Address>) {
        self.change(Control::Input(Input::SyncWith(candidates)));
    }

    /// Announces to all members that we leave. Returns once that is sent, or after a short timeout.
    /// The driver continues to respond to requests until it is stopped.
    pub async fn leave(&self) {
        let (done, announced) = oneshot::channel();
        self.change(Control::Leave(done));
        if tokio::time::timeout(LEAVE_LIMIT, announced).await.is_err() {
            event!(Debug, "membership_left_silently");
        }
    }

    fn change(&self, control: Control) {
        if self.control.send(control).is_err() {
            event!(Debug, "membership_stopped");
        }
    }
}

/// Binds a listener and, on the same port, the UDP socket for gossip. Port 0 picks one that is free
/// for both.
///
/// # Errors
/// The port is taken, or the host has no address.
pub async fn bind(host: &str, port: u16) -> std::io::Result<(Listener, UdpSocket)> {
    let mut attempts = if port == 0 { EPHEMERAL_ATTEMPTS } else { 1 };
    loop {
        let listener = Listener::bind(host, port).await?;
        attempts -= 1;
        match UdpSocket::bind(listener.local_addr()?).await {
            Ok(udp) => return Ok((listener, udp)),
            Err(error) if attempts == 0 => return Err(error),
            // The free TCP port is taken for UDP: try another.
            Err(_) => {}
        }
    }
}

/// Builds the SWIM configuration from the configured timers and the member limit.
pub fn swim_config(config: &config::Membership, members_max: usize) -> SwimConfig {
    // A timer of zero would be due again at once.
    let millis = |duration| Millis(whole_millis(duration).max(1));
    SwimConfig {
        gossip_interval: millis(config.gossip_interval),
        gossip_fanout: config.gossip_fanout,
        probe_interval: millis(config.probe_interval),
        probe_timeout: millis(config.probe_timeout),
        suspect_probes: config.suspect_probes,
        failure_timeout: millis(config.failure_timeout),
        sync_interval: millis(config.sync_interval),
        broadcast_updates: config.broadcast_updates,
        broadcast_disputes: config.broadcast_disputes,
        notify_suspect: config.notify_suspect,
        limits: Limits { members_max, ..Limits::default() },
        ..SwimConfig::default()
    }
}
