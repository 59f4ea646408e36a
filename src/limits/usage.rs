//! Totals of the connections, polls and job streams that clients have open.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use beegate_metrics::PerThread;

/// Totals over all sessions.
#[derive(Debug, Default)]
pub struct Usage {
    /// gRPC connections.
    pub connections: Arc<AtomicU64>,
    /// gRPC connections that were sent GOAWAY.
    pub leaving: Arc<AtomicU64>,
    /// REST connections.
    pub rest_connections: Arc<AtomicU64>,
    /// Open ActivateJobs calls.
    pub polls: PerThread<Arc<AtomicU64>>,
    /// Job streams.
    pub streams: Arc<AtomicU64>,
}

impl Usage {
    /// gRPC connections that are not closing.
    #[must_use]
    pub fn staying(&self) -> u32 {
        let all = self.connections.load(Relaxed);
        u32::try_from(all.saturating_sub(self.leaving.load(Relaxed))).unwrap_or(u32::MAX)
    }
}
