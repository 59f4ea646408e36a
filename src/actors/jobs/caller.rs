//! The client of a poll or stream, as the job actors see it: gets deliveries, then exactly one end.
//!
//! Frontend ← deliveries ← **this** ← job-activation, job-streams. Whatever happens to the actor
//! that holds it, the client learns how the call ended: a caller that is dropped without an end,
//! because its actor panicked, says so.

use futures::channel::mpsc;

use crate::jobs::delivery::JobDelivery;
use beegate_error::GatewayError;

/// Tells a job actor that a client left before the end of its call. The actor then looks at all its callers,
/// at most once a second; while they wait it needs no timer for them.
#[derive(Clone, Copy, Debug)]
pub struct CallerLeft;

/// Boxed, because an empty channel has room for one, and most calls wait without any.
type Next = Box<Result<JobDelivery, GatewayError>>;

/// The client's end of the deliveries of one poll or stream.
pub type DeliveryReceiver = mpsc::UnboundedReceiver<Next>;

/// The other end. Only jobs count against its room, so an error always gets through.
#[derive(Debug)]
pub struct DeliverySender {
    // Not tokio's, of which an empty one takes most of a kilobyte.
    queue: mpsc::UnboundedSender<Next>,
    room: usize,
}

impl DeliverySender {
    /// Both ends, with room for so many deliveries.
    #[must_use]
    pub fn channel(room: usize) -> (Self, DeliveryReceiver) {
        let (queue, receiver) = mpsc::unbounded();
        (Self { queue, room }, receiver)
    }

    /// Sends jobs. Jobs that the client cannot get are given back by dropping them.
    pub fn send(&self, delivery: JobDelivery) {
        // Actors send no more than the channel holds before jobs are taken, so only a client that
        // went away refuses.
        if self.queue.len() < self.room {
            drop(self.queue.unbounded_send(Box::new(Ok(delivery))));
        }
    }

    /// Tells why the call ends.
    pub fn fail(&self, error: GatewayError) {
        // A client that is gone needs no reason.
        drop(self.queue.unbounded_send(Box::new(Err(error))));
    }
}

/// See the module.
#[derive(Debug)]
pub struct JobCaller {
    deliveries: DeliverySender,
    /// The actor that answers.
    holder: &'static str,
    /// Whether an end without a word would be wrong.
    owes_end: bool,
}

impl JobCaller {
    /// The client at the other side of `deliveries`, served by the actor of this kind.
    #[must_use]
    pub fn new(deliveries: DeliverySender, holder: &'static str) -> Self {
        Self { deliveries, holder, owes_end: true }
    }

    /// See [`DeliverySender::send`].
    pub fn send(&self, delivery: JobDelivery) {
        self.deliveries.send(delivery);
    }

    /// How many deliveries it takes before the client takes the first.
    #[must_use]
    pub fn room(&self) -> usize {
        self.deliveries.room
    }

    /// From now on an abrupt end is as good as a proper one. Clients lose the jobs they have when a
    /// poll fails after some came (the Go client drops them), so it then just ends.
    pub fn may_end_early(&mut self) {
        self.owes_end = false;
    }

    /// Ends the call without an error.
    pub fn complete(mut self) {
        self.owes_end = false;
    }

    /// Ends the call with an error.
    pub fn fail(mut self, error: GatewayError) {
        self.owes_end = false;
        self.deliveries.fail(error);
    }

    /// Whether the client went away.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.deliveries.queue.is_closed()
    }
}

impl Drop for JobCaller {
    fn drop(&mut self) {
        if self.owes_end {
            let restarted = GatewayError::ActorRestarted { actor: self.holder, partition: None };
            self.deliveries.fail(restarted);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::delivery::Delivered;

    #[test]
    fn a_full_queue_gives_jobs_back_and_still_takes_the_error() {
        let (sender, mut receiver) = DeliverySender::channel(1);
        let (caller, (tell, settled)) =
            (JobCaller::new(sender, "test"), std::sync::mpsc::channel());
        for tell in [tell.clone(), tell] {
            caller.send(JobDelivery::new(Vec::new(), Box::new(move |end| tell.send(end).unwrap())));
        }
        assert_ne!(settled.try_recv().unwrap(), Delivered::All);
        assert!(settled.try_recv().is_err(), "the first one waits");
        caller.fail(GatewayError::ShuttingDown);
        assert!(receiver.try_recv().unwrap().is_ok());
        assert!(matches!(*receiver.try_recv().unwrap(), Err(GatewayError::ShuttingDown)));
    }
}
