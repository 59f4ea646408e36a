//! A poll or stream as its frontend holds it. Dropping it gives the call up.

use std::task::{Context, Poll};

use futures::stream::{FusedStream as _, StreamExt as _};

use crate::admission::quotas::Held;
use crate::jobs::caller::{CallerLeft, DeliveryReceiver};
use crate::jobs::delivery::JobDelivery;
use crate::jobs::polling::JobActivation;
use crate::jobs::streams::JobStreamActor;
use crate::runtime::counter::Counted;
use crate::runtime::mailbox::Mailbox;
use beegate_error::GatewayError;

/// The actor that serves a call.
#[derive(Debug)]
pub(crate) enum Server {
    Activation(Mailbox<JobActivation>),
    Streams(Mailbox<JobStreamActor>),
}

/// Deliveries of one poll or stream. Ends when the poll is complete or failed.
#[derive(Debug)]
pub struct JobDeliveries {
    pub(crate) receiver: DeliveryReceiver,
    /// None for a call that was refused at the door.
    pub(crate) server: Option<Server>,
    /// One of a session's open polls or streams, and of all.
    pub(crate) _open: [Counted; 2],
    pub(crate) _held: Held,
}

impl JobDeliveries {
    /// The next delivery; `None` when the poll is complete.
    pub async fn next(&mut self) -> Option<Result<JobDelivery, GatewayError>> {
        self.receiver.next().await.map(|delivery| *delivery)
    }

    /// The same for who polls.
    pub fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<JobDelivery, GatewayError>>> {
        self.receiver.poll_next_unpin(cx).map(|next| next.map(|delivery| *delivery))
    }

    /// The next delivery, if it is there already.
    pub fn try_next(&mut self) -> Option<Result<JobDelivery, GatewayError>> {
        self.receiver.try_recv().ok().map(|delivery| *delivery)
    }
}

impl Drop for JobDeliveries {
    fn drop(&mut self) {
        if !self.receiver.is_terminated() {
            self.receiver.close();
            match &self.server {
                Some(Server::Activation(actor)) => actor.send(CallerLeft),
                Some(Server::Streams(actor)) => actor.send(CallerLeft),
                None => {}
            }
        }
    }
}
