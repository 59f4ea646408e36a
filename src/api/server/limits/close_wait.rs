//! Keeps reading a connection whose last response has been written, until its client closes it.
//!
//! An HTTP/2 client may still send window updates, or the rest of a refused upload, and an HTTP/1.1
//! client may pipeline a request. A closed socket would reply to them with a reset, which can
//! discard the last responses. The client would then repeat a command that was executed.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::Sleep;

use super::frames::{FrameHead, kind};

/// How long a client has to receive the last responses and close its side.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The same after large responses, of which the kernel may still have megabytes to send.
const LARGE_TIMEOUT: Duration = Duration::from_secs(60);
/// The last responses are large if they have more bytes than this together.
const LARGE_BYTES: usize = 64 << 10;
/// Smaller frames count a quarter, so that a worker's small responses seldom add up to that. A job
/// stream or a forwarded response can still fill the kernel's buffer with them.
const LARGE_FRAME: usize = 8 << 10;
/// More than flow control lets a client have in transit.
const BYTES_MAX: usize = 4 << 20;

/// The wait for a client to close its side.
#[derive(Debug, Default)]
pub struct CloseWait {
    /// Whether either side has sent GOAWAY. Only later responses count: after our GOAWAY, the
    /// library awaits the reply to a ping, which shows that the earlier ones have arrived.
    is_closing: bool,
    /// The bytes of the last responses.
    last_bytes: usize,
    timeout: Option<Pin<Box<Sleep>>>,
    discarded: usize,
}

impl CloseWait {
    /// The wait after an HTTP/1.1 response of this size.
    pub fn after_response(last_bytes: usize) -> Self {
        Self { last_bytes, ..Self::default() }
    }

    /// Notes a frame of the client.
    pub fn received(&mut self, frame: FrameHead) {
        self.is_closing |= frame.kind == kind::GOAWAY;
    }

    /// Notes a frame for the client.
    pub fn sent(&mut self, frame: FrameHead) {
        self.is_closing |= frame.kind == kind::GOAWAY;
        if self.is_closing && frame.kind == kind::DATA {
            let bytes = if frame.length >= LARGE_FRAME { frame.length } else { frame.length / 4 };
            self.last_bytes = self.last_bytes.saturating_add(bytes);
        }
    }

    /// Whether it has been polled.
    pub fn has_begun(&self) -> bool {
        self.timeout.is_some()
    }

    /// Discards what the client sends. Resolves when the socket may be closed.
    pub fn poll(&mut self, io: &mut (impl AsyncRead + Unpin), cx: &mut Context<'_>) -> Poll<()> {
        let length = if self.last_bytes > LARGE_BYTES { LARGE_TIMEOUT } else { TIMEOUT };
        let timeout = self.timeout.get_or_insert_with(|| Box::pin(tokio::time::sleep(length)));
        let mut bytes = [0; 4096];
        while self.discarded < BYTES_MAX {
            let mut buffer = ReadBuf::new(&mut bytes);
            match Pin::new(&mut *io).poll_read(cx, &mut buffer) {
                Poll::Pending => return timeout.as_mut().poll(cx),
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                    self.discarded += buffer.filled().len();
                }
                // The client has closed, with or without an error.
                Poll::Ready(_) => break,
            }
        }
        Poll::Ready(())
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncWriteExt as _, DuplexStream};
    use tokio::time::{Instant, sleep};

    use super::*;

    /// How many seconds the gateway waits for a client that behaves like this.
    async fn seconds_waited(client: impl AsyncFnOnce(DuplexStream) -> ()) -> u64 {
        let (near, mut far) = tokio::io::duplex(64 * 1024);
        let gateway = async move {
            let started = Instant::now();
            let mut close_wait = CloseWait::default();
            poll_fn(|cx| close_wait.poll(&mut far, cx)).await;
            started.elapsed().as_secs()
        };
        tokio::join!(gateway, client(near)).0
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_ends_when_the_client_closes_after_its_upload() {
        let waited = seconds_waited(async |mut client| {
            client.write_all(&vec![0; 2 << 20]).await.expect("the gateway reads");
            sleep(Duration::from_secs(2)).await;
        });
        assert_eq!(waited.await, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_cannot_extend_the_wait_by_sending() {
        let waited = seconds_waited(async |mut client| {
            while client.write_u8(0).await.is_ok() {
                sleep(Duration::from_secs(1)).await;
            }
        });
        assert_eq!(waited.await, 5);
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_ends_the_wait_at_once() {
        let waited = seconds_waited(async |mut client| {
            client.write_all(&vec![0; 5 << 20]).await.expect_err("the gateway closes");
        });
        assert_eq!(waited.await, 0);
    }
}
