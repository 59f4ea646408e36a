//! Who is asked, and what comes back.

use beegate_model::management::{ManagementOutcome, PartitionBackup};
use beegate_model::{BrokerId, MemberId, PartitionId};

/// One of those to ask.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// A broker that plans changes of the configuration, at its internal address.
    Coordinator(MemberId),
    /// Whoever leads the partition when it is asked, at its command address.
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

/// What one target answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerResponse {
    /// It did it.
    Done,
    /// Its limits, as JSON.
    FlowControl(String),
    /// The coordinator's answer is the outcome.
    Outcome(Box<ManagementOutcome>),
    /// It took the backup, or knows one with an id as high.
    Checkpoint {
        /// Whether it took it.
        created: bool,
        /// Its newest id.
        id: i64,
    },
    /// What it knows of one or all backups, each with its id.
    Backups(Vec<(i64, PartitionBackup)>),
}
