//! Activated jobs in transit to a client, and the outcome of their delivery.
//!
//! Frontends receive a [`JobDelivery`] and report its outcome. Invariant: each delivery is settled
//! exactly once, at the latest on drop, and undelivered jobs return to the broker.

use std::fmt;

use beegate_model::{Key, Millis};
use beegate_wire::record::JobRecord;

/// An activated job.
#[derive(Clone, Debug)]
pub struct ActivatedJob {
    /// The job's key.
    pub key: Key,
    /// The job.
    pub record: JobRecord,
}

/// A job of a delivery that is returned instead of delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// Its index in the delivery.
    pub index: usize,
    /// Its retry backoff. Zero for a job that another poll can deliver.
    pub pause: Millis,
    /// Why this job can never be delivered. If set, the job loses one retry.
    pub fault: Option<String>,
}

impl Returned {
    /// A job that the next poll may deliver.
    #[must_use]
    pub fn at_once(index: usize) -> Self {
        Self { index, pause: Millis(0), fault: None }
    }
}

/// The outcome of a delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivered {
    /// All jobs were handed to the client.
    All,
    /// All but these.
    Except {
        /// The jobs to return.
        returned: Vec<Returned>,
        /// The error message for the broker.
        reason: String,
    },
    /// None, because the client is gone.
    Nothing,
}

/// Called at most once, with the number of jobs that the frontend keeps.
pub type OnTaken = Box<dyn FnOnce(usize) + Send>;
/// Called once, with the outcome of a delivery.
pub type OnDelivered = Box<dyn FnOnce(Delivered) + Send>;
/// Called if delivered jobs turn out to be unread or possibly unread, with the indices of the jobs
/// that were already returned.
pub type OnUnconfirmed = Box<dyn FnOnce(Unconfirmed, &[usize]) + Send>;

/// What is known about delivered jobs whose connection closed right afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unconfirmed {
    /// The client's OS discarded them unread.
    Unread,
    /// It cannot be determined.
    Unknown,
}

/// Returns jobs after they were delivered. Dropping it means that the client has them.
pub struct Recall {
    on_unconfirmed: OnUnconfirmed,
    returned: Vec<usize>,
}

impl fmt::Debug for Recall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Recall").finish_non_exhaustive()
    }
}

impl Recall {
    /// The client did not read them.
    pub fn unread(self) {
        (self.on_unconfirmed)(Unconfirmed::Unread, &self.returned);
    }

    /// The client is gone, and may or may not have read them.
    pub fn unknown(self) {
        (self.on_unconfirmed)(Unconfirmed::Unknown, &self.returned);
    }
}

/// Jobs in transit to a client. Dropping it returns them to the broker.
///
/// The frontend reports two events. *Taken*: it holds the jobs and they count towards the poll, so
/// the next partition may be queried; a frontend that sends all jobs in one response reports this
/// first. *Delivered*: the client's connection accepted them, which implies taken.
pub struct JobDelivery {
    /// The jobs.
    pub jobs: Vec<ActivatedJob>,
    /// The original number of jobs, since frontends move them out.
    count: usize,
    on_taken: Option<OnTaken>,
    on_delivered: Option<OnDelivered>,
    on_unconfirmed: Option<OnUnconfirmed>,
}

impl fmt::Debug for JobDelivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobDelivery").field("jobs", &self.jobs).finish_non_exhaustive()
    }
}

impl JobDelivery {
    /// Creates a delivery that reports its outcome to `on_delivered`.
    #[must_use]
    pub fn new(jobs: Vec<ActivatedJob>, on_delivered: OnDelivered) -> Self {
        let count = jobs.len();
        Self { jobs, count, on_taken: None, on_delivered: Some(on_delivered), on_unconfirmed: None }
    }

    /// Adds a callback for when the jobs are taken.
    #[must_use]
    pub fn with_on_taken(mut self, on_taken: OnTaken) -> Self {
        self.on_taken = Some(on_taken);
        self
    }

    /// Adds a callback that can return jobs after they were delivered.
    #[must_use]
    pub fn with_on_unconfirmed(mut self, on_unconfirmed: OnUnconfirmed) -> Self {
        self.on_unconfirmed = Some(on_unconfirmed);
        self
    }

    /// For a frontend that may later learn that its client did not read the jobs. Covers all but
    /// the `returned` ones. Returns `Some` at most once.
    pub fn recall(&mut self, returned: &[Returned]) -> Option<Recall> {
        let on_unconfirmed = self.on_unconfirmed.take()?;
        Some(Recall { on_unconfirmed, returned: returned.iter().map(|one| one.index).collect() })
    }

    /// Reports that the frontend holds all jobs and will deliver them, so the poll continues.
    pub fn take(&mut self) {
        self.report_taken(self.count);
    }

    /// All jobs were handed to the client.
    pub fn delivered(mut self) {
        self.settle(Delivered::All);
    }

    /// All jobs but `returned` were handed to the client; those go back with `reason`.
    pub fn delivered_except(mut self, returned: Vec<Returned>, reason: String) {
        self.settle(Delivered::Except { returned, reason });
    }

    fn report_taken(&mut self, count: usize) {
        if let Some(on_taken) = self.on_taken.take() {
            on_taken(count);
        }
    }

    fn settle(&mut self, delivered: Delivered) {
        let Some(on_delivered) = self.on_delivered.take() else { return };
        match &delivered {
            Delivered::All => self.report_taken(self.count),
            Delivered::Except { returned, .. } => {
                self.report_taken(self.count.saturating_sub(returned.len()));
            }
            Delivered::Nothing => {}
        }
        on_delivered(delivered);
    }
}

impl Drop for JobDelivery {
    fn drop(&mut self) {
        self.settle(Delivered::Nothing);
    }
}
