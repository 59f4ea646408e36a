//! Job results beyond their budget.
//!
//! Such a result stays unread until there is room. But unread bodies fill the window of their HTTP/2
//! connection, which also stops its admitted ones, so waiting alone could end in a deadlock. One
//! connection at a time may therefore borrow, and send all its results. Its turn ends when they are
//! read, so that a stalled broker does not prolong it.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::budget::Budget;

/// The most that a connection buffers for unread bodies.
const WINDOW: usize = 1 << 20;
/// A result is refused if its connection has been stuck for this long, which frees the window.
const STUCK_MAX: Duration = Duration::from_secs(2);

/// The connection of a request.
#[derive(Debug)]
pub struct Sender {
    pub(crate) session: u64,
    /// How many chunks of large bodies it has sent.
    pub(crate) chunks: AtomicUsize,
    /// Its commands.
    pub in_flight: Budget,
    /// Its large requests and its large results, once it has sent any.
    pub shares: [OnceLock<Budget>; 2],
}

/// The bytes that are borrowed, and those that wait.
#[derive(Debug, Default)]
pub(super) struct Overflow {
    state: Mutex<State>,
    settled: Notify,
}

#[derive(Debug, Default)]
struct State {
    borrower: u64,
    borrowed: usize,
    /// The part of that which the borrower is still sending.
    unread: usize,
    /// By session.
    waiting: BTreeMap<u64, usize>,
}

impl Overflow {
    /// Succeeds if it is not the turn of another session, and the total stays within `limit`.
    pub fn borrow(&self, session: u64, bytes: usize, limit: usize) -> bool {
        let mut state = self.state.lock();
        let is_free = state.unread == 0 || state.borrower == session;
        let succeeds = is_free && state.borrowed + bytes <= limit;
        if succeeds {
            state.borrower = session;
            state.borrowed += bytes;
            state.unread += bytes;
        }
        succeeds
    }

    /// Records that borrowed bytes have been `read`, or are `repaid`.
    pub fn settle(&self, read: usize, repaid: usize) {
        if read + repaid > 0 {
            let mut state = self.state.lock();
            state.unread -= read;
            state.borrowed -= repaid;
            self.settled.notify_waiters();
        }
    }

    /// Tries `borrows` after each settlement, until it succeeds or the sender is stuck.
    pub async fn wait_until(&self, sender: &Sender, borrows: impl Fn() -> bool) {
        loop {
            let settled = self.settled.notified();
            if borrows() || (timeout(STUCK_MAX, settled).await.is_err() && self.is_stuck(sender)) {
                return;
            }
        }
    }

    /// Whether the sender may be waiting only for itself: it has borrowed, and no response is due.
    fn is_stuck(&self, sender: &Sender) -> bool {
        let state = self.state.lock();
        let has_turn = state.unread == 0 || state.borrower == sender.session;
        has_turn && state.borrowed == state.unread && sender.in_flight.used() == 0
    }

    pub fn has_waiting(&self, session: u64) -> bool {
        self.state.lock().waiting.contains_key(&session)
    }

    /// Counts a body as waiting, unless the connections would then buffer more than `limit`.
    pub fn wait(&self, session: u64, bytes: usize, limit: usize) -> Option<Waiting<'_>> {
        let mut state = self.state.lock();
        *state.waiting.entry(session).or_default() += bytes;
        let buffered: usize = state.waiting.values().map(|bytes| WINDOW.min(*bytes)).sum();
        drop(state);
        Some(Waiting { overflow: self, session, bytes }).filter(|_| buffered <= limit)
    }
}

/// Counts a body as waiting until it is dropped.
pub(super) struct Waiting<'a> {
    overflow: &'a Overflow,
    session: u64,
    bytes: usize,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let waiting = &mut self.overflow.state.lock().waiting;
        if let Some(all) = waiting.remove(&self.session).filter(|all| *all > self.bytes) {
            waiting.insert(self.session, all - self.bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_session_at_a_time_borrows_up_to_the_limit() {
        let overflow = Overflow::default();
        let attempts = [(1, 60), (2, 1), (1, 41), (1, 40)];
        let borrowed = attempts.map(|(session, bytes)| overflow.borrow(session, bytes, 100));
        assert_eq!(borrowed, [true, false, false, true]);
        overflow.settle(100, 40);
        assert_eq!([41, 40].map(|bytes| overflow.borrow(2, bytes, 100)), [false, true]);
    }

    #[test]
    fn the_waiting_bodies_of_a_connection_count_as_its_window() {
        let overflow = Overflow::default();
        let waiting = [1, 1, 2, 3].map(|session| overflow.wait(session, 3 * WINDOW, 2 * WINDOW));
        assert_eq!(waiting.each_ref().map(Option::is_some), [true, true, true, false]);
        drop(waiting);
        assert!(overflow.state.lock().waiting.is_empty());
    }
}
