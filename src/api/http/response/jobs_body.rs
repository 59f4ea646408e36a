//! The response body of a job activation, which holds the deliveries until it has been sent.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, MessageBody};
use bytes::Bytes;

use crate::call::unread;
use beegate_actors::gateway::JobDelivery;

/// The body is written in pieces, so that the last one is taken only when the others have been sent.
/// With the head, a piece fits into the 64 KiB that rustls sends in one write.
pub(super) const PIECE: usize = 63 * 1024;

/// The JSON of activated jobs. They are delivered with its last piece (ADR 0008). If the body is
/// dropped earlier, because the client is gone, they return to the broker.
#[derive(Debug)]
pub(in crate::http) struct JobsBody {
    rest: Bytes,
    total: usize,
    deliveries: Vec<JobDelivery>,
    /// Whether to send the head alone first. If a client that has half-closed its connection is
    /// gone, its system resets the connection before a job is sent.
    probes: bool,
}

impl JobsBody {
    /// A body that delivers `deliveries` with `json`.
    pub(in crate::http) fn new(
        body: impl AsRef<[u8]> + Send + 'static,
        deliveries: Vec<JobDelivery>,
        is_half_closed: bool,
    ) -> Self {
        // actix-http would copy an allocation with spare capacity, into a buffer that it keeps.
        let rest = Bytes::from_owner(body);
        Self { total: rest.len(), rest, deliveries, probes: is_half_closed }
    }
}

impl MessageBody for JobsBody {
    type Error = io::Error;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.rest.len() as u64)
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Bytes>>> {
        let Self { rest, total, deliveries, probes } = &mut *self;
        if std::mem::take(probes) {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        if rest.len() <= PIECE {
            if deliveries.iter().any(|delivery| delivery.time_left().is_zero()) {
                let cause = "the timeout of the jobs is nearly over";
                return Poll::Ready(Some(Err(io::Error::new(io::ErrorKind::TimedOut, cause))));
            }
            deliveries.drain(..).for_each(JobDelivery::delivered);
        }
        Poll::Ready((!rest.is_empty()).then(|| Ok(unread::next_piece(rest, PIECE, *total))))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;
    use beegate_actors::gateway::Delivered;
    use beegate_model::Millis;
    use beegate_runtime::clock::Clock;

    /// A body of two pieces, whose jobs may be sent for a second.
    fn body(is_half_closed: bool) -> (JobsBody, mpsc::Receiver<Delivered>) {
        let (sender, outcome) = mpsc::channel();
        let clock = Clock::system();
        let delivery = JobDelivery::new(Vec::new(), Box::new(move |d| sender.send(d).unwrap()));
        let delivery = delivery.until(clock.now() + Millis(1_000), clock);
        (JobsBody::new(vec![b'x'; PIECE + 1], vec![delivery], is_half_closed), outcome)
    }

    fn poll(body: &mut JobsBody) -> Poll<Option<Result<usize, io::ErrorKind>>> {
        let mut context = Context::from_waker(std::task::Waker::noop());
        let polled = Pin::new(body).poll_next(&mut context);
        polled.map(|piece| piece.map(|piece| piece.map(|bytes| bytes.len()).map_err(|e| e.kind())))
    }

    #[tokio::test(start_paused = true)]
    async fn jobs_are_delivered_with_the_last_piece() {
        let (mut body, outcome) = body(false);
        assert_eq!(body.size(), BodySize::Sized(PIECE as u64 + 1));
        assert_eq!(poll(&mut body), Poll::Ready(Some(Ok(PIECE))));
        assert!(outcome.try_recv().is_err());
        assert_eq!(poll(&mut body), Poll::Ready(Some(Ok(1))));
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));
        assert_eq!(poll(&mut body), Poll::Ready(None));
    }

    #[tokio::test(start_paused = true)]
    async fn jobs_are_returned_when_the_client_disconnects_before_that() {
        let (mut body, outcome) = body(true);
        assert_eq!(poll(&mut body), Poll::Pending);
        assert_eq!(poll(&mut body), Poll::Ready(Some(Ok(PIECE))));
        drop(body);
        assert_eq!(outcome.try_recv(), Ok(Delivered::Nothing));
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_reads_too_late_gets_no_complete_response() {
        let (mut body, outcome) = body(false);
        assert_eq!(poll(&mut body), Poll::Ready(Some(Ok(PIECE))));
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(poll(&mut body), Poll::Ready(Some(Err(io::ErrorKind::TimedOut))));
        drop(body);
        assert_eq!(outcome.try_recv(), Ok(Delivered::Nothing));
    }
}
