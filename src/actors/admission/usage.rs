//! What the clients of this gateway hold open, as totals.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use beegate_metrics::PerThread;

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
