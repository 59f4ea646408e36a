//! The client side of the internal API: requests and one-way messages to any address.
//!
//! One pooled connection per address multiplexes all subjects and requests. It is opened on first
//! use, reopened after a failure, and closed when idle. SWIM's probes use a new connection
//! each instead, like those of its JVM peers (cluster-protocol §1.6).
//!
//! Commands to partition leaders use separate connections, which their owners dial.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::connection::{Connection, ConnectionError};
use super::dial::DialError;
use super::endpoint::Endpoint;
use super::peer::{MessengerOptions, Outgoing, Peer};
use super::reply::{RequestError, counted_as, outcome};
use beegate_metrics::messaging::{Outcome, PendingRequest};
use beegate_runtime::clock::instant;
use beegate_runtime::task;
use beegate_wire::address::Address;
use beegate_wire::frame::Frame;

/// Sends messages to peers. Cheap to clone; clones share the pool. Its methods must be called
/// within a tokio runtime, which then also runs the connections.
#[derive(Clone, Debug)]
pub struct Messenger {
    inner: Arc<Pool>,
}

#[derive(Debug)]
struct Pool {
    endpoint: Endpoint,
    options: MessengerOptions,
    /// Ordered, so that connections close in a deterministic order in simulations.
    peers: Mutex<BTreeMap<Address, Queue>>,
}

type Queue = mpsc::Sender<Outgoing>;

impl Messenger {
    /// A messenger without any connection yet.
    pub fn new(endpoint: Endpoint, options: MessengerOptions) -> Self {
        Self { inner: Arc::new(Pool { endpoint, options, peers: Mutex::default() }) }
    }

    /// A messenger with the same settings and connections of its own.
    pub(crate) fn with_own_pool(&self) -> Self {
        Self::new(self.inner.endpoint.clone(), self.inner.options)
    }

    /// The local endpoint.
    pub fn endpoint(&self) -> &Endpoint {
        &self.inner.endpoint
    }

    /// Sends a request over the pooled connection. `timeout` includes connecting. Dropping the
    /// future abandons the request, but the peer may still handle it.
    pub async fn request(
        &self,
        address: &Address,
        subject: &str,
        payload: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let (reply, response) = oneshot::channel();
        self.enqueue(address, Outgoing { subject: subject.into(), payload, reply: Some(reply) })?;
        response_within(response, address, subject, timeout).await
    }

    /// Like [`Messenger::request`], but after a timeout the next request gets a new connection,
    /// because this one may be dead without either side knowing. Later messages can then overtake
    /// earlier ones.
    pub(crate) async fn request_or_reconnect(
        &self,
        address: &Address,
        subject: &str,
        payload: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let (reply, response) = oneshot::channel();
        let message = Outgoing { subject: subject.into(), payload, reply: Some(reply) };
        let used = self.enqueue(address, message)?;
        let result = response_within(response, address, subject, timeout).await;
        if let Err(RequestError::Timeout { .. }) = result {
            // Another request may have replaced the connection already.
            self.inner.peers.lock().retain(|_, queue| !queue.same_channel(&used));
        }
        result
    }

    /// Sends a one-way message. It is silently lost if no connection can be opened.
    ///
    /// # Errors
    /// [`RequestError::Overloaded`].
    pub fn send(&self, address: &Address, subject: &str, body: Bytes) -> Result<(), RequestError> {
        let message = Outgoing { subject: subject.into(), payload: body, reply: None };
        self.enqueue(address, message).map(drop)
    }

    /// Sends a request over a new connection and then closes it. `timeout` covers all steps.
    pub async fn request_fresh(
        &self,
        address: &Address,
        subject: &str,
        payload: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let mut sent = None;
        let exchange = self.fresh(address, subject, payload, &mut sent);
        if let Ok(result) = tokio::time::timeout(timeout, exchange).await {
            return result;
        }
        let unsent = || Arc::new(DialError::Timeout { address: address.clone(), after: timeout });
        sent.ok_or_else(unsent)?.ended(Outcome::Timeout, instant());
        Err(timed_out(address, subject, timeout))
    }

    async fn fresh(
        &self,
        address: &Address,
        subject: &str,
        payload: Bytes,
        sent: &mut Option<PendingRequest>,
    ) -> Result<Bytes, RequestError> {
        let endpoint = &self.inner.endpoint;
        let Connection { mut reader, mut writer } =
            endpoint.dial(address).await.map_err(Arc::new)?;
        let closed = |error: ConnectionError| RequestError::Closed {
            address: address.clone(),
            reason: error.to_string(),
        };
        let request_id = endpoint.next_message_id();
        writer.request(request_id, subject, &payload)?;
        let row = endpoint.traffic().row(&address.to_string(), subject);
        *sent = Some(row.request_sent(payload.len(), instant()));
        let mut ended = |outcome| {
            if let Some(sent) = sent.take() {
                sent.ended(outcome, instant());
            }
        };
        writer.flush().await.inspect_err(|_| ended(Outcome::Closed)).map_err(closed)?;
        let mut frames = Vec::new();
        loop {
            reader
                .read(&mut frames)
                .await
                .inspect_err(|_| ended(Outcome::Closed))
                .map_err(closed)?;
            for frame in frames.drain(..) {
                match frame {
                    Frame::Reply { id, status, payload } if id == request_id => {
                        ended(counted_as(status));
                        return outcome(address, subject, status, payload);
                    }
                    // The peer's heartbeats.
                    Frame::Reply { .. } | Frame::Request { .. } => {}
                }
            }
        }
    }

    /// Returns the queue of the connection that takes the message.
    fn enqueue(&self, address: &Address, message: Outgoing) -> Result<Queue, RequestError> {
        let mut peers = self.inner.peers.lock();
        let overloaded = || RequestError::Overloaded { address: address.clone() };
        let message = match peers.get(address) {
            None => message,
            Some(queue) => match queue.try_send(message) {
                Ok(()) => return Ok(queue.clone()),
                Err(mpsc::error::TrySendError::Full(_)) => return Err(overloaded()),
                // The connection is closing: open a new one.
                Err(mpsc::error::TrySendError::Closed(message)) => message,
            },
        };
        peers.retain(|_, queue| !queue.is_closed());
        if peers.len() >= self.inner.options.peers {
            return Err(overloaded());
        }
        let (queue, messages) = mpsc::channel(self.inner.options.queued_per_peer.max(1));
        queue.try_send(message).map_err(|_| overloaded())?;
        peers.insert(address.clone(), queue.clone());
        let Pool { endpoint, options, .. } = &*self.inner;
        let peer = Peer::new(endpoint.clone(), *options, address.clone(), messages);
        task::spawn(peer.run());
        Ok(queue)
    }
}

async fn response_within(
    response: oneshot::Receiver<Result<Bytes, RequestError>>,
    address: &Address,
    subject: &str,
    timeout: Duration,
) -> Result<Bytes, RequestError> {
    match tokio::time::timeout(timeout, response).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err(RequestError::Closed {
            address: address.clone(),
            reason: "the runtime that drove it ended".to_owned(),
        }),
        Err(_) => Err(timed_out(address, subject, timeout)),
    }
}

fn timed_out(address: &Address, subject: &str, after: Duration) -> RequestError {
    RequestError::Timeout { subject: subject.to_owned(), address: address.clone(), after }
}
