//! A connection of the cluster's transport: TCP, or TLS over it where `[cluster.tls]` says so
//! (cluster-protocol §1.8).

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, ReadHalf, WriteHalf};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::sockets::TcpStream;
use super::transport::Transport;
use beegate_tls::ClusterTls;
use beegate_wire::address::Address;

/// Stands for names that TLS cannot say; nobody looks at them.
const ANY_NAME: &str = "zeebe";

/// See the module.
#[derive(Debug)]
pub enum Stream {
    /// TCP.
    Plain(TcpStream),
    /// TLS.
    Secure(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// The side that opened the connection to `address`.
    ///
    /// # Errors
    /// The handshake's, or the socket's.
    pub(super) async fn open(
        tcp: TcpStream,
        tls: Option<&ClusterTls>,
        address: &Address,
    ) -> io::Result<Self> {
        let Some(tls) = tls else { return Ok(Self::Plain(tcp)) };
        let name = ServerName::try_from(address.host.to_string())
            .or_else(|_| ServerName::try_from(ANY_NAME))
            .map_err(io::Error::other)?;
        let stream = TlsConnector::from(tls.client_config()).connect(name, tcp).await?;
        Ok(Self::Secure(Box::new(stream.into())))
    }

    /// The side that accepted it.
    ///
    /// # Errors
    /// The handshake's, or the socket's.
    pub(super) async fn accept(tcp: TcpStream, tls: Option<&ClusterTls>) -> io::Result<Self> {
        let Some(tls) = tls else { return Ok(Self::Plain(tcp)) };
        let stream = TlsAcceptor::from(tls.server_config()).accept(tcp).await?;
        Ok(Self::Secure(Box::new(stream.into())))
    }
}

/// The direction towards us.
#[derive(Debug)]
pub enum Reading {
    /// Of TCP.
    Plain(<TcpStream as Transport>::Read),
    /// Of TLS.
    Secure(ReadHalf<TlsStream<TcpStream>>),
}

/// The direction towards the peer.
#[derive(Debug)]
pub enum Writing {
    /// Of TCP.
    Plain(<TcpStream as Transport>::Write),
    /// Of TLS.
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
