//! Passes a connection's frame headers to [`FloodWatch`] and to the count of unsent responses,
//! without buffering or copying.
//!
//! Socket (or TLS) ↔ **this** ↔ HTTP/2. A client that exceeds a frame rate gets GOAWAY with
//! ENHANCE_YOUR_CALM and the reason as debug data, which gRPC clients understand (`too_many_pings`
//! halves their ping rate). The HTTP/2 library then sees an I/O error.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;

use super::close_wait::CloseWait;
use super::flood::{FloodWatch, TINY};
use super::frames::{FrameHead, Scanner, kind};
use super::unsent::{SHARES, Unsent};
use crate::server::proxies;
use beegate_actors::gateway::Activity;
use beegate_metrics::connections::Reason;

/// The HTTP/2 error code for excessive load (RFC 9113, 7).
const ENHANCE_YOUR_CALM: u8 = 0x0b;
/// The start of a TLS handshake record (RFC 8446, 5.1).
const TLS_HELLO: &[u8] = &[0x16, 0x03];
/// After a read with this many tiny frames, the calls get a turn to take them.
const TINY_PER_TURN: u32 = 256;

/// Counts the tiny pieces of bodies that a connection's calls have read, until its guard takes them.
#[derive(Clone, Debug, Default)]
pub(crate) struct TinyReads(Arc<AtomicU32>);

impl TinyReads {
    pub(crate) fn record(&self, piece: &[u8]) {
        if piece.len() < TINY {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// An I/O wrapper that enforces frame rate limits, and the bound on unsent responses.
#[allow(missing_debug_implementations, reason = "a closure has none")]
pub struct FrameGuard<T> {
    inner: T,
    incoming: Scanner,
    outgoing: Scanner,
    watch: FloodWatch,
    unsent: Unsent,
    activity: Arc<Activity>,
    violation: Option<Reason>,
    has_read: bool,
    on_abuse: Box<dyn FnMut(Reason) + Send>,
    resets: Option<watch::Sender<()>>,
    tiny_reads: Option<TinyReads>,
    should_yield: bool,
    /// Begins once our side of the connection is closed.
    close_wait: CloseWait,
}

impl<T> FrameGuard<T> {
    /// Wraps `inner`. `on_abuse` is called with the reason if the connection is closed.
    pub fn new(
        inner: T,
        watch: FloodWatch,
        activity: Arc<Activity>,
        on_abuse: Box<dyn FnMut(Reason) + Send>,
    ) -> Self {
        Self {
            inner,
            incoming: Scanner::of_client(),
            outgoing: Scanner::of_server(),
            watch,
            unsent: Unsent::new(&SHARES),
            activity,
            violation: None,
            has_read: false,
            on_abuse,
            resets: None,
            tiny_reads: None,
            should_yield: false,
            close_wait: CloseWait::default(),
        }
    }

    /// The counters of its connection.
    pub(crate) fn activity(&self) -> &Arc<Activity> {
        &self.activity
    }

    /// Changes when the client resets a stream, and closes with the connection.
    pub(crate) fn resets(&mut self) -> watch::Receiver<()> {
        self.resets.get_or_insert_default().subscribe()
    }

    /// Where the calls report what they have read.
    pub(crate) fn tiny_reads(&mut self) -> TinyReads {
        self.tiny_reads.get_or_insert_default().clone()
    }
}

/// Recognizes TLS and the PROXY protocol in the first bytes of a connection.
pub(crate) fn not_http(bytes: &[u8]) -> Option<Reason> {
    if bytes.starts_with(TLS_HELLO) {
        return Some(Reason::Tls);
    }
    proxies::is_header(bytes).then_some(Reason::UnexpectedProxyHeader)
}

/// Recognizes a call over HTTP/1 in the same way. A monitor's `GET /` is no call.
fn call_over_http1(bytes: &[u8]) -> Option<Reason> {
    let calls = ["GET /v2/", "POST ", "PUT ", "PATCH ", "DELETE "];
    calls.iter().any(|start| bytes.starts_with(start.as_bytes())).then_some(Reason::Http1)
}

/// A GOAWAY frame with debug data.
fn goaway(text: &str) -> Vec<u8> {
    let length = u8::try_from(8 + text.len()).unwrap_or(u8::MAX);
    let mut frame = vec![0, 0, length, kind::GOAWAY, 0, 0, 0, 0, 0];
    // The last processed stream is unknown here. The maximum id prevents any retry.
    frame.extend([0x7f, 0xff, 0xff, 0xff, 0, 0, 0, ENHANCE_YOUR_CALM]);
    frame.extend(text.bytes().take(usize::from(length) - 8));
    frame
}

impl<T: AsyncRead + AsyncWrite + Unpin> FrameGuard<T> {
    /// Scans bytes that were just read.
    fn inspect(&mut self, bytes: &[u8]) {
        if !std::mem::replace(&mut self.has_read, true)
            && let Some(reason) = not_http(bytes).or_else(|| call_over_http1(bytes))
        {
            // The library closes the connection, but does not say what it read.
            (self.on_abuse)(reason);
        }
        let calls = self.activity.calls();
        let now = self.activity.age();
        if let Some(TinyReads(reads)) = &self.tiny_reads {
            self.watch.read_tiny(reads.swap(0, Ordering::Relaxed));
        }
        let unread_tiny = self.watch.unread_tiny();
        let mut has_advanced = false;
        self.incoming.feed(bytes, |frame: FrameHead| {
            has_advanced |= frame.kind != kind::CONTINUATION;
            if frame.kind == kind::RST_STREAM
                && let Some(resets) = &self.resets
            {
                resets.send_replace(());
            }
            self.close_wait.received(frame);
            self.unsent.received(frame);
            if self.violation.is_none() {
                self.violation = self.watch.received(frame, calls, now);
            }
        });
        self.should_yield = self.watch.unread_tiny() > unread_tiny + TINY_PER_TURN;
        // Each head has its own timeout. In a burst, nearly every read ends inside another one.
        if has_advanced || !self.incoming.is_incomplete() {
            self.activity.set_incomplete(false);
        }
    }

    /// Sends GOAWAY if that is possible without blocking.
    #[cold]
    fn send_goaway(&mut self, reason: Reason, cx: &mut Context<'_>) {
        (self.on_abuse)(reason);
        if self.outgoing.is_between_frames() {
            let frame = goaway(reason.label());
            // Best effort: a client that floods may not be reading.
            drop(Pin::new(&mut self.inner).poll_write(cx, &frame));
            drop(Pin::new(&mut self.inner).poll_flush(cx));
        }
    }

    /// Fails once the client has exceeded a limit, or has too many unsent responses.
    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        self.unsent.weigh(&self.activity);
        if self.violation.is_none() && !self.unsent.update(self.activity.calls(), cx.waker()) {
            self.violation = Some(Reason::Http2Abuse);
            self.send_goaway(Reason::Http2Abuse, cx);
        }
        let Some(reason) = self.violation else { return Ok(()) };
        Err(io::Error::new(io::ErrorKind::ConnectionAborted, reason.label()))
    }

    fn wrote(&mut self, bytes: &[u8]) {
        self.outgoing.feed(bytes, |frame| {
            self.watch.sent(frame);
            self.unsent.sent(frame);
            self.close_wait.sent(frame);
        });
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for FrameGuard<T> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.check(cx)?;
        if std::mem::take(&mut this.should_yield) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = buffer.filled().len();
        if Pin::new(&mut this.inner).poll_read(cx, buffer)?.is_pending() {
            // The timeout starts only now, so that a client is not blamed for bytes that wait unread.
            this.activity.set_incomplete(this.incoming.is_incomplete());
            return Poll::Pending;
        }
        this.inspect(buffer.filled().get(before..).unwrap_or_default());
        if let Some(reason) = this.violation {
            buffer.set_filled(before);
            this.send_goaway(reason, cx);
            return Poll::Ready(this.check(cx));
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncWrite for FrameGuard<T> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check(cx)?;
        let written = ready!(Pin::new(&mut this.inner).poll_write(cx, bytes))?;
        this.wrote(bytes.get(..written).unwrap_or_default());
        Poll::Ready(Ok(written))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check(cx)?;
        let written = ready!(Pin::new(&mut this.inner).poll_write_vectored(cx, slices))?;
        let mut left = written;
        for slice in slices {
            let bytes = slice.get(..left.min(slice.len())).unwrap_or_default();
            left -= bytes.len();
            this.wrote(bytes);
        }
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(Pin::new(&mut this.inner).poll_flush(cx))?;
        this.unsent.flushed();
        Poll::Ready(this.check(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if !this.close_wait.has_begun() {
            ready!(Pin::new(&mut this.inner).poll_shutdown(cx))?;
            // Requests that are still open cannot get a response, so they end now.
            this.resets = None;
        }
        this.close_wait.poll(&mut this.inner, cx).map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
    use tokio::task::JoinHandle;

    use super::*;
    use crate::server::limits::flood::Allowance;
    use beegate_config::Config;

    #[tokio::test]
    async fn a_flooding_client_gets_goaway_and_nothing_more_is_read() {
        let config = Config::defaults();
        let allowance = Allowance::new(&config.grpc, &config.abuse, config.compatibility);
        let (client, server) = tokio::io::duplex(4096);
        let (sender, reasons) = std::sync::mpsc::channel();
        let on_abuse = Box::new(move |reason| sender.send(reason).expect("the test listens"));
        let watch = FloodWatch::new(&allowance);
        let mut guard = FrameGuard::new(server, watch, Activity::new(), on_abuse);
        let (mut from_server, mut to_server) = tokio::io::split(client);
        to_server.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.expect("sends");
        let ping = [0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8];
        for _ in 0..11 {
            to_server.write_all(&ping).await.expect("sends");
        }
        let mut read = [0; 17];
        let mut passed = 0;
        let error = loop {
            match guard.read(&mut read).await {
                Ok(count) => passed += count,
                Err(error) => break error,
            }
        };
        // Up to the read that contains the eleventh frame header.
        assert_eq!(passed, 11 * 17);
        assert_eq!(error.to_string(), "too_many_pings");
        assert_eq!(reasons.try_iter().collect::<Vec<_>>(), [Reason::TooManyPings]);
        assert!(guard.read(&mut read).await.is_err() && guard.write(b"x").await.is_err());
        drop(guard);
        let mut last = Vec::new();
        from_server.read_to_end(&mut last).await.expect("reads");
        assert_eq!(last, goaway("too_many_pings"));
        assert!(last.starts_with(&[0, 0, 22, kind::GOAWAY]) && last.ends_with(b"too_many_pings"));
    }

    /// A connection whose client has sent that many requests. Its task only reads.
    async fn unanswered(requests: u32) -> (DuplexStream, JoinHandle<io::Result<u64>>) {
        let config = Config::defaults();
        let watch = FloodWatch::new(&Allowance::of_rest(&config.abuse));
        let (mut client, server) = tokio::io::duplex(1 << 20);
        let mut guard = FrameGuard::new(server, watch, Activity::new(), Box::new(drop));
        let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
        for request in 0..requests {
            bytes.extend([0, 0, 0, kind::HEADERS, 5]);
            bytes.extend((2 * request + 1).to_be_bytes());
        }
        client.write_all(&bytes).await.expect("sends");
        let reading = async move { tokio::io::copy(&mut guard, &mut tokio::io::sink()).await };
        (client, tokio::spawn(reading))
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_client_at_the_budget_is_closed_in_favour_of_a_burst() {
        let (mut silent, silent_task) = unanswered(50_256).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!silent_task.is_finished());

        let (_burst, burst_task) = unanswered(5_000).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(silent_task.is_finished() && !burst_task.is_finished());
        let mut last = Vec::new();
        silent.read_to_end(&mut last).await.expect("reads");
        assert_eq!(last, goaway("http2_abuse"));
    }

    fn data(bytes: usize) -> Vec<u8> {
        let [.., a, b, c] = bytes.to_be_bytes();
        [&[a, b, c, kind::DATA, 0, 0, 0, 0, 1], &vec![0; bytes][..]].concat()
    }

    /// How many seconds a client that never closes is waited for, after these frames of each side.
    async fn seconds_waited(received: &[u8], sent: &[Vec<u8>]) -> u64 {
        let config = Config::defaults();
        let allowance = Allowance::new(&config.grpc, &config.abuse, config.compatibility);
        let (mut client, server) = tokio::io::duplex(1 << 20);
        let on_abuse = Box::new(|reason| panic!("{reason:?}"));
        let watch = FloodWatch::new(&allowance);
        let mut guard = FrameGuard::new(server, watch, Activity::new(), on_abuse);
        let mut received = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", received].concat();
        client.write_all(&received).await.expect("sends");
        guard.read_exact(&mut received).await.expect("reads");
        guard.write_all(&sent.concat()).await.expect("writes");
        let started = tokio::time::Instant::now();
        guard.shutdown().await.expect("closes");
        started.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn only_large_responses_after_a_goaway_extend_the_wait_for_the_close() {
        const HALF: usize = 32 << 10;
        let large = [goaway(""), data(HALF), goaway(""), data(HALF + 1)];
        assert_eq!(seconds_waited(&[], &large).await, 60);
        assert_eq!(seconds_waited(&goaway(""), &[data(2 * HALF + 1)]).await, 60);

        assert_eq!(seconds_waited(&[], &[goaway(""), data(HALF), data(HALF)]).await, 5);
        assert_eq!(seconds_waited(&[], &[data(4 * HALF), goaway("")]).await, 5);
        let small = |count| [goaway(""), data((8 << 10) - 1).repeat(count)];
        assert_eq!(seconds_waited(&[], &small(32)).await, 5);
        assert_eq!(seconds_waited(&[], &small(33)).await, 60);
        let upload = [goaway(""), data(4 * HALF)].concat();
        assert_eq!(seconds_waited(&upload, &[goaway("")]).await, 5);
    }
}
