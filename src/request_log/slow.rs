//! The calls that took longest, and those that were slow last. Sans-IO: time is an input.
//!
//! Invariant: both lists are bounded, and what is older than an hour is not among the slowest.

use std::collections::VecDeque;
use std::time::Duration;

use super::entry::Entry;
use beegate_model::Millis;

/// How long a slow call counts among the slowest, in milliseconds.
const MEMORY: Millis = Millis(3_600_000);

/// See the module.
#[derive(Debug)]
pub struct SlowCalls {
    threshold: Duration,
    keep: usize,
    count: u64,
    recent: VecDeque<Entry>,
    slowest: Vec<Entry>,
}

impl SlowCalls {
    /// Remembers `keep` calls of each list that took `threshold` or longer.
    #[must_use]
    pub fn new(threshold: Duration, keep: usize) -> Self {
        Self { threshold, keep, count: 0, recent: VecDeque::new(), slowest: Vec::new() }
    }

    /// From when on a call is slow.
    #[must_use]
    pub fn threshold(&self) -> Duration {
        self.threshold
    }

    /// Takes a slow call that ended at `now`.
    pub fn add(&mut self, entry: Entry, now: Millis) {
        self.count += 1;
        if self.keep == 0 {
            return;
        }
        self.forget(now);
        if self.recent.len() == self.keep {
            self.recent.pop_front();
        }
        self.recent.push_back(entry.clone());
        let place = self.slowest.partition_point(|other| other.total >= entry.total);
        if place < self.keep {
            self.slowest.truncate(self.keep - 1);
            self.slowest.insert(place.min(self.slowest.len()), entry);
        }
    }

    /// How many there were.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The last ones, the latest first.
    pub fn recent(&self) -> impl Iterator<Item = &Entry> {
        self.recent.iter().rev()
    }

    /// The slowest of the last hour, the slowest first.
    pub fn slowest(&mut self, now: Millis) -> &[Entry] {
        self.forget(now);
        &self.slowest
    }

    fn forget(&mut self, now: Millis) {
        self.slowest.retain(|entry| entry.time > now - MEMORY);
    }
}

#[cfg(test)]
mod tests {
    use super::super::entry::tests::full;
    use super::*;

    fn took(millis: u64, at: i64) -> Entry {
        Entry { total: Duration::from_millis(millis), time: Millis(at), ..full() }
    }

    fn times<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Vec<u128> {
        entries.into_iter().map(|entry| entry.total.as_millis()).collect()
    }

    #[test]
    fn both_lists_are_bounded_and_in_order() {
        let mut slow = SlowCalls::new(Duration::from_secs(1), 3);
        for (at, millis) in [5, 9, 1, 7, 3, 8].into_iter().enumerate() {
            slow.add(took(millis, at as i64), Millis(at as i64));
        }
        assert_eq!(slow.count(), 6);
        assert_eq!(times(slow.recent()), [8, 3, 7]);
        assert_eq!(times(slow.slowest(Millis(6))), [9, 8, 7]);
    }

    #[test]
    fn the_slowest_are_of_the_last_hour() {
        let mut slow = SlowCalls::new(Duration::from_secs(1), 2);
        slow.add(took(900, 0), Millis(0));
        slow.add(took(100, 1_000), Millis(1_000));
        assert_eq!(times(slow.slowest(MEMORY)), [100]);
        slow.add(took(50, 2_000_000), Millis(2_000_000));
        assert_eq!(times(slow.slowest(MEMORY + Millis(1_001))), [50]);
        assert_eq!(times(slow.recent()), [50, 100]);
    }

    #[test]
    fn keeping_none_only_counts() {
        let mut slow = SlowCalls::new(Duration::ZERO, 0);
        slow.add(took(1, 0), Millis(0));
        assert_eq!((slow.count(), slow.recent().count()), (1, 0));
        assert!(slow.slowest(Millis(0)).is_empty());
    }
}
