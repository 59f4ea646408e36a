//! TLS handshakes for HTTP. Those of any surface that come to nothing are counted, and logged now and then.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use actix_http::Protocol;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use beegate_config as config;
use beegate_metrics::Registry;
use beegate_metrics::tls::{Refusal, Surface};
use beegate_tls::{HANDSHAKE_TIMEOUT, Refused, ServerTls, refused};

/// What HTTP over TLS is called (RFC 7301, 6).
const ALPN: &[&[u8]] = &[b"h2", b"http/1.1"];

/// TLS of a port for HTTP, and where its handshakes are counted.
#[derive(Clone)]
pub(super) struct HttpTls {
    acceptor: TlsAcceptor,
    surface: Arc<Surface>,
}

impl HttpTls {
    /// As this table of the configuration says, for the surface of this name.
    pub(super) fn load(
        name: &'static str,
        table: &'static str,
        tls: &config::ServerTls,
        metrics: &Registry,
    ) -> io::Result<Option<Self>> {
        let Some(tls) = ServerTls::load(table, tls).map_err(io::Error::other)? else {
            return Ok(None);
        };
        let config = tls.server_config(ALPN).map_err(io::Error::other)?;
        let surface = metrics.tls().add(name, move || tls.not_after());
        Ok(Some(Self { acceptor: Arc::new(config).into(), surface }))
    }

    /// Shakes hands, and says which HTTP was agreed on.
    pub(super) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        peer: Option<SocketAddr>,
    ) -> Option<(TlsStream<S>, Protocol)> {
        let error =
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, self.acceptor.accept(stream)).await {
                Ok(Ok(stream)) => {
                    let h2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
                    return Some((stream, if h2 { Protocol::Http2 } else { Protocol::Http1 }));
                }
                Ok(Err(error)) => Some(error),
                Err(_elapsed) => None,
            };
        failed(&self.surface, peer, error.as_ref());
        None
    }
}

/// A handshake failed with this error, or took longer than it may.
pub(super) fn failed(surface: &Surface, peer: Option<SocketAddr>, error: Option<&io::Error>) {
    let Some(error) = error else {
        let cause = format!("no handshake within {HANDSHAKE_TIMEOUT:?}");
        return surface.refused(Refusal::Timeout, peer, &cause);
    };
    let why = match refused(error) {
        // Balancers look whether somebody listens.
        None => return,
        Some(Refused::ClientCertificate) => Refusal::ClientCertificate,
        Some(Refused::Alert) => Refusal::Alert,
        Some(Refused::Protocol) => Refusal::Protocol,
        Some(Refused::Connection) => Refusal::Connection,
    };
    surface.refused(why, peer, &error.to_string());
}
