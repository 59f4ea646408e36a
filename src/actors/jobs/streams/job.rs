//! The jobs of a stream, and the messages about them.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use uuid::Uuid;

use super::messages::blocked;
use crate::jobs::delivery::ActivatedJob;
use crate::jobs::lock::JobLock;
use crate::jobs::polling::PolledJob;
use beegate_jobs::job_rules::Slots;
use beegate_jobs::job_streams::ClientId;
use beegate_limits::response_bytes::Charge;
use beegate_model::Millis;
use beegate_net::Responder;
use beegate_wire::record::JobPush;

/// What the poll of a stream reports.
pub(super) enum Polled {
    Jobs(Uuid, Vec<PolledJob>),
    Ended(Uuid),
}

/// A job that a broker pushed.
#[derive(Debug)]
pub(super) struct Pushed {
    pub stream: Uuid,
    pub job: JobPush,
    /// Its encoded size.
    pub bytes: usize,
    pub arrived: Instant,
    pub responder: Responder,
}

/// A job that has reached its stream.
#[derive(Debug)]
pub(super) struct StreamJob {
    pub job: ActivatedJob,
    pub lock: JobLock,
    /// When it reached this gateway.
    pub arrived: Millis,
    pub bytes: usize,
    pub slots: Slots,
    pub charge: Option<Arc<Charge>>,
    /// `None` for a polled job.
    pub push: Option<OpenPush>,
}

/// A push without a response. Dropping it, as a restart of the actor does, rejects the push.
#[derive(Debug)]
pub(super) struct OpenPush(pub Option<Responder>);

impl OpenPush {
    pub fn reply(mut self, response: Bytes) {
        if let Some(responder) = self.0.take() {
            responder.reply(response);
        }
    }

    pub fn is_closed(&self) -> bool {
        self.0.as_ref().is_none_or(Responder::is_closed)
    }
}

impl Drop for OpenPush {
    fn drop(&mut self) {
        if let Some(responder) = self.0.take() {
            responder.reply(blocked(0));
        }
    }
}

/// There are new reports on the jobs of this client, or it has left.
pub(super) struct Reported(pub ClientId);
