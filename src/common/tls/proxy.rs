//! Outgoing connections through the HTTP proxy that the environment names.
//!
//! This is opt-in, because platforms set `HTTPS_PROXY` for every process, and a gateway that works
//! today must not start to send its requests elsewhere.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::LazyLock;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use http::header::{self, HeaderMap, HeaderValue};
use http::uri::Scheme;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower::{BoxError, ServiceExt as _};

use crate::tcp::{TcpConnector, tcp_connector};
use crate::user_agent::USER_AGENT;
use crate::write_timeout::WriteTimeout;
use beegate_config::OutgoingProxies;

static PROXIES: LazyLock<Result<Matcher, String>> = LazyLock::new(|| {
    let proxies =
        OutgoingProxies::read(|name| Some(std::env::var_os(name)?.to_string_lossy().into_owned()));
    let OutgoingProxies { http, https, exceptions } = proxies.map_err(|error| error.to_string())?;
    let matcher = Matcher::builder().http(http.expose()).https(https.expose()).no(exceptions);
    matcher.build_strict().map_err(|error| error.to_string())
});

/// How a client reaches its servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Egress {
    /// Never through a proxy: for the cluster's REST API, which gets the callers' credentials.
    Direct,
    /// Through the environment's proxy, if that is enabled and applies to the server.
    Environment,
}

impl Egress {
    pub(crate) fn proxy(self, target: &Uri) -> Result<Option<Intercept>, BoxError> {
        let host = target.host().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback() || ip.is_unspecified());
        if self == Self::Direct || is_local {
            return Ok(None);
        }
        Ok(PROXIES.as_ref().map_err(String::as_str)?.intercept(target))
    }

    /// Opens a connection for HTTP/1.1. Plain requests go to the proxy itself, because many proxies
    /// allow tunnels only to port 443.
    pub(crate) async fn open(
        self,
        tcp: TcpConnector,
        target: Uri,
        write_timeout: Duration,
    ) -> Result<Stream, BoxError> {
        let proxy = self.proxy(&target)?;
        let ends_at_proxy = proxy.is_some() && is_plain(&target);
        let socket = match proxy {
            Some(proxy) if ends_at_proxy => tcp.oneshot(proxy.uri().clone()).await?,
            proxy => tunnel(tcp, proxy, target).await?,
        };
        Ok(Stream { socket, ends_at_proxy, write_timeout: WriteTimeout::new(write_timeout) })
    }
}

/// Connects to the host and port of `target`, through the environment's proxy if that applies.
///
/// # Errors
/// The server or the proxy is unreachable, or the proxy refuses.
pub async fn connect(target: Uri) -> Result<TokioIo<TcpStream>, BoxError> {
    tunnel(tcp_connector(), Egress::Environment.proxy(&target)?, target).await
}

pub(crate) fn is_plain(uri: &Uri) -> bool {
    uri.scheme() == Some(&Scheme::HTTP)
}

async fn tunnel(
    tcp: TcpConnector,
    proxy: Option<Intercept>,
    target: Uri,
) -> Result<TokioIo<TcpStream>, BoxError> {
    let Some(proxy) = proxy else { return Ok(tcp.oneshot(target).await?) };
    let headers =
        HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static(USER_AGENT))]);
    let mut tunnel = Tunnel::new(proxy.uri().clone(), tcp).with_headers(headers);
    if let Some(credentials) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(credentials.clone());
    }
    tunnel.oneshot(target).await.map_err(|error| format!("proxy {}: {error}", proxy.uri()).into())
}

/// A socket that reports to hyper whether its requests need absolute URLs, and whose writes time out.
pub(crate) struct Stream {
    socket: TokioIo<TcpStream>,
    ends_at_proxy: bool,
    write_timeout: WriteTimeout,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.socket.connected().proxy(self.ends_at_proxy)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(task, buffer)
    }
}

impl Write for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = Pin::new(&mut this.socket).poll_write(task, bytes);
        this.write_timeout.check(task, this.socket.inner(), written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(task)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(task)
    }
}
