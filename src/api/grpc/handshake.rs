//! TLS on a client's connection, before HTTP/2 begins.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use rustls::ServerConfig;
use tokio_rustls::TlsAcceptor;

use super::transport::{ClientIo, ClientSocket, SocketIo};
use crate::handshakes;
use beegate_config::Config;
use beegate_metrics::Registry;
use beegate_metrics::tls::Surface;
use beegate_model::Principal;
use beegate_tls::{self as tls, HANDSHAKE_TIMEOUT, ServerTls, TlsError};

/// What HTTP/2 over TLS is called (RFC 9113, section 3.1); gRPC is nothing else.
const ALPN: &[&[u8]] = &[b"h2"];
/// Bytes that TLS may hold for a client that does not read, beside those of its streams.
const SEND_BUFFER: usize = 32 * 1024;

/// How connections become secure, if they do.
#[derive(Clone)]
pub(super) struct Handshake {
    acceptor: Option<(TlsAcceptor, Arc<Surface>)>,
}

impl Handshake {
    /// As `[grpc.tls]` says.
    ///
    /// # Errors
    /// The files cannot be used.
    pub(super) fn new(config: &Config, metrics: &Registry) -> Result<Self, TlsError> {
        let Some(tls) = ServerTls::load("grpc.tls", &config.grpc.tls)? else {
            return Ok(Self { acceptor: None });
        };
        let config: ServerConfig = tls.server_config(ALPN)?;
        let surface = metrics.tls().add("grpc", move || tls.not_after());
        Ok(Self { acceptor: Some((Arc::new(config).into(), surface)) })
    }

    /// Whether clients must speak TLS.
    pub(super) fn is_secure(&self) -> bool {
        self.acceptor.is_some()
    }

    /// The connection that HTTP/2 is spoken over, after the bytes that were read `early`, and who the client is by its certificate. `None`
    /// when there is no handshake.
    pub(super) async fn shake(
        &self,
        socket: &Rc<ClientSocket>,
        early: Bytes,
        peer: SocketAddr,
    ) -> Option<(ClientIo, Option<Principal>)> {
        let Some((acceptor, surface)) = &self.acceptor else {
            return Some((ClientIo::plain(Rc::clone(socket), early), None));
        };
        let io = SocketIo::new(Rc::clone(socket), early);
        let accepting =
            acceptor.accept_with(io, |connection| connection.set_buffer_limit(Some(SEND_BUFFER)));
        let error = match tokio::time::timeout(HANDSHAKE_TIMEOUT, accepting).await {
            Ok(Ok(stream)) => {
                let shown = stream.get_ref().1.peer_certificates();
                let principal = shown.and_then(<[_]>::first).map(tls::principal);
                return Some((ClientIo::secure(Rc::clone(socket), stream), principal));
            }
            Ok(Err(error)) => Some(error),
            Err(_elapsed) => None,
        };
        handshakes::failed(surface, Some(peer), error.as_ref());
        None
    }
}
