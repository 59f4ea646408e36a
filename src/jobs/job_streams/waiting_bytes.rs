//! The byte limit for jobs that wait for a client.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Maximum total size of queued jobs, across all streams.
pub(super) const WAITING_BYTES: usize = 16 << 20;

/// One registry's share of the limit, released on drop.
#[derive(Debug)]
pub(super) struct WaitingBytes {
    pub(super) held: usize,
    /// The total of all registries.
    pub(super) total: Arc<AtomicUsize>,
}

impl WaitingBytes {
    /// Reserves `bytes`. Returns `false` if that would exceed the limit.
    pub(super) fn enter(&mut self, bytes: usize) -> bool {
        let fits = |total: usize| Some(total + bytes).filter(|&sum| sum <= WAITING_BYTES);
        let entered = self.total.fetch_update(Relaxed, Relaxed, fits).is_ok();
        if entered {
            self.held += bytes;
        }
        entered
    }

    pub(super) fn leave(&mut self, bytes: usize) {
        self.held -= bytes;
        self.total.fetch_sub(bytes, Relaxed);
    }
}

impl Drop for WaitingBytes {
    fn drop(&mut self) {
        self.leave(self.held);
    }
}
