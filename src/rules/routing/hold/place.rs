//! What a held command waits for, and when it is its turn.

use std::cmp::Reverse;
use std::fmt;

use beegate_model::{Class, ClusterView, Millis, PartitionId, PartitionRole, ReplicaTransition};

/// The partition whose leader a command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Awaited {
    /// Only this one can execute it.
    Partition(PartitionId),
    /// Any active partition can.
    Any,
}

impl Awaited {
    /// Whether the view has a leader for it.
    pub fn has_leader(self, view: &ClusterView) -> bool {
        match self {
            Self::Partition(id) => view.has_leader(id),
            Self::Any => (0..view.active_partition_count())
                .filter_map(|turn| view.nth_active_partition(turn))
                .any(|id| view.has_leader(id)),
        }
    }

    /// Whether an operator has stopped it for a restore, so that no election will end the wait.
    pub fn is_recovering(self, view: &ClusterView) -> bool {
        let mut is_recovering = false;
        for replica in view.brokers.iter().flat_map(|broker| &broker.replicas) {
            if self == Self::Any || self == Self::Partition(replica.partition) {
                if replica.role != PartitionRole::Inactive {
                    return false;
                }
                is_recovering |= replica.transition == Some(ReplicaTransition::Recovering);
            }
        }
        is_recovering
    }
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partition(id) => write!(f, "{id}"),
            Self::Any => f.write_str("any"),
        }
    }
}

/// A command's position in the order of release. It keeps it over all its attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub(super) class: Reverse<Class>,
    pub(super) number: u64,
    /// When the outage that it waits for began.
    pub since: Millis,
    /// When it stops waiting.
    pub until: Millis,
}
