//! What waits for `limits.response_bytes`, and each broker's share of it.

use std::collections::BTreeMap;

use super::ids::PollId;
use super::queue::QueueKey;
use beegate_limits::budget::{Budget, Waiter};
use beegate_limits::response_bytes::ResponseBytes;
use beegate_model::{BrokerId, PartitionId};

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

    /// Whether the partition's broker has reserved its share. Each partition may still use its own
    /// part of that, or a stuck one would stop the others.
    pub(super) fn has_used_share(&self, partition: PartitionId) -> bool {
        let share = self.bytes.share();
        if self.bytes.total.used() < share {
            return false;
        }
        let Some(own) = self.leaders.get(&partition) else { return false };
        let led = self.leaders.values().filter(|other| other.broker == own.broker);
        own.reserved.used() > share / led.clone().count()
            && led.map(|leader| leader.reserved.used()).sum::<usize>() >= share
    }
}
