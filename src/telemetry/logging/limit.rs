//! A fixed-window rate limit that counts what it suppresses. The caller supplies the time.

use beegate_model::Millis;

const WINDOW: Millis = Millis(1_000);

/// The rate limit of one call site.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RateLimit {
    window_start: Millis,
    admitted: u32,
    suppressed: u64,
}

impl RateLimit {
    pub(crate) fn new(now: Millis) -> Self {
        Self { window_start: now, admitted: 0, suppressed: 0 }
    }

    /// Admits up to `max` events per second. For an admitted event, returns how many were
    /// suppressed since the previous one.
    pub(crate) fn admit(&mut self, max: u32, now: Millis) -> Option<u64> {
        if now - self.window_start >= WINDOW {
            self.window_start = now;
            self.admitted = 0;
        }
        if self.admitted >= max {
            self.suppressed = self.suppressed.saturating_add(1);
            return None;
        }
        self.admitted += 1;
        Some(std::mem::take(&mut self.suppressed))
    }

    /// Takes the count of suppressed events once their window has passed, since no later event may
    /// come to report it.
    pub(crate) fn overdue(&mut self, now: Millis) -> Option<u64> {
        let due = self.suppressed > 0 && now - self.window_start >= WINDOW;
        due.then(|| std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_next_admitted_event_reports_the_suppressed_ones() {
        let mut limit = RateLimit::new(Millis(0));
        let admitted: Vec<_> = (0..5).map(|at| limit.admit(2, Millis(at * 100))).collect();
        assert_eq!(admitted, [Some(0), Some(0), None, None, None]);
        assert_eq!(limit.overdue(Millis(999)), None);
        assert_eq!(limit.admit(2, WINDOW), Some(3));
        assert_eq!(limit.admit(2, WINDOW), Some(0));
    }

    #[test]
    fn suppressed_events_are_reported_once_after_their_window() {
        let mut limit = RateLimit::new(Millis(0));
        assert_eq!((limit.admit(1, Millis(0)), limit.admit(1, Millis(1))), (Some(0), None));
        assert_eq!(limit.overdue(WINDOW), Some(1));
        assert_eq!(limit.overdue(WINDOW), None);
        assert_eq!(limit.admit(1, WINDOW), Some(0));
    }

    proptest! {
        #[test]
        fn every_event_is_admitted_or_reported(
            steps in proptest::collection::vec(0i64..700, 1..300),
            max in 1u32..5,
        ) {
            let mut limit = RateLimit::new(Millis(0));
            let mut now = Millis(0);
            let mut admitted = Vec::new();
            let mut reported = 0;
            for step in &steps {
                now = now + Millis(*step);
                reported += limit.overdue(now).unwrap_or(0);
                if let Some(suppressed) = limit.admit(max, now) {
                    reported += suppressed;
                    admitted.push(now);
                }
            }
            reported += limit.overdue(now + WINDOW).unwrap_or(0);
            prop_assert_eq!(admitted.len() as u64 + reported, steps.len() as u64);
            // Any second overlaps two windows, so it holds at most twice the limit.
            for (index, first) in admitted.iter().enumerate() {
                let within = admitted[index..].iter().take_while(|at| **at - *first < WINDOW);
                prop_assert!(within.count() <= 2 * max as usize);
            }
        }
    }
}
