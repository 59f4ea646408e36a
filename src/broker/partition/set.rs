//! The handles of all partitions of a broker.

use std::sync::Arc;

use super::handle::Partition;
use beegate_model::PartitionId;

/// All partitions, whether or not this broker leads them. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Partitions(Arc<[Partition]>);

impl Partitions {
    /// Creates the set from handles ordered by id.
    pub fn new(partitions: Vec<Partition>) -> Self {
        Self(partitions.into())
    }

    /// Iterates over the partitions in order of their ids.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Partition> {
        self.0.iter()
    }

    /// The partition with this id.
    pub fn get(&self, id: PartitionId) -> Option<&Partition> {
        self.iter().find(|partition| partition.id() == id)
    }
}
