//! An established connection, which reads and writes frames in batches.
//!
//! The owner drives it: one task may hold both halves in a `select!`, or two tasks one half each.
//! All operations are cancel-safe, because partial reads and unwritten bytes stay in the half's
//! buffer.
//!
//! Invariants: a read returns every complete frame that it received; written frames are collected
//! in one buffer, which [`FramedWriter::flush`] sends with as few system calls as possible.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::transport::Transport;
use beegate_wire::address::Address;
use beegate_wire::frame::{Frame, FrameDecoder, FrameEncoder, FrameError, Status};
use beegate_wire::sbe::{ExecuteCommandRequest, Message as _};

/// Capacity reserved for reads, in bytes.
const READ_CHUNK: usize = 16 << 10;
/// Spare capacity that is enough for another read.
const READ_SPARE_MIN: usize = 4 << 10;
/// Maximum capacity reserved for a frame before any of it has arrived.
const READ_SPARE_MAX: usize = 60 << 10;
/// A write buffer that grew beyond this capacity is freed once it is empty.
const WRITE_BUFFER_RETAINED: usize = 64 << 10;

/// The reason a connection ended.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The peer closed it, possibly within a frame.
    #[error("connection closed by the peer")]
    Closed,
    /// The socket failed.
    #[error("connection failed: {0}")]
    Io(#[from] io::Error),
    /// The peer sent invalid frames.
    #[error("unreadable frame: {0}")]
    Frame(#[from] FrameError),
    /// Nothing was received from the peer for too long.
    #[error("nothing received from the peer for {0:?}")]
    Silent(Duration),
    /// The peer stopped reading.
    #[error("the peer accepted no data for {0:?}")]
    Stalled(Duration),
}

/// Both halves of a connection.
#[derive(Debug)]
pub struct Connection<S: Transport> {
    /// Frames from the peer.
    pub reader: FramedReader<S::Read>,
    /// Frames to the peer.
    pub writer: FramedWriter<S::Write>,
}

/// Reads frames.
#[derive(Debug)]
pub struct FramedReader<R> {
    io: R,
    buffer: BytesMut,
    decoder: FrameDecoder,
    /// Size of the recent frames. With this much capacity, the next frame needs one read and no
    /// copy.
    expected: usize,
}

impl<R: AsyncRead + Unpin> FramedReader<R> {
    /// A reader after the handshake; `buffer` holds what was received beyond it.
    #[must_use]
    pub fn new(io: R, buffer: BytesMut, decoder: FrameDecoder) -> Self {
        Self { io, buffer, decoder, expected: 0 }
    }

    /// Waits for bytes and appends the frames they complete, at least one, to `frames`.
    ///
    /// # Errors
    /// The connection is unusable after any error. Frames that came before it are in `frames`.
    pub async fn read(&mut self, frames: &mut Vec<Frame>) -> Result<usize, ConnectionError> {
        loop {
            let (before, bytes) = (frames.len(), self.buffer.len());
            while let Some(frame) = self.decoder.decode(&mut self.buffer)? {
                frames.push(frame);
            }
            if frames.len() > before {
                let count = frames.len() - before;
                self.expected = ((bytes - self.buffer.len()) / count).min(READ_SPARE_MAX);
                return Ok(count);
            }
            let needed = self.expected.saturating_sub(self.buffer.len()) + READ_SPARE_MIN;
            if self.buffer.capacity() - self.buffer.len() < needed {
                self.buffer.reserve(needed.max(READ_CHUNK));
            }
            if self.io.read_buf(&mut self.buffer).await? == 0 {
                return Err(ConnectionError::Closed);
            }
        }
    }

    /// The peer's advertised address, once its first frame began to arrive.
    #[must_use]
    pub fn sender(&self) -> Option<&Address> {
        self.decoder.sender()
    }
}

/// Writes frames.
#[derive(Debug)]
pub struct FramedWriter<W> {
    io: W,
    buffer: BytesMut,
    encoder: FrameEncoder,
}

impl<W: AsyncWrite + Unpin> FramedWriter<W> {
    /// A writer after the handshake.
    #[must_use]
    pub fn new(io: W, encoder: FrameEncoder) -> Self {
        Self { io, buffer: BytesMut::new(), encoder }
    }

    /// Appends a request to the write buffer.
    ///
    /// # Errors
    /// The subject or payload is too long for the format. The buffer is unchanged.
    pub fn request(&mut self, id: i64, subject: &str, payload: &[u8]) -> Result<(), FrameError> {
        self.encoder.request(&mut self.buffer, id, subject, payload)
    }

    /// Appends a command, encoding it directly into the write buffer.
    ///
    /// # Errors
    /// As [`FramedWriter::request`].
    pub fn command(
        &mut self,
        id: i64,
        subject: &str,
        command: &ExecuteCommandRequest,
    ) -> Result<(), FrameError> {
        let len = command.encoded_len();
        self.encoder.request_with(&mut self.buffer, id, subject, len, |out| command.encode(out))
    }

    /// Appends a reply to the write buffer.
    ///
    /// # Errors
    /// The payload is too long for the format. The buffer is unchanged.
    pub fn reply(&mut self, id: i64, status: Status, payload: &[u8]) -> Result<(), FrameError> {
        self.encoder.reply(&mut self.buffer, id, status, payload)
    }

    /// Number of bytes not yet written to the socket.
    #[must_use]
    pub fn buffered(&self) -> usize {
        self.buffer.len()
    }

    /// Writes the buffer to the socket. If this is cancelled, the next call writes the rest.
    ///
    /// # Errors
    /// The connection is unusable after any error.
    pub async fn flush(&mut self) -> Result<(), ConnectionError> {
        while !self.buffer.is_empty() {
            if self.io.write_buf(&mut self.buffer).await? == 0 {
                return Err(ConnectionError::Io(io::ErrorKind::WriteZero.into()));
            }
        }
        if self.buffer.capacity() > WRITE_BUFFER_RETAINED {
            self.buffer = BytesMut::new();
        }
        self.io.flush().await?;
        Ok(())
    }

    /// Like [`FramedWriter::flush`], but fails if the peer accepts no bytes for `stall_timeout`.
    ///
    /// # Errors
    /// The connection is unusable after any error.
    pub async fn flush_within(&mut self, stall_timeout: Duration) -> Result<(), ConnectionError> {
        loop {
            let before = self.buffered();
            if let Ok(result) = tokio::time::timeout(stall_timeout, self.flush()).await {
                return result;
            }
            if self.buffered() == before {
                return Err(ConnectionError::Stalled(stall_timeout));
            }
        }
    }
}
