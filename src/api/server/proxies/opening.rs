//! Reads the start of a connection: the PROXY header, and any bytes after it.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::header::{self, LENGTH_MAX, Read};
use super::trusted::Proxies;
use crate::server::filtered::{Filter, Filtered};
use beegate_config::ProxyProtocol;
use beegate_metrics::connections::{Connections, Reason};

/// The result of reading the start of a connection.
#[derive(Debug)]
pub(crate) struct Opening {
    /// The client's address.
    pub(crate) client: SocketAddr,
    /// Client data that was read together with the header.
    pub(crate) early: Bytes,
}

/// Why a connection is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refused {
    /// The header did not arrive in time.
    TimedOut,
    /// The header is invalid, missing, or from an untrusted peer.
    Header,
    /// A header came where none is accepted.
    Unexpected,
    /// The connection closed, or its TLS handshake failed.
    Closed,
}

impl Refused {
    /// Counts and logs the refusal, unless the connection has only closed.
    pub(crate) fn count(self, connections: &Connections, peer: SocketAddr) {
        match self {
            Self::TimedOut => connections.ended(Reason::SlowHeaders, peer),
            Self::Header => connections.ended(Reason::ProxyProtocol, peer),
            Self::Unexpected => connections.ended(Reason::UnexpectedProxyHeader, peer),
            Self::Closed => {}
        }
    }
}

/// Reads the PROXY protocol header if the mode expects one. A `timeout` of zero means no limit.
///
/// # Errors
/// [`Refused`].
pub(crate) async fn open(
    proxies: &Proxies,
    stream: &mut TcpStream,
    peer: SocketAddr,
    timeout: Duration,
) -> Result<Opening, Refused> {
    let trusted = || proxies.trusts(peer.ip());
    match proxies.mode {
        ProxyProtocol::Off => return Ok(Opening { client: peer, early: Bytes::new() }),
        ProxyProtocol::Required if !trusted() => return Err(Refused::Header),
        ProxyProtocol::Accept if !trusted() => {
            return Ok(Opening { client: peer, early: Bytes::new() });
        }
        ProxyProtocol::Required | ProxyProtocol::Accept => {}
    }
    let required = proxies.mode == ProxyProtocol::Required;
    let reading = read(stream, peer, required);
    if timeout.is_zero() {
        return reading.await;
    }
    tokio::time::timeout(timeout, reading).await.unwrap_or(Err(Refused::TimedOut))
}

async fn read(
    stream: &mut TcpStream,
    peer: SocketAddr,
    required: bool,
) -> Result<Opening, Refused> {
    let mut bytes = BytesMut::new();
    loop {
        match header::read(&bytes) {
            Read::Complete { length, client } => {
                bytes.advance(length);
                return Ok(Opening { client: client.unwrap_or(peer), early: bytes.freeze() });
            }
            Read::Absent if !required => {
                return Ok(Opening { client: peer, early: bytes.freeze() });
            }
            Read::Absent | Read::Invalid => return Err(Refused::Header),
            Read::Incomplete => {}
        }
        read_more(stream, &mut bytes, LENGTH_MAX).await?;
    }
}

/// Looks for a header before a TLS handshake, which would only say that the client speaks no TLS.
/// It consumes nothing, and leaves an error or a missed `deadline` for the handshake to report.
pub(crate) async fn expect_no_header(
    stream: &TcpStream,
    early: &[u8],
    deadline: Instant,
) -> Result<(), Refused> {
    let mut start = [0; header::FIXED];
    if early.is_empty()
        && let Ok(Ok(count)) = timeout_at(deadline, stream.peek(&mut start)).await
        && header::is_header(&start[..count])
    {
        return Err(Refused::Unexpected);
    }
    Ok(())
}

/// Waits for data and appends it, up to a total of `max` bytes.
pub(crate) async fn read_more(
    stream: &mut (impl AsyncRead + Unpin),
    bytes: &mut BytesMut,
    max: usize,
) -> Result<(), Refused> {
    let mut chunk = [0; LENGTH_MAX];
    let free = max.saturating_sub(bytes.len()).min(chunk.len());
    let Some(free) = chunk.get_mut(..free).filter(|free| !free.is_empty()) else {
        return Err(Refused::Header);
    };
    let count = stream.read(free).await.map_err(|_| Refused::Closed)?;
    if count == 0 {
        return Err(Refused::Closed);
    }
    bytes.extend_from_slice(&free[..count]);
    Ok(())
}

/// A connection from which some bytes were already read.
pub(crate) type Early<T> = Filtered<Prefix, T>;

/// The bytes that were already read.
#[derive(Debug)]
pub(crate) struct Prefix(Bytes);

impl<T> Early<T> {
    /// Yields `early` before reading from `inner`.
    pub(crate) fn new(early: Bytes, inner: T) -> Self {
        Self { filter: Prefix(early), inner }
    }
}

impl Filter for Prefix {
    fn poll_read(
        &mut self,
        inner: Pin<&mut impl AsyncRead>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.0.is_empty() {
            return inner.poll_read(cx, buffer);
        }
        buffer.put_slice(&self.0.split_to(self.0.len().min(buffer.remaining())));
        Poll::Ready(Ok(()))
    }
}
