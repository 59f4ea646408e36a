//! The room for pushed jobs that wait for a client.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Most bytes of such jobs, of all streams.
pub(super) const WAITING_BYTES: usize = 64 << 20;

/// What one registry holds of the room, until it is dropped.
#[derive(Debug, Default)]
pub(super) struct WaitingRoom {
    pub(super) held: usize,
    /// Of all registries.
    pub(super) total: Arc<AtomicUsize>,
}

impl WaitingRoom {
    /// False if there is no room for so many bytes.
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

impl Drop for WaitingRoom {
    fn drop(&mut self) {
        self.leave(self.held);
    }
}
