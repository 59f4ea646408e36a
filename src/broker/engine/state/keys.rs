//! Key generation.

use beegate_model::{Key, PartitionId};

/// Generates the keys of one partition: its number in the upper bits, a counter below
/// (command-api §3.1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keys {
    partition: PartitionId,
    next: u64,
}

impl Keys {
    /// A generator whose first key has counter 1.
    pub fn new(partition: PartitionId) -> Self {
        Self { partition, next: 1 }
    }

    /// The counter of the next key.
    pub fn next_counter(&self) -> u64 {
        self.next
    }

    /// The next key.
    pub fn peek(&self) -> Key {
        self.key(self.next)
    }

    /// The key with this counter.
    pub fn key(&self, counter: u64) -> Key {
        Key::new(self.partition, counter)
    }

    /// Skips all keys below this counter.
    pub fn skip_to(&mut self, counter: u64) {
        self.next = self.next.max(counter);
    }

    /// Marks `key` as used, so that it is not assigned again. Keys of other partitions are ignored.
    pub fn used(&mut self, key: Key) {
        if key.partition_number() == i64::from(self.partition.0) {
            self.next = self.next.max(key.counter() + 1);
        }
    }
}
