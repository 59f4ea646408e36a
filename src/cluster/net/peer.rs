//! One pooled connection of a messenger and the requests on it.
//!
//! ```text
//!  waiting ──message──▶ dialling ──ok──▶ connected ──ended──▶ waiting ──idle──▶ gone
//!                          └──failed: all queued requests fail──▲
//! ```
//!
//! Invariant: every request gets exactly one outcome, unless its caller abandoned it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::AsyncWrite;
use tokio::sync::{mpsc, oneshot};

use super::connection::{Connection, ConnectionError, FramedWriter};
use super::endpoint::Endpoint;
use super::keep_alive::{Due, HEARTBEAT_SUBJECT, HEARTBEAT_TIMEOUT, KeepAlive};
use super::listen::sleep_until;
use super::reply::{RequestError, counted_as, outcome};
use super::stream::Stream;
use beegate_metrics::messaging::{Outcome, PendingRequest};
use beegate_model::event;
use beegate_runtime::clock::instant;
use beegate_runtime::random::select;
use beegate_wire::address::Address;
use beegate_wire::frame::{Frame, FrameError};
use beegate_wire::heartbeat::Role;

/// Maximum number of messages per write.
const MESSAGES_PER_BURST: usize = 256;
/// A peer that accepts no bytes for this long is disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Limits of a messenger.
#[derive(Clone, Copy, Debug)]
pub struct MessengerOptions {
    /// Maximum number of pooled connections.
    pub peers: usize,
    /// Maximum number of queued messages per connection.
    pub queued_per_peer: usize,
    /// Maximum number of pending requests per connection.
    pub in_flight_per_peer: usize,
    /// A pooled connection is closed after this long without use.
    pub idle_timeout: Duration,
}

impl Default for MessengerOptions {
    fn default() -> Self {
        Self {
            peers: 4096,
            queued_per_peer: 1024,
            in_flight_per_peer: 8192,
            idle_timeout: Duration::from_secs(60),
        }
    }
}

/// A message to a peer; one without `reply` is one-way.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub subject: Box<str>,
    pub payload: Bytes,
    pub reply: Option<oneshot::Sender<Result<Bytes, RequestError>>>,
}

impl Outgoing {
    fn fail(self, error: RequestError) {
        if let Some(reply) = self.reply {
            // The caller may have given up.
            let _gone = reply.send(Err(error));
        }
    }
}

struct Pending {
    subject: Box<str>,
    reply: oneshot::Sender<Result<Bytes, RequestError>>,
    tracker: PendingRequest,
}

impl Pending {
    /// Delivers the result. If the caller is no longer waiting, the request counts as timed out.
    fn settle(self, result: Result<Bytes, RequestError>, outcome: Outcome) {
        let late = self.reply.send(result).is_err();
        self.tracker.ended(if late { Outcome::Timeout } else { outcome }, instant());
    }
}

/// Drives the connection to one address.
pub(super) struct Peer {
    endpoint: Endpoint,
    options: MessengerOptions,
    address: Address,
    messages: mpsc::Receiver<Outgoing>,
    pending: BTreeMap<i64, Pending>,
}

/// Whether to look for more messages after a connection ended.
#[derive(PartialEq)]
enum Ended {
    Broken,
    Idle,
}

impl Peer {
    pub(super) fn new(
        endpoint: Endpoint,
        options: MessengerOptions,
        address: Address,
        messages: mpsc::Receiver<Outgoing>,
    ) -> Self {
        Self { endpoint, options, address, messages, pending: BTreeMap::new() }
    }

    pub(super) async fn run(mut self) {
        while let Some(first) = self.next_message().await {
            match self.endpoint.dial(&self.address).await {
                Ok(connection) => {
                    if self.connected(connection, first).await == Ended::Idle {
                        // From now on senders open a new connection. Queued messages are still
                        // sent.
                        self.messages.close();
                    }
                }
                Err(error) => {
                    let error = RequestError::from(Arc::new(error));
                    first.fail(error.clone());
                    while let Ok(message) = self.messages.try_recv() {
                        message.fail(error.clone());
                    }
                }
            }
        }
    }

    async fn next_message(&mut self) -> Option<Outgoing> {
        let idle = self.options.idle_timeout;
        if let Ok(message) = tokio::time::timeout(idle, self.messages.recv()).await {
            return message;
        }
        self.messages.close();
        self.messages.recv().await
    }

    async fn connected(&mut self, connection: Connection<Stream>, first: Outgoing) -> Ended {
        let mut burst = vec![first];
        let error = match self.pump(connection, &mut burst).await {
            Ok(()) => return Ended::Idle,
            Err(error) => error,
        };
        event!(Debug, "peer_connection_ended", address = self.address, reason = quoted(error));
        let closed =
            RequestError::Closed { address: self.address.clone(), reason: error.to_string() };
        for message in burst {
            message.fail(closed.clone());
        }
        for pending in std::mem::take(&mut self.pending).into_values() {
            pending.settle(Err(closed.clone()), Outcome::Closed);
        }
        Ended::Broken
    }

    /// Runs the connection until it fails (`Err`) or reaches the idle timeout (`Ok`).
    async fn pump(
        &mut self,
        connection: Connection<Stream>,
        burst: &mut Vec<Outgoing>,
    ) -> Result<(), ConnectionError> {
        let Connection { mut reader, mut writer } = connection;
        let mut frames = Vec::new();
        let mut keep_alive = KeepAlive::new(Role::Initiator, instant());
        let mut used = instant();
        let mut open = true;
        loop {
            self.encode(&mut writer, burst)?;
            if !open && self.pending.is_empty() && writer.buffered() == 0 {
                return Ok(());
            }
            let now = instant();
            let due = match keep_alive.due(now) {
                Due::Close => return Err(ConnectionError::Silent(HEARTBEAT_TIMEOUT)),
                Due::Send => {
                    self.drop_abandoned();
                    if self.pending.is_empty() && now - used >= self.options.idle_timeout {
                        return Ok(());
                    }
                    let id = self.endpoint.next_message_id();
                    writer.request(id, HEARTBEAT_SUBJECT, &[])?;
                    keep_alive.sent(id, now);
                    None
                }
                Due::At(due) => due,
            };
            let unsent = writer.buffered() > 0;
            select! {
                result = reader.read(&mut frames) => {
                    keep_alive.read(instant());
                    for frame in frames.drain(..) {
                        if !keep_alive.intercept(&frame) {
                            self.settle(frame);
                        }
                    }
                    result?;
                }
                result = writer.flush_within(WRITE_TIMEOUT), if unsent => {
                    result?;
                    keep_alive.wrote(instant());
                }
                count = self.messages.recv_many(burst, MESSAGES_PER_BURST),
                    if open && !unsent =>
                {
                    used = instant();
                    open = count > 0;
                }
                () = sleep_until(due), if !unsent => {}
            }
        }
    }

    fn encode<W: AsyncWrite + Unpin>(
        &mut self,
        writer: &mut FramedWriter<W>,
        burst: &mut Vec<Outgoing>,
    ) -> Result<(), FrameError> {
        for message in burst.drain(..) {
            let id = self.endpoint.next_message_id();
            if self.is_full() && message.reply.is_some() {
                message.fail(RequestError::Overloaded { address: self.address.clone() });
                continue;
            }
            match writer.request(id, &message.subject, &message.payload) {
                Err(error) => message.fail(error.into()),
                Ok(()) => {
                    let traffic = self.endpoint.traffic();
                    let row = traffic.row(&self.address.to_string(), &message.subject);
                    let bytes = message.payload.len();
                    if let Outgoing { subject, reply: Some(reply), .. } = message {
                        let tracker = row.request_sent(bytes, instant());
                        self.pending.insert(id, Pending { subject, reply, tracker });
                    } else {
                        row.message_sent(bytes);
                    }
                }
            }
        }
        Ok(())
    }

    fn is_full(&mut self) -> bool {
        let limit = self.options.in_flight_per_peer;
        if self.pending.len() >= limit {
            self.drop_abandoned();
        }
        self.pending.len() >= limit
    }

    /// Drops the requests whose callers timed out.
    fn drop_abandoned(&mut self) {
        let late = self.pending.iter().filter(|(_, pending)| pending.reply.is_closed());
        for id in late.map(|(id, _)| *id).collect::<Vec<_>>() {
            if let Some(late) = self.pending.remove(&id) {
                late.tracker.ended(Outcome::Timeout, instant());
            }
        }
    }

    /// Completes the request that a reply belongs to. Unknown ids belong to one-way messages or
    /// late replies. Peers send no requests on connections that we opened.
    fn settle(&mut self, frame: Frame) {
        let Frame::Reply { id, status, payload } = frame else { return };
        if let Some(pending) = self.pending.remove(&id) {
            let result = outcome(&self.address, &pending.subject, status, payload);
            pending.settle(result, counted_as(status));
        }
    }
}
