//! Errors of management operations.

use beegate_model::{ErrorCode, MemberId, PartitionId};

/// The kind of rejection by the coordinator of the cluster configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The request is invalid.
    Invalid,
    /// The change is not possible in the cluster's current state.
    NotAllowed,
    /// Another change is in progress.
    Concurrent,
    /// The broker failed, or gave an unknown reason.
    Internal,
}

/// The reason why a management operation failed. Messages from brokers are passed on unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ManagementError {
    /// The operation needs all partitions and replicas, but some are unknown. Nothing was sent.
    #[error("Topology is not complete: {0}")]
    IncompleteTopology(String),
    /// The key belongs to no partition of the cluster; nothing was sent.
    #[error("Expected a key of a partition of the cluster, but {0} belongs to none")]
    UnknownPartition(i64),
    /// The broker that coordinates the configuration is not a member now; nothing was sent.
    #[error("Broker {0} coordinates the cluster configuration, but is not a member of the cluster")]
    UnknownMember(MemberId),
    /// The partition has no leader now; nothing was sent to it.
    #[error("Partition {0} has no leader")]
    NoLeader(PartitionId),
    /// The broker is currently unknown; nothing was sent to it.
    #[error("Broker {broker} of partition {partition} is not known")]
    NoBroker {
        /// The partition.
        partition: PartitionId,
        /// The broker, by number.
        broker: i32,
    },
    /// There is no connection, or the broker has no handler. The operation was not executed.
    #[error("{0}")]
    Unreachable(String),
    /// No response arrived in time. The operation may have been executed.
    #[error("Request from gateway to broker timed out. {0}")]
    Timeout(String),
    /// The connection broke, or the broker's handler failed. The operation may have been executed.
    #[error("{0}")]
    Failed(String),
    /// The coordinator rejected the request.
    #[error("{message}")]
    Refused {
        /// The kind of rejection.
        refusal: Refusal,
        /// The coordinator's message.
        message: String,
    },
    /// A partition responded with an error.
    #[error("{message}")]
    Broker {
        /// Its code.
        code: ErrorCode,
        /// Its message.
        message: String,
    },
    /// The brokers' release offers the operation in another way, which the message names.
    #[error("{0}")]
    Superseded(String),
    /// Backup ids must increase.
    #[error(
        "Requested backup has id {requested}. The latest backup has id {newest}. Id of new backups \
         must be higher than the previous one."
    )]
    BackupExists {
        /// The requested id.
        requested: i64,
        /// The highest id.
        newest: i64,
    },
    /// No partition has the backup.
    #[error("Backup with id {0} does not exist")]
    NoBackup(i64),
    /// The response cannot be decoded.
    #[error("Unreadable response: {0}")]
    Unreadable(String),
    /// The limit on concurrent operations is reached; nothing was sent.
    #[error("{0} management operations are running; try again when one of them has finished")]
    Busy(usize),
    /// The gateway is stopping, or the operation's actor failed. The operation may have been
    /// executed.
    #[error(
        "The operation was interrupted: the gateway is stopping or had to restart the operation"
    )]
    Interrupted,
}
