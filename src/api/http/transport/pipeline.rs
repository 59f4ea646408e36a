//! The input of an HTTP/1 connection, which is read only as fast as its requests are served.
//!
//! actix-http parses every pipelined request that it gets. Once 16 of them wait and its buffer is
//! full, it wakes itself without end. So further requests stay in the socket.

use std::cell::Cell;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, ReadBuf};

use super::scanner::Scanner;
use crate::server::filtered::{Filter, Filtered};

/// How many requests may wait for their handler.
const WAITING_MAX: usize = 8;

/// What the input shares with the handlers of its connection. Stored as connection data.
#[derive(Default)]
pub(crate) struct Pipeline {
    waiting: Cell<usize>,
    reader: Cell<Option<Waker>>,
}

impl Pipeline {
    /// Records that a request has reached its handler.
    pub(super) fn advance(&self) {
        self.waiting.set(self.waiting.get().saturating_sub(1));
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }
}

/// A connection whose input is paced.
pub(crate) type Paced<T> = Filtered<Pacing, T>;

/// Passes the input through a [`Scanner`], and holds back the requests that have no room.
#[derive(Default)]
pub(crate) struct Pacing {
    pub(crate) pipeline: Rc<Pipeline>,
    scanner: Scanner,
    /// Input that was read, but not scanned.
    held: Bytes,
}

impl<T> Paced<T> {
    pub(crate) fn new(inner: T) -> Self {
        Self { filter: Pacing::default(), inner }
    }
}

impl Filter for Pacing {
    fn poll_read(
        &mut self,
        mut inner: Pin<&mut impl AsyncRead>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { pipeline, scanner, held } = self;
        let before = buffer.filled().len();
        // Returning without bytes would signal the end of the input.
        while buffer.filled().len() == before {
            let room = WAITING_MAX - pipeline.waiting.get();
            let is_new = held.is_empty();
            if is_new {
                ready!(inner.as_mut().poll_read(cx, buffer))?;
            } else if room == 0 && scanner.is_between_requests() {
                pipeline.reader.set(Some(cx.waker().clone()));
                return Poll::Pending;
            } else {
                buffer.put_slice(&held[..held.len().min(buffer.remaining())]);
            }
            let input = &mut buffer.filled_mut()[before..];
            if input.is_empty() {
                break;
            }
            let scanned = scanner.correct(input, room);
            if is_new || scanned.read == held.len() {
                *held = Bytes::copy_from_slice(&input[scanned.read..]);
            } else {
                held.advance(scanned.read);
            }
            pipeline.waiting.update(|waiting| waiting + scanned.requests);
            buffer.set_filled(before + scanned.kept);
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What can be read without waiting, in pieces of this size.
    fn available(paced: &mut Paced<&[u8]>, size: usize) -> String {
        let mut all = Vec::new();
        let mut piece = vec![0; size];
        loop {
            let mut buffer = ReadBuf::new(&mut piece);
            let mut cx = Context::from_waker(Waker::noop());
            let read = Pin::new(&mut *paced).poll_read(&mut cx, &mut buffer);
            if read.is_pending() || buffer.filled().is_empty() {
                return String::from_utf8(all).expect("text");
            }
            all.extend_from_slice(buffer.filled());
        }
    }

    #[test]
    fn each_handler_makes_room_for_one_more_request_wherever_the_input_is_split() {
        let request = |n| format!("POST /{n} HTTP/1.1\r\nContent-Length: 2\r\n\r\n{{}}");
        let requests = Vec::from_iter((0..3 * WAITING_MAX).map(request));
        let input = requests.join("\r\n");
        for size in 1..=input.len() {
            let mut paced = Paced::new(input.as_bytes());
            assert_eq!(available(&mut paced, size), requests[..WAITING_MAX].concat());
            for request in &requests[WAITING_MAX..] {
                paced.filter.pipeline.advance();
                assert_eq!(available(&mut paced, size / 2 + 1), *request, "{size}");
            }
        }
    }
}
