//! The interfaces through which a partition reaches the rest of the broker.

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

    /// Consumes the records that were replayed from the log at startup. `full_state` describes the
    /// partition's whole state, for a sink that has never seen the partition.
    fn replay(
        &self,
        partition: PartitionId,
        replayed: Vec<Record>,
        full_state: &mut dyn FnMut() -> Vec<Record>,
    );

    /// Whether so many records are queued that partitions should pause.
    fn is_behind(&self) -> bool;

    /// Whether every published record has been exported.
    fn is_exported(&self) -> bool;

    /// Blocks until every published record is indexed on disk.
    fn flush(&self);
}
