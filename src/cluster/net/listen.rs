//! The server side: accepts connections and dispatches their requests to the handlers.
//!
//! Invariants: there are at most `connections` connections; a connection is not read while its
//! pending requests exceed `in_flight_bytes`; malformed input closes only the connection it arrived
//! on.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::connection::{Connection, ConnectionError, FramedReader, FramedWriter};
use super::endpoint::Endpoint;
use super::handlers::{Handlers, Message, Outgoing, Responder};
use super::keep_alive::{Due, HEARTBEAT_SUBJECT, HEARTBEAT_TIMEOUT, KeepAlive};
use super::resolve::Resolver;
use super::sockets::{self, TcpListener, TcpStream};
use super::stream::Stream;
use super::transport::Transport;
use beegate_model::event;
use beegate_runtime::clock::instant;
use beegate_runtime::random::select;
use beegate_tls::{Peer, Refused, explain, refused};
use beegate_wire::address::Address;
use beegate_wire::frame::{Frame, FrameError, Handshake, HandshakeError, Status};
use beegate_wire::heartbeat::Role;

/// Pause after a failed accept, for example while the process has no free file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Weight unit of the in-flight budget; every request weighs at least one.
const BUDGET_UNIT: usize = 1 << 10;
/// Maximum number of replies per write.
const REPLIES_PER_BURST: usize = 256;

/// Limits of a server.
#[derive(Clone, Copy, Debug)]
pub struct ServeOptions {
    /// Maximum number of connections. Further ones are closed immediately.
    pub connections: usize,
    /// Budget for a connection's pending requests. Each counts with its payload size, and at least
    /// 1 KiB.
    pub in_flight_bytes: usize,
    /// Timeout for a peer's handshake.
    pub handshake_timeout: Duration,
    /// A peer that reads none of its replies for this long is disconnected.
    pub write_timeout: Duration,
    /// How long open connections outlive a stop. Pending requests still get their replies, and new
    /// ones get "no handler", so a peer knows of each request whether it was executed.
    pub drain: Duration,
}

impl Default for ServeOptions {
    fn default() -> Self {
        Self {
            connections: 1024,
            in_flight_bytes: 64 << 20,
            handshake_timeout: Duration::from_secs(5),
            write_timeout: Duration::from_secs(30),
            drain: Duration::ZERO,
        }
    }
}

/// A bound TCP socket that does not accept yet.
#[derive(Debug)]
pub struct Listener {
    tcp: TcpListener,
    helpers: Vec<Handle>,
}

impl Listener {
    /// Binds `host:port`; port 0 picks a free one. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// The host has no address, or the port is taken.
    pub async fn bind(host: &str, port: u16) -> io::Result<Self> {
        let candidates = Resolver::new(Arc::default()).resolve(&Address::new(host, port)).await?;
        Ok(Self { tcp: sockets::listen(&candidates).await?, helpers: Vec::new() })
    }

    /// Distributes connections round-robin over these runtimes and the listener's own.
    pub fn with_runtimes(self, helpers: Vec<Handle>) -> Self {
        Self { helpers, ..self }
    }

    /// The bound address.
    ///
    /// # Errors
    /// The system call fails.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }

    /// Serves until `stop`; then drains and closes all connections, and returns.
    pub async fn serve(
        self,
        endpoint: Endpoint,
        handlers: Arc<Handlers>,
        options: ServeOptions,
        stop: CancellationToken,
    ) {
        let mut connections = JoinSet::new();
        let draining = Arc::new(AtomicBool::new(false));
        let mut turns = self.helpers.iter().map(Some).chain([None]).cycle();
        loop {
            let accepted = select! {
                () = stop.cancelled() => break,
                Some(_) = connections.join_next() => continue,
                accepted = self.tcp.accept() => accepted,
            };
            let helper = turns.next().flatten();
            let accepted = accepted.and_then(|(stream, peer)| match helper {
                Some(runtime) => Ok((sockets::hand_over(stream, runtime)?, peer)),
                None => Ok((stream, peer)),
            });
            match accepted {
                Ok((_, peer)) if connections.len() >= options.connections => {
                    event!(
                        Warn,
                        "connection_refused",
                        peer,
                        reason = quoted(format!("limit of {} connections", options.connections))
                    );
                }
                Ok((stream, peer)) => {
                    // Show IPv4-mapped addresses as IPv4.
                    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
                    sockets::tune_accepted(&stream);
                    let endpoint = endpoint.clone();
                    let handlers = Arc::clone(&handlers);
                    let draining = Arc::clone(&draining);
                    let serving = serve_peer(stream, peer, endpoint, handlers, options, draining);
                    connections.spawn_on(serving, helper.unwrap_or(&Handle::current()));
                }
                Err(error) => {
                    event!(Warn, "accept_failed", error = quoted(error));
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
        if !options.drain.is_zero() {
            drop(self.tcp);
            draining.store(true, Ordering::Relaxed);
            let closed = async { while connections.join_next().await.is_some() {} };
            let _still_open = tokio::time::timeout(options.drain, closed).await;
        }
        connections.shutdown().await;
    }
}

async fn serve_peer(
    stream: TcpStream,
    peer: SocketAddr,
    endpoint: Endpoint,
    handlers: Arc<Handlers>,
    options: ServeOptions,
    draining: Arc<AtomicBool>,
) {
    let securing = Stream::accept(stream, endpoint.tls(), peer.ip());
    let ended = match tokio::time::timeout(options.handshake_timeout, securing).await {
        Ok(Ok(stream)) => serve_stream(stream, &endpoint, &handlers, options, &draining).await,
        Ok(Err(error)) => Err(ServeError::Tls(error)),
        Err(_elapsed) => Err(ServeError::NoHandshake),
    };
    match ended {
        Ok(()) => event!(Debug, "connection_closed", peer),
        Err(ServeError::Connection(error @ ConnectionError::Compression(_))) => {
            endpoint.warn_incompatible(&format_args!("{peer}: {error}"));
        }
        Err(ServeError::Tls(error))
            if refused(&error) == Some(Refused::Alert)
                && let Some(cause) = explain(&error, Peer::Member) =>
        {
            endpoint.warn_incompatible(&format_args!("{peer}: {cause}"));
        }
        Err(error) => event!(Debug, "connection_ended", peer, reason = quoted(error)),
    }
}

/// The reason an accepted connection ended, other than a close by the peer.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The peer sent no complete handshake in time, or closed before.
    #[error("no handshake")]
    NoHandshake,
    /// The TLS handshake failed.
    #[error("TLS failed: {0}")]
    Tls(io::Error),
    /// The peer belongs to another cluster.
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    /// Our address cannot be encoded in the peer's protocol version.
    #[error(transparent)]
    Sender(#[from] FrameError),
    /// The established connection failed.
    #[error(transparent)]
    Connection(#[from] ConnectionError),
}

/// Serves one connection, starting with the handshake.
///
/// # Errors
/// See [`ServeError`]. A close by the peer is not an error, even within a frame.
pub async fn serve_connection<S: Transport>(
    stream: S,
    endpoint: &Endpoint,
    handlers: &Handlers,
    options: ServeOptions,
) -> Result<(), ServeError> {
    serve_stream(stream, endpoint, handlers, options, &AtomicBool::new(false)).await
}

async fn serve_stream<S: Transport>(
    stream: S,
    endpoint: &Endpoint,
    handlers: &Handlers,
    options: ServeOptions,
    draining: &AtomicBool,
) -> Result<(), ServeError> {
    let handshake = accept::<S>(stream, endpoint);
    let Connection { reader, writer } =
        match tokio::time::timeout(options.handshake_timeout, handshake).await {
            Ok(result) => result?,
            Err(_) => return Err(ServeError::NoHandshake),
        };
    let (replies, outgoing) = mpsc::unbounded_channel();
    let units = (options.in_flight_bytes / BUDGET_UNIT).clamp(1, Semaphore::MAX_PERMITS);
    let inbound = Inbound {
        number: CONNECTIONS.fetch_add(1, Ordering::Relaxed),
        endpoint,
        handlers,
        draining,
        replies,
        budget: Arc::new(Semaphore::new(units)),
        units: u32::try_from(units).unwrap_or(u32::MAX),
        keep_alive: Mutex::new(KeepAlive::new(Role::Acceptor, instant())),
        heartbeats: tokio::sync::Notify::new(),
    };
    let ended = select! {
        ended = inbound.read(reader) => ended,
        ended = inbound.write(writer, outgoing, options.write_timeout) => ended,
    };
    match ended {
        Err(ConnectionError::Closed) | Ok(()) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Runs the acceptor's side of the handshake. Unlike a JVM acceptor, it tolerates trailing bytes
/// and any segmentation (cluster-protocol §1.1).
async fn accept<S: Transport>(stream: S, endpoint: &Endpoint) -> Result<Connection<S>, ServeError> {
    let (mut read, mut write) = stream.into_halves();
    let mut received = BytesMut::with_capacity(256);
    let offer = loop {
        if let Some(offer) = Handshake::take(&mut received) {
            break offer;
        }
        match read.read_buf(&mut received).await {
            Ok(0) | Err(_) => return Err(ServeError::NoHandshake),
            Ok(_) => {}
        }
    };
    let (response, version) = offer.accept(endpoint.preamble())?;
    write.write_all(&response.encode()).await.map_err(ConnectionError::from)?;
    write.flush().await.map_err(ConnectionError::from)?;
    Ok(endpoint.framed::<S>(read, write, version, received)?)
}

/// Number of connections that this process has accepted.
static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

/// State shared by the read and write halves of an accepted connection.
struct Inbound<'a> {
    /// Identifies the connection in the log, because message ids are unique only per connection.
    number: u64,
    endpoint: &'a Endpoint,
    handlers: &'a Handlers,
    draining: &'a AtomicBool,
    replies: mpsc::UnboundedSender<Outgoing>,
    budget: Arc<Semaphore>,
    units: u32,
    keep_alive: Mutex<KeepAlive>,
    /// Notifies the write half that the peer supports heartbeats.
    heartbeats: tokio::sync::Notify,
}

impl Inbound<'_> {
    async fn read<R: AsyncRead + Unpin>(
        &self,
        mut reader: FramedReader<R>,
    ) -> Result<(), ConnectionError> {
        let mut frames = Vec::new();
        loop {
            let result = reader.read(&mut frames).await;
            self.clock(|clock| clock.read(instant()));
            if let Some(sender) = reader.sender() {
                for frame in frames.drain(..) {
                    self.dispatch(frame, sender).await;
                }
            }
            result?;
        }
    }

    async fn dispatch(&self, frame: Frame, sender: &Address) {
        let (heartbeat_reply, is_heartbeat) =
            self.clock(|clock| (clock.reply_to(&frame), clock.intercept(&frame)));
        if is_heartbeat && heartbeat_reply.is_none() {
            self.heartbeats.notify_one();
            return;
        }
        // We send no requests on accepted connections, so replies are ignored.
        let Frame::Request { id, subject, payload } = frame else { return };
        let weight = 1 + u32::try_from(payload.len() / BUDGET_UNIT).unwrap_or(u32::MAX - 1);
        let weight = weight.min(self.units);
        let Ok(permit) = Arc::clone(&self.budget).acquire_many_owned(weight).await else {
            return;
        };
        self.endpoint.heard();
        let responder = Responder::new(id, self.replies.clone(), permit);
        if let Some(reply) = heartbeat_reply {
            return responder.reply(reply.into());
        }
        event!(Debug, "request", connection = self.number, id, subject);
        let is_serving = !self.draining.load(Ordering::Relaxed);
        match self.handlers.get(subject.as_str()).filter(|_| is_serving) {
            Some(handler) => {
                handler.handle(Message { subject, payload, sender: sender.clone() }, responder);
            }
            None => {
                event!(Debug, "no_handler", subject, sender);
                responder.no_handler(&subject);
            }
        }
    }

    async fn write<W: AsyncWrite + Unpin>(
        &self,
        mut writer: FramedWriter<W>,
        mut outgoing: mpsc::UnboundedReceiver<Outgoing>,
        stall_timeout: Duration,
    ) -> Result<(), ConnectionError> {
        let mut burst = Vec::new();
        loop {
            let due = match self.clock(|clock| clock.due(instant())) {
                Due::Close => return Err(ConnectionError::Silent(HEARTBEAT_TIMEOUT)),
                Due::Send => {
                    let id = self.endpoint.next_message_id();
                    writer.request(id, HEARTBEAT_SUBJECT, &[])?;
                    self.clock(|clock| clock.sent(id, instant()));
                    None
                }
                Due::At(due) => due,
            };
            if writer.buffered() == 0 {
                select! {
                    _ = outgoing.recv_many(&mut burst, REPLIES_PER_BURST) => {}
                    () = self.heartbeats.notified() => continue,
                    () = sleep_until(due) => continue,
                }
            }
            for reply in &burst {
                event!(
                    Debug,
                    "reply",
                    connection = self.number,
                    id = reply.id,
                    status = format!("{:?}", reply.status),
                    held = reply.permit.is_none()
                );
                encode(&mut writer, reply)?;
            }
            writer.flush_within(stall_timeout).await?;
            // Release the permits only after the flush, because they account for unsent replies.
            burst.clear();
            self.clock(|clock| clock.wrote(instant()));
        }
    }

    fn clock<T>(&self, with: impl FnOnce(&mut KeepAlive) -> T) -> T {
        with(&mut self.keep_alive.lock())
    }
}

fn encode<W: AsyncWrite + Unpin>(
    writer: &mut FramedWriter<W>,
    reply: &Outgoing,
) -> Result<(), FrameError> {
    match writer.reply(reply.id, reply.status, &reply.payload) {
        Err(FrameError::TooLarge { announced, .. }) => {
            let text = format!("the reply of {announced} bytes does not fit a frame");
            writer.reply(reply.id, Status::HandlerException, text.as_bytes())
        }
        result => result,
    }
}

/// Sleeps until `due`, or forever if it is `None`.
pub(super) async fn sleep_until(due: Option<Instant>) {
    match due {
        Some(due) => tokio::time::sleep_until(due.into()).await,
        None => std::future::pending().await,
    }
}
