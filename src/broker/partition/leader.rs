//! A partition that this broker leads: its engine, and the journal of what that does, where one is kept.

use std::io;

use super::leadership::Leadership;
use super::log::LogWriter;
use super::processor::Processor;
use super::store::{Store, StoreError};
use beegate_model::{Millis, PartitionId};

/// Why a partition cannot be led.
#[derive(Debug, thiserror::Error)]
pub enum LeadError {
    /// Who leads it cannot be read, or there is no thread for its journal.
    #[error(transparent)]
    System(#[from] io::Error),
    /// What it did so far cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// An engine and its journal.
#[derive(Debug)]
pub struct LeaderState<P> {
    /// The engine.
    pub processor: P,
    /// The term in which this broker leads.
    pub term: i64,
    /// Where what it does is kept.
    pub log: Option<LogWriter>,
}

impl<P: Processor> LeaderState<P> {
    /// Leads the partition, if that is this broker's turn; with what was done before.
    ///
    /// # Errors
    /// [`LeadError`]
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
