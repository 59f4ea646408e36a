//! Reports the end of a job to the stream window and the limits that count it.

use std::fmt::Debug;
use std::sync::Arc;

use crate::job_rules::Slots;
use beegate_model::Millis;

/// How a job stopped being in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobEnd {
    /// Its worker sent a result.
    Finished {
        /// The time since its activation, or since its timeout was last extended.
        took: Millis,
        /// The time that it had for that.
        allowed: Millis,
    },
    /// Its deadline has passed.
    TimedOut,
    /// It was returned, or is no longer tracked.
    Other,
}

/// The state of a stream's client when it got a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// Its jobs in progress, including this one.
    pub load: usize,
    /// How often its window had been reviewed.
    pub reviews: u64,
}

/// Follows the jobs of a stream's client.
pub trait Observer: Debug + Send + Sync {
    /// Called once for each job. It must not block.
    fn ended(&self, end: JobEnd, assignment: Assignment);
}

/// Accompanies a job while it is in progress. Dropping it ends the job as [`JobEnd::Other`].
#[derive(Debug)]
pub struct Watch {
    observer: Option<(Arc<dyn Observer>, Assignment)>,
    slots: Slots,
}

impl Watch {
    /// Returns `None` for a job that nothing counts.
    #[must_use]
    pub fn new(
        observer: Option<(Arc<dyn Observer>, Assignment)>,
        slots: Slots,
    ) -> Option<Box<Self>> {
        (observer.is_some() || !slots.is_empty()).then(|| Box::new(Self { observer, slots }))
    }

    pub(super) fn is_limited(&self) -> bool {
        !self.slots.is_empty()
    }

    pub(super) fn end(&mut self, end: JobEnd) {
        // First, so that the poll that the observer may start finds them free.
        self.slots = Slots::default();
        if let Some((observer, assignment)) = self.observer.take() {
            observer.ended(end, assignment);
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.end(JobEnd::Other);
    }
}
