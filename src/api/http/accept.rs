//! From an accepted socket to a connection that actix-web serves, and its end.
//!
//! `api::server` → **this** → actix-http → `dispatch`. In this order: a place, whose the connection
//! is (PROXY protocol), TLS or a look at which HTTP it is, a session; then the connection is driven until
//! its client goes, it must go, or the gateway stops. actix-http ends idle connections of HTTP/1.1 by
//! itself; those of HTTP/2 it cannot, so `limits::farewell` does.

use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use actix_http::Protocol;
use actix_http::error::DispatchError;
use actix_service::Service;
use bytes::{Bytes, BytesMut};
use futures::future::LocalBoxFuture;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::task::AbortOnDropHandle;

use super::connection::{Connection, HalfClose};
use super::socket::{self, ClientIo, Timeouts};
use super::upgrade::WithoutOffers;
use crate::addresses::{Addresses, Counted};
use crate::handshakes::HttpTls;
use crate::lifecycle::Lifecycle;
use crate::limits::flood::{Allowance, FloodWatch};
use crate::limits::frame_guard::FrameGuard;
use crate::limits::goaway::{CloseSignal, GoAwayIo};
use crate::listeners::finish_handshake;
use crate::pages::Arrived;
use crate::proxies::{self, Early, Opening, Proxies, Refused};
use beegate_actors::gateway::{
    ConnectionControl, ConnectionLimits, Gateway, SessionHandle, SessionInfo,
};
use beegate_config::{Abuse, Config};
use beegate_error::GatewayError;
use beegate_metrics::connections::{Connections, Reason};
use beegate_model::{Frontend, Principal};
use beegate_runtime::task;
use beegate_tls as tls;

/// What a client of HTTP/2 says first (RFC 9113, 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The code of HTTP/2 for clients that overdo something (RFC 9113, 7).
const ENHANCE_YOUR_CALM: u32 = 11;
/// How long a connection without a session stays open to receive the reason.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(10);

/// What all connections of the frontend share.
#[derive(Clone)]
pub(super) struct ConnectionContext {
    gateway: Gateway,
    lifecycle: Lifecycle,
    proxies: Proxies,
    tls: Option<HttpTls>,
    limit: usize,
    places: Arc<Semaphore>,
    addresses: Arc<Addresses>,
    limits: ConnectionLimits,
    abuse: Arc<Abuse>,
    allowance: Arc<Allowance>,
    ended: Arc<Connections>,
}

/// A connection of which is known whose it is and what is spoken over it.
struct Opened {
    client: SocketAddr,
    principal: Option<Principal>,
    protocol: Protocol,
    arrived: Arrived,
    io: Box<dyn socket::Bytes>,
}

impl ConnectionContext {
    /// A door as `[rest]` has it.
    pub(super) fn new(
        config: &Config,
        gateway: Gateway,
        lifecycle: Lifecycle,
        tls: Option<HttpTls>,
    ) -> Self {
        let ended = Arc::new(Connections::new("rest"));
        gateway.metrics().add(ended.clone());
        let limit = config.limits.connections;
        Self {
            gateway,
            lifecycle,
            proxies: Proxies::new(config, config.rest.proxy_protocol),
            tls,
            limit,
            places: Arc::new(Semaphore::new(limit.min(Semaphore::MAX_PERMITS))),
            addresses: Addresses::new(config.limits.connections_per_address),
            limits: ConnectionLimits::rest(&config.rest, &config.abuse),
            abuse: Arc::new(config.abuse.clone()),
            allowance: Arc::new(Allowance::of_rest(&config.abuse)),
            ended,
        }
    }

    async fn open(&self, stream: TcpStream, peer: SocketAddr) -> Option<Opened> {
        let patience = self.abuse.header_timeout;
        let told = |refused: Refused| {
            if let Some(reason) = refused.reason() {
                self.ended.ended(reason, peer);
            }
        };
        let opening = proxies::open(&self.proxies, &stream, peer, patience).await;
        let Opening { client, early } = opening.map_err(told).ok()?;
        if let Some(tls) = &self.tls {
            return secure(tls, stream, early, client).await;
        }
        let sniffed = sniff(&stream, early, patience).await;
        let (protocol, early) = sniffed.map_err(told).ok()?;
        // Whom a proxy speaks for it says itself.
        let direct = !self.proxies.trusts(peer.ip());
        let arrived = Arrived::at(stream.local_addr().ok().filter(|_| direct));
        let io = Box::new(Early::new(early, stream));
        Some(Opened { client, principal: None, protocol, arrived, io })
    }

    /// The session of a connection with these places, or why there is none.
    fn session(
        &self,
        info: SessionInfo,
        thread: usize,
        place: Option<&OwnedSemaphorePermit>,
        counted: Option<&Counted>,
    ) -> Result<SessionHandle, (Reason, GatewayError)> {
        let over = |reason: Reason, detail| {
            (reason, GatewayError::Overloaded { limit: reason.label(), detail })
        };
        if counted.is_none() {
            let most = self.addresses.limit();
            let detail = format!("{most} connections are open from this address");
            return Err(over(Reason::AddressFull, detail));
        }
        if place.is_none() {
            let detail = format!("{} connections are open", self.limit);
            return Err(over(Reason::Full, detail));
        }
        self.gateway.open_session_on(thread, info).map_err(|error| (Reason::Full, error))
    }

    /// The connection's session, and how it is watched.
    fn admit(
        &self,
        opened: Opened,
        thread: usize,
        place: Option<OwnedSemaphorePermit>,
    ) -> Admitted {
        let Opened { client, principal, protocol, arrived, io } = opened;
        let info = SessionInfo { frontend: Frontend::Rest, peer: Some(client), principal };
        let counted = self.addresses.enter(client.ip());
        let session = self.session(info, thread, place.as_ref(), counted.as_ref());
        let session = session.map_err(|(reason, error)| {
            log::debug!("event=rest_session_refused peer={client} error={error:?}");
            self.ended.ended(reason, client);
            error
        });
        // actix-http enforces the idle limit of HTTP/1.1 itself.
        let limits =
            if protocol == Protocol::Http2 { self.limits } else { self.limits.without_idle() };
        let control = session.as_ref().ok().map(|one| one.attach(limits, Arc::clone(&self.ended)));
        let last_word = HalfClose::new(protocol == Protocol::Http1 && self.tls.is_none());
        let connection = Connection::new(session, client, arrived, last_word, place.zip(counted));
        let (activity, parting) =
            (Arc::clone(&connection.activity), connection.close_signal.clone());
        let ended = Arc::clone(&self.ended);
        let io: Box<dyn socket::Bytes> = if protocol == Protocol::Http2 {
            let offence = Box::new(move |reason| ended.ended(reason, client));
            let watch = FloodWatch::new(&self.allowance);
            let guard = FrameGuard::new(io, watch, Arc::clone(&activity), offence);
            Box::new(GoAwayIo::new(guard, parting.clone()))
        } else {
            // What it owes actix-http knows.
            activity.set_incomplete(false);
            let late = Box::new(move || ended.ended(Reason::SlowHeaders, client));
            let io = WithoutOffers::new(io, Arc::clone(&activity));
            Box::new(Timeouts::new(io, Rc::clone(&connection.timeouts), late))
        };
        let io = ClientIo::new(io, connection);
        Admitted { io, client, protocol, control, parting }
    }
}

/// A connection that is served.
struct Admitted {
    io: ClientIo,
    client: SocketAddr,
    protocol: Protocol,
    /// `None` if the connection was refused a session.
    control: Option<ConnectionControl>,
    parting: CloseSignal,
}

/// TLS, and what ALPN agreed on.
async fn secure(
    tls: &HttpTls,
    stream: TcpStream,
    early: Bytes,
    client: SocketAddr,
) -> Option<Opened> {
    let (stream, protocol) = tls.accept(Early::new(early, stream), Some(client)).await?;
    let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let principal = shown.map(tls::principal);
    // A certificate proves by which name we were reached.
    Some(Opened { client, principal, protocol, arrived: Arrived::at(None), io: Box::new(stream) })
}

/// Which HTTP a client speaks without TLS, by how it begins; with the bytes that were read for that.
async fn sniff(
    stream: &TcpStream,
    early: Bytes,
    patience: Duration,
) -> Result<(Protocol, Bytes), Refused> {
    let mut bytes = BytesMut::from(early);
    let sniffing = async {
        loop {
            let may_be_2 = bytes.iter().zip(PREFACE).all(|(a, b)| a == b);
            if !may_be_2 {
                return Ok(Protocol::Http1);
            }
            if bytes.len() >= PREFACE.len() {
                return Ok(Protocol::Http2);
            }
            proxies::more(stream, &mut bytes, PREFACE.len()).await?;
        }
    };
    let protocol = if patience.is_zero() {
        sniffing.await?
    } else {
        tokio::time::timeout(patience, sniffing).await.unwrap_or(Err(Refused::Late))?
    };
    Ok((protocol, bytes.freeze()))
}

/// Serves the connections of a data thread.
pub(super) struct Accepting<S> {
    http: Rc<S>,
    door: ConnectionContext,
    thread: usize,
}

impl<S> Accepting<S> {
    /// Has `http` serve those that `door` lets in.
    pub(super) fn new(http: S, door: ConnectionContext, thread: usize) -> Self {
        Self { http: Rc::new(http), door, thread }
    }
}

/// What actix-http takes.
type Incoming = (ClientIo, Protocol, Option<SocketAddr>);

impl<S> Service<TcpStream> for Accepting<S>
where
    S: Service<Incoming, Response = (), Error = DispatchError> + 'static,
{
    type Response = ();
    type Error = DispatchError;
    type Future = LocalBoxFuture<'static, Result<(), DispatchError>>;

    fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<Result<(), DispatchError>> {
        self.http.poll_ready(cx)
    }

    fn call(&self, stream: TcpStream) -> Self::Future {
        let (http, door, thread) = (Rc::clone(&self.http), self.door.clone(), self.thread);
        Box::pin(async move {
            serve(&*http, &door, stream, thread).await;
            Ok(())
        })
    }
}

async fn serve<S>(http: &S, door: &ConnectionContext, stream: TcpStream, thread: usize)
where
    S: Service<Incoming, Response = (), Error = DispatchError> + 'static,
{
    // An error means that the client has gone.
    let Ok(peer) = stream.peer_addr() else { return };
    if let Err(error) = stream.set_nodelay(true) {
        log::debug!("event=rest_nodelay_refused peer={peer} cause=\"{error}\"");
    }
    // Whoever has none is told so with the first answer.
    let place = Arc::clone(&door.places).try_acquire_owned().ok();
    let opened = finish_handshake(pin!(door.open(stream, peer)), door.lifecycle.drains()).await;
    let Some(opened) = opened else { return };
    let Admitted { io, client, protocol, control, parting } = door.admit(opened, thread, place);
    // A task of its own: no request pays for the loop below, and it runs only when it is woken itself. For
    // answers with jobs each run is a sign of the client, see `jobs_body`.
    let connection = task::spawn_here(http.call((io, protocol, Some(client))));
    let session = async {
        let drain = door.lifecycle.drains();
        match control {
            Some(control) => control.run(drain, || parting.request()).await,
            None => {
                let drained = async {
                    drain.await;
                    parting.request();
                    std::future::pending::<()>().await;
                };
                let _elapsed = tokio::time::timeout(REFUSED_TIMEOUT, drained).await;
            }
        }
    };
    tokio::select! {
        outcome = AbortOnDropHandle::new(connection) => {
            if let Ok(Err(error)) = outcome {
                if let Some(reason) = fault(&error) {
                    door.ended.ended(reason, client);
                }
                log::debug!("event=rest_connection_ended peer={client} cause=\"{error}\"");
            }
        }
        () = session => {}
    }
}

/// What a client did that ended its connection, where that is its fault.
fn fault(error: &DispatchError) -> Option<Reason> {
    match error {
        DispatchError::SlowRequestTimeout => Some(Reason::SlowHeaders),
        DispatchError::H2(error) if error.is_library() => {
            let code = error.reason().map(u32::from);
            (code == Some(ENHANCE_YOUR_CALM)).then_some(Reason::Http2Abuse)
        }
        _ => None,
    }
}
