//! The workers that poll for themselves, at any gateway of the fleet.

use std::sync::{Arc, Weak};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

use super::observations::{Busy, Calls};
use super::poll::{PollSize, PollerId};
use super::table::{Row, Table};
use crate::job_timing::POLLER_REMINDER;
use beegate_model::Millis;

/// How many of the latest pollers are remembered at least. Each takes a few hundred bytes.
const POLLERS_MIN: usize = 100_000;

#[derive(Debug, Default)]
struct Poller {
    size: Option<PollSize>,
    next_reminder: Millis,
    /// Until then, it may have polled at another gateway without a reminder.
    elsewhere_until: Option<Millis>,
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
            .and_then(|row| row.value.size)
    }

    /// Whether the worker has no jobs, and has not polled after `since`. That is unknown if its
    /// latest poll may have gone to another gateway.
    #[must_use]
    pub fn has_stopped(&self, poller: PollerId, since: Millis) -> bool {
        let table = self.0.lock();
        let Some(Row { last_seen, value, .. }) = table.0.get(&poller.0) else { return false };
        // The ledger has one reference to each.
        let is_idle = value.calls.strong_count() <= 1 && value.busy.strong_count() == 1;
        is_idle && Some(*last_seen) > value.elsewhere_until && *last_seen <= since
    }

    /// Records a poll at another gateway.
    pub fn record(&self, poller: PollerId, size: PollSize, now: Millis) {
        self.touch(poller, size, now).elsewhere_until = Some(now + POLLER_REMINDER);
    }

    /// Records calls at this gateway, if they are polls. Returns whether the fleet is due to be
    /// reminded of their worker.
    pub(super) fn record_own(&self, calls: &Arc<Calls>, busy: &Busy, now: Millis) -> bool {
        let Some((poller, size)) = calls.poll else { return false };
        let mut poller = self.touch(poller, size, now);
        poller.calls = Arc::downgrade(calls);
        poller.busy = Arc::downgrade(busy);
        let is_due = poller.next_reminder <= now;
        if is_due {
            poller.next_reminder = now + POLLER_REMINDER;
        }
        is_due
    }

    fn touch(&self, poller: PollerId, size: PollSize, now: Millis) -> MappedMutexGuard<'_, Poller> {
        let mut table = self.0.lock();
        if table.0.len() >= POLLERS_MIN + POLLERS_MIN / 4 {
            table.trim(Millis(i64::MIN), POLLERS_MIN);
        }
        let mut poller =
            MutexGuard::map(table, |table| table.touch(poller.0, now, Poller::default));
        poller.size = Some(size);
        poller
    }
}
