//! Firing of timers, timeouts and other deadlines.

use crate::execution::suspension;
use crate::execution::transaction::Transaction;
use crate::jobs;
use crate::partitions::remote;
use crate::state::{Deadline, Event};
use crate::trigger;
use beegate_model::Key;

/// Fires the due deadlines, oldest first, up to the limit of one transaction.
pub fn fire(tx: &mut Transaction<'_>) {
    for due in tx.state.schedule.due(tx.now, tx.config.max_due) {
        match due {
            Deadline::JobTimeout(key) | Deadline::JobBackoff(key) => jobs::reactivate(tx, key),
            Deadline::Timer(key) => match suspended(tx, key) {
                Some(process_instance) => tx.emit(Event::TimerHeld { process_instance, key }),
                None => trigger::timer(tx, key),
            },
            Deadline::MessageExpiry(key) => tx.emit(Event::MessageExpired { key }),
            Deadline::Resend(to) => remote::resend(tx, to),
        }
    }
}

/// The process instance of a timer, if it is suspended.
fn suspended(tx: &Transaction<'_>, key: Key) -> Option<Key> {
    suspension::of(tx.state, tx.state.timers.get(key)?.owner)
}
