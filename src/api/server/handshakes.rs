//! TLS handshakes for HTTP, and what follows one on any surface: a failure is counted and logged with
//! a rate limit, and a client's certificate is watched for as long as its connection is open.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use actix_http::Protocol;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use rustls::ServerConnection;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::task::AbortOnDropHandle;

use beegate_actors::gateway::{Gateway, SessionHandle};
use beegate_config as config;
use beegate_metrics::Registry;
use beegate_metrics::tls::{Refusal, Surface};
use beegate_model::{Principal, event};
use beegate_runtime::task;
use beegate_tls::{HANDSHAKE_TIMEOUT, Peer, Refused, ServerTls, explain, principal, refused};

/// The ALPN identifiers of HTTP (RFC 7301, section 6).
const HTTP_1: &[u8] = b"http/1.1";
const HTTP_2: &[u8] = b"h2";

/// The certificate that a connection's client has presented.
pub(crate) struct ClientCertificate {
    pub(crate) principal: Principal,
    /// Resolves when a reload has withdrawn it.
    pub(crate) withdrawn: BoxFuture<'static, ()>,
}

impl ClientCertificate {
    /// That of a handshake which has just finished, if there is one.
    pub(crate) fn of(
        connection: &ServerConnection,
        tls: &ServerTls,
        surface: &Surface,
    ) -> Option<Self> {
        let chain = connection.peer_certificates()?;
        let principal = principal(chain.first()?);
        let name = Arc::clone(&principal.name);
        let surface = surface.name();
        let withdrawn = tls.withdrawal(chain.to_vec()).map(move |cause| {
            event!(
                Info,
                "tls_client_withdrawn",
                surface,
                name = escaped(name),
                cause = cause.name()
            );
        });
        Some(Self { principal, withdrawn: withdrawn.boxed() })
    }

    /// Ends the session when the certificate is withdrawn, unless the result is dropped before.
    pub(crate) fn watch(self, session: &SessionHandle, gateway: &Gateway) -> AbortOnDropHandle<()> {
        let id = session.id();
        let gateway = gateway.clone();
        AbortOnDropHandle::new(task::spawn(async move {
            self.withdrawn.await;
            let _was_open = gateway.terminate_session(id);
        }))
    }
}

/// The TLS acceptor of an HTTP port, and its handshake metrics.
#[derive(Clone)]
pub struct HttpTls {
    acceptor: TlsAcceptor,
    tls: ServerTls,
    surface: Arc<Surface>,
}

impl HttpTls {
    /// Loads the TLS settings of a configuration table for the named surface. It prefers HTTP/2,
    /// because browsers open only six HTTP/1.1 connections, and an event stream takes one.
    ///
    /// # Errors
    /// A certificate or key cannot be used.
    pub fn load(
        name: &'static str,
        table: &'static str,
        tls: &config::ServerTls,
        metrics: &Registry,
    ) -> io::Result<Option<Self>> {
        Self::offering(&[HTTP_2, HTTP_1], name, table, tls, metrics)
    }

    /// Loads `[rest.tls]`. That port prefers HTTP/1.1: over HTTP/2, Java's client fails a call that
    /// crosses a GOAWAY, and never ends one that is refused during its upload.
    pub(crate) fn for_rest(
        tls: &config::ServerTls,
        metrics: &Registry,
    ) -> io::Result<Option<Self>> {
        Self::offering(&[HTTP_1, HTTP_2], "rest", "rest.tls", tls, metrics)
    }

    fn offering(
        protocols: &[&[u8]],
        name: &'static str,
        table: &'static str,
        tls: &config::ServerTls,
        metrics: &Registry,
    ) -> io::Result<Option<Self>> {
        let Some(tls) = ServerTls::load(table, tls).map_err(io::Error::other)? else {
            return Ok(None);
        };
        let config = tls.server_config(protocols).map_err(io::Error::other)?;
        let shown = tls.clone();
        let surface = metrics.tls().add(name, move || shown.validity());
        Ok(Some(Self { acceptor: Arc::new(config).into(), tls, surface }))
    }

    /// The client's certificate, right after [`Self::accept`].
    pub(crate) fn certificate<S>(&self, stream: &TlsStream<S>) -> Option<ClientCertificate> {
        ClientCertificate::of(stream.get_ref().1, &self.tls, &self.surface)
    }

    /// Performs the handshake, and returns the stream and the negotiated HTTP version.
    pub(crate) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        peer: Option<SocketAddr>,
        deadline: Instant,
    ) -> Option<(TlsStream<S>, Protocol)> {
        let error = match timeout_at(deadline, self.acceptor.accept(stream)).await {
            Ok(Ok(stream)) => {
                let h2 = stream.get_ref().1.alpn_protocol() == Some(HTTP_2);
                return Some((stream, if h2 { Protocol::Http2 } else { Protocol::Http1 }));
            }
            Ok(Err(error)) => Some(error),
            Err(_elapsed) => None,
        };
        failed(&self.surface, peer, error.as_ref());
        None
    }
}

/// When a handshake that begins now must be complete.
pub(crate) fn deadline() -> Instant {
    Instant::now() + HANDSHAKE_TIMEOUT
}

/// Records a handshake that failed with this error or timed out.
pub(crate) fn failed(surface: &Surface, peer: Option<SocketAddr>, error: Option<&io::Error>) {
    let Some(error) = error else {
        let cause = format!("no handshake within {HANDSHAKE_TIMEOUT:?}");
        return surface.refused(Refusal::Timeout, peer, &cause);
    };
    let why = match refused(error) {
        // Load balancers connect only to check that the port is open.
        None => return,
        Some(Refused::ClientCertificate) => Refusal::ClientCertificate,
        Some(Refused::Alert) => Refusal::Alert,
        Some(Refused::Protocol) => Refusal::Protocol,
        Some(Refused::Connection) => Refusal::Connection,
    };
    let cause = explain(error, Peer::Client(surface.name())).unwrap_or_else(|| error.to_string());
    surface.refused(why, peer, &cause);
}
