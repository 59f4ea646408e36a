//! Streaming decompression of one message. Memory is reserved from the budget before it is
//! allocated.

use std::io::{self, Write as _};

use bytes::Bytes;
use flate2::write::GzDecoder;

use beegate_actors::gateway::RequestBytes;
use beegate_error::GatewayError;

/// Minimum and maximum size of an output chunk, in bytes.
const PIECE_MIN: usize = 4 * 1024;
const PIECE_MAX: usize = 64 * 1024;

/// The reason a message cannot be decompressed.
#[derive(Debug)]
pub enum InflateError {
    /// It is larger than the limit.
    TooLarge,
    /// The memory budget is exhausted.
    NoCapacity(GatewayError),
    /// It is not valid gzip.
    Broken(io::Error),
}

/// A message that is being decompressed.
#[derive(Debug)]
pub struct Inflate<'a> {
    decoder: GzDecoder<Output<'a>>,
}

/// The decompressed output, in chunks so that growing copies nothing. Their capacity is reserved in
/// `bytes`.
#[derive(Debug)]
struct Output<'a> {
    pieces: Vec<Vec<u8>>,
    length: usize,
    capacity: usize,
    bytes: &'a RequestBytes,
    limit: usize,
    /// The reason for a failed write, which `io::Error` cannot carry.
    refused: Option<InflateError>,
}

impl<'a> Inflate<'a> {
    /// Starts a message of at most `limit` bytes.
    #[must_use]
    pub fn new(bytes: &'a RequestBytes, limit: usize) -> Self {
        let (pieces, length, capacity) = (Vec::new(), 0, 0);
        let output = Output { pieces, length, capacity, bytes, limit, refused: None };
        Self { decoder: GzDecoder::new(output) }
    }

    /// Decompresses the next bytes. Data after the end of the gzip stream is ignored.
    ///
    /// # Errors
    /// [`InflateError`]. The decoder must not be used afterwards.
    pub fn push(&mut self, mut data: &[u8]) -> Result<(), InflateError> {
        while !data.is_empty() {
            match self.decoder.write(data) {
                Ok(0) => break,
                Ok(taken) => data = data.get(taken..).unwrap_or_default(),
                Err(error) => return Err(self.why(error)),
            }
        }
        Ok(())
    }

    /// Returns the complete message.
    ///
    /// # Errors
    /// [`InflateError`].
    pub fn finish(&mut self) -> Result<Bytes, InflateError> {
        if let Err(error) = self.decoder.try_finish() {
            return Err(self.why(error));
        }
        Ok(std::mem::take(&mut self.decoder.get_mut().pieces).concat().into())
    }

    fn why(&mut self, error: io::Error) -> InflateError {
        self.decoder.get_mut().refused.take().unwrap_or(InflateError::Broken(error))
    }
}

impl Output<'_> {
    /// Appends as much as fits into the last chunk, or into a new one.
    fn take(&mut self, data: &[u8]) -> Result<usize, InflateError> {
        if self.length + data.len() > self.limit {
            return Err(InflateError::TooLarge);
        }
        let full = |piece: &Vec<u8>| piece.len() == piece.capacity();
        if self.pieces.last().is_none_or(full) {
            let size = self.length.clamp(PIECE_MIN, PIECE_MAX);
            self.bytes.hold(self.capacity + size).map_err(InflateError::NoCapacity)?;
            let piece = Vec::with_capacity(size);
            self.capacity += piece.capacity();
            self.pieces.push(piece);
        }
        let Some(piece) = self.pieces.last_mut() else { return Ok(0) };
        let taken = data.len().min(piece.capacity() - piece.len());
        piece.extend_from_slice(data.get(..taken).unwrap_or_default());
        self.length += taken;
        Ok(taken)
    }
}

impl io::Write for Output<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.take(data).map_err(|why| {
            self.refused = Some(why);
            io::Error::other("the message is refused")
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
