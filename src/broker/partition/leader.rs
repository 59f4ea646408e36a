//! The state of a partition that this broker leads: its recovery, its engine and its log writer.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::crashes::CrashGuard;
use super::entry::{CLOCK, Entry};
use super::leadership::Leadership;
use super::log::LogWriter;
use super::processor::{Engines, Processor};
use super::store::{Snapshot, Store, StoreError, StoredState, Write, failed};
use beegate_engine::{CodecError, Input, Output, Record};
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
    /// `None` without a data directory, where nothing outlives a crash.
    pub(super) crashes: Option<Arc<CrashGuard>>,
}

impl<P: Processor> LeaderState<P> {
    /// Passes an input to the engine.
    pub fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>) {
        let is_stored = matches!(input, Input::Tick | Input::FromPartition { .. });
        let handle = || self.processor.handle(now, input, out);
        match &self.crashes {
            Some(crashes) if is_stored => crashes.watch(handle),
            _ => handle(),
        }
    }
}

/// What a consumer of records needs to catch up with a log.
pub struct Replay {
    /// The partition.
    pub partition: PartitionId,
    /// The position up to which a snapshot has replaced the events.
    pub compacted: u64,
    /// The position of the last event.
    pub position: u64,
    /// Builds the records that describe the state in the snapshot.
    pub snapshot: Box<dyn Fn() -> Result<Vec<Record>, StoreError>>,
    /// The records of the events after the snapshot.
    pub records: Vec<Record>,
}

/// A partition that was read from its log, and that is not running yet.
pub struct Recovered<P> {
    partition: PartitionId,
    processor: P,
    term: i64,
    store: Option<Store>,
    stored: StoredState,
}

impl<P: Processor> Recovered<P> {
    /// Recovers the partition from its log if this broker is the leader; otherwise returns `None`.
    pub fn read(
        partition: PartitionId,
        mut processor: P,
        leadership: &Leadership,
    ) -> Result<Option<Self>, LeadError> {
        let leader = leadership.leader(partition)?;
        if leader.node != leadership.node() {
            return Ok(None);
        }
        let mut store = None;
        let mut stored = StoredState::default();
        if let Some(path) = leadership.store(partition) {
            let (opened, content) = Store::open(&path, partition, leadership.partitions())?;
            processor = processor
                .restore(&content)
                .map_err(|source| StoreError::Content { path, source })?;
            (store, stored) = (Some(opened), StoredState { history: Vec::new(), ..content });
        }
        Ok(Some(Self { partition, processor, term: leader.term, store, stored }))
    }

    /// The partition.
    pub const fn partition(&self) -> PartitionId {
        self.partition
    }

    /// The file of its log, if it has one.
    pub fn path(&self) -> Option<&Path> {
        self.store.as_ref().map(Store::path)
    }

    /// The position of its last event.
    pub fn position(&self) -> u64 {
        self.processor.position()
    }

    /// Whether its log has format 1, which has no entries.
    pub fn is_outdated(&self) -> bool {
        self.store.as_ref().is_some_and(Store::is_outdated)
    }

    /// Converts a log of format 1, with these first entries.
    pub fn upgrade(&mut self, entries: Vec<Entry>) -> Result<(), StoreError> {
        let Some(store) = self.store.as_mut().filter(|store| store.is_outdated()) else {
            return Ok(());
        };
        store.upgrade(&entries)?;
        self.stored.entries = entries;
        Ok(())
    }

    /// Completes a purge that was interrupted.
    pub fn purge(&mut self) -> Result<(), StoreError> {
        let Some(store) = &mut self.store else { return Ok(()) };
        let path = store.path().to_owned();
        self.processor.purge();
        let state = self.processor.snapshot();
        let state = state.map_err(|source| StoreError::Content { path: path.clone(), source })?;
        let position = self.processor.position();
        let purge = Write::Purge(Snapshot { state: state.clone(), position, later: 0 });
        store.write([&purge]).map_err(|error| failed(&path, error))?;
        (self.stored.snapshot, self.stored.compacted) = (state, position);
        self.stored.entries.retain(|entry| entry.table == CLOCK);
        Ok(())
    }

    /// Takes the entries of its log.
    pub fn take_entries(&mut self) -> Vec<Entry> {
        std::mem::take(&mut self.stored.entries)
    }

    /// Takes the records of its log. `now` dates the snapshot if no event follows it.
    pub fn take_replay(&mut self, engines: &Engines<P>, now: Millis) -> Replay {
        let partition = self.partition;
        let records = self.processor.records();
        let at = records.first().map_or(now, |record| record.at);
        let engines = Arc::clone(engines);
        let path = self.path().map(PathBuf::from);
        let snapshot = std::mem::take(&mut self.stored.snapshot);
        let stored = StoredState { snapshot, ..StoredState::default() };
        let snapshot = Box::new(move || {
            describe(engines(partition), &stored, at).map_err(|source| StoreError::Content {
                path: path.clone().unwrap_or_default(),
                source,
            })
        });
        let compacted = self.stored.compacted;
        let position = self.position();
        Replay { partition, compacted, position, snapshot, records }
    }

    /// Starts the log writer, which asks for a snapshot when the events exceed `log_bytes`.
    pub fn start(mut self, now: Millis, log_bytes: usize) -> Result<LeaderState<P>, LeadError> {
        self.upgrade(Vec::new())?;
        let Self { partition, mut processor, term, store, .. } = self;
        let file = store.as_ref().map(|store| store.path().with_extension("crashes"));
        let crashes = file.map(|file| Arc::new(CrashGuard::open(partition, file)));
        if let Some(crashes) = &crashes {
            processor.supervise(crashes.clone());
        }
        let log = store.map(|store| LogWriter::start(partition, store, log_bytes)).transpose()?;
        processor.begin(now);
        Ok(LeaderState { processor, term, log, crashes })
    }
}

/// The records that describe a stored state as a whole, dated `at`.
fn describe<P: Processor>(
    engine: P,
    stored: &StoredState,
    at: Millis,
) -> Result<Vec<Record>, CodecError> {
    let mut engine = engine.restore(stored)?;
    engine.record_all(at);
    Ok(engine.records())
}

/// All records that the content of a log yields, and the position of its last event. `now` dates the
/// snapshot if no event follows it.
///
/// # Errors
/// The content cannot be decoded.
pub fn replay_all<P: Processor>(
    engine: impl Fn() -> P,
    mut stored: StoredState,
    now: Millis,
) -> Result<(Vec<Record>, u64), CodecError> {
    let mut current = engine().restore(&stored)?;
    let later = current.records();
    let position = current.position();
    drop(current);
    stored.history.clear();
    let mut records = describe(engine(), &stored, later.first().map_or(now, |record| record.at))?;
    records.extend(later);
    Ok((records, position))
}
