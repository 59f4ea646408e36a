//! Takes a share of the calls, evenly.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// See the module.
#[derive(Debug)]
pub struct Sample {
    share: f64,
    seen: AtomicU64,
}

impl Sample {
    /// Takes this share of what it sees: 1.0 all, 0.0 nothing.
    #[must_use]
    pub fn new(share: f64) -> Self {
        Self { share: share.clamp(0.0, 1.0), seen: AtomicU64::new(0) }
    }

    /// Whether it takes the next one.
    pub fn takes(&self) -> bool {
        if self.share >= 1.0 {
            return true;
        }
        let before = self.seen.fetch_add(1, Relaxed) as f64;
        ((before + 1.0) * self.share).floor() > (before * self.share).floor()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_kept_evenly() {
        for (share, taken) in [(0.0, 0), (0.001, 1), (0.25, 250), (0.5, 500), (1.0, 1000)] {
            let sample = Sample::new(share);
            assert_eq!((0..1000).filter(|_| sample.takes()).count(), taken, "{share}");
        }
        let sample = Sample::new(0.5);
        let takes: Vec<_> = (0..4).map(|_| sample.takes()).collect();
        assert_eq!(takes, [false, true, false, true]);
    }
}
