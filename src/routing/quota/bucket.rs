//! A token bucket, implemented with the generic cell rate algorithm (GCRA).

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::limits::QuotaLimits;

/// Its only state is the time at which it will be full again. Times are relative to any fixed
/// instant.
#[derive(Debug, Default)]
pub(super) struct Bucket {
    /// The time at which it is full again, in nanoseconds. In the past if it is full.
    full_at: AtomicU64,
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// The cost of one call in nanoseconds, and the bucket's capacity in calls.
fn shape(limits: &QuotaLimits) -> (u64, u64) {
    // Rounded up, so that the rate is never exceeded.
    let cost = 1_000_000_000_u64.div_ceil(u64::from(limits.rate.max(1)));
    let burst = if limits.burst == 0 { limits.rate } else { limits.burst };
    (cost, u64::from(burst.max(1)))
}

impl Bucket {
    /// Takes a token.
    ///
    /// # Errors
    /// The time until one is available.
    pub(super) fn take(&self, limits: &QuotaLimits, now: Duration) -> Result<(), Duration> {
        let (cost, burst) = shape(limits);
        let now = nanos(now);
        let mut wait = 0;
        let take = |full_at: u64| {
            let full_at = full_at.max(now);
            wait = (full_at - now).saturating_sub(cost * (burst - 1));
            (wait == 0).then(|| full_at.saturating_add(cost))
        };
        match self.full_at.fetch_update(Relaxed, Relaxed, take) {
            Ok(_) => Ok(()),
            Err(_) => Err(Duration::from_nanos(wait)),
        }
    }

    /// Returns an unused token.
    pub(super) fn put_back(&self, limits: &QuotaLimits) {
        let (cost, _) = shape(limits);
        let back = |full_at: u64| Some(full_at.saturating_sub(cost));
        let _always = self.full_at.fetch_update(Relaxed, Relaxed, back);
    }

    /// Refills the bucket, for when the limits change.
    pub(super) fn fill(&self) {
        self.full_at.store(0, Relaxed);
    }

    /// Whether it is full.
    pub(super) fn is_full(&self, now: Duration) -> bool {
        self.full_at.load(Relaxed) <= nanos(now)
    }
}
