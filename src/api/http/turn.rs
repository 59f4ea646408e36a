//! Lets an HTTP/1.1 handler yield once, so that the body that arrived with the head is decoded.
//!
//! actix-http polls a handler after reading the head, then decodes the body and polls the handler
//! again. A handler that awaits the body in between needs a timer, and causes one needless poll of
//! the whole connection.

use std::cell::Cell;
use std::future::poll_fn;
use std::task::{Context, Poll};

/// The yield state of one connection.
#[derive(Debug, Default)]
pub(super) struct Turn {
    /// Whether a handler has yielded without registering a waker.
    passed: Cell<bool>,
}

impl Turn {
    /// Resolves when it is polled again.
    pub(super) async fn pass(&self) {
        let mut is_first = true;
        poll_fn(|_| {
            let passes = std::mem::take(&mut is_first);
            self.passed.set(passes);
            if passes { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    /// Called before the connection writes, which ends each of its polls. Wakes a handler that was
    /// not polled again, such as that of a pipelined request.
    pub(super) fn end(&self, cx: &Context<'_>) {
        if self.passed.take() {
            cx.waker().wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
    use std::task::{Wake, Waker};

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[test]
    fn only_a_handler_that_was_not_polled_again_is_woken() {
        let (turn, wakes) = (Turn::default(), Arc::new(Wakes::default()));
        let waker = Waker::from(Arc::clone(&wakes));
        let mut cx = Context::from_waker(&waker);
        let mut polled_twice = pin!(turn.pass());
        assert!(polled_twice.as_mut().poll(&mut cx).is_pending());
        assert!(polled_twice.poll(&mut cx).is_ready());
        turn.end(&cx);
        assert_eq!(wakes.0.load(Relaxed), 0);

        assert!(pin!(turn.pass()).poll(&mut cx).is_pending());
        turn.end(&cx);
        turn.end(&cx);
        assert_eq!(wakes.0.load(Relaxed), 1);
    }
}
