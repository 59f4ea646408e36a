//! The queue of deliveries between a job actor and the client of one poll or stream.
//!
//! It has three users: the job actor fills it through a [`JobCaller`], the frontend empties it,
//! and the session may cancel it. A channel would not do, because cancelling must also take back
//! the deliveries that a blocked frontend has not fetched. The client sees exactly one end, even if
//! an actor panics.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use parking_lot::Mutex;

use super::delivery::JobDelivery;
use beegate_error::GatewayError;
use beegate_limits::response_bytes::Charge;

/// Why a session ended a poll or job stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// The caller's credentials are no longer valid.
    Unauthenticated(String),
    /// The client should open the call again, on a new connection if necessary.
    Unavailable(String),
}

/// A handle to the queue. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeliveryQueue(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    deliveries: VecDeque<JobDelivery>,
    /// Follows the deliveries. Boxed, because thousands of calls wait without one.
    error: Option<Box<GatewayError>>,
    /// Whether the job actor is done with the call.
    finished: bool,
    cancelled: bool,
    reason: Option<EndReason>,
    receiver: Option<Waker>,
    on_cancel: Option<OnCancel>,
}

/// Notifies the job actor that the call was cancelled.
struct OnCancel(Box<dyn FnOnce() + Send>);

impl fmt::Debug for OnCancel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OnCancel").finish_non_exhaustive()
    }
}

impl DeliveryQueue {
    /// Changes the queue and wakes the frontend. Deliveries run callbacks when they are dropped, so
    /// `change` returns them and they are dropped outside the lock.
    fn update<T>(&self, change: impl FnOnce(&mut Inner) -> T) -> T {
        let mut inner = self.0.lock();
        let result = change(&mut inner);
        let receiver = inner.receiver.take();
        drop(inner);
        receiver.into_iter().for_each(Waker::wake);
        result
    }

    /// Queues a delivery. If the call was cancelled or `capacity` deliveries are queued, the
    /// delivery is dropped, which returns its jobs.
    fn push(&self, delivery: JobDelivery, capacity: usize) {
        let _rejected = self.update(|inner| {
            if inner.cancelled || inner.deliveries.len() >= capacity {
                return Some(delivery);
            }
            inner.deliveries.push_back(delivery);
            None
        });
    }

    /// Takes the next delivery or the error; `None` once the call has ended. Stale deliveries are
    /// dropped.
    pub fn poll_next(&self, cx: &Context<'_>) -> Poll<Option<Result<JobDelivery, GatewayError>>> {
        loop {
            let next = ready!(self.poll_any(cx));
            if !next.as_ref().is_some_and(is_stale) {
                return Poll::Ready(next);
            }
        }
    }

    fn poll_any(&self, cx: &Context<'_>) -> Poll<Option<Result<JobDelivery, GatewayError>>> {
        let mut inner = self.0.lock();
        let next = inner.pop();
        if next.is_none() && !inner.finished && !inner.cancelled {
            inner.receiver = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(next)
    }

    /// Takes the next delivery or the error, if one is ready.
    pub fn try_next(&self) -> Option<Result<JobDelivery, GatewayError>> {
        std::iter::from_fn(|| self.0.lock().pop()).find(|next| !is_stale(next))
    }

    /// The memory of a queued delivery, as soon as one has any.
    pub fn poll_charge(&self, cx: &Context<'_>) -> Poll<Arc<Charge>> {
        let mut inner = self.0.lock();
        inner.receiver = Some(cx.waker().clone());
        let charge = inner.deliveries.iter().find_map(|delivery| delivery.charge.clone());
        charge.map_or(Poll::Pending, Poll::Ready)
    }

    /// Ends the call and returns its queued jobs to the brokers. The first reason counts.
    pub fn cancel(&self, reason: Option<EndReason>) {
        let (_undelivered, on_cancel) = self.update(|inner| {
            if !std::mem::replace(&mut inner.cancelled, true) {
                inner.reason = reason;
            }
            (std::mem::take(&mut inner.deliveries), inner.on_cancel.take())
        });
        if let Some(OnCancel(notify)) = on_cancel {
            notify();
        }
    }

    pub fn is_cancelled(&self) -> bool {
        self.0.lock().cancelled
    }

    /// Why the session ended the call, if it did.
    pub fn end_reason(&self) -> Option<EndReason> {
        self.0.lock().reason.clone()
    }

    /// Whether the job actor is done with the call.
    pub fn is_finished(&self) -> bool {
        self.0.lock().finished
    }

    /// Ends the call after the queued deliveries.
    pub fn finish(&self, error: Option<GatewayError>) {
        self.update(|inner| {
            inner.finished = true;
            inner.on_cancel = None;
            inner.error = error.filter(|_| !inner.cancelled).map(Box::new);
        });
    }
}

fn is_stale(next: &Result<JobDelivery, GatewayError>) -> bool {
    next.as_ref().is_ok_and(|delivery| delivery.time_left().is_zero())
}

impl Inner {
    fn pop(&mut self) -> Option<Result<JobDelivery, GatewayError>> {
        self.deliveries.pop_front().map(Ok).or_else(|| self.error.take().map(|error| Err(*error)))
    }
}

/// The client of a poll or stream, as a job actor sees it.
#[derive(Debug)]
pub struct JobCaller {
    queue: DeliveryQueue,
    capacity: usize,
    /// The kind of actor that serves the call.
    actor: &'static str,
    /// Whether dropping it, as a panic of its actor does, fails the call.
    fails_on_drop: bool,
}

impl JobCaller {
    pub(super) fn new(queue: DeliveryQueue, capacity: usize, actor: &'static str) -> Self {
        Self { queue, capacity: capacity.max(1), actor, fails_on_drop: true }
    }

    /// Queues a delivery. If the call was cancelled or the queue is full, the delivery is dropped,
    /// which returns its jobs.
    pub fn send(&self, delivery: JobDelivery) {
        self.queue.push(delivery, self.capacity);
    }

    /// How many deliveries the queue holds.
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    /// From now on, dropping it ends the call without an error. Clients lose the jobs of a poll
    /// that fails after delivering some (the Go client drops them).
    pub fn may_end_early(&mut self) {
        self.fails_on_drop = false;
    }

    /// Ends the call without an error.
    pub fn complete(mut self) {
        self.fails_on_drop = false;
    }

    /// Ends the call with an error.
    pub fn fail(mut self, error: GatewayError) {
        self.fails_on_drop = false;
        self.queue.finish(Some(error));
    }

    /// Calls `notify` when the client or its session cancels the call, or now if that has happened.
    pub(super) fn when_gone(&self, notify: impl FnOnce() + Send + 'static) {
        let mut inner = self.queue.0.lock();
        if inner.cancelled {
            drop(inner);
            notify();
        } else {
            inner.on_cancel = Some(OnCancel(Box::new(notify)));
        }
    }

    /// Whether the client or its session has cancelled the call.
    pub fn is_gone(&self) -> bool {
        self.queue.is_cancelled()
    }
}

impl Drop for JobCaller {
    fn drop(&mut self) {
        if !self.queue.is_finished() {
            let restarted = || GatewayError::ActorRestarted { actor: self.actor, partition: None };
            self.queue.finish(self.fails_on_drop.then(restarted));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::sync::mpsc;

    use super::*;
    use crate::jobs::delivery::Delivered;

    /// A queue with capacity for one delivery, after two were sent, and their outcomes.
    fn overfilled() -> (DeliveryQueue, JobCaller, mpsc::Receiver<Delivered>) {
        let queue = DeliveryQueue::default();
        let (report, outcomes) = mpsc::channel();
        let caller = JobCaller::new(queue.clone(), 1, "test");
        for report in [report.clone(), report] {
            let on_delivered = Box::new(move |outcome| report.send(outcome).unwrap());
            caller.send(JobDelivery::new(Vec::new(), on_delivered));
        }
        assert_eq!(outcomes.try_iter().collect::<Vec<_>>(), [Delivered::Nothing]);
        (queue, caller, outcomes)
    }

    #[test]
    fn a_full_queue_returns_jobs_and_still_accepts_the_error() {
        let (queue, caller, _outcomes) = overfilled();
        caller.fail(GatewayError::ShuttingDown);
        assert!(queue.try_next().unwrap().is_ok());
        assert_matches!(queue.try_next(), Some(Err(GatewayError::ShuttingDown)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_delivery_whose_lock_is_about_to_end_is_dropped() {
        let queue = DeliveryQueue::default();
        let caller = JobCaller::new(queue.clone(), 3, "test");
        let (report, outcomes) = mpsc::channel();
        let clock = beegate_runtime::clock::Clock::system();
        for lasts in [1_000, 3_000, 1_000] {
            let report = report.clone();
            let on_delivered = Box::new(move |outcome| report.send((lasts, outcome)).unwrap());
            let deadline = clock.now() + beegate_model::Millis(lasts);
            caller.send(JobDelivery::new(Vec::new(), on_delivered).until(deadline, clock));
        }
        tokio::time::advance(std::time::Duration::from_secs(2)).await;
        let next = std::future::poll_fn(|context| queue.poll_next(context)).await;
        next.unwrap().unwrap().delivered();
        assert!(queue.try_next().is_none());
        let dropped = (1_000, Delivered::Nothing);
        let expected = [dropped.clone(), (3_000, Delivered::All), dropped];
        assert_eq!(outcomes.try_iter().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn the_actor_learns_of_a_cancellation_unless_it_has_ended_the_call() {
        for (is_cancelled_early, is_completed, expected) in
            [(false, false, 1), (true, false, 1), (false, true, 0)]
        {
            let queue = DeliveryQueue::default();
            let (notify, notified) = mpsc::channel();
            let caller = JobCaller::new(queue.clone(), 1, "test");
            if is_cancelled_early {
                queue.cancel(None);
            }
            caller.when_gone(move || notify.send(()).unwrap());
            if is_completed {
                caller.complete();
            }
            if !is_cancelled_early {
                queue.cancel(None);
            }
            assert_eq!(notified.try_iter().count(), expected);
        }
    }

    #[test]
    fn cancelling_returns_queued_jobs_without_the_frontend() {
        let (queue, caller, outcomes) = overfilled();
        let reason = EndReason::Unavailable("first".to_owned());
        queue.cancel(Some(reason.clone()));
        queue.cancel(None);
        assert_eq!(outcomes.try_recv(), Ok(Delivered::Nothing));
        assert!(caller.is_gone());
        drop(caller);
        let next = queue.poll_next(&Context::from_waker(Waker::noop()));
        assert_matches!(next, Poll::Ready(None));
        assert_eq!(queue.end_reason(), Some(reason));
    }
}
