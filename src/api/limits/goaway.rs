//! Ends an HTTP/2 connection whose library cannot be asked to: writes GOAWAY between its frames.
//!
//! `frame_guard` ↔ **this** ↔ HTTP/2. As RFC 9113 (6.8) has it, in two steps. The first GOAWAY names no
//! stream, and a PING goes with it; what the client sent before it read them is served. When the
//! PING is answered nothing more can come, and when the last answer has left the second GOAWAY names
//! the last stream, and HTTP/2 is told that the client closed the connection. The answer to our PING is
//! taken out of what HTTP/2 reads, which did not ask.

use std::cell::{Cell, RefCell};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::frames::{Scanner, kind};
use super::streams::Streams;

/// The number of a stream that no client reaches.
const NO_STREAM: u32 = 0x7fff_ffff;
/// What our PING carries; no library's does.
const MARK: [u8; 8] = *b"farewell";
/// The answer to it.
const ANSWER: [u8; 17] =
    [0, 0, 8, kind::PING, 1, 0, 0, 0, 0, b'f', b'a', b'r', b'e', b'w', b'e', b'l', b'l'];

/// Says that the client should go.
#[derive(Clone, Debug, Default)]
pub struct CloseSignal(Rc<Said>);

#[derive(Debug, Default)]
struct Said {
    said: Cell<bool>,
    /// Whom the connection's reader wakes.
    reader: RefCell<Option<Waker>>,
}

impl CloseSignal {
    /// See the type.
    pub fn request(&self) {
        self.0.said.set(true);
        if let Some(reader) = self.0.reader.take() {
            reader.wake();
        }
    }

    /// Whether it was said.
    #[must_use]
    pub fn is_requested(&self) -> bool {
        self.0.said.get()
    }

    fn listen(&self, waker: &Waker) {
        let mut reader = self.0.reader.borrow_mut();
        if !reader.as_ref().is_some_and(|known| known.will_wake(waker)) {
            *reader = Some(waker.clone());
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Nothing was said.
    Staying,
    /// The first GOAWAY and the PING are being written, or wait for their answer.
    Told,
    /// The client knows.
    Known,
    /// The second GOAWAY is being written.
    Leaving,
    /// All was said.
    Gone,
}

/// See the module.
#[derive(Debug)]
pub struct GoAwayIo<T> {
    inner: T,
    wish: CloseSignal,
    phase: Phase,
    incoming: Scanner,
    outgoing: Scanner,
    streams: Streams,
    /// The server said something: its settings, which must come first.
    greeted: bool,
    /// Ours, to be written between two frames.
    pending: Vec<u8>,
    /// Some of it was written.
    within: bool,
    /// The last bytes that came, where the answer may have begun.
    tail: Vec<u8>,
}

fn goaway(last: u32) -> Vec<u8> {
    let mut frame = vec![0, 0, 8, kind::GOAWAY, 0, 0, 0, 0, 0];
    frame.extend(last.to_be_bytes());
    // NO_ERROR.
    frame.extend([0; 4]);
    frame
}

fn ping() -> Vec<u8> {
    let mut frame = vec![0, 0, 8, kind::PING, 0, 0, 0, 0, 0];
    frame.extend(MARK);
    frame
}

impl<T: AsyncRead + AsyncWrite + Unpin> GoAwayIo<T> {
    /// A connection over `inner` that ends when `wish` says so.
    pub fn new(inner: T, wish: CloseSignal) -> Self {
        Self {
            inner,
            wish,
            phase: Phase::Staying,
            incoming: Scanner::of_client(),
            outgoing: Scanner::of_server(),
            streams: Streams::default(),
            greeted: false,
            pending: Vec::new(),
            within: false,
            tail: Vec::new(),
        }
    }

    /// Says what is to be said, as far as that can be done now.
    fn go_on(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if !self.greeted || !self.outgoing.is_between_frames() {
            return Ok(());
        }
        match self.phase {
            Phase::Staying if self.wish.is_requested() => {
                self.pending = [goaway(NO_STREAM), ping()].concat();
                self.phase = Phase::Told;
            }
            Phase::Known if self.streams.is_idle() => {
                self.pending = goaway(self.streams.highest());
                self.phase = Phase::Leaving;
            }
            _ => {}
        }
        if self.pending.is_empty() {
            return Ok(());
        }
        match self.write_pending(cx) {
            Poll::Ready(Err(error)) => Err(error),
            Poll::Pending => Ok(()),
            Poll::Ready(Ok(())) => {
                if self.phase == Phase::Leaving {
                    self.phase = Phase::Gone;
                }
                // Whatever is not flushed now is flushed with what follows, or when it is closed.
                match Pin::new(&mut self.inner).poll_flush(cx) {
                    Poll::Ready(flushed) => flushed,
                    Poll::Pending => Ok(()),
                }
            }
        }
    }

    fn write_pending(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.pending.is_empty() {
            let written = ready!(Pin::new(&mut self.inner).poll_write(cx, &self.pending))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.pending.drain(..written);
            self.within = !self.pending.is_empty();
        }
        Poll::Ready(Ok(()))
    }

    /// Looks for the answer to our PING in bytes that just came; where it is whole among them, it is
    /// taken out. Gives back how many bytes are left.
    fn take_answer(&mut self, bytes: &mut [u8]) -> usize {
        if let Some(at) = bytes.windows(ANSWER.len()).position(|part| part == ANSWER) {
            self.phase = Phase::Known;
            bytes.copy_within(at + ANSWER.len().., at);
            return bytes.len() - ANSWER.len();
        }
        self.tail.extend_from_slice(bytes.get(..ANSWER.len()).unwrap_or(bytes));
        if self.tail.windows(ANSWER.len()).any(|part| part == ANSWER) {
            self.phase = Phase::Known;
        }
        self.tail.extend_from_slice(bytes.get(ANSWER.len()..).unwrap_or_default());
        let surplus = self.tail.len().saturating_sub(ANSWER.len() - 1);
        self.tail.drain(..surplus);
        bytes.len()
    }

    fn wrote(&mut self, bytes: &[u8], cx: &Context<'_>) {
        let streams = &mut self.streams;
        self.outgoing.feed(bytes, |frame| streams.sent(frame));
        self.greeted |= !bytes.is_empty();
        let due = match self.phase {
            Phase::Staying => self.wish.is_requested(),
            Phase::Known => self.streams.is_idle(),
            _ => false,
        };
        if due && self.outgoing.is_between_frames() {
            // HTTP/2 reads again, and with that `go_on` happens.
            cx.waker().wake_by_ref();
        }
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for GoAwayIo<T> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        loop {
            this.wish.listen(cx.waker());
            this.go_on(cx)?;
            if this.phase == Phase::Gone {
                return Poll::Ready(Ok(()));
            }
            let before = buffer.filled().len();
            ready!(Pin::new(&mut this.inner).poll_read(cx, buffer))?;
            let bytes = buffer.filled_mut().get_mut(before..).unwrap_or_default();
            if bytes.is_empty() {
                return Poll::Ready(Ok(()));
            }
            let streams = &mut this.streams;
            this.incoming.feed(bytes, |frame| streams.received(frame));
            if this.phase == Phase::Told {
                let left = this.take_answer(bytes);
                buffer.set_filled(before + left);
            }
            if buffer.filled().len() > before {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncWrite for GoAwayIo<T> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.within {
            ready!(this.write_pending(cx))?;
        }
        let written = ready!(Pin::new(&mut this.inner).poll_write(cx, bytes))?;
        this.wrote(bytes.get(..written).unwrap_or_default(), cx);
        Poll::Ready(Ok(written))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.within {
            ready!(this.write_pending(cx))?;
        }
        let written = ready!(Pin::new(&mut this.inner).poll_write_vectored(cx, slices))?;
        let mut left = written;
        for slice in slices {
            let bytes = slice.get(..left.min(slice.len())).unwrap_or_default();
            left -= bytes.len();
            this.wrote(bytes, cx);
        }
        Poll::Ready(Ok(written))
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

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

    use super::*;

    const SETTINGS: [u8; 9] = [0, 0, 0, kind::SETTINGS, 0, 0, 0, 0, 0];
    const REQUEST: [u8; 10] = [0, 0, 1, kind::HEADERS, 5, 0, 0, 0, 7, 0x88];
    const RESPONSE: [u8; 10] = [0, 0, 1, kind::HEADERS, 5, 0, 0, 0, 7, 0x88];

    /// A connection after both sides greeted.
    async fn greeted() -> (GoAwayIo<DuplexStream>, DuplexStream, CloseSignal) {
        let (mut client, server) = tokio::io::duplex(4096);
        let wish = CloseSignal::default();
        let mut server = GoAwayIo::new(server, wish.clone());
        client.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.expect("sends");
        let mut preface = [0; 24];
        server.read_exact(&mut preface).await.expect("reads");
        server.write_all(&SETTINGS).await.expect("writes");
        client.read_exact(&mut [0; 9]).await.expect("reads");
        (server, client, wish)
    }

    /// What HTTP/2 reads now, without waiting.
    fn reads(server: &mut GoAwayIo<DuplexStream>) -> Option<Vec<u8>> {
        let mut buffer = [0; 100];
        let mut buffer = ReadBuf::new(&mut buffer);
        let mut cx = Context::from_waker(futures::task::noop_waker_ref());
        match Pin::new(server).poll_read(&mut cx, &mut buffer) {
            Poll::Ready(read) => read.map(|()| buffer.filled().to_vec()).ok(),
            Poll::Pending => None,
        }
    }

    async fn told(client: &mut DuplexStream) {
        let mut frames = [0; 34];
        client.read_exact(&mut frames).await.expect("reads");
        assert_eq!(frames[..17], goaway(NO_STREAM));
        assert_eq!(frames[17..], ping());
    }

    #[tokio::test]
    async fn what_was_sent_before_the_client_knew_is_answered() {
        let (mut server, mut client, wish) = greeted().await;
        assert_eq!(reads(&mut server), None);
        wish.request();
        assert_eq!(reads(&mut server), None);
        told(&mut client).await;
        // It had sent a request; then it answers, in the same piece.
        client.write_all(&[&REQUEST[..], &ANSWER].concat()).await.expect("sends");
        assert_eq!(reads(&mut server).as_deref(), Some(&REQUEST[..]), "without our own business");
        assert_eq!(reads(&mut server), None, "it waits for the answer");
        server.write_all(&RESPONSE).await.expect("writes");
        assert_eq!(reads(&mut server), Some(Vec::new()), "the end");
        drop(server);
        let mut rest = Vec::new();
        client.read_to_end(&mut rest).await.expect("reads");
        assert_eq!(rest, [&RESPONSE[..], &goaway(7)].concat());
    }

    #[tokio::test]
    async fn an_idle_connection_ends_with_the_answer_wherever_it_is_cut() {
        for cut in 0..ANSWER.len() {
            // Streams of the library have nothing to read for who takes all of a turn.
            tokio::task::yield_now().await;
            let (mut server, mut client, wish) = greeted().await;
            wish.request();
            assert_eq!(reads(&mut server), None);
            told(&mut client).await;
            let (begin, end) = ANSWER.split_at(cut);
            client.write_all(begin).await.expect("sends");
            let passed = reads(&mut server).map_or(0, |bytes| bytes.len());
            assert_eq!(passed, cut, "what is not whole passes");
            client.write_all(end).await.expect("sends");
            if cut > 0 {
                assert_eq!(reads(&mut server).as_deref(), Some(end));
            }
            assert_eq!(reads(&mut server), Some(Vec::new()), "cut at {cut}");
            let mut last = [0; 17];
            client.read_exact(&mut last).await.expect("reads");
            assert_eq!(last[..], goaway(0));
        }
    }

    #[tokio::test]
    async fn nothing_is_said_within_a_frame_or_before_the_greeting() {
        let (client, server) = tokio::io::duplex(4096);
        let wish = CloseSignal::default();
        let mut early = GoAwayIo::new(server, wish.clone());
        wish.request();
        assert_eq!(reads(&mut early), None);
        drop(early);
        let mut said = Vec::new();
        tokio::io::BufReader::new(client).read_to_end(&mut said).await.expect("reads");
        assert_eq!(said, b"");
        let (mut server, mut client, wish) = greeted().await;
        server.write_all(&RESPONSE[..4]).await.expect("writes");
        wish.request();
        assert_eq!(reads(&mut server), None);
        server.write_all(&RESPONSE[4..]).await.expect("writes");
        assert_eq!(reads(&mut server), None);
        let mut frame = [0; 10];
        client.read_exact(&mut frame).await.expect("reads");
        assert_eq!(frame, RESPONSE);
        told(&mut client).await;
    }
}
