//! Deterministic, evenly spaced sampling.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Selects a fixed fraction of a sequence of calls.
#[derive(Debug)]
pub struct Sample {
    share: f64,
    seen: AtomicU64,
}

impl Sample {
    /// Selects this fraction: 1.0 is all, 0.0 none.
    #[must_use]
    pub fn new(share: f64) -> Self {
        Self { share: share.clamp(0.0, 1.0), seen: AtomicU64::new(0) }
    }

    /// Whether the next call is selected.
    pub fn selects(&self) -> bool {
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
    fn the_fraction_is_selected_evenly() {
        for (share, expected) in [(0.0, 0), (0.001, 1), (0.25, 250), (0.5, 500), (1.0, 1000)] {
            let sample = Sample::new(share);
            assert_eq!((0..1000).filter(|_| sample.selects()).count(), expected, "{share}");
        }
        let sample = Sample::new(0.5);
        let selected: Vec<_> = (0..4).map(|_| sample.selects()).collect();
        assert_eq!(selected, [false, true, false, true]);
    }
}
