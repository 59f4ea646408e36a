//! A rate with bursts, as the generic cell rate algorithm has it: one number says when the bucket
//! would be full again.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::QuotaLimits;

/// See the module. Times are since any fixed moment.
#[derive(Debug, Default)]
pub(super) struct Bucket {
    /// When it is full again, in nanoseconds: in the past if it is.
    full_at: AtomicU64,
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Nanoseconds that one call costs, and calls that fit into the bucket.
fn shape(terms: &QuotaLimits) -> (u64, u64) {
    // Rounded up: never more than the rate.
    let cost = 1_000_000_000_u64.div_ceil(u64::from(terms.rate.max(1)));
    let burst = if terms.burst == 0 { terms.rate } else { terms.burst };
    (cost, u64::from(burst.max(1)))
}

impl Bucket {
    /// Takes a call out of it.
    ///
    /// # Errors
    /// How long it takes until there is one; nothing was taken.
    pub(super) fn take(&self, terms: &QuotaLimits, now: Duration) -> Result<(), Duration> {
        let (cost, burst) = shape(terms);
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

    /// Puts a call back that was taken in vain.
    pub(super) fn put_back(&self, terms: &QuotaLimits) {
        let (cost, _) = shape(terms);
        let back = |full_at: u64| Some(full_at.saturating_sub(cost));
        let _always = self.full_at.fetch_update(Relaxed, Relaxed, back);
    }

    /// It is full: other terms begin with that.
    pub(super) fn fill(&self) {
        self.full_at.store(0, Relaxed);
    }

    /// Whether it is full.
    pub(super) fn is_full(&self, now: Duration) -> bool {
        self.full_at.load(Relaxed) <= nanos(now)
    }
}
