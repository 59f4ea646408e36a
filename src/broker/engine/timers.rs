//! What happens because time passes.

use super::element;
use super::event::Event;
use super::jobs;
use super::remote;
use super::state::Deadline;
use super::suspension;
use super::transaction::Transaction;
use beegate_model::Key;

/// Fires what is due, oldest first, at most as much as one transaction may.
pub fn fire(tx: &mut Transaction<'_>) {
    for due in tx.state.schedule.due(tx.now, tx.config.max_due) {
        match due {
            Deadline::JobTimeout(key) | Deadline::JobBackoff(key) => jobs::reactivate(tx, key),
            Deadline::Timer(key) => match suspended(tx, key) {
                Some(process_instance) => tx.emit(Event::TimerHeld { process_instance, key }),
                None => element::timer_fired(tx, key),
            },
            Deadline::MessageExpiry(key) => tx.emit(Event::MessageExpired { key }),
            Deadline::Resend(to) => remote::resend(tx, to),
        }
    }
}

/// The suspended process instance that a timer belongs to, if it is.
fn suspended(tx: &Transaction<'_>, key: Key) -> Option<Key> {
    suspension::of(tx.state, tx.state.timers.get(key)?.owner)
}
