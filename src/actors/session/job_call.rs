//! A poll or job stream, as its session actor holds it.

use std::time::Duration;

use actix::SpawnHandle;
use serde::{Deserialize, Serialize};

use crate::jobs::queue::{DeliveryQueue, EndReason};
use crate::runtime::counter::Counted;
use beegate_limits::budget::Permit;

/// Selects the polls and job streams of a worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WorkerSelector {
    pub(crate) name: String,
    /// `None` for all types.
    pub(crate) job_type: Option<String>,
}

/// An open poll or job stream. Dropping it, as a panic of the session does, ends the call and
/// returns its queued jobs to the brokers.
#[derive(Debug)]
pub(crate) struct JobCall {
    pub(super) queue: DeliveryQueue,
    job_type: Box<str>,
    worker: Box<str>,
    /// The connection age at which its credentials expire.
    pub(super) expiry: Option<Duration>,
    /// The future that waits for its credentials to be revoked.
    pub(super) revocation: Option<SpawnHandle>,
    /// Counts it as open, for the session and for the gateway.
    pub(super) counted: Option<[Counted; 2]>,
    /// Counts a withheld stream against `limits.job_streams`.
    pub(super) permit: Option<Box<Permit>>,
}

impl JobCall {
    /// Boxed, so that a session with one call does not pay for a tree node of eleven.
    pub(super) fn new(queue: DeliveryQueue, job_type: &str, worker: &str) -> Box<Self> {
        Box::new(Self {
            queue,
            job_type: job_type.into(),
            worker: worker.into(),
            expiry: None,
            revocation: None,
            counted: None,
            permit: None,
        })
    }

    pub(super) fn is_of(&self, worker: &WorkerSelector) -> bool {
        *self.worker == worker.name
            && worker.job_type.as_deref().is_none_or(|job_type| *job_type == *self.job_type)
    }
}

impl Drop for JobCall {
    fn drop(&mut self) {
        if !self.queue.is_cancelled() {
            let message = "The session of this call has failed".to_owned();
            self.queue.cancel(Some(EndReason::Unavailable(message)));
        }
    }
}
