//! Why a command reached no leader.

use beegate_model::PartitionId;

/// The cause of [`GatewayError::Connect`](crate::GatewayError::Connect). The texts that begin with
/// "no remote address found" begin with the JVM gateway's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConnectCause {
    /// The gateway knows no broker.
    #[error("no remote address found")]
    NoBroker,
    /// No known broker has the partition, whose id was only a guess.
    #[error("no remote address found")]
    UnknownPartition,
    /// This partition has no leader.
    #[error("no remote address found: partition {0} has no known leader")]
    NoLeader(PartitionId),
    /// No partition has one.
    #[error("no remote address found: no partition has a known leader")]
    NoLeaders,
    /// An operator has stopped this partition, or all of them.
    #[error(
        "{0} in recovery mode, so the command was not executed. Try again when the cluster has \
         returned to processing"
    )]
    Recovering(String),
    /// The leader may belong to a cluster with other partitions.
    #[error("the leader of partition {0} has not confirmed the cluster configuration")]
    Unconfirmed(PartitionId),
    /// The leader is ejected for this fault.
    #[error("the leader of partition {0} does not respond ({1})")]
    Unresponsive(PartitionId, &'static str),
    /// The connection could not be opened, or closed before the command was written.
    #[error("{0}")]
    Unreachable(String),
    /// The command was held for so many milliseconds after this error.
    #[error("{0}; not executed, after {1} ms without a leader")]
    Held(String, i64),
}

impl ConnectCause {
    /// What follows Camunda's text, which blames a broker, if the cause is [`Self::NoBroker`].
    pub const NO_BROKER_HINT: &str = "this gateway knows no broker. Check that the brokers run, and \
        `cluster.initial_contact_points`; `beegate doctor` has the details";
}
