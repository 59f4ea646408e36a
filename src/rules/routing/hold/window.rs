//! The window of a partition, which the queues of all threads share.
//!
//! Each queue releases its own commands on its own timer. If free slots went to whichever asks
//! first, one thread could keep them while older commands expire on another. So each queue lists
//! its next commands here, and takes a slot only for those that are first among all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;

use super::place::{Awaited, Place};
use beegate_model::Millis;

/// A queue that has not asked for this long is backing off, busy or gone, and is not waited for.
const REQUEST_TTL: Millis = Millis(50);

/// The windows of all partitions.
#[derive(Debug)]
pub struct Windows {
    size: usize,
    numbers: AtomicU64,
    partitions: Mutex<BTreeMap<Awaited, Window>>,
}

#[derive(Debug, Default)]
struct Window {
    /// Each occupied slot is a clone.
    slots: Arc<()>,
    /// The commands that wait for a slot, and when their queue last asked for one.
    requests: BTreeMap<Place, Millis>,
}

impl Windows {
    /// Keeps at most `size` released commands per partition outstanding.
    pub fn new(size: usize) -> Arc<Self> {
        Arc::new(Self { size, numbers: AtomicU64::new(0), partitions: Mutex::default() })
    }

    /// Numbers the commands of all threads in the order of their arrival.
    pub(super) fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Relaxed)
    }

    /// Takes slots for a queue's `next` commands, as far as it is their turn.
    pub(super) fn take(
        &self,
        awaited: Awaited,
        next: impl Iterator<Item = Place>,
        now: Millis,
    ) -> Vec<Arc<()>> {
        // Enough to fill the window now, and again before this queue's next step.
        let next: Vec<Place> = next.take(2 * self.size).collect();
        let mut partitions = self.partitions.lock();
        let Window { slots, requests } = partitions.entry(awaited).or_default();
        requests.retain(|_, asked| now < *asked + REQUEST_TTL);
        requests.extend(next.iter().map(|place| (*place, now)));
        let occupied = Arc::strong_count(slots) - 1;
        let first_without_slot = requests.keys().nth(self.size - occupied).copied();
        let mut taken = Vec::new();
        for place in next {
            if first_without_slot.is_none_or(|first| place < first) {
                requests.remove(&place);
                taken.push(Arc::clone(slots));
            }
        }
        taken
    }
}
