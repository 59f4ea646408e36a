//! The thread that writes the search database.
//!
//! It keeps each change until that is committed, together with the position of its partition. If a
//! commit fails, it retries the same changes until the fault is gone.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use rusqlite::{Connection, ErrorCode, params};
use tokio::sync::{RwLock, oneshot};

use super::{mirror, records, retention};
use crate::backlog::Backlog;
use crate::partition::entry::Entry;
use beegate_engine::Record;
use beegate_model::PartitionId;

/// The number of records after which a commit takes no more.
const BATCH: usize = 5_000;
/// How long a commit waits for more records, unless a query needs it.
const COMMIT_DELAY: Duration = Duration::from_millis(50);
/// Delay between attempts to commit.
const PAUSE: Duration = Duration::from_millis(200);
/// Number of finished process instances between two retention checks.
const CHECK_AFTER: usize = 500;

/// Limits on the finished data that stays searchable.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    /// Maximum number of finished process instances, and of batch operation items.
    pub finished: usize,
    /// Maximum size of the tables in bytes. Above it, the oldest process instances are pruned
    /// early.
    pub bytes: usize,
}

/// A change to the database.
pub enum Write {
    /// Indexes records of a partition.
    Records(PartitionId, Vec<Record>),
    /// Notes that all records of a partition up to this position are indexed.
    Position(PartitionId, u64),
    /// Mirrors changes to the originals.
    Entries(Arc<[Entry]>),
    /// Replaces the mirror of the originals.
    AllEntries(Vec<Entry>),
    /// Deletes everything.
    Clear,
}

impl Write {
    /// Its records.
    pub fn records(&self) -> &[Record] {
        match self {
            Self::Records(_, records) => records,
            _ => &[],
        }
    }
}

/// Work for the writer thread.
pub enum Task {
    /// A change.
    Write(Write),
    /// Commits the earlier changes, and reports the result of the next attempt.
    Commit(oneshot::Sender<Result<(), String>>),
    /// Reports when the earlier changes would survive a crash of the machine.
    Sync(oneshot::Sender<()>),
    /// Commits and exits.
    Stop,
}

/// The state that the writer shares with the broker.
#[derive(Debug, Default)]
pub struct Shared {
    /// Records that are queued or not committed yet.
    pub backlog: Backlog,
    failure: Mutex<Option<String>>,
}

impl Shared {
    /// Why commits fail at the moment, if they do.
    pub fn failure(&self) -> MutexGuard<'_, Option<String>> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state of the writer thread.
pub struct Writer {
    database: Connection,
    /// The WAL of a database in the data directory.
    wal: Option<PathBuf>,
    shared: Arc<Shared>,
    retention: Retention,
    /// The changes that are not committed, oldest first.
    pending: VecDeque<Write>,
    /// How many of them the open transaction has, and how many records these are.
    applied: (usize, usize),
    /// The positions that the open transaction reaches.
    positions: BTreeMap<PartitionId, u64>,
    commits: Vec<oneshot::Sender<Result<(), String>>>,
    syncs: Vec<oneshot::Sender<()>>,
    is_stopping: bool,
    /// Process instances that ended since the last retention check.
    ended: usize,
    /// Elements that ended since the last retention check.
    elements: usize,
}

impl Writer {
    /// Creates a writer.
    pub fn new(
        database: Connection,
        wal: Option<PathBuf>,
        shared: Arc<Shared>,
        retention: Retention,
    ) -> Self {
        Self {
            database,
            wal,
            shared,
            retention,
            pending: VecDeque::new(),
            applied: (0, 0),
            positions: BTreeMap::new(),
            commits: Vec::new(),
            syncs: Vec::new(),
            is_stopping: false,
            ended: 0,
            elements: 0,
        }
    }

    /// Executes tasks until it is stopped. What it cannot commit then is replayed at the next start.
    /// With `turns`, a transaction is open only while it holds that lock.
    pub fn run(mut self, queue: &mpsc::Receiver<Task>, turns: Option<&RwLock<()>>) {
        while !self.is_stopping {
            // Records that arrive in quick succession share a commit.
            let first = match self.pending.is_empty() {
                true => Some(queue.recv().unwrap_or(Task::Stop)),
                false => queue.recv_timeout(COMMIT_DELAY).ok(),
            };
            let is_idle = first.is_none();
            let turn = turns.map(RwLock::blocking_write);
            first.into_iter().chain(queue.try_iter()).for_each(|task| self.accept(task));
            let is_awaited = !self.commits.is_empty() || !self.syncs.is_empty();
            match self.write(is_idle || is_awaited || self.is_stopping || turn.is_some()) {
                Ok(()) if self.pending.is_empty() => self.succeeded(),
                Ok(()) => {}
                Err(error) => self.failed(&error),
            }
        }
    }

    fn accept(&mut self, task: Task) {
        match task {
            Task::Write(write) => self.pending.push_back(write),
            Task::Commit(done) => self.commits.push(done),
            Task::Sync(done) => self.syncs.push(done),
            Task::Stop => self.is_stopping = true,
        }
    }

    /// Applies the pending changes, and commits full batches. The rest is committed if it `is_due`.
    fn write(&mut self, is_due: bool) -> rusqlite::Result<()> {
        while let Some(write) = self.pending.get(self.applied.0) {
            if self.database.is_autocommit() {
                self.database.execute_batch("BEGIN IMMEDIATE")?;
            }
            apply(&self.database, write)?;
            let reached = match write {
                Write::Records(partition, all) => {
                    self.ended += all.iter().filter(|one| records::ends_instance(one)).count();
                    self.elements += all.iter().filter(|one| records::ends_element(one)).count();
                    all.last().map(|last| (*partition, last.position))
                }
                Write::Position(partition, position) => Some((*partition, *position)),
                Write::Clear => {
                    self.positions.clear();
                    None
                }
                Write::Entries(_) | Write::AllEntries(_) => None,
            };
            self.positions.extend(reached);
            self.applied = (self.applied.0 + 1, self.applied.1 + write.records().len());
            if self.applied.1.max(self.applied.0) >= BATCH {
                self.commit()?;
            }
        }
        let is_retry = self.shared.failure().is_some();
        if !self.pending.is_empty()
            && (is_due
                || is_retry
                || retention::size_in_bytes(&self.database)? > self.retention.bytes)
        {
            self.commit()?;
        }
        Ok(())
    }

    fn commit(&mut self) -> rusqlite::Result<()> {
        self.prune()?;
        for (partition, position) in std::mem::take(&mut self.positions) {
            let known = "INSERT INTO partitions VALUES (?) ON CONFLICT DO NOTHING";
            self.database.prepare_cached(known)?.execute(params![partition.0])?;
            let sql = "INSERT INTO told VALUES (?1, ?2) \
                ON CONFLICT DO UPDATE SET position = max(position, ?2)";
            let values = params![partition.0, position.cast_signed()];
            self.database.prepare_cached(sql)?.execute(values)?;
        }
        self.database.execute_batch("COMMIT")?;
        let (writes, _) = std::mem::take(&mut self.applied);
        self.pending.drain(..writes).for_each(|write| self.shared.backlog.remove(write.records()));
        Ok(())
    }

    fn succeeded(&mut self) {
        if self.shared.failure().take().is_some() {
            log::info!("event=search_recovered");
        }
        // Callers may have gone away.
        self.commits.drain(..).for_each(|done| done.send(Ok(())).unwrap_or_default());
        self.syncs.retain(|done| !done.is_closed());
        if self.syncs.is_empty() {
            return;
        }
        match self.wal.iter().try_for_each(|wal| File::open(wal)?.sync_all()) {
            Ok(()) => self.syncs.drain(..).for_each(|done| done.send(()).unwrap_or_default()),
            Err(error) => log::error!("event=search_not_flushed cause=\"{error}\""),
        }
    }

    fn failed(&mut self, error: &rusqlite::Error) {
        // SQLite may have rolled back by itself.
        if !self.database.is_autocommit()
            && let Err(error) = self.database.execute_batch("ROLLBACK")
        {
            log::error!("event=search_not_rolled_back cause=\"{error}\"");
        }
        (self.applied, self.positions) = Default::default();
        let cause = describe(error);
        if self.shared.failure().replace(cause.clone()).is_none() {
            let records = self.shared.backlog.records();
            log::error!("event=search_not_written records={records} cause=\"{error}\"");
        }
        let reason = format!("the search database cannot be written: {cause}");
        // Callers may have gone away.
        self.commits.drain(..).for_each(|done| done.send(Err(reason.clone())).unwrap_or_default());
        if !self.is_stopping {
            std::thread::sleep(PAUSE);
        }
    }

    fn prune(&mut self) -> rusqlite::Result<()> {
        let Retention { finished, bytes } = self.retention;
        if self.elements >= CHECK_AFTER.max(finished) {
            self.elements = 0;
            retention::prune_elements(&self.database, finished)?;
        }
        if self.ended >= CHECK_AFTER {
            self.ended = 0;
            retention::prune_finished(&self.database, finished)?;
        }
        retention::prune_to_size(&self.database, bytes)
    }
}

/// Describes a database error for clients, without the SQL that caused it.
pub fn describe(error: &rusqlite::Error) -> String {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => "the disk is full",
        Some(ErrorCode::SystemIoFailure | ErrorCode::CannotOpen) => "disk I/O error",
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            "another program has locked it"
        }
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => {
            "it is damaged; stop the broker and remove search.db to rebuild it"
        }
        Some(ErrorCode::OutOfMemory) => "out of memory",
        _ => "an internal error, which the broker has logged",
    }
    .to_owned()
}

fn apply(database: &Connection, write: &Write) -> rusqlite::Result<()> {
    let put = |entries: &[Entry]| entries.iter().try_for_each(|one| mirror::write(database, one));
    match write {
        Write::Records(partition, all) => {
            skip_invalid(all, |some| records::write(database, *partition, some))
        }
        Write::Position(..) => Ok(()),
        Write::Entries(entries) => skip_invalid(entries, put),
        Write::AllEntries(entries) => {
            mirror::clear(database).and_then(|()| skip_invalid(entries, put))
        }
        Write::Clear => retention::clear(database),
    }
}

/// Writes items. One that can never be written is logged and skipped, because retrying it would
/// stop all others. Writing an item twice has no further effect.
fn skip_invalid<T>(
    items: &[T],
    write: impl Fn(&[T]) -> rusqlite::Result<()>,
) -> rusqlite::Result<()> {
    let cause_of_refusal = |items| match catch_unwind(AssertUnwindSafe(|| write(items))) {
        Ok(Ok(())) => Ok(None),
        Ok(Err(error)) => match error.sqlite_error_code() {
            Some(ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch | ErrorCode::TooBig) => {
                Ok(Some(error.to_string()))
            }
            _ => Err(error),
        },
        Err(_) => Ok(Some("a panic".to_owned())),
    };
    if cause_of_refusal(items)?.is_some() {
        for item in items.chunks(1) {
            if let Some(cause) = cause_of_refusal(item)? {
                log::error!("event=search_record_skipped cause=\"{cause}\"");
            }
        }
    }
    Ok(())
}
