//! A token bucket, implemented with the generic cell rate algorithm (GCRA).

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// How fast a [`TokenBucket`] fills, and how much it holds.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    /// Nanoseconds per token.
    cost: u64,
    burst: u64,
}

impl Rate {
    /// Both numbers count as at least 1.
    pub fn new(per_second: u32, burst: u32) -> Self {
        // Rounded up, so that the rate is never exceeded.
        let cost = 1_000_000_000_u64.div_ceil(per_second.max(1).into());
        Self { cost, burst: burst.max(1).into() }
    }
}

/// Its only state is the time at which it will be full again. Times are relative to any fixed
/// instant.
#[derive(Debug, Default)]
pub struct TokenBucket {
    /// The time at which it is full again, in nanoseconds. In the past if it is full.
    full_at: AtomicU64,
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl TokenBucket {
    /// Takes a token.
    ///
    /// # Errors
    /// The time until one is available.
    pub fn take(&self, rate: Rate, now: Duration) -> Result<(), Duration> {
        let Rate { cost, burst } = rate;
        let now = nanos(now);
        let mut wait = 0;
        let take = |full_at: u64| {
            let full_at = full_at.max(now);
            wait = (full_at - now).saturating_sub(cost * (burst - 1));
            (wait == 0).then(|| full_at.saturating_add(cost))
        };
        match self.full_at.try_update(Relaxed, Relaxed, take) {
            Ok(_) => Ok(()),
            Err(_) => Err(Duration::from_nanos(wait)),
        }
    }

    /// Returns an unused token.
    pub fn put_back(&self, rate: Rate) {
        let back = |full_at: u64| Some(full_at.saturating_sub(rate.cost));
        let _always = self.full_at.try_update(Relaxed, Relaxed, back);
    }

    /// Refills the bucket.
    pub fn fill(&self) {
        self.full_at.store(0, Relaxed);
    }

    /// Whether it is full.
    pub fn is_full(&self, now: Duration) -> bool {
        self.full_at.load(Relaxed) <= nanos(now)
    }
}
