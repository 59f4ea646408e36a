//! The socket below a client's HTTP/2 connection, and what it shows of the bytes on their way.
//!
//! HTTP/2 tells a response body that a frame was taken, not that it left. Here two more facts are
//! read off: that everything HTTP/2 may send was accepted by the system ([`ClientSocket::flushed`]), and
//! how the connection ended. Jobs in bytes that the client's system threw away unread are given
//! back, though the system here had accepted them ([`ClientSocket::closed`]).
//!
//! Bytes count as unread when the connection is reset within `CONFIRMED_WITHIN` and nothing came from the
//! client after them: its system resets a connection that is closed with unread bytes, or when
//! bytes arrive after it was closed; one that read all closes without a reset.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use futures::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use crate::limits::activity::Activity;
use beegate_actors::gateway::Recall;

/// How long delivered jobs are remembered of which no sign of receipt came.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(1);
/// How long a closed connection is kept to see whether its last bytes are answered by a reset.
const LAST_WORD: Duration = Duration::from_millis(250);
const LAST_WORD_STEP: Duration = Duration::from_millis(5);
/// Deliveries remembered for one connection; the oldest goes first.
const UNCONFIRMED_MAX: usize = 256;

/// One client's socket, seen from above. Shared by the connection and its calls.
#[derive(Debug)]
pub struct ClientSocket {
    tcp: TcpStream,
    activity: Arc<Activity>,
    /// Bytes that HTTP/2 read so far.
    read: AtomicU64,
    reset: AtomicBool,
    flushes: Mutex<Flushes>,
    /// The task that drives the connection.
    connection: AtomicWaker,
    unconfirmed: Mutex<VecDeque<Unconfirmed>>,
}

#[derive(Debug, Default)]
struct Flushes {
    count: u64,
    waiting: Vec<Waker>,
}

/// Jobs of which it is not known whether the client read them.
#[derive(Debug)]
struct Unconfirmed {
    at: Instant,
    /// [`ClientSocket::read`] when they left.
    read: u64,
    recall: Recall,
}

/// A flush to wait for.
#[derive(Clone, Copy, Debug)]
pub struct Flush(u64);

impl ClientSocket {
    /// Watches this socket.
    #[must_use]
    pub fn new(tcp: TcpStream) -> Arc<Self> {
        Arc::new(Self {
            tcp,
            activity: Activity::new(),
            read: AtomicU64::new(0),
            reset: AtomicBool::new(false),
            flushes: Mutex::default(),
            connection: AtomicWaker::new(),
            unconfirmed: Mutex::default(),
        })
    }

    /// What the connection is doing.
    #[must_use]
    pub fn activity(&self) -> &Arc<Activity> {
        &self.activity
    }

    /// Asks for a flush that begins after this call: HTTP/2 flushes whenever its task runs.
    #[must_use]
    pub fn flush(&self) -> Flush {
        let target = lock(&self.flushes).count + 1;
        self.connection.wake();
        Flush(target)
    }

    /// Resolves when that flush is complete.
    pub fn flushed(&self, flush: Flush, cx: &Context<'_>) -> Poll<()> {
        let mut flushes = lock(&self.flushes);
        if flushes.count >= flush.0 {
            return Poll::Ready(());
        }
        if !flushes.waiting.iter().any(|waker| waker.will_wake(cx.waker())) {
            flushes.waiting.push(cx.waker().clone());
        }
        Poll::Pending
    }

    /// The bytes of these jobs left. Remembers them until there is a sign that they were read.
    pub fn left(&self, recall: Recall) {
        let (at, read) = (Instant::now(), self.read.load(Relaxed));
        let mut unconfirmed = lock(&self.unconfirmed);
        unconfirmed.retain(|delivery| delivery.is_open(at, read));
        if unconfirmed.len() == UNCONFIRMED_MAX {
            unconfirmed.pop_front();
        }
        unconfirmed.push_back(Unconfirmed { at, read, recall });
    }

    /// The connection ended: gives back what was certainly not read. Ends within
    /// `LAST_WORD`.
    pub async fn closed(&self, peer: SocketAddr) {
        let (now, read) = (Instant::now(), self.read.load(Relaxed));
        let mut unconfirmed = std::mem::take(&mut *lock(&self.unconfirmed));
        unconfirmed.retain(|delivery| delivery.is_open(now, read));
        if unconfirmed.is_empty() {
            return;
        }
        let end = now + LAST_WORD;
        while !self.was_reset() && Instant::now() < end {
            tokio::time::sleep(LAST_WORD_STEP).await;
        }
        let unread = self.was_reset();
        log::debug!(
            "event=jobs_in_doubt peer={peer} deliveries={} reset={unread}",
            unconfirmed.len()
        );
        for delivery in unconfirmed {
            if unread {
                delivery.recall.unread();
            } else {
                delivery.recall.unknown();
            }
        }
    }

    /// There was less than was asked for, so nothing is left: the next read need not ask the system to be told
    /// so. To be called right after the read, on the thread of the socket's runtime, or news could be missed.
    fn drained(&self) {
        let nothing = || Err::<(), _>(io::ErrorKind::WouldBlock.into());
        let _nothing = self.tcp.try_io(Interest::READABLE, nothing);
    }

    fn was_reset(&self) -> bool {
        if let Ok(Some(error)) = self.tcp.take_error() {
            self.note(&error);
        }
        self.reset.load(Relaxed)
    }

    fn note(&self, error: &io::Error) {
        use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset};
        if matches!(error.kind(), BrokenPipe | ConnectionAborted | ConnectionReset) {
            self.reset.store(true, Relaxed);
        }
    }
}

impl Unconfirmed {
    fn is_open(&self, now: Instant, read: u64) -> bool {
        self.read == read && now.duration_since(self.at) < CONFIRMED_WITHIN
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // What is inside is whole at every moment, also after a panic elsewhere.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The socket as TLS sees it, or HTTP/2 without TLS.
#[derive(Debug)]
pub struct SocketIo {
    socket: Arc<ClientSocket>,
    /// What was read before.
    early: Bytes,
}

impl SocketIo {
    /// Gives `early` before anything else.
    #[must_use]
    pub fn new(socket: Arc<ClientSocket>, early: Bytes) -> Self {
        Self { socket, early }
    }

    fn write(
        &self,
        cx: &mut Context<'_>,
        write: impl Fn(&TcpStream) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.socket.tcp.poll_write_ready(cx))?;
            match write(&self.socket.tcp) {
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {}
                Err(e) => {
                    self.socket.note(&e);
                    return Poll::Ready(Err(e));
                }
                written => return Poll::Ready(written),
            }
        }
    }
}

impl AsyncRead for SocketIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        let socket = &this.socket;
        socket.connection.register(cx.waker());
        if !this.early.is_empty() {
            buffer.put_slice(&this.early.split_to(this.early.len().min(buffer.remaining())));
            return Poll::Ready(Ok(()));
        }
        loop {
            ready!(socket.tcp.poll_read_ready(cx))?;
            match socket.tcp.try_read_buf(buffer) {
                Ok(_) => {
                    if buffer.remaining() > 0 {
                        socket.drained();
                    }
                    return Poll::Ready(Ok(()));
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {}
                Err(e) => {
                    socket.note(&e);
                    return Poll::Ready(Err(e));
                }
            }
        }
    }
}

impl AsyncWrite for SocketIo {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.write(cx, |socket| socket.try_write(bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.write(cx, |socket| socket.try_write_vectored(slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    /// HTTP/2 flushes when it has written all that it may send.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        let waiting = {
            let mut flushes = lock(&self.socket.flushes);
            flushes.count += 1;
            std::mem::take(&mut flushes.waiting)
        };
        waiting.into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(()))
    }

    /// Leaves the socket open, so that [`ClientSocket::closed`] still learns of a reset; it is closed when
    /// it is dropped, right after.
    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// A client's connection as HTTP/2 sees it. What it reads is counted here and not at the socket: the
/// alert that ends TLS is no sign that the client read anything.
#[derive(Debug)]
pub struct ClientIo {
    socket: Arc<ClientSocket>,
    stream: Stream,
}

#[derive(Debug)]
enum Stream {
    Plain(SocketIo),
    Tls(Box<TlsStream<SocketIo>>),
}

impl ClientIo {
    /// A connection without TLS.
    #[must_use]
    pub fn plain(socket: Arc<ClientSocket>, early: Bytes) -> Self {
        Self { stream: Stream::Plain(SocketIo::new(Arc::clone(&socket), early)), socket }
    }

    /// A connection whose TLS handshake over this socket is done.
    #[must_use]
    pub fn secure(socket: Arc<ClientSocket>, stream: TlsStream<SocketIo>) -> Self {
        Self { stream: Stream::Tls(Box::new(stream)), socket }
    }
}

impl AsyncRead for ClientIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = match &mut self.stream {
            Stream::Plain(io) => Pin::new(io).poll_read(cx, buffer),
            Stream::Tls(io) => Pin::new(io).poll_read(cx, buffer),
        };
        self.socket.read.fetch_add((buffer.filled().len() - before) as u64, Relaxed);
        read
    }
}

impl AsyncWrite for ClientIo {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match &mut self.stream {
            Stream::Plain(io) => Pin::new(io).poll_write(cx, bytes),
            Stream::Tls(io) => Pin::new(io).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut self.stream {
            Stream::Plain(io) => Pin::new(io).poll_write_vectored(cx, slices),
            Stream::Tls(io) => Pin::new(io).poll_write_vectored(cx, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.stream {
            Stream::Plain(io) => Pin::new(io).poll_flush(cx),
            Stream::Tls(io) => Pin::new(io).poll_flush(cx),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.stream {
            Stream::Plain(io) => Pin::new(io).poll_shutdown(cx),
            Stream::Tls(io) => Pin::new(io).poll_shutdown(cx),
        }
    }
}
