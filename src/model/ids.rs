//! Identifiers. Each has its own type, so that they cannot be swapped.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Number of a partition, counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PartitionId(pub u16);

impl PartitionId {
    /// The partition that receives every deployment (command-api §3.2).
    pub const DEPLOYMENT: PartitionId = PartitionId(1);
}

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Key of an entity: the partition in the upper 13 bits, a counter in the lower 51 (command-api §3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Key(pub i64);

impl Key {
    /// The key of a command that addresses no existing entity.
    pub const NONE: Key = Key(-1);

    const COUNTER_BITS: u32 = 51;

    /// The key of `partition` with the given counter; bits of `counter` above 51 are dropped.
    pub const fn new(partition: PartitionId, counter: u64) -> Key {
        let local = counter & ((1 << Self::COUNTER_BITS) - 1);
        Key(((partition.0 as i64) << Self::COUNTER_BITS) | local as i64)
    }

    /// The partition number in the key, by arithmetic shift: 0 for small keys, negative for
    /// negative ones. The router checks whether that partition exists.
    pub const fn partition_number(self) -> i64 {
        self.0 >> Self::COUNTER_BITS
    }

    /// The counter within the partition.
    pub const fn counter(self) -> u64 {
        (self.0 as u64) & ((1 << Self::COUNTER_BITS) - 1)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Identifies a broker by its node id. Brokers in different zones may share a node id; multiples of
/// [`BrokerId::NODES`] are added to distinguish them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct BrokerId(pub i32);

impl BrokerId {
    /// An upper bound of node ids, which have 16 bits.
    pub const NODES: i32 = 1 << 16;

    /// Its node id.
    pub const fn node(self) -> i32 {
        self.0 % Self::NODES
    }

    /// All ids that have this node id.
    pub fn with_same_node(self) -> impl Iterator<Item = Self> {
        (self.node()..i32::MAX).step_by(Self::NODES as usize).map(Self)
    }
}

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a cluster member in gossip. A broker's is its node id in decimal, prefixed with its
/// zone if it has one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(pub Arc<str>);

impl MemberId {
    /// Whether it has the form of a broker's id: `N`, or `zone_N` from 8.10 on.
    pub fn is_of_broker(&self) -> bool {
        self.as_str().rsplit('_').next().is_some_and(|node| node.parse::<u32>().is_ok())
    }

    /// Wraps a string.
    pub fn new(id: impl Into<Arc<str>>) -> Self {
        Self(id.into())
    }

    /// The id as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Serialize for MemberId {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}
