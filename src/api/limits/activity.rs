//! What a connection is doing, for those who decide how long it may stay.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

/// Shared by a connection's socket, its calls and its driver.
#[derive(Debug)]
pub struct Activity {
    accepted: Instant,
    calls: AtomicUsize,
    /// When the last call ended, in milliseconds since the connection was accepted.
    idle_since: AtomicU64,
    /// The same plus one of when something was begun that is not complete; 0 when nothing is.
    incomplete_since: AtomicU64,
    begun: Notify,
}

impl Activity {
    /// A connection that was accepted now.
    #[must_use]
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            accepted: Instant::now(),
            calls: AtomicUsize::new(0),
            idle_since: AtomicU64::new(0),
            incomplete_since: AtomicU64::new(1),
            begun: Notify::new(),
        })
    }

    /// Time since the connection was accepted.
    #[must_use]
    pub fn age(&self) -> Duration {
        self.accepted.elapsed()
    }

    fn millis(&self) -> u64 {
        u64::try_from(self.age().as_millis()).unwrap_or(u64::MAX)
    }

    /// A call begins; it ends when what is given back is dropped.
    #[must_use]
    pub fn begin(self: &Arc<Self>) -> OpenCall {
        let others = self.calls.fetch_add(1, Relaxed);
        OpenCall { activity: Arc::clone(self), others }
    }

    /// Open calls.
    #[must_use]
    pub fn calls(&self) -> usize {
        self.calls.load(Relaxed)
    }

    /// Since when no call is open, as an age; `None` while one is.
    #[must_use]
    pub fn idle_since(&self) -> Option<Duration> {
        let since = self.idle_since.load(Relaxed);
        (self.calls() == 0).then(|| Duration::from_millis(since))
    }

    /// Whether the client owes the rest of something, as of the bytes that just came.
    pub fn set_incomplete(&self, incomplete: bool) {
        let since = self.incomplete_since.load(Relaxed);
        if incomplete != (since > 0) {
            let now = if incomplete { self.millis() + 1 } else { 0 };
            self.incomplete_since.store(now, Relaxed);
            if incomplete {
                self.begun.notify_one();
            }
        }
    }

    /// Waits until the client may owe something.
    pub async fn becomes_incomplete(&self) {
        self.begun.notified().await;
    }

    /// Since when it owes that, as an age.
    #[must_use]
    pub fn incomplete_since(&self) -> Option<Duration> {
        self.incomplete_since.load(Relaxed).checked_sub(1).map(Duration::from_millis)
    }
}

/// An open call.
#[derive(Debug)]
pub struct OpenCall {
    activity: Arc<Activity>,
    others: usize,
}

impl OpenCall {
    /// Calls of the connection that were open when this one began.
    #[must_use]
    pub fn others(&self) -> usize {
        self.others
    }
}

impl Drop for OpenCall {
    fn drop(&mut self) {
        self.activity.idle_since.store(self.activity.millis(), Relaxed);
        self.activity.calls.fetch_sub(1, Relaxed);
    }
}
