//! The targets of a management operation, and their responses.

use beegate_model::management::{ManagementOutcome, PartitionBackup};
use beegate_model::{BrokerId, MemberId, PartitionId};

/// A recipient of a management request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// The broker that coordinates configuration changes, at its internal address.
    Coordinator(MemberId),
    /// The partition's current leader, at its command address.
    Leader(PartitionId),
    /// A broker's replica of the partition, at its command address.
    Replica(PartitionId, BrokerId),
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Coordinator(id) => write!(f, "coordinator {id}"),
            Self::Leader(partition) => write!(f, "leader of partition {partition}"),
            Self::Replica(partition, broker) => write!(f, "broker {broker} partition {partition}"),
        }
    }
}

/// The response of one target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerResponse {
    /// The operation succeeded.
    Done,
    /// The flow control limits, as JSON.
    FlowControl(String),
    /// The coordinator's response, which is the outcome of the operation.
    Outcome(Box<ManagementOutcome>),
    /// The partition started the backup, or already has one with at least that id.
    Checkpoint {
        /// Whether it started the backup.
        created: bool,
        /// Its highest backup id.
        id: i64,
    },
    /// The status of one or all of its backups, each with its id.
    Backups(Vec<(i64, PartitionBackup)>),
}
