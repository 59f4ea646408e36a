//! Lets through so many events per period, and counts the others. Sans-IO: time is an input.

use beegate_model::Millis;

/// See the module.
#[derive(Clone, Copy, Debug)]
pub struct RateLimit {
    most: u32,
    period: Millis,
    began: Millis,
    passed: u32,
    suppressed: u64,
}

impl RateLimit {
    /// Lets `most` events pass in each period; the first one begins `now`.
    #[must_use]
    pub fn new(most: u32, period: Millis, now: Millis) -> Self {
        Self { most, period, began: now, passed: 0, suppressed: 0 }
    }

    /// An event `now`. When it passes: how many were suppressed since the last one that did.
    pub fn pass(&mut self, now: Millis) -> Option<u64> {
        if now - self.began >= self.period {
            self.began = now;
            self.passed = 0;
        }
        if self.passed >= self.most {
            self.suppressed = self.suppressed.saturating_add(1);
            return None;
        }
        self.passed += 1;
        Some(std::mem::take(&mut self.suppressed))
    }

    /// How many were suppressed, if any and their period is over: nothing may come that tells.
    pub fn overdue(&mut self, now: Millis) -> Option<u64> {
        let due = self.suppressed > 0 && now - self.began >= self.period;
        due.then(|| std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const SECOND: Millis = Millis(1_000);

    #[test]
    fn what_is_over_the_limit_is_counted_and_told_with_the_next_that_passes() {
        let mut limit = RateLimit::new(2, SECOND, Millis(0));
        let passed: Vec<_> = (0..5).map(|at| limit.pass(Millis(at * 100))).collect();
        assert_eq!(passed, [Some(0), Some(0), None, None, None]);
        assert_eq!(limit.overdue(Millis(999)), None);
        assert_eq!(limit.pass(SECOND), Some(3));
        assert_eq!(limit.pass(SECOND), Some(0));
    }

    #[test]
    fn what_nothing_follows_is_told_when_the_period_is_over() {
        let mut limit = RateLimit::new(1, SECOND, Millis(0));
        assert_eq!((limit.pass(Millis(0)), limit.pass(Millis(1))), (Some(0), None));
        assert_eq!(limit.overdue(SECOND), Some(1));
        assert_eq!(limit.overdue(SECOND), None);
        assert_eq!(limit.pass(SECOND), Some(0));
    }

    proptest! {
        /// Over any run: no period has more than the limit, and every event passed or was told.
        #[test]
        fn nothing_is_lost(steps in proptest::collection::vec(0i64..700, 1..300), most in 1u32..5) {
            let mut limit = RateLimit::new(most, SECOND, Millis(0));
            let (mut now, mut passed, mut told) = (Millis(0), Vec::new(), 0);
            for step in &steps {
                now = now + Millis(*step);
                told += limit.overdue(now).unwrap_or(0);
                if let Some(suppressed) = limit.pass(now) {
                    told += suppressed;
                    passed.push(now);
                }
            }
            told += limit.overdue(now + SECOND).unwrap_or(0);
            prop_assert_eq!(passed.len() as u64 + told, steps.len() as u64);
            // Two periods may touch, so any second has at most twice the limit.
            for (index, first) in passed.iter().enumerate() {
                let within = passed[index..].iter().take_while(|at| **at - *first < SECOND).count();
                prop_assert!(within <= 2 * most as usize);
            }
        }
    }
}
