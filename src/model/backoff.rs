//! Exponential backoff.

use std::time::Duration;

/// A delay that doubles from `first` to `max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The first delay.
    pub first: Duration,
    /// The maximum delay.
    pub max: Duration,
}

impl Backoff {
    /// The delay after `failures` consecutive failures, counted from 1.
    pub fn delay(&self, failures: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(failures.saturating_sub(1))).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_the_maximum() {
        let backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_secs(1) };
        let delays = [0, 1, 2, 4, 5, 33, u32::MAX].map(|count| backoff.delay(count).as_millis());
        assert_eq!(delays, [100, 100, 200, 800, 1000, 1000, 1000]);
    }
}
