//! Opening a connection: resolve, connect, TLS, handshake (cluster-protocol §1.1, §1.8).

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::connection::{Connection, FramedReader, FramedWriter};
use super::endpoint::Endpoint;
use super::sockets::{self, TcpStream};
use super::stream::Stream;
use super::transport::Transport;
use beegate_runtime::clock::instant;
use beegate_wire::address::Address;
use beegate_wire::frame::{
    FrameDecoder, FrameEncoder, FrameError, Handshake, HandshakeError, ProtocolVersion,
};

/// The first bytes of a TLS alert (RFC 8446, section 5.1), which a peer that requires TLS sends.
const TLS_ALERT: [u8; 2] = [21, 3];

/// An error while opening a connection. No message was sent in any of these cases.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The host name has no address.
    #[error("cannot resolve {address}: {source}")]
    Resolve {
        /// The peer's address.
        address: Address,
        /// The underlying error.
        source: io::Error,
    },
    /// No address of the host accepted the connection. The error is that of the last attempt.
    #[error("cannot connect to {address}: {source}")]
    Connect {
        /// The peer's address.
        address: Address,
        /// The underlying error.
        source: io::Error,
    },
    /// Connecting timed out.
    #[error("connecting to {address} timed out after {after:?}")]
    Timeout {
        /// The peer's address.
        address: Address,
        /// The timeout.
        after: Duration,
    },
    /// The TLS handshake failed: the peer does not support TLS, or its certificate is not trusted.
    #[error("TLS with {address} failed: {source}")]
    Tls {
        /// The peer's address.
        address: Address,
        /// The underlying error.
        source: io::Error,
    },
    /// The peer closed the connection during the handshake.
    #[error(
        "{address} closed the connection during the handshake{}",
        if *.is_repeated { " again: it may belong to another cluster or require TLS" } else { "" }
    )]
    Closed {
        /// The peer's address.
        address: Address,
        /// Whether the attempt before ended the same way. A peer that stops closes its pending
        /// handshakes too, but refuses the next ones.
        is_repeated: bool,
    },
    /// The peer's response is not a valid handshake for this cluster.
    #[error("handshake with {address} failed: {source}")]
    Handshake {
        /// The peer's address.
        address: Address,
        /// The cause.
        source: HandshakeError,
    },
    /// Our address cannot be encoded in the protocol version that the peer chose.
    #[error("cannot encode the sender address for {address}: {source}")]
    Sender {
        /// The peer's address.
        address: Address,
        /// The cause.
        source: FrameError,
    },
}

impl Endpoint {
    /// Opens a connection to `address` within the endpoint's connect timeout. The addresses of a
    /// name are tried in order. After a failure, the next attempt resolves the name again.
    pub async fn dial(&self, address: &Address) -> Result<Connection<Stream>, DialError> {
        let began = instant();
        let after = self.options().connect_timeout;
        let timeout = |_| DialError::Timeout { address: address.clone(), after };
        let dialed = tokio::time::timeout(after, self.dial_unlimited(address)).await;
        let mut dialed = dialed.map_err(timeout).and_then(|dialed| dialed);
        match &mut dialed {
            Err(DialError::Closed { is_repeated, .. }) => {
                *is_repeated = self.closing_since(address) <= began;
            }
            _ => self.stopped_closing(address),
        }
        dialed.inspect_err(|error| {
            self.resolver().doubt(address);
            if matches!(error, DialError::Closed { is_repeated: true, .. } | DialError::Tls { .. })
            {
                self.warn_incompatible(error);
            }
        })
    }

    async fn dial_unlimited(&self, address: &Address) -> Result<Connection<Stream>, DialError> {
        let resolved = self.resolver().resolve(address).await;
        let resolved =
            resolved.map_err(|source| DialError::Resolve { address: address.clone(), source })?;
        let mut last = io::Error::from(io::ErrorKind::AddrNotAvailable);
        for candidate in resolved {
            let attempt = self.resolver().attempt(candidate);
            match TcpStream::connect(candidate).await {
                Ok(tcp) => {
                    sockets::tune(&tcp);
                    let stream = Stream::open(tcp, self.tls(), address, candidate.ip())
                        .await
                        .map_err(|source| DialError::Tls { address: address.clone(), source })?;
                    return self.initiate(stream, address).await.inspect(|_| attempt.succeed());
                }
                Err(error) => last = error,
            }
        }
        Err(DialError::Connect { address: address.clone(), source: last })
    }

    /// Runs the initiator's side of the handshake over an open stream; `address` is only named in
    /// errors.
    pub async fn initiate<S: Transport>(
        &self,
        stream: S,
        address: &Address,
    ) -> Result<Connection<S>, DialError> {
        let closed = || DialError::Closed { address: address.clone(), is_repeated: false };
        let lost = |source: io::Error| match source.kind() {
            io::ErrorKind::UnexpectedEof
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionAborted
            | io::ErrorKind::BrokenPipe => closed(),
            _ => DialError::Connect { address: address.clone(), source },
        };
        let (mut read, mut write) = stream.into_halves();
        let offer = Handshake::offer(self.preamble()).encode();
        write.write_all(&offer).await.map_err(lost)?;
        write.flush().await.map_err(lost)?;
        let mut response = [0; Handshake::LEN];
        read.read_exact(&mut response).await.map_err(lost)?;
        if response.starts_with(&TLS_ALERT) {
            return Err(closed());
        }
        let version = Handshake::decode(response)
            .confirm(self.preamble())
            .map_err(|source| DialError::Handshake { address: address.clone(), source })?;
        self.framed::<S>(read, write, version, BytesMut::new())
            .map_err(|source| DialError::Sender { address: address.clone(), source })
    }

    /// Builds both halves of an established connection. `received` holds any bytes that followed
    /// the handshake.
    pub(super) fn framed<S: Transport>(
        &self,
        read: S::Read,
        write: S::Write,
        version: ProtocolVersion,
        received: BytesMut,
    ) -> Result<Connection<S>, FrameError> {
        let decoder = FrameDecoder::new(version, self.options().frame_bytes_max);
        let encoder = FrameEncoder::new(version, self.advertised())?;
        Ok(Connection {
            reader: FramedReader::new(read, received, decoder, self.compression()),
            writer: FramedWriter::new(write, encoder, self.compression()),
        })
    }
}
