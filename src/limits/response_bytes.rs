//! The budget for responses that clients have not read yet: `limits.response_bytes`.
//!
//! A broker limits a batch only to 4 MiB, and reserving that much for every request would allow too
//! few of them. So a request reserves the size that its job type had last, and its response is then
//! counted as it is. Each quarter of the budget is harder to get:
//!
//! | in use | polls | other responses |
//! |---|---|---|
//! | from a quarter | get small batches, which a stalled client cannot hold for long | |
//! | from half | wait, unless their queue holds nothing | fail if they are not read |
//! | from three quarters | wait | large pushes are refused |
//! | all | lose the jobs that exceed their reservation, which go back | are dropped |

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

/// Where brokers cut a batch off by default.
pub const BATCH_BYTES: usize = 4 << 20;
/// A batch of this size usually fits into the buffers of its connection.
const SMALL_BATCH_BYTES: usize = 128 << 10;

/// The budget. Threads check and charge it in two steps, so each may exceed a threshold once.
#[derive(Debug)]
pub struct ResponseBytes {
    limit: AtomicUsize,
    used: AtomicUsize,
    refused: AtomicU64,
}

impl ResponseBytes {
    /// A budget of `limit` bytes.
    #[must_use]
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit: limit.into(), used: 0.into(), refused: 0.into() })
    }

    /// Changes the limit.
    pub fn set_limit(&self, limit: usize) {
        self.limit.store(limit, Relaxed);
    }

    /// The limit.
    pub fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    /// The bytes that are held or reserved.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// How many pushes, batches and responses found no room.
    pub fn refused(&self) -> u64 {
        self.refused.load(Relaxed)
    }

    fn quarters_used(&self) -> usize {
        self.used() / self.limit().div_ceil(4).max(1)
    }

    /// Counts these bytes, whatever is in use.
    #[must_use]
    pub fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        self.used.fetch_add(bytes, Relaxed);
        Charge { budget: Arc::clone(self), bytes, _account: None }
    }

    /// Counts a pushed job, if there is room.
    #[must_use]
    pub fn admit_push(self: &Arc<Self>, bytes: usize) -> Option<Charge> {
        if self.quarters_used() >= 3 {
            self.refused.fetch_add(1, Relaxed);
            return None;
        }
        Some(self.charge(bytes))
    }

    /// How many jobs of this size a poll of this queue may have in all.
    pub fn jobs_per_poll(&self, account: &Account, job_bytes: usize) -> usize {
        let small_batch = (SMALL_BATCH_BYTES / job_bytes.max(1)).max(1);
        match self.quarters_used() {
            0 => usize::MAX,
            1 => small_batch,
            2 if Arc::strong_count(&account.0) == 1 => small_batch,
            _ => 0,
        }
    }

    /// Reserves the expected size of a batch.
    pub fn reserve(self: &Arc<Self>, account: &Account, bytes: usize) -> Charge {
        let mut charge = self.charge(bytes.min(BATCH_BYTES));
        charge._account = Some(account.clone());
        charge
    }
}

/// Shared by a queue and its charges, to tell whether it has any.
#[derive(Clone, Debug, Default)]
pub struct Account(Arc<()>);

/// Bytes of the budget, released on drop.
#[derive(Debug)]
pub struct Charge {
    budget: Arc<ResponseBytes>,
    bytes: usize,
    _account: Option<Account>,
}

impl Charge {
    /// Replaces a reservation with the size of its response. `None` if that exceeds the reservation
    /// while others use the whole budget.
    #[must_use]
    pub fn settle(mut self, bytes: usize) -> Option<Self> {
        let others = self.budget.used().saturating_sub(self.bytes);
        if bytes > self.bytes && others >= self.budget.limit() {
            self.budget.refused.fetch_add(1, Relaxed);
            return None;
        }
        self.budget.used.fetch_add(bytes, Relaxed);
        self.budget.used.fetch_sub(std::mem::replace(&mut self.bytes, bytes), Relaxed);
        Some(self)
    }

    /// Whether so much of the budget is in use that polls wait.
    #[must_use]
    pub fn is_contended(&self) -> bool {
        self.budget.quarters_used() >= 2
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_quarter_is_harder_to_get() {
        let budget = ResponseBytes::new(400);
        let (busy, idle) = (Account::default(), Account::default());
        for (used, for_busy, for_idle, takes_push, takes_surprise) in [
            (99, usize::MAX, usize::MAX, true, true),
            (100, 128, 128, true, true),
            (200, 0, 128, true, true),
            (300, 0, 0, false, true),
            (400, 0, 0, false, false),
        ] {
            let _held = budget.reserve(&busy, used);
            assert_eq!(budget.jobs_per_poll(&busy, 1024), for_busy, "{used}");
            assert_eq!(budget.jobs_per_poll(&idle, 1024), for_idle, "{used}");
            assert_eq!(budget.admit_push(1).is_some(), takes_push, "{used}");
            assert_eq!(budget.charge(5).settle(6).is_some(), takes_surprise, "{used}");
            assert!(budget.charge(5).settle(5).is_some(), "{used}");
        }
        assert_eq!((budget.used(), budget.refused()), (0, 3));
    }
}
