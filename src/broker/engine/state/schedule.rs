//! The schedule of all deadlines.

use std::collections::BTreeSet;

use beegate_model::{Key, Millis, PartitionId};

/// A scheduled action. Ordered, so that simultaneous deadlines fire deterministically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Deadline {
    /// A job's activation times out.
    JobTimeout(Key),
    /// A failed job's back-off is over.
    JobBackoff(Key),
    /// A timer fires.
    Timer(Key),
    /// A buffered message expires.
    MessageExpiry(Key),
    /// Unacknowledged commands to a partition are resent.
    Resend(PartitionId),
}

/// All deadlines, ordered by time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schedule {
    entries: BTreeSet<(Millis, Deadline)>,
}

impl Schedule {
    /// Adds an entry.
    pub fn add(&mut self, at: Millis, due: Deadline) {
        self.entries.insert((at, due));
    }

    /// Removes an entry, if present.
    pub fn remove(&mut self, at: Millis, due: Deadline) {
        self.entries.remove(&(at, due));
    }

    /// The earliest time at which something is due.
    pub fn next(&self) -> Option<Millis> {
        self.entries.first().map(|(at, _)| *at)
    }

    /// The deadlines due at `now`, oldest first, at most `limit`.
    pub fn due(&self, now: Millis, limit: usize) -> Vec<Deadline> {
        let until_now = self.entries.iter().take_while(|(at, _)| *at <= now);
        until_now.take(limit).map(|(_, due)| *due).collect()
    }
}
