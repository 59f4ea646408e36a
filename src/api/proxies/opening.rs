//! The first bytes of a connection: whose it is, and what was read beyond that.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::Proxies;
use super::header::{self, LENGTH_MAX, Read};
use beegate_config::ProxyProtocol;
use beegate_metrics::connections::Reason;

/// Whose a connection is.
#[derive(Debug)]
pub(crate) struct Opening {
    /// The client.
    pub(crate) client: SocketAddr,
    /// What was read that is the client's.
    pub(crate) early: Bytes,
}

/// Why a connection is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refused {
    /// The header did not come in time.
    Late,
    /// It is wrong, missing, or from somebody who may not send it.
    Header,
    /// The connection ended.
    Ended,
}

impl Refused {
    /// As what it is counted; a client that went is nobody's fault.
    pub(crate) fn reason(self) -> Option<Reason> {
        match self {
            Self::Late => Some(Reason::SlowHeaders),
            Self::Header => Some(Reason::ProxyProtocol),
            Self::Ended => None,
        }
    }
}

/// Reads the header of the PROXY protocol, where there is to be one. A `patience` of zero has no end.
///
/// # Errors
/// [`Refused`].
pub(crate) async fn open(
    proxies: &Proxies,
    stream: &TcpStream,
    peer: SocketAddr,
    patience: Duration,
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
    let needed = proxies.mode == ProxyProtocol::Required;
    let reading = read(stream, peer, needed);
    if patience.is_zero() {
        return reading.await;
    }
    tokio::time::timeout(patience, reading).await.unwrap_or(Err(Refused::Late))
}

async fn read(stream: &TcpStream, peer: SocketAddr, needed: bool) -> Result<Opening, Refused> {
    let mut bytes = BytesMut::new();
    loop {
        match header::read(&bytes) {
            Read::Whole { length, client } => {
                bytes.advance(length);
                return Ok(Opening { client: client.unwrap_or(peer), early: bytes.freeze() });
            }
            Read::Absent if !needed => return Ok(Opening { client: peer, early: bytes.freeze() }),
            Read::Absent | Read::Broken => return Err(Refused::Header),
            Read::Incomplete => {}
        }
        more(stream, &mut bytes, LENGTH_MAX).await?;
    }
}

/// Reads what is there, so that there are at most `most` bytes; waits until there is something.
pub(crate) async fn more(
    stream: &TcpStream,
    bytes: &mut BytesMut,
    most: usize,
) -> Result<(), Refused> {
    let mut piece = [0; LENGTH_MAX];
    let room = most.saturating_sub(bytes.len()).min(piece.len());
    let Some(room) = piece.get_mut(..room).filter(|room| !room.is_empty()) else {
        return Err(Refused::Header);
    };
    loop {
        stream.readable().await.map_err(|_| Refused::Ended)?;
        match stream.try_read(room) {
            Ok(0) => return Err(Refused::Ended),
            Ok(count) => {
                bytes.extend_from_slice(room.get(..count).unwrap_or_default());
                return Ok(());
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(_gone) => return Err(Refused::Ended),
        }
    }
}

/// A connection of which some bytes were read already.
#[derive(Debug)]
pub(crate) struct Early<T> {
    early: Bytes,
    inner: T,
}

impl<T> Early<T> {
    /// Gives `early` before anything else from `inner`.
    pub(crate) fn new(early: Bytes, inner: T) -> Self {
        Self { early, inner }
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Early<T> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.early.is_empty() {
            return Pin::new(&mut this.inner).poll_read(cx, buffer);
        }
        let now = this.early.split_to(this.early.len().min(buffer.remaining()));
        buffer.put_slice(&now);
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Early<T> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_shutdown(cx)
    }
}
