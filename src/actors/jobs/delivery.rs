//! Activated jobs on their way from job activation to a client, and what becomes of them.
//!
//! Part of the door: frontends get [`JobDelivery`] and say how it ended. Invariant: each delivery is
//! settled exactly once, by being dropped if by nothing else; what was not delivered goes back to the
//! broker.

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

/// A job of a delivery that the client does not get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// Its index in the delivery.
    pub index: usize,
    /// How long the broker keeps it to itself. Zero for a job that another poll can deliver.
    pub pause: Millis,
    /// Why this one, where the delivery's reason does not say enough. It then costs the job one of
    /// its retries: no delivery can succeed.
    pub fault: Option<String>,
}

impl Returned {
    /// A job that the next poll may deliver.
    #[must_use]
    pub fn at_once(index: usize) -> Self {
        Self { index, pause: Millis(0), fault: None }
    }
}

/// What became of a delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivered {
    /// All jobs were handed to the client.
    All,
    /// All but these.
    Except {
        /// The jobs to give back.
        returned: Vec<Returned>,
        /// Why, for the broker.
        reason: String,
    },
    /// None: the client went away.
    Nothing,
}

/// Told how many jobs of a delivery the frontend keeps, at most once.
pub type OnTaken = Box<dyn FnOnce(usize) + Send>;
/// Told what became of a delivery, once.
pub type OnDelivered = Box<dyn FnOnce(Delivered) + Send>;
/// Told when delivered jobs turn out to be unread, or may be; and which of the delivery's jobs were
/// returned before.
pub type OnUnconfirmed = Box<dyn FnOnce(Unconfirmed, &[usize]) + Send>;

/// What is known of delivered jobs whose client's connection ended right after.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unconfirmed {
    /// The client's system says that it threw them away unread.
    Unread,
    /// Nobody can know.
    Unknown,
}

/// Gives delivered jobs back after all. Dropping it means that the client has them.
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

    /// The client went away, and whether it read them cannot be known.
    pub fn unknown(self) {
        (self.on_unconfirmed)(Unconfirmed::Unknown, &self.returned);
    }
}

/// Jobs on their way to a client. Dropping it gives them back to the broker.
///
/// Two facts are told of it. *Taken*: the frontend holds the jobs and they count for the poll, so
/// the next partition may be asked; a frontend that answers all jobs at once says so first.
/// *Delivered*: the client's connection took them; this says taken too when nobody did before.
pub struct JobDelivery {
    /// The jobs.
    pub jobs: Vec<ActivatedJob>,
    /// How many there were at first: frontends take them out.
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
    /// Jobs for a client; `on_delivered` gets to know what became of them.
    #[must_use]
    pub fn new(jobs: Vec<ActivatedJob>, on_delivered: OnDelivered) -> Self {
        let count = jobs.len();
        Self { jobs, count, on_taken: None, on_delivered: Some(on_delivered), on_unconfirmed: None }
    }

    /// The same, with someone who waits until the jobs are taken.
    #[must_use]
    pub fn with_on_taken(mut self, on_taken: OnTaken) -> Self {
        self.on_taken = Some(on_taken);
        self
    }

    /// The same, with someone who can give jobs back after they were delivered.
    #[must_use]
    pub fn with_on_unconfirmed(mut self, on_unconfirmed: OnUnconfirmed) -> Self {
        self.on_unconfirmed = Some(on_unconfirmed);
        self
    }

    /// For a frontend that may learn later that its client did not read the jobs that it is about
    /// to call delivered, all but the `returned`. At most once.
    pub fn recall(&mut self, returned: &[Returned]) -> Option<Recall> {
        let on_unconfirmed = self.on_unconfirmed.take()?;
        Some(Recall { on_unconfirmed, returned: returned.iter().map(|one| one.index).collect() })
    }

    /// The frontend holds all jobs and will deliver them; whoever sent them goes on.
    pub fn take(&mut self) {
        self.tell_taken(self.count);
    }

    /// All jobs were handed to the client.
    pub fn delivered(mut self) {
        self.settle(Delivered::All);
    }

    /// All jobs but these were handed to the client; these are given back with this reason.
    pub fn delivered_except(mut self, returned: Vec<Returned>, reason: String) {
        self.settle(Delivered::Except { returned, reason });
    }

    fn tell_taken(&mut self, count: usize) {
        if let Some(on_taken) = self.on_taken.take() {
            on_taken(count);
        }
    }

    fn settle(&mut self, delivered: Delivered) {
        let Some(on_delivered) = self.on_delivered.take() else { return };
        match &delivered {
            Delivered::All => self.tell_taken(self.count),
            Delivered::Except { returned, .. } => {
                self.tell_taken(self.count.saturating_sub(returned.len()));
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
