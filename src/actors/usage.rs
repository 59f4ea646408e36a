//! What the clients of this gateway hold open, as totals.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use beegate_metrics::PerThread;

/// One of something that is open, until it is dropped.
#[derive(Debug)]
pub struct Open(Arc<AtomicU64>);

impl Open {
    /// Counts in `count`.
    #[must_use]
    pub fn count(count: &Arc<AtomicU64>) -> Self {
        count.fetch_add(1, Relaxed);
        Self(Arc::clone(count))
    }

    /// The same, unless there are `limit` already.
    #[must_use]
    pub fn count_up_to(count: &Arc<AtomicU64>, limit: u64) -> Option<Self> {
        count.fetch_update(Relaxed, Relaxed, |open| (open < limit).then_some(open + 1)).ok()?;
        Some(Self(Arc::clone(count)))
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

/// Totals over all sessions.
#[derive(Debug, Default)]
pub struct Usage {
    /// gRPC connections.
    pub connections: Arc<AtomicU64>,
    /// Those of them that were told to go.
    pub leaving: Arc<AtomicU64>,
    /// ActivateJobs calls that are not answered yet.
    pub polls: PerThread<Arc<AtomicU64>>,
    /// Job streams.
    pub streams: Arc<AtomicU64>,
}

impl Usage {
    /// gRPC connections that are here to stay.
    #[must_use]
    pub fn staying(&self) -> u32 {
        let all = self.connections.load(Relaxed);
        u32::try_from(all.saturating_sub(self.leaving.load(Relaxed))).unwrap_or(u32::MAX)
    }
}
