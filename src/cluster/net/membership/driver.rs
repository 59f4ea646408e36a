//! The event loop that drives the SWIM core.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, MissedTickBehavior};

use super::members::{Contact, Members};
use crate::endpoint::Endpoint;
use crate::handlers::Responder;
use crate::messaging::Messenger;
use crate::reply::RequestError;
use crate::silence::CHECK_INTERVAL;
use crate::sockets::UdpSocket;
use beegate_gossip::SwimIdentity;
use beegate_gossip::{Event, Input, Output, ReplyToken, RequestToken, Swim, SwimConfig};
use beegate_model::{MemberState, Millis, event};
use beegate_runtime::clock::Clock;
use beegate_runtime::random::select;
use beegate_runtime::task;
use beegate_wire::address::Address;
use beegate_wire::swim::{
    Datagram, GOSSIP_SUBJECT, Member, Request, Response, decode_gossip, encode_gossip,
};

/// A subject that only embedded brokers respond to.
pub(super) const IS_EMBEDDED: &str = "beegate-is-embedded";
/// Largest datagram read, like a JVM member's buffer (cluster-protocol §3.2).
const DATAGRAM_BYTES: usize = 64 << 10;
/// Pause after the UDP socket failed.
const UDP_PAUSE: Duration = Duration::from_millis(50);
/// If nothing changed, an input refreshes the snapshot only once it is this old.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);
/// The refresh interval after direct contact with all members, when only times and counters change.
const SNAPSHOT_INTERVAL_SETTLED: Duration = Duration::from_secs(5);
/// Capacity of the queue of responses to our requests. Their tasks wait when it is full.
const RESPONSES_MAX: usize = 256;
/// A gateway that no member has called for this long invites a probe, and then at this interval.
const SILENCE_MAX: Millis = Millis(12_000);
const INVITE_INTERVAL: Duration = Duration::from_secs(3);

/// A message from a handle to the driver.
#[derive(Debug)]
pub(super) enum Control {
    Input(Input),
    /// Acknowledged once all members have been notified.
    Leave(oneshot::Sender<()>),
}

/// A message from a peer over TCP.
#[derive(Debug)]
pub(super) enum Inbound {
    Request(Request, Responder),
    Gossip { from: Address, updates: Vec<Member> },
}

/// The token, recipient and result of an outgoing request.
type PeerResponse = (RequestToken, Address, Result<Response, RequestError>);

pub(super) struct Driver {
    swim: Swim,
    is_embedded_broker: bool,
    clock: Clock,
    /// Incoming requests that wait for the core's reply.
    waiting: HashMap<u64, Responder>,
    next_reply: u64,
    /// When to ask a broker to probe this gateway, unless a member calls before.
    invite_at: Millis,
    unanswered_invitations: u32,
    /// Selects the next broker to ask, because one may be frozen.
    invitations: usize,
    contacts: Vec<Contact>,
    /// The last probe response and its encoding, cached until the local member changes.
    probed: Option<(Response, Bytes)>,
}

/// The sockets and channels that the driver performs outputs with.
struct Outbound {
    messenger: Messenger,
    udp: Arc<UdpSocket>,
    /// Whether a contact point must be an embedded broker.
    checks_contacts: bool,
    responses: mpsc::Sender<PeerResponse>,
}

impl Driver {
    pub(super) fn new(
        identity: SwimIdentity,
        config: SwimConfig,
        contact_points: Vec<Address>,
        seed: u64,
        is_embedded_broker: bool,
    ) -> Self {
        let clock = Clock::system();
        let contacts = contact_points.iter().cloned().map(Contact::new).collect();
        let swim = Swim::new(config, identity, contact_points, seed, clock.now());
        Self {
            swim,
            is_embedded_broker,
            clock,
            waiting: HashMap::new(),
            next_reply: 1,
            invite_at: clock.now() + SILENCE_MAX,
            unanswered_invitations: 0,
            invitations: 0,
            contacts,
            probed: None,
        }
    }

    pub(super) async fn run(
        mut self,
        mut control: mpsc::UnboundedReceiver<Control>,
        mut inbound: mpsc::Receiver<Inbound>,
        members: watch::Sender<Arc<Members>>,
        messenger: Messenger,
        udp: UdpSocket,
        events: mpsc::Sender<Event>,
    ) {
        let (responses, mut response_queue) = mpsc::channel(RESPONSES_MAX);
        let outbound = Outbound {
            // Its connections may be replaced, which would reorder the messages about job streams.
            messenger: messenger.with_own_pool(),
            udp: Arc::new(udp),
            checks_contacts: self.is_embedded_broker,
            responses,
        };
        let preamble = outbound.messenger.endpoint().preamble();
        let mut datagram = vec![0; DATAGRAM_BYTES];
        let mut stale_at = Instant::now() + SNAPSHOT_INTERVAL;
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        members.send_replace(Arc::new(self.snapshot()));
        loop {
            let due = self.clock.until(self.swim.poll_timeout());
            let input = select! {
                change = control.recv() => match change {
                    None => return,
                    Some(Control::Input(input)) => input,
                    Some(Control::Leave(done)) => {
                        self.leave(&outbound).await;
                        // The caller may have stopped waiting.
                        let _abandoned = done.send(());
                        continue;
                    }
                },
                Some((token, from, response)) = response_queue.recv() => {
                    self.record_contact_result(&from, response.as_ref().err());
                    match response {
                        Ok(response) => Input::Response { token, response },
                        Err(_) => Input::RequestFailed { token },
                    }
                }
                Some(message) = inbound.recv() => match message {
                    Inbound::Request(request, responder) if self.is_foreign(&request) => {
                        responder.error("this is an embedded broker of beegate".to_owned());
                        continue;
                    }
                    Inbound::Request(request, responder) => self.wait(request, responder),
                    Inbound::Gossip { from, updates } => Input::Gossip { from, updates },
                },
                received = outbound.udp.recv_from(&mut datagram) => match received {
                    Ok((len, _)) => match read(datagram.get(..len).unwrap_or_default(), preamble) {
                        Some(gossip) => gossip,
                        None => continue,
                    },
                    // Windows reports here that an earlier datagram met a closed port.
                    Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => continue,
                    Err(error) => {
                        event!(Debug, "udp_receive_failed", error = quoted(error));
                        tokio::time::sleep(UDP_PAUSE).await;
                        continue;
                    }
                },
                () = messenger.endpoint().needs_call(&mut checks) => {
                    self.invite_probe(&outbound);
                    continue;
                }
                () = tokio::time::sleep(due) => Input::Tick,
            };
            self.swim.handle(self.clock.now(), input);
            self.test_address(&outbound);
            let new_events = self.emit(&outbound);
            let has_synced = members.borrow().counters.syncs < self.swim.counters().syncs;
            if !new_events.is_empty() || has_synced || Instant::now() >= stale_at {
                members.send_replace(Arc::new(self.snapshot()));
                let settled = self.swim.has_contacted_all();
                stale_at = Instant::now()
                    + if settled { SNAPSHOT_INTERVAL_SETTLED } else { SNAPSHOT_INTERVAL };
            }
            for event in new_events {
                if events.send(event).await.is_err() {
                    return;
                }
            }
        }
    }

    /// Tests the advertised address. Silence alone proves nothing, because a member that hears from
    /// us need not probe us.
    fn test_address(&mut self, outbound: &Outbound) {
        let is_due = !self.is_embedded_broker && self.clock.now() >= self.invite_at;
        if is_due && self.invite_probe(outbound) {
            self.invite_at = self.clock.now() + INVITE_INTERVAL.into();
            self.unanswered_invitations = self.unanswered_invitations.saturating_add(1);
        }
    }

    /// Asks the next broker to probe this gateway. Returns false if none is alive.
    fn invite_probe(&mut self, outbound: &Outbound) -> bool {
        let alive =
            self.swim.members().filter(|known| known.member.state == Some(MemberState::Alive));
        let brokers: Vec<_> = alive.filter(|known| known.member.id.is_of_broker()).collect();
        if brokers.is_empty() {
            return false;
        }
        let broker = brokers[self.invitations % brokers.len()];
        self.invitations += 1;
        let to = broker.member.address.clone();
        let messenger = outbound.messenger.clone();
        let request = self.swim.invitation();
        task::spawn(async move {
            let subject = request.kind().subject();
            let payload = request.encode().into();
            if let Err(error) =
                messenger.request_fresh(&to, subject, payload, INVITE_INTERVAL).await
            {
                event!(Debug, "membership_request_failed", to, error = quoted(error));
            }
        });
        true
    }

    /// Announces that we leave. Unlike other gossip this is awaited, because the process exits
    /// next.
    async fn leave(&mut self, outbound: &Outbound) {
        self.swim.handle(self.clock.now(), Input::Leave);
        while let Some(output) = self.swim.poll_output() {
            if let Output::Datagram { to, updates } = output {
                outbound.send_datagram(to, &updates).await;
            }
        }
    }

    /// Whether a real broker calls an embedded one. All embedded ones announce the same version.
    fn is_foreign(&self, request: &Request) -> bool {
        let (Request::Probe { prober: sender, .. } | Request::Sync(sender)) = request else {
            return false;
        };
        self.is_embedded_broker
            && sender.id.is_of_broker()
            && sender.version != self.swim.own().version
    }

    /// Records the result of a request to a contact point.
    fn record_contact_result(&mut self, from: &Address, failure: Option<&RequestError>) {
        for contact in self.contacts.iter_mut().filter(|contact| contact.address == *from) {
            let earlier = std::mem::replace(&mut contact.failure, failure.map(ToString::to_string));
            if failure.is_some_and(denies_being_embedded) && earlier != contact.failure {
                let cause = "broker.contact_points may name only embedded brokers";
                event!(Warn, "contact_point_ignored", address = from, cause = quoted(cause));
            }
            contact.unanswered =
                matches!(failure, Some(RequestError::Closed { .. } | RequestError::Timeout { .. }));
        }
    }

    fn wait(&mut self, request: Request, responder: Responder) -> Input {
        let token = self.next_reply;
        self.next_reply += 1;
        (self.invite_at, self.unanswered_invitations) = (self.clock.now() + SILENCE_MAX, 0);
        self.waiting.insert(token, responder);
        Input::Request { token: ReplyToken(token), request }
    }

    /// Performs the core's outputs and returns its events.
    fn emit(&mut self, outbound: &Outbound) -> Vec<Event> {
        let mut events = Vec::new();
        while let Some(output) = self.swim.poll_output() {
            match output {
                Output::Send { to, token, request, timeout } => {
                    outbound.send_request(to, token, request, timeout);
                }
                Output::Reply { token, response } => {
                    if let Some(responder) = self.waiting.remove(&token.0) {
                        responder.reply(self.encode(response));
                    }
                }
                Output::Refuse { token } => {
                    if let Some(responder) = self.waiting.remove(&token.0) {
                        responder.error("this gateway is in another cluster".to_owned());
                    }
                }
                Output::Datagram { to, updates } => outbound.gossip(to, &updates),
                Output::Event(event) => events.push(event),
            }
        }
        events
    }

    fn encode(&mut self, response: Response) -> Bytes {
        if let Some((_, bytes)) = self.probed.as_ref().filter(|(last, _)| *last == response) {
            return bytes.clone();
        }
        let bytes = Bytes::from(response.encode());
        if matches!(response, Response::Member(_)) {
            self.probed = Some((response, bytes.clone()));
        }
        bytes
    }

    fn snapshot(&self) -> Members {
        Members {
            own: Some(self.swim.own().clone()),
            others: self.swim.members().cloned().collect(),
            counters: self.swim.counters(),
            contacts: self.contacts.clone(),
            rivals: self.swim.rivals(self.clock.now()).cloned().collect(),
            unanswered_invitations: self.unanswered_invitations,
        }
    }
}

impl Outbound {
    fn send_request(&self, to: Address, token: RequestToken, request: Request, timeout: Millis) {
        let messenger = self.messenger.clone();
        let responses = self.responses.clone();
        let needs_check = self.checks_contacts
            && matches!(&request, Request::Probe { target, .. } if target.state.is_none());
        task::spawn(async move {
            let kind = request.kind();
            let timeout = Duration::from_millis(u64::try_from(timeout.0).unwrap_or(0));
            let payload = Bytes::from(request.encode());
            let exchange = async {
                if needs_check {
                    messenger.request_fresh(&to, IS_EMBEDDED, Bytes::new(), timeout).await?;
                }
                match request {
                    // While commands are held, there are several a second.
                    Request::Sync(_) => {
                        messenger.request_or_reconnect(&to, kind.subject(), payload, timeout).await
                    }
                    _ => messenger.request_fresh(&to, kind.subject(), payload, timeout).await,
                }
            };
            let response = exchange.await.and_then(|payload| {
                kind.decode_response(&payload)
                    .map_err(|error| RequestError::Remote(format!("unreadable response: {error}")))
            });
            let response = response.inspect_err(|error| {
                event!(Debug, "membership_request_failed", to, error = quoted(error));
            });
            // Fails only when the driver is gone.
            let _stopped = responses.send((token, to, response)).await;
        });
    }

    fn gossip(&self, to: Address, updates: &[Member]) {
        task::spawn(self.send_datagram(to, updates));
    }

    /// Sends a datagram. Resolving the recipient's name may take a while.
    fn send_datagram(
        &self,
        to: Address,
        updates: &[Member],
    ) -> impl Future<Output = ()> + Send + 'static {
        let endpoint = self.messenger.endpoint().clone();
        let datagram = Datagram {
            source: endpoint.advertised().clone(),
            subject: GOSSIP_SUBJECT.to_owned(),
            payload: encode_gossip(updates),
        };
        let bytes = datagram.encode(endpoint.preamble());
        let udp = Arc::clone(&self.udp);
        async move {
            if let Err(error) = send(&endpoint, &udp, &to, &bytes).await {
                event!(Debug, "gossip_not_sent", to, error = quoted(error));
            }
        }
    }
}

/// Whether a contact point has refused the subject of embedded brokers. Other refusals prove
/// nothing, because an embedded broker that is stopping refuses every request.
pub(super) fn denies_being_embedded(error: &RequestError) -> bool {
    matches!(error, RequestError::NoHandler { subject, .. } if subject == IS_EMBEDDED)
}

/// Sends to the first address of the recipient that this socket can reach.
pub(super) async fn send(
    endpoint: &Endpoint,
    udp: &UdpSocket,
    to: &Address,
    bytes: &[u8],
) -> io::Result<()> {
    let only_ipv4 = udp.local_addr()?.is_ipv4();
    let mut last = io::Error::new(io::ErrorKind::AddrNotAvailable, "no address of our family");
    for candidate in endpoint.resolver().resolve(to).await? {
        let candidate = match candidate {
            SocketAddr::V6(_) if only_ipv4 => continue,
            // A dual-stack socket needs the IPv4-mapped form.
            SocketAddr::V4(v4) if !only_ipv4 => (v4.ip().to_ipv6_mapped(), v4.port()).into(),
            same => same,
        };
        match udp.send_to(bytes, candidate).await {
            Ok(_) => return Ok(()),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn read(bytes: &[u8], preamble: i32) -> Option<Input> {
    let datagram = Datagram::decode(bytes, preamble)
        .inspect_err(|error| event!(Debug, "datagram_ignored", reason = quoted(error)))
        .ok()?;
    if datagram.subject != GOSSIP_SUBJECT {
        event!(
            Debug,
            "datagram_ignored",
            reason = quoted(format!("unknown subject {}", datagram.subject))
        );
        return None;
    }
    let updates = decode_gossip(&datagram.payload)
        .inspect_err(|error| event!(Debug, "datagram_ignored", reason = quoted(error)))
        .ok()?;
    Some(Input::Gossip { from: datagram.source, updates })
}
