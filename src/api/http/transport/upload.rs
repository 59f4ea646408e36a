//! Keeps a request's body after its handler has dropped it, so that the upload can end before the
//! response begins. Over HTTP/2, which most proxies offer, a call of Java's client hangs if its
//! response arrives earlier.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use actix_web::{FromRequest as _, HttpRequest, dev};
use futures::{FutureExt as _, Stream, StreamExt as _, stream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::super::request::body::announced_length;
use crate::server::limits::frame_guard::TinyReads;

/// How many responses may wait at once. Their callers need no credentials, and their headers stay
/// in memory.
pub(in crate::http) const DISCARDS_MAX: usize = 512;
/// How long a response waits at most. Java's client gives a command ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(8);
/// How long the upload may pause during that time.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// How many bytes are discarded beyond `rest.max_body_size`.
const EXCESS_MAX: u64 = 32 << 20;
/// How often to check whether the forwarder has dropped the body.
const FORWARDER_POLL: Duration = Duration::from_millis(10);

/// The body of one request.
pub(in crate::http) struct Upload(Rc<RefCell<Body>>);

/// Reports to its connection which pieces have left the buffer.
pub(super) struct Body {
    payload: Payload,
    tiny_reads: Option<TinyReads>,
}

impl Stream for Body {
    type Item = <Payload as Stream>::Item;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let polled = self.payload.poll_next_unpin(cx);
        if let (Poll::Ready(Some(Ok(piece))), Some(reads)) = (&polled, &self.tiny_reads) {
            reads.record(piece);
        }
        polled
    }
}

impl Upload {
    /// Also returns the body for the handler, which must drop it before it waits for anything else.
    pub(in crate::http) fn new(
        request: &HttpRequest,
        payload: Payload,
        tiny_reads: Option<TinyReads>,
    ) -> (Self, Payload) {
        let body = Rc::new(RefCell::new(Body { payload, tiny_reads }));
        let upload = Self(Rc::clone(&body));
        let chunks = stream::poll_fn(move |cx| body.borrow_mut().poll_next_unpin(cx));
        let mut chunks: dev::Payload = dev::Payload::Stream { payload: Box::pin(chunks) };
        let payload = Payload::from_request(request, &mut chunks).into_inner();
        (upload, payload.expect("this extractor cannot fail"))
    }

    /// The rest of the body, or `None` while the handler or the forwarder still reads it.
    pub(super) fn unread(&mut self) -> Option<&mut Body> {
        Rc::get_mut(&mut self.0).map(RefCell::get_mut)
    }

    /// Whether a response with this status should wait for the rest of the body.
    pub(in crate::http) fn is_awaited(&mut self, status: StatusCode) -> bool {
        let is_unfinished = match self.unread() {
            Some(body) => !matches!(body.next().now_or_never(), Some(None | Some(Err(_)))),
            // A forwarded call that succeeds may stream in both directions at once.
            None => !status.is_success(),
        };
        is_unfinished && status != StatusCode::REQUEST_TIMEOUT
    }

    /// Reads and drops the rest of the body, until it ends or exceeds a limit.
    pub(in crate::http) async fn discard(
        mut self,
        request: &HttpRequest,
        body_max: usize,
        permits: &Semaphore,
    ) {
        let Ok(_permit) = permits.try_acquire() else { return };
        let mut allowed = EXCESS_MAX.saturating_add(body_max as u64);
        let is_too_long = announced_length(request.headers()).is_some_and(|it| it > allowed);
        // With `Expect: 100-continue`, the client asks to be refused before it sends the body.
        if is_too_long || request.headers().contains_key(header::EXPECT) {
            return;
        }
        let discarding = async {
            while allowed > 0 {
                // Reading beside the forwarder would send the cluster a body with gaps.
                let Some(body) = self.unread() else {
                    sleep(FORWARDER_POLL).await;
                    continue;
                };
                let Ok(Some(Ok(chunk))) = timeout(PAUSE_MAX, body.next()).await else { return };
                allowed = allowed.saturating_sub(chunk.len() as u64);
            }
        };
        let _elapsed = timeout(WAIT_MAX, discarding).await;
    }
}

#[cfg(test)]
mod tests;
