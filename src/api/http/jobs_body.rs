//! The body of a job activation: it holds the deliveries until the client's connection took it.

use std::convert::Infallible;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use actix_web::body::{BodySize, MessageBody};
use actix_web::http::Version;
use bytes::Bytes;
use tokio::time::Sleep;

use super::connection::HalfClose;
use beegate_actors::gateway::JobDelivery;

/// Written piece by piece, so that the end is reached only when all but the last piece left for
/// the client.
const PIECE: usize = 32 * 1024;

/// How long after its last byte the answer stays open for a sign that the client did not read it.
const LINGER: Duration = Duration::from_millis(100);

/// JSON of activated jobs. The jobs count as delivered when the body was written to its end; if it
/// is dropped before that, because the client is gone, they go back to the broker.
///
/// With HTTP/1.1 the client has the whole answer with its last byte, so the body can stay open a
/// little longer at no cost: whatever comes from the client ends it, its next request, too; but if the
/// connection is reset, because its system threw away what it did not read, the body is dropped. Of a client
/// that closed its half the reset is all that can come, so it is waited for as long as there is time, and
/// looked for.
#[derive(Debug)]
pub(super) struct JobsBody {
    rest: Bytes,
    deliveries: Vec<JobDelivery>,
    lingers: Linger,
    last_word: Rc<HalfClose>,
}

#[derive(Debug)]
enum Linger {
    Never,
    Later,
    /// The last piece was handed out, after so many words of the client; it leaves after this poll.
    Until(Pin<Box<Sleep>>, u64),
}

impl JobsBody {
    /// A body that delivers `deliveries` with `json`, for a client of this version.
    pub(super) fn new(
        json: String,
        deliveries: Vec<JobDelivery>,
        version: Version,
        last_word: Rc<HalfClose>,
    ) -> Self {
        // HTTP/2 clients wait for the end, and those of HTTP/1.0 may.
        let lingers = if version == Version::HTTP_11 { Linger::Later } else { Linger::Never };
        Self { rest: json.into(), deliveries, lingers, last_word }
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
        let Self { rest, deliveries, lingers, last_word } = &mut *self;
        let length = PIECE.min(rest.len());
        if length > 0 {
            return Poll::Ready(Some(Ok(rest.split_to(length))));
        }
        match lingers {
            Linger::Never => {}
            Linger::Later => {
                let mut sleep = Box::pin(tokio::time::sleep(LINGER));
                if sleep.as_mut().poll(context).is_pending() {
                    *lingers = Linger::Until(sleep, last_word.reads());
                    return Poll::Pending;
                }
            }
            Linger::Until(sleep, _) if last_word.is_eof() => {
                ready!(sleep.as_mut().poll(context));
                // The connection looks after this poll, and comes back if there was no reset.
                *lingers = Linger::Never;
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            // Connections also run for nothing.
            Linger::Until(sleep, words) if *words == last_word.reads() => {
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
        let (told, outcome) = mpsc::channel();
        let delivery = JobDelivery::new(Vec::new(), Box::new(move |d| told.send(d).unwrap()));
        (JobsBody::new(json.to_owned(), vec![delivery], version, Rc::default()), outcome)
    }

    fn poll(body: &mut JobsBody) -> Poll<Option<usize>> {
        let mut context = Context::from_waker(std::task::Waker::noop());
        let polled = Pin::new(body).poll_next(&mut context);
        polled.map(|piece| piece.map(|bytes| bytes.unwrap().len()))
    }

    #[test]
    fn jobs_are_delivered_when_the_body_was_taken_to_its_end() {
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
    async fn jobs_go_back_when_the_client_went_away() {
        for version in [Version::HTTP_11, Version::HTTP_2] {
            let (mut body, outcome) = body("{}", version);
            assert_eq!(poll(&mut body), Poll::Ready(Some(2)));
            drop(body);
            assert_eq!(outcome.try_recv(), Ok(Delivered::Nothing));
        }
        // Reset after all was written.
        let (mut body, outcome) = body("{}", Version::HTTP_11);
        assert_eq!(poll(&mut body), Poll::Ready(Some(2)));
        assert_eq!(poll(&mut body), Poll::Pending);
        drop(body);
        assert_eq!(outcome.try_recv(), Ok(Delivered::Nothing));
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_was_written_ends_with_the_next_event_or_soon() {
        let (mut one, outcome) = body("{}", Version::HTTP_11);
        assert_eq!((poll(&mut one), poll(&mut one)), (Poll::Ready(Some(2)), Poll::Pending));
        assert_eq!(poll(&mut one), Poll::Pending, "nothing happened");
        one.last_word.record_read();
        assert_eq!(poll(&mut one), Poll::Ready(None), "the next request came");
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));

        let (mut other, outcome) = body("{}", Version::HTTP_11);
        let began = tokio::time::Instant::now();
        while std::future::poll_fn(|cx| Pin::new(&mut other).poll_next(cx)).await.is_some() {}
        assert_eq!(began.elapsed().as_millis(), LINGER.as_millis());
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));
    }

    #[tokio::test(start_paused = true)]
    async fn of_a_client_that_closed_its_half_a_reset_is_waited_for() {
        let (mut one, outcome) = body("{}", Version::HTTP_11);
        one.last_word.record_eof();
        assert_eq!((poll(&mut one), poll(&mut one)), (Poll::Ready(Some(2)), Poll::Pending));
        assert_eq!(poll(&mut one), Poll::Pending, "too early");
        tokio::time::sleep(LINGER).await;
        assert_eq!(poll(&mut one), Poll::Pending, "now the connection looks");
        assert!(outcome.try_recv().is_err());
        assert_eq!(poll(&mut one), Poll::Ready(None));
        assert_eq!(outcome.try_recv(), Ok(Delivered::All));
    }
}
