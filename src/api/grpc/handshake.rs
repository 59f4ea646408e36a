//! The TLS handshake of a gRPC connection.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use rustls::ServerConfig;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsAcceptor;

use super::transport::{ClientIo, ClientSocket, SocketIo};
use crate::server::handshakes::{self, ClientCertificate};
use beegate_config::Config;
use beegate_metrics::Registry;
use beegate_metrics::tls::Surface;
use beegate_tls::{ServerTls, TlsError};

/// The ALPN id of HTTP/2 (RFC 9113, section 3.1), which gRPC requires.
const ALPN: &[&[u8]] = &[b"h2"];
/// How many bytes TLS may buffer for a client that does not read, in addition to its streams'
/// buffers.
const SEND_BUFFER: usize = 32 * 1024;

/// The TLS acceptor, if TLS is enabled.
#[derive(Clone)]
pub(super) struct Handshake {
    acceptor: Option<(TlsAcceptor, ServerTls, Arc<Surface>)>,
}

impl Handshake {
    /// Loads `[grpc.tls]`.
    ///
    /// # Errors
    /// The certificate or key cannot be loaded.
    pub(super) fn new(config: &Config, metrics: &Registry) -> Result<Self, TlsError> {
        let Some(tls) = ServerTls::load("grpc.tls", &config.grpc.tls)? else {
            return Ok(Self { acceptor: None });
        };
        let config: ServerConfig = tls.server_config(ALPN)?;
        let shown = tls.clone();
        let surface = metrics.tls().add("grpc", move || shown.validity());
        Ok(Self { acceptor: Some((Arc::new(config).into(), tls, surface)) })
    }

    /// Whether clients must use TLS.
    pub(super) fn is_secure(&self) -> bool {
        self.acceptor.is_some()
    }

    /// Performs the handshake, starting with the `early` bytes that were already read. Returns the
    /// transport for HTTP/2 and the client's certificate, or `None` on failure.
    pub(super) async fn establish(
        &self,
        socket: &Rc<ClientSocket>,
        early: Bytes,
        peer: SocketAddr,
        deadline: Instant,
    ) -> Option<(ClientIo, Option<ClientCertificate>)> {
        let io = SocketIo::new(Rc::clone(socket), early);
        let Some((acceptor, tls, surface)) = &self.acceptor else {
            return Some((ClientIo::Left(io), None));
        };
        let accepting =
            acceptor.accept_with(io, |connection| connection.set_buffer_limit(Some(SEND_BUFFER)));
        let error = match timeout_at(deadline, accepting).await {
            Ok(Ok(stream)) => {
                let certificate = ClientCertificate::of(stream.get_ref().1, tls, surface);
                return Some((ClientIo::Right(Box::new(stream)), certificate));
            }
            Ok(Err(error)) => Some(error),
            Err(_elapsed) => None,
        };
        handshakes::failed(surface, Some(peer), error.as_ref());
        None
    }
}
