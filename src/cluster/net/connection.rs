//! An established connection, which reads and writes frames in batches.
//!
//! The owner drives it: one task may hold both halves in a `select!`, or two tasks one half each.
//! All operations are cancel-safe, because partial reads and unwritten bytes stay in the half's
//! buffer.
//!
//! Invariants: a read waits only if it has no complete frame; written frames are collected in one
//! buffer, which [`FramedWriter::flush`] sends with as few system calls as possible.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use futures::FutureExt as _;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::compression::{Compressor, Decompressor, detect};
use super::transport::Transport;
use beegate_config::Compression;
use beegate_wire::address::Address;
use beegate_wire::frame::{Frame, FrameDecoder, FrameEncoder, FrameError, Status};
use beegate_wire::sbe::{ExecuteCommandRequest, Message as _};

/// Capacity reserved for reads, in bytes.
const READ_CHUNK: usize = 16 << 10;
/// Spare capacity that is enough for another read.
const READ_SPARE_MIN: usize = 4 << 10;
/// Maximum capacity reserved for a frame before any of it has arrived.
const READ_SPARE_MAX: usize = 60 << 10;
/// A read buffer that held more than this is left to its frames, and freed with them.
const READ_BUFFER_RETAINED: usize = 128 << 10;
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
    /// The peer uses this compression, and we use another.
    #[error("the peer's compression is {0}: set cluster.compression = {0}")]
    Compression(&'static str),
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
    /// The bytes as they were received.
    buffer: BytesMut,
    /// Our compression, until the peer's first byte has been compared with it.
    unchecked: Option<Compression>,
    /// With its output.
    decompressor: Option<(Decompressor, BytesMut)>,
    decoder: FrameDecoder,
    /// Size of the recent frames. With this much capacity, the next frame needs one read and no
    /// copy.
    expected: usize,
}

impl<R: AsyncRead + Unpin> FramedReader<R> {
    /// A reader after the handshake; `buffer` holds what was received beyond it.
    pub fn new(io: R, buffer: BytesMut, decoder: FrameDecoder, compression: Compression) -> Self {
        let decompressor = Decompressor::new(compression).map(|new| (new, BytesMut::new()));
        Self { io, buffer, unchecked: Some(compression), decompressor, decoder, expected: 0 }
    }

    /// Waits for bytes and appends the frames they complete, at least one, to `frames`.
    ///
    /// # Errors
    /// The connection is unusable after any error. Frames that came before it are in `frames`.
    pub async fn read(&mut self, frames: &mut Vec<Frame>) -> Result<usize, ConnectionError> {
        loop {
            let before = frames.len();
            let bytes = self.buffer.len();
            self.decode(frames)?;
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

    /// Appends frames from the buffer, at least one if it has any.
    fn decode(&mut self, frames: &mut Vec<Frame>) -> Result<(), ConnectionError> {
        if let Some(&first) = self.buffer.first()
            && self.unchecked.take().is_some_and(|ours| ours != detect(first))
        {
            return Err(ConnectionError::Compression(detect(first).name()));
        }
        let before = frames.len();
        let Some((decompressor, plain)) = &mut self.decompressor else {
            return take_frames(&mut self.decoder, &mut self.buffer, frames);
        };
        while frames.len() == before && decompressor.step(&mut self.buffer, plain)? {
            take_frames(&mut self.decoder, plain, frames)?;
        }
        Ok(())
    }

    /// The peer's advertised address, once its first frame began to arrive.
    pub fn sender(&self) -> Option<&Address> {
        self.decoder.sender()
    }
}

/// Moves the complete frames out of `buffer`.
fn take_frames(
    decoder: &mut FrameDecoder,
    buffer: &mut BytesMut,
    frames: &mut Vec<Frame>,
) -> Result<(), ConnectionError> {
    let held = buffer.len();
    while let Some(frame) = decoder.decode(buffer)? {
        frames.push(frame);
    }
    if held > READ_BUFFER_RETAINED && buffer.len() < held {
        *buffer = BytesMut::from(&buffer[..]);
    }
    Ok(())
}

/// Writes frames.
#[derive(Debug)]
pub struct FramedWriter<W> {
    io: W,
    buffer: BytesMut,
    encoder: FrameEncoder,
    compressor: Option<Compressor>,
    /// How many bytes at the front of the buffer are compressed already.
    compressed: usize,
}

impl<W: AsyncWrite + Unpin> FramedWriter<W> {
    /// A writer after the handshake.
    pub fn new(io: W, encoder: FrameEncoder, compression: Compression) -> Self {
        let compressor = Compressor::new(compression);
        Self { io, buffer: BytesMut::new(), encoder, compressor, compressed: 0 }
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
    pub fn buffered(&self) -> usize {
        self.buffer.len()
    }

    /// Writes the buffer to the socket. If this is cancelled, the next call writes the rest.
    ///
    /// # Errors
    /// The connection is unusable after any error.
    pub async fn flush(&mut self) -> Result<(), ConnectionError> {
        if let Some(compressor) = &mut self.compressor
            && self.compressed < self.buffer.len()
        {
            let output = compressor.compress(&self.buffer[self.compressed..])?;
            self.buffer.truncate(self.compressed);
            self.buffer.extend_from_slice(&output);
            self.compressed = self.buffer.len();
        }
        while !self.buffer.is_empty() {
            match self.io.write_buf(&mut self.buffer).await? {
                0 => return Err(ConnectionError::Io(io::ErrorKind::WriteZero.into())),
                written => self.compressed = self.compressed.saturating_sub(written),
            }
        }
        // `capacity` would leave out the part that was just written.
        if self.buffer.try_reclaim(WRITE_BUFFER_RETAINED + 1) {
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
        // Most writes finish at once and need no timer.
        if let Some(result) = self.flush().now_or_never() {
            return result;
        }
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

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_wire::frame::ProtocolVersion::V2;

    #[tokio::test]
    async fn neither_half_keeps_the_buffer_of_a_large_frame() {
        let encoder = FrameEncoder::new(V2, &"127.0.0.1:1".parse().unwrap()).unwrap();
        let mut writer = FramedWriter::new(Vec::new(), encoder, Compression::None);
        writer.request(1, "large", &vec![7; 1 << 20]).unwrap();
        writer.flush().await.unwrap();
        assert!(!writer.buffer.try_reclaim(1 << 20));

        let decoder = FrameDecoder::new(V2, 2 << 20);
        let mut reader =
            FramedReader::new(&writer.io[..], BytesMut::new(), decoder, Compression::None);
        assert_eq!(reader.read(&mut Vec::new()).await.unwrap(), 1);
        assert!(!reader.buffer.try_reclaim(1 << 20));
    }
}
