//! When the waiting jobs of a rule come back, so that they keep to its rate.

use std::collections::BTreeMap;

use beegate_model::Millis;

/// The periods that are fully booked, each from its first job to its last. With a single queue, one
/// long wait would delay all shorter ones.
#[derive(Debug, Default)]
pub(super) struct Schedule(BTreeMap<Millis, Millis>);

impl Schedule {
    /// Books the first free time after `wait`, and returns the backoff until then.
    pub(super) fn book(&mut self, wait: Millis, rate: u32, now: Millis) -> Millis {
        let gap = Millis(1_000_u32.div_ceil(rate.max(1)).into());
        while self.0.first_key_value().is_some_and(|(_, last)| *last + gap <= now) {
            self.0.pop_first();
        }
        let mut due = now + wait;
        let mut start = None;
        while let Some((&first, &last)) = self.0.range(..due + gap).next_back()
            && due < last + gap
        {
            self.0.remove(&first);
            start.get_or_insert(first);
            due = last + gap;
        }
        self.0.insert(start.unwrap_or(due), due);
        due - now
    }

    /// Lets the end of the schedule be booked again.
    pub(super) fn shorten(&mut self, by: Millis) {
        if let Some((first, last)) = self.0.pop_last()
            && last - by >= first
        {
            self.0.insert(first, last - by);
        }
    }
}
