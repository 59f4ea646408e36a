//! Notices that the client of an HTTP/2 request has left.
//!
//! actix-http runs each handler as a task of its own, which outlives a reset of its stream and even
//! its connection. The only sign of a reset is that the request's body fails if it is read again.
//! That wakes nobody, so each request checks its body when its connection has received a reset.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use actix_web::web::Payload;
use actix_web::{FromRequest as _, HttpRequest, dev};
use futures::{FutureExt as _, StreamExt as _, stream};
use tokio::sync::watch;

/// Limits the work on a connection with many open requests and many resets.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Watches one request.
pub(in crate::http) struct Cancellation {
    body: Rc<RefCell<Payload>>,
    resets: watch::Receiver<()>,
}

impl Cancellation {
    /// Also returns the body for the handler, which must drop it before it waits for anything else.
    pub(in crate::http) fn new(
        request: &HttpRequest,
        payload: Payload,
        resets: watch::Receiver<()>,
    ) -> (Self, Payload) {
        let body = Rc::new(RefCell::new(payload));
        let cancellation = Self { body: Rc::clone(&body), resets };
        let chunks = stream::poll_fn(move |cx| body.borrow_mut().poll_next_unpin(cx));
        let mut chunks: dev::Payload = dev::Payload::Stream { payload: Box::pin(chunks) };
        let payload = Payload::from_request(request, &mut chunks).into_inner();
        (cancellation, payload.expect("this extractor cannot fail"))
    }

    /// Resolves when the request's stream is reset, or its connection has ended.
    pub(in crate::http) async fn cancelled(mut self) {
        while self.resets.changed().await.is_ok() && !self.is_reset() {
            tokio::time::sleep(CHECK_INTERVAL).await;
            // Only the start of the frame may have arrived before.
            if self.is_reset() {
                return;
            }
        }
    }

    fn is_reset(&mut self) -> bool {
        // A handler that still reads the body gets the error itself.
        let Some(body) = Rc::get_mut(&mut self.body) else { return false };
        while let Some(Some(unread)) = body.get_mut().next().now_or_never() {
            if unread.is_err() {
                return true;
            }
        }
        false
    }
}
