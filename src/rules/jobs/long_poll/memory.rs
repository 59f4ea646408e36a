//! What waits for `limits.response_bytes`, and each broker's share of it.

use std::collections::BTreeMap;

use super::ids::PollId;
use super::queue::QueueKey;
use beegate_limits::budget::{Budget, Waiter};
use beegate_limits::response_bytes::ResponseBytes;
use beegate_model::{BrokerId, PartitionId};

/// What a request may reserve beyond its broker's share, unless one job is larger.
const SMALL_BATCH: usize = 64 << 10;

/// The leader of a partition.
#[derive(Debug)]
pub struct Leader {
    /// Its broker.
    pub broker: BrokerId,
    /// Counts what the requests of all schedulers to this partition have reserved.
    pub reserved: Budget,
}

#[derive(Debug)]
pub(super) struct Memory {
    pub(super) bytes: ResponseBytes,
    pub(super) leaders: BTreeMap<PartitionId, Leader>,
    /// The polls that wait for room.
    pub(super) polls: BTreeMap<PollId, Waiter>,
    /// The partitions that queues skip until their broker's share has room, oldest first.
    pub(super) skipped: Vec<(QueueKey, PartitionId, Waiter)>,
}

impl Memory {
    pub(super) fn new(bytes: ResponseBytes) -> Self {
        Self { bytes, leaders: BTreeMap::new(), polls: BTreeMap::new(), skipped: Vec::new() }
    }

    /// How many jobs of this size one request may ask the partition for.
    ///
    /// A busy broker soon exceeds its share, so at first batches only shrink. But a stalled one would
    /// still fill the budget, so then it is skipped, for large jobs before small ones.
    pub(super) fn batch_max(&self, partition: PartitionId, job_bytes: Option<usize>) -> usize {
        let shares_max = |size| if self.bytes.total.is_small(size) { 3 } else { 2 };
        match job_bytes {
            Some(size) if self.has_used(partition, shares_max(size)) => 0,
            Some(size) if self.has_used(partition, 1) => (SMALL_BATCH / size.max(1)).max(1),
            _ => usize::MAX,
        }
    }

    /// Whether the partition's broker has reserved this many shares. Each partition may still use a
    /// part of its own, or a stuck one would stop the others. The more is reserved, the smaller it is.
    fn has_used(&self, partition: PartitionId, shares: usize) -> bool {
        let share = self.bytes.share();
        if self.bytes.total.used() < share {
            return false;
        }
        let Some(own) = self.leaders.get(&partition) else { return false };
        let led = self.leaders.values().filter(|other| other.broker == own.broker);
        own.reserved.used() > share / shares / led.clone().count()
            && led.map(|leader| leader.reserved.used()).sum::<usize>() >= share * shares
    }
}
