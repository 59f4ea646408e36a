//! Keeps the open requests of a REST client that sends GOAWAY, or that cancels many others.
//!
//! Socket (or TLS) ↔ **this** ↔ `frame_guard`. After its GOAWAY, a client still awaits its responses:
//! Node answers our GOAWAY that way. Its last stream id refers to pushed streams only, but
//! actix-http's h2 0.3 drops every request above it. So the library sees the maximum id instead.
//!
//! The library also closes the connection if too many requests are reset before it has handed them
//! over, which it does only when its input pauses. So the input pauses in time.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::{Sleep, sleep};

use super::frames::{Scanner, kind};
use crate::server::filtered::{Filter, Filtered};

/// The maximum stream id, which no client reaches.
const NO_STREAM: u32 = 0x7fff_ffff;
/// The same, as the start of a GOAWAY's payload.
const NO_STREAM_BYTES: &[u8] = &NO_STREAM.to_be_bytes();
/// How many such resets the library tolerates. actix-http has no setting for it.
const RESETS_MAX: usize = 20;
/// A timer, because the library reads again for each request that it hands over.
const PAUSE: Duration = Duration::from_millis(1);
/// After so many pauses in one burst of input, the library closes the connection, as on the gRPC
/// port. Further pauses would slow a flood down so much that it might never exceed `abuse.resets`.
const PAUSES_MAX: usize = 30;

/// A connection whose input is corrected.
pub(crate) type GoAwayIo<T> = Filtered<Corrections, T>;

/// Raises the stream id of each GOAWAY that is read, and spaces out resets.
#[derive(Debug)]
pub(crate) struct Corrections {
    incoming: Scanner,
    /// What replaces the next bytes read, which are the stream id in a client's GOAWAY.
    replacement: &'static [u8],
    /// The highest stream id.
    newest: u32,
    /// The highest stream id at the last pause.
    handed_over: u32,
    /// The resets of streams that were opened since that pause.
    resets: usize,
    pause: Option<Pin<Box<Sleep>>>,
    /// The pauses since the socket was last empty.
    pauses: usize,
    /// Input that waits for the end of the pause.
    held: Bytes,
}

impl<T> GoAwayIo<T> {
    /// Wraps a connection whose preface has not been read yet.
    pub(crate) fn new(inner: T) -> Self {
        let filter = Corrections {
            incoming: Scanner::of_client(),
            replacement: &[],
            newest: 0,
            handed_over: 0,
            resets: 0,
            pause: None,
            pauses: 0,
            held: Bytes::new(),
        };
        Self { filter, inner }
    }
}

impl Corrections {
    fn must_pause(&self) -> bool {
        self.resets >= RESETS_MAX && self.pauses < PAUSES_MAX
    }

    /// Resolves when the library has had time to hand over the requests that it has read.
    fn poll_pause(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let pause = self.pause.get_or_insert_with(|| Box::pin(sleep(PAUSE)));
        ready!(pause.as_mut().poll(cx));
        self.pause = None;
        self.pauses += 1;
        self.resets = 0;
        self.handed_over = self.newest;
        Poll::Ready(())
    }

    /// Corrects the input up to the next pause, and returns the rest.
    fn rewrite<'a>(&mut self, mut bytes: &'a mut [u8]) -> &'a [u8] {
        while !bytes.is_empty() && !self.must_pause() {
            let length = self.incoming.rest_of_part().min(bytes.len());
            let (part, rest) = bytes.split_at_mut(length);
            for (byte, new) in part.iter_mut().zip(self.replacement) {
                *byte = *new;
            }
            self.replacement = self.replacement.get(length..).unwrap_or_default();
            self.incoming.feed(part, |frame| match frame.kind {
                kind::GOAWAY if frame.length >= NO_STREAM_BYTES.len() => {
                    self.replacement = NO_STREAM_BYTES;
                }
                kind::HEADERS => self.newest = self.newest.max(frame.stream),
                kind::RST_STREAM if frame.stream > self.handed_over => self.resets += 1,
                _ => {}
            });
            bytes = rest;
        }
        bytes
    }
}

impl Filter for Corrections {
    fn poll_read(
        &mut self,
        inner: Pin<&mut impl AsyncRead>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.must_pause() {
            ready!(self.poll_pause(cx));
        }
        let before = buffer.filled().len();
        if self.held.is_empty() {
            if inner.poll_read(cx, buffer)?.is_pending() {
                self.pauses = 0;
                return Poll::Pending;
            }
        } else {
            let length = self.held.len().min(buffer.remaining());
            buffer.put_slice(&self.held.split_to(length));
        }
        let end = buffer.filled().len();
        let rest = self.rewrite(buffer.filled_mut().get_mut(before..).unwrap_or_default());
        let passed = end - rest.len();
        if !rest.is_empty() {
            self.held = [rest, &self.held[..]].concat().into();
        }
        buffer.set_filled(passed);
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const REQUEST: &[u8] = &[0, 0, 1, kind::HEADERS, 5, 0, 0, 0, 7, 0x88];

    fn goaway(last: u32) -> Vec<u8> {
        [&[0, 0, 8, kind::GOAWAY, 0, 0, 0, 0, 0][..], &last.to_be_bytes(), &[0; 4]].concat()
    }

    #[tokio::test]
    async fn a_clients_goaway_spares_its_requests_wherever_it_is_split() {
        // A body that looks like the frame stays as it is.
        let body = [vec![0, 0, 17, kind::DATA, 1, 0, 0, 0, 7], goaway(0)].concat();
        let input = |last: u32| [PREFACE, REQUEST, &goaway(last), &body].concat();
        let sent = input(0);
        for size in 1..=sent.len() {
            let (mut client, server) = tokio::io::duplex(4096);
            let mut server = GoAwayIo::new(server);
            let mut passed = Vec::new();
            for chunk in sent.chunks(size) {
                client.write_all(chunk).await.expect("sends");
                let mut bytes = vec![0_u8; chunk.len()];
                server.read_exact(&mut bytes).await.expect("reads");
                passed.append(&mut bytes);
            }
            assert_eq!(passed, input(NO_STREAM), "in chunks of {size}");
        }
    }
}
