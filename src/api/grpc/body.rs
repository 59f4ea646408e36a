//! The response body on its way to HTTP/2: ends at the call's deadline, survives a panic in a
//! stream, and tells which job deliveries left for the client.
//!
//! The last byte of a message with jobs is a frame of its own. HTTP/2 takes it only when the
//! client's window has room for it, so when the body is polled again all of the message may be
//! sent, and the next flush shows that the system accepted it. Until then nothing more is taken
//! from the call's stream: a client that does not read holds one message, which is returned when
//! it leaves.

use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue};
use http_body::{Body as HttpBody, Frame, SizeHint};
use tokio::time::{Instant, Sleep};
use tonic::Status;
use tonic::body::Body;

use super::transport::{ClientSocket, Flush};
use crate::limits::activity::OpenCall;
use beegate_actors::gateway::{JobDelivery, RequestBytes, Returned};
use beegate_journal::{self as journal, Call};

/// The status of what went well.
const OK: HeaderValue = HeaderValue::from_static("0");

/// Deliveries whose bytes were given to the library but not yet to HTTP/2.
///
/// What is still in it when the call ends was not handed over, so dropping it gives the jobs back.
#[derive(Clone, Debug, Default)]
pub struct Ledger(Arc<Mutex<Vec<Outgoing>>>);

/// A delivery and which of its jobs are not in the message.
#[derive(Debug)]
struct Outgoing {
    delivery: JobDelivery,
    returned: Vec<Returned>,
    reason: String,
}

impl Ledger {
    /// Notes a delivery whose message is about to be sent; the jobs in `returned` are not part
    /// of it, for the given reason.
    pub fn enter(&self, delivery: JobDelivery, returned: Vec<Returned>, reason: String) {
        self.lock().push(Outgoing { delivery, returned, reason });
    }

    /// The oldest `count` deliveries left.
    fn settle(&self, count: usize, socket: Option<&ClientSocket>) {
        let settled: Vec<Outgoing> = {
            let mut entered = self.lock();
            let count = count.min(entered.len());
            entered.drain(..count).collect()
        };
        for Outgoing { mut delivery, returned, reason } in settled {
            let recall = delivery.recall(&returned);
            delivery.delivered_except(returned, reason);
            if let (Some(socket), Some(recall)) = (socket, recall) {
                socket.left(recall);
            }
        }
    }

    fn len(&self) -> usize {
        self.lock().len()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<Outgoing>> {
        // The list is whole at every moment, also after a panic elsewhere.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How far the deliveries of the frame handed out last are.
#[derive(Debug)]
enum Departure {
    /// Nothing is on its way.
    None,
    /// All but the last byte was handed to HTTP/2.
    LastByte(Bytes),
    /// The last byte was, too.
    Handed,
    /// HTTP/2 may send all of it; it has left when this flush is complete.
    Flushing(Flush),
}

/// A call and the status that its client gets, as soon as that is known. Dropped before, the call
/// was given up.
#[derive(Debug, Default)]
struct Ending {
    call: Option<Call>,
    status: Option<journal::Status>,
}

impl Ending {
    fn end(&mut self, status: Option<journal::Status>) {
        self.status = self.status.or(status);
        if let Some(status) = self.status
            && let Some(call) = self.call.take()
        {
            call.end(status);
        }
    }
}

impl Drop for Ending {
    fn drop(&mut self) {
        self.end(None);
    }
}

/// The status in headers or trailers.
pub(super) fn status_in(headers: &HeaderMap) -> Option<journal::Status> {
    let code = headers.get("grpc-status")?.to_str().ok()?;
    Some(journal::Status::Grpc(code.parse().ok()?))
}

/// The body of a call's response.
pub struct CallBody {
    inner: Body,
    ending: Ending,
    /// When the call must be over.
    deadline: Option<Instant>,
    /// Runs while something is waited for.
    sleep: Option<Pin<Box<Sleep>>>,
    /// The first frame, if it was waited for.
    first: Option<Box<Result<Frame<Bytes>, Status>>>,
    ledger: Option<Ledger>,
    /// What the call that gets jobs holds of the budget in bytes.
    _request: Option<Arc<RequestBytes>>,
    socket: Option<Arc<ClientSocket>>,
    _open: Option<OpenCall>,
    /// Deliveries that are part of the frame handed out last.
    in_last_frame: usize,
    departure: Departure,
    ended: bool,
}

impl CallBody {
    /// Wraps the library's body.
    #[must_use]
    pub fn new(inner: Body, deadline: Option<Instant>) -> Self {
        Self {
            inner,
            ending: Ending::default(),
            deadline,
            sleep: None,
            first: None,
            ledger: None,
            _request: None,
            socket: None,
            _open: None,
            in_last_frame: 0,
            departure: Departure::None,
            ended: false,
        }
    }

    /// The same, for a call of the journal; `status` is the one in the response's head, if there is
    /// one.
    #[must_use]
    pub(super) fn of_call(self, call: Call, status: Option<journal::Status>) -> Self {
        Self { ending: Ending { call: Some(call), status }, ..self }
    }

    /// Takes note of what goes to the client.
    fn observe(&mut self, frame: &Frame<Bytes>) {
        if let Some(data) = frame.data_ref() {
            if let Some(call) = &mut self.ending.call {
                call.answered(data.len());
            }
        } else if let Some(trailers) = frame.trailers_ref() {
            self.ending.end(status_in(trailers));
        }
    }

    /// The same for a call that gets jobs: the deliveries that are part of its messages, on their
    /// way over `socket`, and what its request holds of the budget.
    #[must_use]
    pub fn with_jobs(
        self,
        ledger: Ledger,
        request: Arc<RequestBytes>,
        socket: Arc<ClientSocket>,
    ) -> Self {
        Self { ledger: Some(ledger), _request: Some(request), socket: Some(socket), ..self }
    }

    /// The body of this call, which is open as long as its body is there.
    #[must_use]
    pub fn while_open(self, call: OpenCall) -> Self {
        Self { _open: Some(call), ..self }
    }

    /// Resolves when the answer begins. A failure before anything else comes back as its trailers: clients
    /// know it as a plain status.
    pub(super) async fn begins(&mut self) -> Option<HeaderMap> {
        let first = std::future::poll_fn(|cx| Pin::new(&mut *self).poll_frame(cx)).await?;
        let trailers = first.as_ref().ok().and_then(Frame::trailers_ref);
        let failure = trailers.filter(|trailers| trailers.get("grpc-status") != Some(&OK)).cloned();
        match failure {
            Some(_) => self.ended = true,
            None => self.first = Some(Box::new(first)),
        }
        failure
    }

    /// Splits the last byte off a frame with jobs.
    fn depart(&mut self, frame: Frame<Bytes>) -> Frame<Bytes> {
        self.in_last_frame = self.ledger.as_ref().map_or(0, Ledger::len);
        if self.in_last_frame == 0 {
            return frame;
        }
        match frame.into_data() {
            Ok(mut all) if all.len() > 1 => {
                self.departure = Departure::LastByte(all.split_off(all.len() - 1));
                Frame::data(all)
            }
            Ok(all) => {
                self.departure = Departure::Handed;
                Frame::data(all)
            }
            Err(other) => other,
        }
    }

    /// Waits until the deliveries of the last frame have left; a piece of it may be first.
    fn poll_departed(&mut self, cx: &Context<'_>) -> Poll<Option<Frame<Bytes>>> {
        if let Departure::LastByte(_) = &self.departure
            && let Departure::LastByte(last) =
                std::mem::replace(&mut self.departure, Departure::Handed)
        {
            return Poll::Ready(Some(Frame::data(last)));
        }
        if let (Departure::Handed, Some(socket)) = (&self.departure, &self.socket) {
            self.departure = Departure::Flushing(socket.flush());
        }
        if let (Departure::Flushing(flush), Some(socket)) = (&self.departure, &self.socket) {
            ready!(socket.flushed(*flush, cx));
        }
        self.departure = Departure::None;
        if let Some(ledger) = &self.ledger {
            ledger.settle(self.in_last_frame, self.socket.as_deref());
            self.in_last_frame = 0;
        }
        Poll::Ready(None)
    }

    /// Ends the body with this status as trailers.
    fn end_with(&mut self, status: &Status) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        self.ended = true;
        self.inner = Body::empty();
        self.ending.end(Some(journal::Status::Grpc(status.code() as u8)));
        let mut trailers = HeaderMap::new();
        Poll::Ready(Some(match status.add_header(&mut trailers) {
            Ok(()) => Ok(Frame::trailers(trailers)),
            Err(status) => Err(status),
        }))
    }
}

impl HttpBody for CallBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        if let Some(first) = this.first.take() {
            return Poll::Ready(Some(*first));
        }
        if this.ended {
            return Poll::Ready(None);
        }
        if let Some(frame) = ready!(this.poll_departed(cx)) {
            return Poll::Ready(Some(Ok(frame)));
        }
        let inner = Pin::new(&mut this.inner);
        let polled = std::panic::catch_unwind(AssertUnwindSafe(|| inner.poll_frame(cx)));
        let Ok(polled) = polled else {
            log::error!("event=grpc_response_panicked");
            let text = "Unexpected error occurred during the request processing: panic";
            return this.end_with(&Status::internal(text));
        };
        if polled.is_ready() {
            // Whatever the library took from the stream so far is in this frame.
            return polled.map(|frame| {
                frame.map(|frame| {
                    frame.map(|frame| {
                        this.observe(&frame);
                        this.depart(frame)
                    })
                })
            });
        }
        if let (Some(at), None) = (this.deadline, &this.sleep) {
            this.sleep = Some(Box::pin(tokio::time::sleep_until(at)));
        }
        let elapsed = this.sleep.as_mut().is_some_and(|sleep| sleep.as_mut().poll(cx).is_ready());
        if elapsed {
            return this.end_with(&Status::deadline_exceeded("the call's deadline elapsed"));
        }
        Poll::Pending
    }

    fn is_end_stream(&self) -> bool {
        // The library's body must be polled to its end, or the last delivery is never settled.
        let over = self.ended || (self.ledger.is_none() && self.inner.is_end_stream());
        over && self.first.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::default()
    }
}
