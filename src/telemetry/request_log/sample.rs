//! Deterministic sampling without a period, which could coincide with one of the calls.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// 2^64 divided by the golden ratio. Its multiples spread evenly over `u64`, and so does every
/// second or third of them.
const STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// Selects a fixed fraction of a sequence of calls.
#[derive(Debug)]
pub struct Sample {
    share: f64,
    position: AtomicU64,
}

impl Sample {
    /// Selects this fraction: 1.0 is all, 0.0 none.
    pub fn new(share: f64) -> Self {
        Self { share: share.clamp(0.0, 1.0), position: AtomicU64::new(0) }
    }

    /// Whether the next call is selected.
    pub fn selects(&self) -> bool {
        if self.share >= 1.0 {
            return true;
        }
        let position = self.position.fetch_add(STEP, Relaxed);
        (position as f64) < self.share * u64::MAX as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_and_everything_are_exact() {
        for (share, expected) in [(0.0, 0), (1.0, 1000)] {
            let sample = Sample::new(share);
            assert_eq!((0..1000).filter(|_| sample.selects()).count(), expected, "{share}");
        }
    }

    #[test]
    fn each_of_several_calls_that_take_turns_gets_the_fraction() {
        for (share, expected) in [(0.01, 10), (0.1, 100), (0.25, 250), (0.5, 500)] {
            for kinds in 1..=10 {
                let sample = Sample::new(share);
                let mut selected = vec![0_u32; kinds];
                for call in 0..1000 * kinds {
                    selected[call % kinds] += u32::from(sample.selects());
                }
                let is_fair = selected.iter().all(|count| count.abs_diff(expected) <= 6);
                assert!(is_fair, "{share}: {selected:?}");
            }
        }
    }
}
