//! Compression of everything after a connection's handshake (cluster-protocol §1.7).
//!
//! Each direction is one gzip member or one stream of Snappy frames. Invariant: a step of the
//! decompressor has a bounded output, and frames are decoded between steps, so the limit of a frame
//! also bounds what a peer can make us decompress.

use std::collections::VecDeque;
use std::io::{self, Write as _};

use bytes::{Buf as _, BufMut as _, BytesMut};
use flate2::write::{GzDecoder, GzEncoder};

use beegate_config::Compression;

/// The input of one gzip step, which expands to at most 1,032 times its size.
const GZIP_STEP: usize = 1 << 10;
/// A Snappy chunk begins with its type and three bytes of length.
const SNAPPY_HEADER: usize = 4;
/// More than the 64 KiB of a Snappy chunk can take when compressed.
const SNAPPY_CHUNK_MAX: usize = 128 << 10;

/// The compression of a stream that begins with this byte. A plain one begins with the length of a
/// host, which is smaller than either magic number.
pub(super) fn detect(first: u8) -> Compression {
    match first {
        0x1f => Compression::Gzip,
        0xff => Compression::Snappy,
        _ => Compression::None,
    }
}

/// Compresses one direction of a connection.
#[derive(Debug)]
pub(super) enum Compressor {
    Gzip(Box<GzEncoder<Vec<u8>>>),
    Snappy(Box<snap::write::FrameEncoder<Vec<u8>>>),
}

impl Compressor {
    pub(super) fn new(compression: Compression) -> Option<Self> {
        // The fastest level, because this runs on the data threads.
        let level = flate2::Compression::fast();
        Some(match compression {
            Compression::None => return None,
            Compression::Gzip => Self::Gzip(GzEncoder::new(Vec::new(), level).into()),
            Compression::Snappy => Self::Snappy(snap::write::FrameEncoder::new(Vec::new()).into()),
        })
    }

    /// The bytes from which the peer can decompress all of `plain`.
    pub(super) fn compress(&mut self, plain: &[u8]) -> io::Result<Vec<u8>> {
        let output = match self {
            Self::Gzip(encoder) => {
                encoder.write_all(plain)?;
                // If a large block has just ended, the first flush only drains that block, and
                // miniz_oxide keeps the input that follows it.
                encoder.flush()?;
                encoder.flush()?;
                encoder.get_mut()
            }
            Self::Snappy(encoder) => {
                encoder.write_all(plain)?;
                encoder.flush()?;
                encoder.get_mut()
            }
        };
        Ok(std::mem::take(output))
    }
}

/// Decompresses one direction of a connection.
#[derive(Debug)]
pub(super) enum Decompressor {
    Gzip(Box<GzDecoder<Vec<u8>>>),
    Snappy(Box<snap::read::FrameDecoder<VecDeque<u8>>>),
}

impl Decompressor {
    pub(super) fn new(compression: Compression) -> Option<Self> {
        Some(match compression {
            Compression::None => return None,
            Compression::Gzip => Self::Gzip(GzDecoder::new(Vec::new()).into()),
            Compression::Snappy => {
                Self::Snappy(snap::read::FrameDecoder::new(VecDeque::new()).into())
            }
        })
    }

    /// Decompresses the front of `input` into `plain`. Returns `false` if it needs more input.
    pub(super) fn step(&mut self, input: &mut BytesMut, plain: &mut BytesMut) -> io::Result<bool> {
        match self {
            Self::Gzip(_) if input.is_empty() => return Ok(false),
            Self::Gzip(decoder) => {
                decoder.write_all(&input.split_to(input.len().min(GZIP_STEP)))?;
                decoder.flush()?;
                plain.extend_from_slice(&std::mem::take(decoder.get_mut()));
            }
            // The decoder cannot resume within a chunk, so it gets only whole ones.
            Self::Snappy(decoder) => {
                let Some(mut length) = input.get(1..SNAPPY_HEADER) else { return Ok(false) };
                let length = SNAPPY_HEADER + length.get_uint_le(3) as usize;
                if length > SNAPPY_CHUNK_MAX {
                    return Err(io::Error::other(format!("a Snappy chunk of {length} bytes")));
                }
                if input.len() < length {
                    return Ok(false);
                }
                decoder.get_mut().write_all(&input.split_to(length))?;
                io::copy(decoder, &mut plain.writer())?;
            }
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decompresses `stream` in pieces of this size, and returns the output of each step.
    fn steps(compression: Compression, stream: &[u8], piece: usize) -> io::Result<Vec<BytesMut>> {
        let mut decompressor = Decompressor::new(compression).unwrap();
        let mut input = BytesMut::new();
        let mut plain = BytesMut::new();
        let mut steps = Vec::new();
        for piece in stream.chunks(piece) {
            input.extend_from_slice(piece);
            while decompressor.step(&mut input, &mut plain)? {
                steps.push(plain.split());
            }
        }
        Ok(steps)
    }

    #[test]
    fn any_split_gives_the_same_bytes_in_bounded_steps() {
        let messages = [b"short".to_vec(), vec![0; 3 << 20], (0..=255).collect()];
        for compression in [Compression::Gzip, Compression::Snappy] {
            let mut compressor = Compressor::new(compression).unwrap();
            let stream = messages.each_ref().map(|plain| compressor.compress(plain).unwrap());
            assert_eq!(detect(stream[0][0]), compression);
            for piece in [1, 1_000, usize::MAX] {
                let steps = steps(compression, &stream.concat(), piece).unwrap();
                assert!(steps.iter().all(|step| step.len() <= 1_032 * GZIP_STEP));
                assert!(steps.concat() == messages.concat(), "{compression:?}, {piece}");
            }
        }
    }

    /// Deflate ends a block after about 58 KB of such data.
    #[test]
    fn a_message_that_hardly_compresses_arrives_without_the_next_one() {
        let next = |state: &u32| Some(state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223));
        let states = std::iter::successors(Some(1_u32), next).take(70_000);
        let noise: Vec<u8> = states.map(|state| state.to_be_bytes()[0] % 85).collect();
        for compression in [Compression::Gzip, Compression::Snappy] {
            for size in (30_000..=noise.len()).step_by(1_000) {
                let plain = &noise[..size];
                let stream = Compressor::new(compression).unwrap().compress(plain).unwrap();
                let steps = steps(compression, &stream, usize::MAX).unwrap();
                assert!(steps.concat() == plain, "{compression:?}, {size}");
            }
        }
    }

    #[test]
    fn damaged_streams_are_errors() {
        for compression in [Compression::Gzip, Compression::Snappy] {
            let mut stream = Compressor::new(compression).unwrap().compress(b"sound").unwrap();
            stream.extend([0xff; 16]);
            assert!(steps(compression, &stream, 100).is_err(), "{compression:?}");
        }
    }
}
