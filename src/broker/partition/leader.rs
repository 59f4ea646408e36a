//! The state of a partition that this broker leads: its engine and its log writer.

use std::io;

use super::leadership::Leadership;
use super::log::LogWriter;
use super::processor::Processor;
use super::store::{Store, StoreError};
use beegate_model::{Millis, PartitionId};

/// The reason why this broker cannot lead a partition.
#[derive(Debug, thiserror::Error)]
pub enum LeadError {
    /// The leader file cannot be read, or the log writer cannot be spawned.
    #[error(transparent)]
    System(#[from] io::Error),
    /// The log cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// An engine and its log writer.
#[derive(Debug)]
pub struct LeaderState<P> {
    /// The engine.
    pub processor: P,
    /// The term in which this broker leads.
    pub term: i64,
    /// The log writer; `None` without a data directory.
    pub log: Option<LogWriter>,
}

impl<P: Processor> LeaderState<P> {
    /// Recovers the partition from its log if this broker is the leader; otherwise returns `None`.
    ///
    /// # Errors
    /// See [`LeadError`].
    pub fn open(
        partition: PartitionId,
        mut processor: P,
        leadership: &Leadership,
        now: Millis,
    ) -> Result<Option<Self>, LeadError> {
        let leader = leadership.leader(partition)?;
        if leader.node != leadership.node() {
            return Ok(None);
        }
        let mut log = None;
        if let Some(path) = leadership.store(partition) {
            let (store, stored) = Store::open(&path, partition, leadership.partitions())?;
            processor = processor
                .restore(&stored)
                .map_err(|source| StoreError::Content { path: path.clone(), source })?;
            log = Some(LogWriter::start(partition, store)?);
        }
        processor.begin(now);
        Ok(Some(Self { processor, term: leader.term, log }))
    }
}
