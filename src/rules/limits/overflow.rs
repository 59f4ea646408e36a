//! Job results beyond their budget.
//!
//! Such a result stays unread until there is room. But unread bodies fill the window of their HTTP/2
//! connection, which also stops its admitted ones, so waiting alone could end in a deadlock. One
//! connection at a time may therefore borrow, and send all its results. Its turn ends when they are
//! read, so that a stalled broker does not prolong it.
//!
//! A client that interleaves its bodies finishes none until nearly all have arrived. So bodies may
//! use all the memory for loans, including the half that is meant for the commands made from them.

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
    /// Whether the borrower has been stuck in this turn.
    was_stuck: bool,
    /// By session.
    waiting: BTreeMap<u64, usize>,
}

impl Overflow {
    /// Succeeds if it is not the turn of another session, and the total stays within `limit`, or
    /// within twice that while no loan has become a command.
    pub fn borrow(&self, session: u64, bytes: usize, limit: usize) -> bool {
        let mut state = self.state.lock();
        let is_free = state.unread == 0 || state.borrower == session;
        let limit = if state.borrowed == state.unread { limit.saturating_mul(2) } else { limit };
        let succeeds = is_free && state.borrowed + bytes <= limit;
        if succeeds {
            state.was_stuck &= state.unread > 0;
            state.borrower = session;
            state.borrowed += bytes;
            state.unread += bytes;
        }
        succeeds
    }

    /// Records that borrowed bytes have been read, once their command fits or is the only one.
    pub async fn complete(&self, bytes: usize, limit: usize) {
        loop {
            let settled = self.settled.notified();
            {
                let mut state = self.state.lock();
                let commands = state.borrowed - state.unread;
                if commands == 0 || (state.borrowed + commands + bytes) / 2 <= limit {
                    state.unread -= bytes;
                    return self.settled.notify_waiters();
                }
            }
            settled.await;
        }
    }

    /// Ends a loan, of which a part may be `unread`.
    pub fn repay(&self, bytes: usize, unread: usize) {
        let mut state = self.state.lock();
        state.borrowed -= bytes;
        state.unread -= unread;
        self.settled.notify_waiters();
    }

    /// Tries `borrows` after each settlement, until it succeeds or the sender is stuck.
    pub async fn wait_until(&self, sender: &Sender, borrows: impl Fn() -> bool) {
        let mut has_waited = false;
        loop {
            let settled = self.settled.notified();
            if borrows() || self.is_stuck(sender, has_waited) {
                return;
            }
            has_waited = timeout(STUCK_MAX, settled).await.is_err();
        }
    }

    /// Whether the sender may be waiting only for itself: it has borrowed, and no response is due.
    /// Only its first refusal waits to be sure, because each makes room for just a few more chunks.
    fn is_stuck(&self, sender: &Sender, has_waited: bool) -> bool {
        let mut state = self.state.lock();
        let has_turn = state.unread == 0 || state.borrower == sender.session;
        let is_alone = has_turn && state.borrowed == state.unread && sender.in_flight.used() == 0;
        state.was_stuck |= is_alone && has_waited;
        is_alone && state.was_stuck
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
        // Also for a refused body, because dropping it takes back its count.
        let waiting = Waiting { overflow: self, session, bytes };
        (buffered <= limit).then_some(waiting)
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
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn one_session_at_a_time_borrows_up_to_the_limit() {
        let overflow = Overflow::default();
        assert_eq!([1, 2].map(|session| overflow.borrow(session, 60, 100)), [true, false]);
        overflow.complete(60, 100).now_or_never().unwrap();
        assert_eq!([41, 40].map(|bytes| overflow.borrow(2, bytes, 100)), [false, true]);
    }

    #[test]
    fn bodies_may_use_the_memory_of_their_commands_which_then_take_turns() {
        let overflow = Overflow::default();
        assert_eq!([201, 200].map(|bytes| overflow.borrow(1, bytes, 100)), [false, true]);
        let completes = || overflow.complete(20, 100).now_or_never().is_some();
        assert_eq!([completes(), completes()], [true, false]);
        overflow.repay(20, 0);
        assert_eq!([completes(), completes()], [true, false]);
        overflow.repay(20, 0);
        assert_eq!([completes(), completes(), completes()], [true, true, false]);
    }

    #[test]
    fn the_waiting_bodies_of_a_connection_count_as_its_window() {
        let overflow = Overflow::default();
        let waiting = [1, 1, 2, 3].map(|session| overflow.wait(session, 3 * WINDOW, 2 * WINDOW));
        assert_eq!(waiting.each_ref().map(Option::is_some), [true, true, true, false]);
        let [first, rest @ ..] = waiting;
        drop(first);
        assert!(overflow.has_waiting(1), "its second body still waits");
        drop(rest);
        assert!(overflow.state.lock().waiting.is_empty());
    }

    #[test]
    fn a_loan_that_ends_unread_passes_the_turn_on() {
        let overflow = Overflow::default();
        for session in [1, 2] {
            assert!(overflow.borrow(session, 10, 100) && !overflow.borrow(3, 10, 100));
            overflow.repay(10, 10);
        }
    }
}
