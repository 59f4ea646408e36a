//! The response body of a job activation, which holds the deliveries until it has been sent.

use std::convert::Infallible;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use actix_web::body::{BodySize, MessageBody};
use actix_web::http::Version;
use bytes::Bytes;
use tokio::time::Sleep;

use super::super::transport::connection::HalfClose;
use beegate_actors::gateway::JobDelivery;

/// The body is written in pieces, so that its end is reached only after all but the last piece have
/// been sent.
const PIECE: usize = 32 * 1024;

/// How long the body stays open after its last byte, in case the client turns out not to have read
/// it.
const LINGER: Duration = Duration::from_millis(100);

/// The JSON of activated jobs. The jobs count as delivered when the body has been written to its
/// end. If it is dropped earlier, because the client is gone, they return to the broker.
///
/// An HTTP/1.1 client has the complete response with the last byte, so the body can stay open a
/// little longer at no cost. Any data from the client, such as its next request, ends the body. If
/// instead the connection is reset, because the client's system discarded unread data, the body is
/// dropped. A client that has half-closed its connection can only send a reset, so the body waits
/// for the full time and then has the connection check for one.
#[derive(Debug)]
pub(in crate::http) struct JobsBody {
    rest: Bytes,
    deliveries: Vec<JobDelivery>,
    lingers: Linger,
    half_close: Rc<HalfClose>,
}

#[derive(Debug)]
enum Linger {
    Never,
    Later,
    /// The last piece was handed over, and is sent after this poll. Holds the connection's read
    /// count at that time.
    Until(Pin<Box<Sleep>>, u64),
}

impl JobsBody {
    /// A body that delivers `deliveries` with `json`, for a client of this version.
    pub(in crate::http) fn new(
        json: String,
        deliveries: Vec<JobDelivery>,
        version: Version,
        half_close: Rc<HalfClose>,
    ) -> Self {
        // HTTP/2 clients wait for the end of the body, and HTTP/1.0 clients may.
        let lingers = if version == Version::HTTP_11 { Linger::Later } else { Linger::Never };
        Self { rest: json.into(), deliveries, lingers, half_close }
    }
}

impl MessageBody for JobsBody {
    type Error = Infallible;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.rest.len() as u64)
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Infallible>>> {
        let Self { rest, deliveries, lingers, half_close } = &mut *self;
        let length = PIECE.min(rest.len());
        if length > 0 {
            return Poll::Ready(Some(Ok(rest.split_to(length))));
        }
        match lingers {
            Linger::Never => {}
            Linger::Later => {
                let mut sleep = Box::pin(tokio::time::sleep(LINGER));
                if sleep.as_mut().poll(context).is_pending() {
                    *lingers = Linger::Until(sleep, half_close.reads());
                    return Poll::Pending;
                }
            }
            Linger::Until(sleep, _) if half_close.is_eof() => {
                ready!(sleep.as_mut().poll(context));
                // The connection checks for a reset after this poll, and polls again if there was
                // none.
                *lingers = Linger::Never;
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            // A spurious poll: the client has sent nothing.
            Linger::Until(sleep, reads) if *reads == half_close.reads() => {
                ready!(sleep.as_mut().poll(context));
            }
            Linger::Until(..) => {}
        }
        deliveries.drain(..).for_each(JobDelivery::delivered);
        Poll::Ready(None)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;
    use beegate_actors::gateway::Delivered;

    fn body(json: &str, version: Version) -> (JobsBody, mpsc::Receiver<Delivered>) {
        let (sender, outcome) = mpsc::channel();
        let delivery = JobDelivery::new(Vec::new(), Box::new(move |d| sender.send(d).unwrap()));
        (JobsBody::new(json.to_owned(), vec![delivery], version, Rc::default()), outcome)
    }

    fn poll(body: &mut JobsBody) -> Poll<Option<usize>> {
        let mut context = Context::from_waker(std::task::Waker::noop());
        let polled = Pin::new(body).poll_next(&mut context);
        polled.map(|piece| piece.map(|bytes| bytes.unwrap().len()))
    }

    #[test]
    fn jobs_are_delivered_when_the_body_was_polled_to_its_end() {
        let text = "x".repeat(PIECE + 1);
        let (mut body, outcome) = body(&text, Version::HTTP_2);
        assert_eq!(body.size(), BodySize::Sized(PIECE as u64 + 1));
        assert_eq!(poll(&mut body), Poll::Ready(Some(PIECE)));
        assert_eq!(poll(&mut body), Poll::Ready(Some(1)));
        assert!(outcome.try_recv().is_err());
        assert_eq!(poll(&mut body), Poll::Ready(None));
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));
    }

    #[tokio::test]
    async fn jobs_are_returned_when_the_client_disconnects() {
        for version in [Version::HTTP_11, Version::HTTP_2] {
            let (mut body, outcome) = body("{}", version);
            assert_eq!(poll(&mut body), Poll::Ready(Some(2)));
            drop(body);
            assert_eq!(outcome.try_recv(), Ok(Delivered::Nothing));
        }
        // A reset after everything was written.
        let (mut body, outcome) = body("{}", Version::HTTP_11);
        assert_eq!(poll(&mut body), Poll::Ready(Some(2)));
        assert_eq!(poll(&mut body), Poll::Pending);
        drop(body);
        assert_eq!(outcome.try_recv(), Ok(Delivered::Nothing));
    }

    #[tokio::test(start_paused = true)]
    async fn a_written_response_ends_with_the_next_read_or_after_lingering() {
        let (mut one, outcome) = body("{}", Version::HTTP_11);
        assert_eq!((poll(&mut one), poll(&mut one)), (Poll::Ready(Some(2)), Poll::Pending));
        assert_eq!(poll(&mut one), Poll::Pending, "nothing happened");
        one.half_close.record_read();
        assert_eq!(poll(&mut one), Poll::Ready(None), "the next request arrived");
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));

        let (mut other, outcome) = body("{}", Version::HTTP_11);
        let began = tokio::time::Instant::now();
        while std::future::poll_fn(|cx| Pin::new(&mut other).poll_next(cx)).await.is_some() {}
        assert_eq!(began.elapsed().as_millis(), LINGER.as_millis());
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_half_close_the_body_waits_for_a_reset() {
        let (mut one, outcome) = body("{}", Version::HTTP_11);
        one.half_close.record_eof();
        assert_eq!((poll(&mut one), poll(&mut one)), (Poll::Ready(Some(2)), Poll::Pending));
        assert_eq!(poll(&mut one), Poll::Pending, "too early");
        tokio::time::sleep(LINGER).await;
        assert_eq!(poll(&mut one), Poll::Pending, "now the connection checks for a reset");
        assert!(outcome.try_recv().is_err());
        assert_eq!(poll(&mut one), Poll::Ready(None));
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));
    }
}
