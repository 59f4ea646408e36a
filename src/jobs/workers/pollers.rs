//! The workers that poll for themselves, at any gateway of the fleet.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::observations::{Busy, Calls};
use super::poll::{PollSize, PollerId};
use super::table::{Row, Table};
use crate::job_timing::POLLER_REMINDER;
use beegate_model::Millis;

/// How many of the latest pollers are remembered at least. Each takes a few hundred bytes.
const POLLERS_MIN: usize = 100_000;

#[derive(Debug)]
struct Poller {
    size: PollSize,
    next_reminder: Millis,
    /// Its latest polls at this gateway.
    calls: Weak<Calls>,
    busy: Weak<()>,
}

/// The latest poll of each worker. The ledger writes it, and the job stream actors read it.
#[derive(Debug, Default)]
pub struct Pollers(Mutex<Table<Poller>>);

impl Pollers {
    /// The worker's latest poll, unless it began before `since`.
    #[must_use]
    pub fn latest(&self, poller: PollerId, since: Millis) -> Option<PollSize> {
        self.0
            .lock()
            .0
            .get(&poller.0)
            .filter(|row| row.last_seen >= since)
            .map(|row| row.value.size)
    }

    /// Whether the worker has no jobs, and has not polled after `since`. False unless it is followed.
    #[must_use]
    pub fn has_stopped(&self, poller: PollerId, since: Millis) -> bool {
        let table = self.0.lock();
        let Some(Row { last_seen, value, .. }) = table.0.get(&poller.0) else { return false };
        // The ledger has one reference to each.
        let is_idle = value.calls.strong_count() <= 1 && value.busy.strong_count() == 1;
        is_idle && *last_seen <= since
    }

    /// Records a poll. Returns whether the fleet is due to be reminded of this worker.
    pub fn record(&self, poller: PollerId, size: PollSize, now: Millis) -> bool {
        let mut table = self.0.lock();
        if table.0.len() >= POLLERS_MIN + POLLERS_MIN / 4 {
            table.trim(Millis(i64::MIN), POLLERS_MIN);
        }
        let new = || Poller { size, next_reminder: now, calls: Weak::new(), busy: Weak::new() };
        let poller = table.touch(poller.0, now, new);
        poller.size = size;
        let is_due = poller.next_reminder <= now;
        if is_due {
            poller.next_reminder = now + POLLER_REMINDER;
        }
        is_due
    }

    /// Follows the polls and jobs of a recorded worker, to know when it is idle.
    pub(super) fn follow(&self, poller: PollerId, calls: &Arc<Calls>, busy: &Busy) {
        if let Some(row) = self.0.lock().0.get_mut(&poller.0) {
            row.value.calls = Arc::downgrade(calls);
            row.value.busy = Arc::downgrade(busy);
        }
    }
}
