//! A sliding window over the last minute.

use crate::time::Millis;

const SLOT_MS: i64 = 10_000;
const SLOTS: i64 = 6;

/// A value for each slot of ten seconds in which something happened.
#[derive(Debug, Default)]
pub struct LastMinute<T>(Vec<(i64, T)>);

impl<T: Default> LastMinute<T> {
    /// The value of the current slot.
    pub fn current(&mut self, now: Millis) -> &mut T {
        let current = now.0 / SLOT_MS;
        if self.0.last().is_none_or(|(slot, _)| *slot < current) {
            self.0.retain(|(slot, _)| *slot > current - SLOTS);
            self.0.push((current, T::default()));
        }
        &mut self.0.last_mut().expect("the current slot exists").1
    }

    /// The values of the last minute, oldest first.
    pub fn values(&self, now: Millis) -> impl Iterator<Item = &T> {
        let expired = now.0 / SLOT_MS - SLOTS;
        self.0.iter().filter(move |(slot, _)| *slot > expired).map(|(_, value)| value)
    }
}
