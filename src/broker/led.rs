//! A partition that this broker leads: its engine, and the journal of what that does, where one is kept.

use std::io;

use super::engine::{
    Engine, EngineStats, Input, JournalError, Output, Record, Restoration, write_history,
};
use super::journal::Journal;
use super::leadership::Leadership;
use super::store::{Kept, Store, StoreError};
use super::time::since_2024;
use beegate_model::{Millis, PartitionId};

/// What a partition runs: an [`Engine`], or a script in tests.
pub trait Processor: Sized + Send + 'static {
    /// Processes one input.
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>);
    /// When a tick is due.
    fn next_due(&self) -> Option<Millis>;
    /// Counts for the admin endpoint.
    fn observe(&self) -> EngineStats;
    /// The same with this past.
    ///
    /// # Errors
    /// It is no past of such an engine.
    fn restore(self, kept: &Kept) -> Result<Self, JournalError>;
    /// Begins to work at this time.
    fn begin(&mut self, now: Millis);
    /// What happened since the last call; no bytes if nothing did.
    ///
    /// # Errors
    /// It cannot be written down.
    fn history(&mut self) -> Result<Vec<u8>, JournalError>;
    /// Forgets all but which keys it gave.
    fn purge(&mut self);
    /// What happened since the last call, for searches.
    fn records(&mut self) -> Vec<Record>;
    /// Has [`Processor::records`] tell all that is there.
    fn record_all(&mut self, now: Millis);
    /// All that it knows.
    ///
    /// # Errors
    /// It cannot be written down.
    fn snapshot(&self) -> Result<Vec<u8>, JournalError>;
}

impl Processor for Engine {
    fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>) {
        Engine::handle(self, now, input, out);
    }

    fn next_due(&self) -> Option<Millis> {
        Engine::next_due(self)
    }

    fn observe(&self) -> EngineStats {
        Engine::observe(self)
    }

    fn restore(self, kept: &Kept) -> Result<Self, JournalError> {
        let mut restoration = Restoration::new(self);
        restoration.snapshot(&kept.snapshot)?;
        kept.history.iter().try_for_each(|bytes| restoration.history(bytes))?;
        Ok(restoration.finish())
    }

    /// A million keys a second can be given before the next start would repeat one; the 51 bits of a
    /// key's counter last until 2092.
    fn begin(&mut self, now: Millis) {
        let seconds = since_2024(now) / 1000;
        self.begin_keys((seconds << 20) + 1);
    }

    fn history(&mut self) -> Result<Vec<u8>, JournalError> {
        match self.take_history() {
            nothing if nothing.is_empty() => Ok(Vec::new()),
            history => write_history(&history),
        }
    }

    fn purge(&mut self) {
        Engine::purge(self);
    }

    fn records(&mut self) -> Vec<Record> {
        self.take_records()
    }

    fn record_all(&mut self, now: Millis) {
        Engine::record_all(self, now);
    }

    fn snapshot(&self) -> Result<Vec<u8>, JournalError> {
        Engine::snapshot(self)
    }
}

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
pub struct Led<P> {
    /// The engine.
    pub processor: P,
    /// The term in which this broker leads.
    pub term: i64,
    /// Where what it does is kept.
    pub journal: Option<Journal>,
}

impl<P: Processor> Led<P> {
    /// Leads the partition, if that is this broker's turn; with what was done before.
    ///
    /// # Errors
    /// [`LeadError`]
    pub fn take(
        partition: PartitionId,
        mut processor: P,
        leadership: &Leadership,
        now: Millis,
    ) -> Result<Option<Self>, LeadError> {
        let leader = leadership.leader(partition)?;
        if leader.node != leadership.node() {
            return Ok(None);
        }
        let mut journal = None;
        if let Some(path) = leadership.store(partition) {
            let (store, kept) = Store::open(&path, partition, leadership.partitions())?;
            processor = processor
                .restore(&kept)
                .map_err(|source| StoreError::Content { path: path.clone(), source })?;
            journal = Some(Journal::start(partition, store)?);
        }
        processor.begin(now);
        Ok(Some(Self { processor, term: leader.term, journal }))
    }
}
