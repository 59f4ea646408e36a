//! The slow log: the slowest and the most recent slow calls. The caller supplies the time.
//!
//! Invariant: both lists are bounded, and the slowest are at most an hour old.

use std::collections::VecDeque;
use std::time::Duration;

use super::entry::Entry;
use beegate_model::Millis;

/// How long a call stays in the list of the slowest.
const RETENTION: Millis = Millis(3_600_000);

/// The two lists of slow calls.
#[derive(Debug)]
pub struct SlowCalls {
    threshold: Duration,
    keep: usize,
    count: u64,
    recent: VecDeque<Entry>,
    slowest: Vec<Entry>,
}

impl SlowCalls {
    /// Stores up to `keep` calls per list, of those that took `threshold` or longer.
    pub fn new(threshold: Duration, keep: usize) -> Self {
        Self { threshold, keep, count: 0, recent: VecDeque::new(), slowest: Vec::new() }
    }

    /// The duration from which a call is slow.
    pub fn threshold(&self) -> Duration {
        self.threshold
    }

    /// Records a slow call that ended at `now`.
    pub fn add(&mut self, entry: Entry, now: Millis) {
        self.count += 1;
        if self.keep == 0 {
            return;
        }
        self.evict_expired(now);
        if self.recent.len() == self.keep {
            self.recent.pop_front();
        }
        self.recent.push_back(entry.clone());
        let index = self.slowest.partition_point(|other| other.total >= entry.total);
        if index < self.keep {
            self.slowest.truncate(self.keep - 1);
            self.slowest.insert(index.min(self.slowest.len()), entry);
        }
    }

    /// The number of slow calls since the start.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The most recent slow calls, newest first.
    pub fn recent(&self) -> impl Iterator<Item = &Entry> {
        self.recent.iter().rev()
    }

    /// The slowest calls of the last hour, slowest first.
    pub fn slowest(&mut self, now: Millis) -> &[Entry] {
        self.evict_expired(now);
        &self.slowest
    }

    fn evict_expired(&mut self, now: Millis) {
        self.slowest.retain(|entry| entry.time > now - RETENTION);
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
    fn the_slowest_expire_after_an_hour() {
        let mut slow = SlowCalls::new(Duration::from_secs(1), 2);
        slow.add(took(900, 0), Millis(0));
        slow.add(took(100, 1_000), Millis(1_000));
        assert_eq!(times(slow.slowest(RETENTION)), [100]);
        slow.add(took(50, 2_000_000), Millis(2_000_000));
        assert_eq!(times(slow.slowest(RETENTION + Millis(1_001))), [50]);
        assert_eq!(times(slow.recent()), [50, 100]);
    }

    #[test]
    fn a_capacity_of_zero_only_counts() {
        let mut slow = SlowCalls::new(Duration::ZERO, 0);
        slow.add(took(1, 0), Millis(0));
        assert_eq!((slow.count(), slow.recent().count()), (1, 0));
        assert!(slow.slowest(Millis(0)).is_empty());
    }
}
