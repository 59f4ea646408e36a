//! Builds the upstream request: its headers, and its buffered or streamed body.

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::http::header::{CONNECTION, COOKIE, HOST, HeaderValue};
use actix_web::web::Payload;
use bytes::Bytes;
use futures::stream::Peekable;
use futures::{StreamExt as _, TryStreamExt as _};
use http::uri::Authority;
use http_body::Frame;
use http_body_util::{BodyExt as _, Full, StreamBody};
use tokio::time::timeout;

use super::super::request::body::BodyError;
use super::hop::HopByHop;
use super::pipe::{Chunks, Sender};
use super::upstreams::Body;
use crate::server::proxies::Proxies;
use beegate_auth::caller_header;

/// Headers that the gateway has evaluated or sets itself, besides `x-forwarded-*`.
const REPLACED: [&str; 5] = ["origin", "forwarded", "x-real-ip", "cookie", caller_header::NAME];
const FORWARDED_PROTO: http::HeaderName = http::HeaderName::from_static("x-forwarded-proto");
const FORWARDED_HOST: http::HeaderName = http::HeaderName::from_static("x-forwarded-host");
const FORWARDED_PORT: http::HeaderName = http::HeaderName::from_static("x-forwarded-port");
const FORWARDED_PREFIX: http::HeaderName = http::HeaderName::from_static("x-forwarded-prefix");
const FORWARDED_FOR: http::HeaderName = http::HeaderName::from_static("x-forwarded-for");
/// How many headers the gateway adds at most: those five, the caller, the host and the length.
const ADDED_MAX: usize = 8;

/// The gateway as the client addressed it. The cluster needs it to build redirects and metadata.
#[derive(Debug)]
pub(super) struct PublicAddress {
    https: bool,
    authority: Option<Authority>,
    /// The port that a proxy states. It takes precedence over that in `Host`.
    port: Option<u16>,
    /// The path under which a proxy offers the gateway.
    prefix: Option<String>,
    client: Option<IpAddr>,
}

impl PublicAddress {
    /// Reads it from the request. `X-Forwarded-*` headers count only if `peer` is a trusted proxy.
    pub(super) fn new(
        request: &HttpRequest,
        peer: Option<SocketAddr>,
        proxies: &Proxies,
        tls: bool,
    ) -> Self {
        let headers = request.headers();
        let trusted = peer.is_some_and(|peer| proxies.trusts(peer.ip()));
        let line = |name: &str| trusted.then(|| headers.get(name))??.to_str().ok();
        let forwarded = |name: &str| line(name)?.split(',').next().map(str::trim);
        let host = forwarded("x-forwarded-host").or_else(|| headers.get(HOST)?.to_str().ok());
        let host = host.or_else(|| request.uri().authority().map(|authority| authority.as_str()));
        // Behind a port mapping, `X-Forwarded-Port` is the proxy's own port, and only the host has
        // the one that the client used.
        let proxied_host = forwarded("x-forwarded-host").and_then(|it| it.parse().ok());
        let port = proxied_host.as_ref().and_then(Authority::port_u16).or_else(|| {
            forwarded("x-forwarded-port").and_then(|it| it.parse().ok()).map(NonZeroU16::get)
        });
        let lines = |name| headers.get_all(name).map(HeaderValue::as_bytes).collect();
        let scheme = proxies.scheme_of(peer, lines).or_else(|| forwarded("x-forwarded-proto"));
        Self {
            https: scheme.map_or(tls, |scheme| scheme.eq_ignore_ascii_case("https")),
            authority: host.and_then(|host| host.parse().ok()),
            port,
            prefix: line("x-forwarded-prefix").and_then(joined_prefix),
            client: proxies.client_of(peer, lines).or(peer.map(|peer| peer.ip().to_canonical())),
        }
    }

    fn scheme(&self) -> &'static str {
        if self.https { "https" } else { "http" }
    }

    fn default_port(&self) -> u16 {
        if self.https { 443 } else { 80 }
    }

    /// The gateway's URL. A prefix replaces the base path, as it does a cluster's context path.
    pub(super) fn url(&self, base_path: &str) -> Option<String> {
        let scheme = self.scheme();
        let authority = self.authority.as_ref()?;
        let host = authority.host();
        let path = self.prefix.as_deref().unwrap_or(base_path);
        Some(match self.port {
            None => format!("{scheme}://{authority}{path}"),
            Some(port) if port == self.default_port() => format!("{scheme}://{host}{path}"),
            Some(port) => format!("{scheme}://{host}:{port}{path}"),
        })
    }
}

/// The path in `X-Forwarded-Prefix`, to which each proxy adds the part that it has removed.
fn joined_prefix(line: &str) -> Option<String> {
    let path: String = line.split(',').map(|part| part.trim().trim_end_matches('/')).collect();
    (path.starts_with('/') && !path.contains(['?', '#', '"', ' '])).then_some(path)
}

/// The end-to-end headers of the client's request, plus `X-Forwarded-*`.
pub(super) fn headers(
    request: &HttpRequest,
    public: &PublicAddress,
) -> http::Result<http::HeaderMap> {
    let given = request.headers();
    let hop = HopByHop::new(given.get_all(CONNECTION).map(HeaderValue::as_bytes));
    let mut built = http::HeaderMap::try_with_capacity(given.len() + ADDED_MAX)?;
    for (name, value) in given {
        let name = name.as_str();
        if !REPLACED.contains(&name) && !name.starts_with("x-forwarded-") && !hop.contains(name) {
            built.try_append(http::HeaderName::try_from(name)?, value.as_bytes().try_into()?)?;
        }
    }
    let cookies = cookies(request);
    if !cookies.is_empty() {
        built.insert(http::header::COOKIE, cookies.try_into()?);
    }
    built.insert(FORWARDED_PROTO, http::HeaderValue::from_static(public.scheme()));
    if let Some(authority) = &public.authority {
        built.insert(FORWARDED_HOST, authority.as_str().try_into()?);
        // Tomcat ignores the port in `X-Forwarded-Host`.
        let port = public.port.or(authority.port_u16()).unwrap_or(public.default_port());
        built.insert(FORWARDED_PORT, port.into());
    }
    if let Some(prefix) = &public.prefix {
        built.insert(FORWARDED_PREFIX, prefix.try_into()?);
    }
    if let Some(client) = public.client {
        built.insert(FORWARDED_FOR, client.to_string().try_into()?);
    }
    Ok(built)
}

/// The `cookie` header that the cluster gets. HTTP/2 may split it over several fields, but HTTP/1.1
/// allows only one (RFC 9113, 8.2.3).
pub(in crate::http) fn cookies(request: &HttpRequest) -> Vec<u8> {
    Vec::from_iter(request.headers().get_all(COOKIE).map(HeaderValue::as_bytes)).join(&b"; "[..])
}

/// A request body that is ready to be sent.
#[derive(Debug)]
pub(super) enum Outgoing {
    /// Can be sent any number of times.
    Buffered(Bytes),
    /// Can be read only once.
    Streamed(Chunks),
}

impl Outgoing {
    pub(super) fn to_body(&self) -> Body {
        match self {
            Self::Buffered(bytes) => {
                Full::new(bytes.clone()).map_err(|never| match never {}).boxed_unsync()
            }
            Self::Streamed(chunks) => {
                StreamBody::new(chunks.clone().map_ok(Frame::data)).boxed_unsync()
            }
        }
    }
}

/// Why an upload did not finish.
#[derive(Debug)]
pub(super) enum UploadError {
    /// The client broke it off or paused for too long.
    Client(BodyError),
    /// The upstream stopped reading.
    Stalled,
}

/// Copies the client's body into the pipe, as fast as the upstream reads it. Both timeouts limit
/// pauses, because a large document on a slow link may take any time. Returns its size.
pub(super) async fn upload(
    mut payload: Peekable<Payload>,
    sender: Sender,
    body_timeout: Duration,
    stall_timeout: Duration,
) -> Result<u64, UploadError> {
    let mut bytes = 0;
    let pause_max = if body_timeout.is_zero() { Duration::MAX } else { body_timeout };
    let copy = async {
        loop {
            let next = timeout(pause_max, payload.next()).await;
            let chunk = next.map_err(|_| UploadError::Client(BodyError::TooSlow))?.transpose();
            let chunk = chunk.map_err(|_| UploadError::Client(BodyError::Broken))?;
            let last = chunk.is_none();
            bytes += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
            let sent = timeout(stall_timeout, sender.send(chunk)).await;
            if sent.map_err(|_| UploadError::Stalled)?.is_err() || last {
                return Ok(());
            }
        }
    };
    tokio::select! {
        copied = copy => copied?,
        // The exchange is over; the upstream needed no more of the body.
        () = sender.closed() => {}
    }
    Ok(bytes)
}
