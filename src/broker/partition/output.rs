//! The interfaces through which a partition reaches the rest of the broker.

use futures::future::BoxFuture;

use beegate_engine::{PartitionMessage, Record, StreamId};
use beegate_model::{BrokerId, Key, PartitionId};
use beegate_wire::record::JobRecord;

/// Receives the messages and notifications of partitions. Methods must not block.
pub trait PartitionOutput: Send + Sync {
    /// Sends a message to another partition. It may be lost; engines resend.
    fn send_message(&self, from: PartitionId, to: PartitionId, message: PartitionMessage);

    /// Notifies gateways that jobs of this type can be activated.
    fn jobs_available(&self, job_type: &str);

    /// Pushes a job to a stream. A failure is reported back to the partition.
    fn push_job(&self, from: PartitionId, stream: StreamId, key: Key, job: Box<JobRecord>);

    /// Announces that the role or health of a partition has changed.
    fn status_changed(&self);

    /// Notifies the new leader of a partition that this broker handed over.
    fn handed_over(&self, partition: PartitionId, to: BrokerId);
}

/// Consumes the records of partitions, to export and index them.
pub trait RecordSink: Send + Sync {
    /// Consumes new records.
    fn publish(&self, partition: PartitionId, records: Vec<Record>);

    /// Consumes the records of a log that this broker has taken over from another.
    fn catch_up(&self, partition: PartitionId, records: &[Record]);

    /// Whether somebody reads the records and fields that searches do not need.
    fn needs_details(&self) -> bool;

    /// Announces that all records up to this position are published. The future yields true once
    /// they are consumed durably, so that the log no longer needs their events.
    fn checkpoint(&self, partition: PartitionId, position: u64) -> BoxFuture<'static, bool>;

    /// Whether partitions should pause for a moment, until queued records are consumed.
    fn is_behind(&self) -> bool;

    /// Why no more records can be queued for the time being, if that is so.
    fn refusal(&self) -> Option<String>;
}
