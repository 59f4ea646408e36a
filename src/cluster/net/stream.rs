//! The byte stream of a cluster connection: TCP, or TLS if `[cluster.tls]` enables it
//! (cluster-protocol §1.8).

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, ReadHalf, WriteHalf};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::sockets::TcpStream;
use super::transport::Transport;
use beegate_tls::{ClusterTls, Peer, explain};
use beegate_wire::address::Address;

/// The server name used for hosts that are not valid TLS names. It is never verified.
const ANY_NAME: &str = "zeebe";

/// A plain or TLS connection.
#[derive(Debug)]
pub enum Stream {
    /// TCP.
    Plain(TcpStream),
    /// TLS.
    Secure(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// Wraps an outbound connection to `address`, which is at `host`.
    ///
    /// # Errors
    /// The TLS handshake or the socket fails.
    pub(super) async fn open(
        tcp: TcpStream,
        tls: Option<&ClusterTls>,
        address: &Address,
        host: IpAddr,
    ) -> io::Result<Self> {
        let Some(tls) = tls else { return Ok(Self::Plain(tcp)) };
        let name = ServerName::try_from(address.host.to_string())
            .or_else(|_| ServerName::try_from(ANY_NAME))
            .map_err(io::Error::other)?;
        let stream = TlsConnector::from(tls.client_config()).connect(name, tcp).await;
        let stream = stream
            .map_err(|error| explain(&error, Peer::Member).map_or(error, io::Error::other))?;
        tls.connected(address.to_string(), host, stream.get_ref().1);
        Ok(Self::Secure(Box::new(stream.into())))
    }

    /// Wraps a connection accepted from `host`.
    ///
    /// # Errors
    /// The TLS handshake or the socket fails.
    pub(super) async fn accept(
        tcp: TcpStream,
        tls: Option<&ClusterTls>,
        host: IpAddr,
    ) -> io::Result<Self> {
        let Some(tls) = tls else { return Ok(Self::Plain(tcp)) };
        let config = tls.server_config(host).map_err(io::Error::other)?;
        let stream = TlsAcceptor::from(config).accept(tcp).await?;
        Ok(Self::Secure(Box::new(stream.into())))
    }
}

/// The read half.
#[derive(Debug)]
pub enum Reading {
    /// Plain TCP.
    Plain(<TcpStream as Transport>::Read),
    /// TLS.
    Secure(ReadHalf<TlsStream<TcpStream>>),
}

/// The write half.
#[derive(Debug)]
pub enum Writing {
    /// Plain TCP.
    Plain(<TcpStream as Transport>::Write),
    /// TLS.
    Secure(WriteHalf<TlsStream<TcpStream>>),
}

impl Transport for Stream {
    type Read = Reading;
    type Write = Writing;

    fn into_halves(self) -> (Reading, Writing) {
        match self {
            Self::Plain(tcp) => {
                let (read, write) = tcp.into_halves();
                (Reading::Plain(read), Writing::Plain(write))
            }
            Self::Secure(tls) => {
                let (read, write) = tokio::io::split(*tls);
                (Reading::Secure(read), Writing::Secure(write))
            }
        }
    }
}

impl AsyncRead for Reading {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(half) => Pin::new(half).poll_read(cx, buffer),
            Self::Secure(half) => Pin::new(half).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for Writing {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(half) => Pin::new(half).poll_write(cx, bytes),
            Self::Secure(half) => Pin::new(half).poll_write(cx, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(half) => Pin::new(half).poll_flush(cx),
            Self::Secure(half) => Pin::new(half).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(half) => Pin::new(half).poll_shutdown(cx),
            Self::Secure(half) => Pin::new(half).poll_shutdown(cx),
        }
    }
}
