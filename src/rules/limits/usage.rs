//! Totals of the connections, polls and job streams that clients have open.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use beegate_metrics::PerThread;
use beegate_model::Frontend;

/// Totals over all sessions.
#[derive(Debug, Default)]
pub struct Usage {
    grpc: OpenConnections,
    rest: OpenConnections,
    /// Open ActivateJobs calls.
    pub polls: PerThread<Arc<AtomicU64>>,
    /// Job streams.
    pub streams: Arc<AtomicU64>,
}

impl Usage {
    /// The connections of a frontend.
    pub fn connections(&self, frontend: Frontend) -> &OpenConnections {
        match frontend {
            Frontend::Grpc => &self.grpc,
            Frontend::Rest => &self.rest,
        }
    }
}

/// Counts the open connections of one frontend.
#[derive(Debug, Default)]
pub struct OpenConnections {
    /// All of them.
    pub all: Arc<AtomicU64>,
    /// Those whose clients were asked to reconnect.
    pub leaving: Arc<AtomicU64>,
}

impl OpenConnections {
    /// Those that are not leaving.
    pub fn staying(&self) -> u32 {
        let all = self.all.load(Relaxed);
        u32::try_from(all.saturating_sub(self.leaving.load(Relaxed))).unwrap_or(u32::MAX)
    }
}
