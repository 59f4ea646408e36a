//! Activity counters of a connection. Calls and the socket update them without sending a message;
//! the session actor reads them when one of its deadlines is due.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use beegate_runtime::clock::instant;

/// Shared by a connection's socket, its calls and its session. Points in time are given as ages of
/// the connection.
#[derive(Debug)]
pub struct Activity {
    opened: Instant,
    calls: AtomicUsize,
    /// When the last call ended, in milliseconds.
    idle_since: AtomicU64,
    /// When the client began an incomplete preface or request head, in milliseconds plus one; 0 if
    /// there is none.
    incomplete_since: AtomicU64,
    incomplete: Notify,
    /// How many pieces of large responses it has taken.
    pub pieces: AtomicUsize,
    /// The bytes of forwarded responses that it has yet to take.
    pub unsent_bytes: AtomicUsize,
}

impl Activity {
    /// Creates the counters of a new connection, which has yet to send its preface.
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            opened: instant(),
            calls: AtomicUsize::new(0),
            idle_since: AtomicU64::new(0),
            incomplete_since: AtomicU64::new(1),
            incomplete: Notify::new(),
            pieces: AtomicUsize::new(0),
            unsent_bytes: AtomicUsize::new(0),
        })
    }

    /// Time since the connection was opened.
    pub fn age(&self) -> Duration {
        instant().saturating_duration_since(self.opened)
    }

    fn millis(&self) -> u64 {
        u64::try_from(self.age().as_millis()).unwrap_or(u64::MAX)
    }

    /// Counts a call until the returned guard is dropped.
    pub fn begin(self: &Arc<Self>) -> ActiveCall {
        let others = self.calls.fetch_add(1, Relaxed);
        ActiveCall { activity: Arc::clone(self), others }
    }

    /// The number of open calls.
    pub fn calls(&self) -> usize {
        self.calls.load(Relaxed)
    }

    /// When the connection became idle; `None` while a call is open.
    pub(super) fn idle_since(&self) -> Option<Duration> {
        let since = self.idle_since.load(Relaxed);
        (self.calls() == 0).then(|| Duration::from_millis(since))
    }

    /// Records whether the bytes received so far end inside the preface or a request head.
    pub fn set_incomplete(&self, incomplete: bool) {
        let since = self.incomplete_since.load(Relaxed);
        if incomplete != (since > 0) {
            let now = if incomplete { self.millis() + 1 } else { 0 };
            self.incomplete_since.store(now, Relaxed);
            if incomplete {
                self.incomplete.notify_one();
            }
        }
    }

    /// Resolves when the client may have begun an incomplete request head.
    pub(super) async fn becomes_incomplete(self: Arc<Self>) {
        self.incomplete.notified().await;
    }

    /// When the client began the preface or request head that is still incomplete.
    pub(super) fn incomplete_since(&self) -> Option<Duration> {
        self.incomplete_since.load(Relaxed).checked_sub(1).map(Duration::from_millis)
    }
}

/// Counts one call as open until it is dropped.
#[derive(Debug)]
pub struct ActiveCall {
    /// The counters of its connection.
    pub activity: Arc<Activity>,
    others: usize,
}

impl ActiveCall {
    /// The number of the connection's calls that were open when this one began.
    pub fn others(&self) -> usize {
        self.others
    }
}

impl Drop for ActiveCall {
    fn drop(&mut self) {
        self.activity.idle_since.store(self.activity.millis(), Relaxed);
        self.activity.calls.fetch_sub(1, Relaxed);
    }
}
