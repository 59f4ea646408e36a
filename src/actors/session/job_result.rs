//! The way of a job's result through the gateway's limits and into the ledger.
//!
//! A refused result would make its job run again, so one that finds no room waits. Its call stays
//! open meanwhile, and counts against `limits.calls_per_connection` and `limits.request_bytes`.

use std::time::Duration;

use crate::shared::Shared;
use crate::ticket::Responded;
use beegate_error::GatewayError;
use beegate_jobs::workers::Outcome;
use beegate_model::{Backoff, Key};

const PAUSE: Backoff =
    Backoff { first: Duration::from_millis(10), max: Duration::from_millis(500) };

/// A command for a job. Dropping it without a response, as when its client's deadline passes,
/// records a failure.
pub(super) struct PendingResult<'a> {
    shared: &'a Shared,
    intended: Option<(Key, Outcome)>,
    refusals: u32,
    waited: Duration,
}

impl<'a> PendingResult<'a> {
    pub fn new(shared: &'a Shared, intended: (Key, Outcome)) -> Self {
        Self { shared, intended: Some(intended), refusals: 0, waited: Duration::ZERO }
    }

    /// Returns the pause before another attempt if the gateway had no room for this one, which
    /// then reached no broker. Otherwise it records the response.
    pub fn responded(&mut self, (response, dispatch): &Responded) -> Option<Duration> {
        if let Err(GatewayError::Overloaded { limit, .. }) = response
            && (limit.starts_with("limits.in_flight") || *limit == "limits.request_bytes")
            && dispatch.broker.is_none()
            && self.waited < self.shared.config().cluster.request_timeout
        {
            self.refusals += 1;
            let pause = PAUSE.delay(self.refusals);
            self.waited += pause;
            return Some(pause);
        }
        self.shared.workers().finished(
            self.shared.group(),
            self.intended.take()?,
            response,
            dispatch,
        );
        None
    }
}

impl Drop for PendingResult<'_> {
    fn drop(&mut self) {
        if let Some(intended) = self.intended {
            self.shared.workers().failed(intended);
        }
    }
}
