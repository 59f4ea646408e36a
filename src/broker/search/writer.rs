//! The thread that writes the search database.
//!
//! It keeps each change until that is committed, together with the position of its partition. If a
//! commit fails, it retries the same changes until the fault is gone.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rusqlite::{Connection, ErrorCode, params};
use tokio::sync::{RwLock, oneshot, watch};

use super::database::{Database, is_damage};
use super::{mirror, records, retention};
use crate::backlog::Backlog;
use crate::partition::entry::Entry;
use beegate_engine::Record;
use beegate_model::{Key, PartitionId, Release, event};
use beegate_runtime::os;

/// The number of records after which a commit takes no more.
const BATCH: usize = 10_000;
/// The number of records that are committed without waiting for more.
pub const ENOUGH: usize = BATCH / 2;
/// How long a commit waits for more records, unless a query needs it.
const COMMIT_DELAY: Duration = Duration::from_millis(100);
/// Delay between attempts to commit.
const PAUSE: Duration = Duration::from_millis(200);
/// Number of additions to the history between two retention checks.
const CHECK_AFTER: usize = 500;

/// The failure from when damage is noticed until the file is replaced.
pub const DAMAGED: &str = "search.db is damaged, and is being rebuilt";

/// Limits on the finished data that stays searchable.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    /// Maximum number of each: finished process instances, decisions that clients evaluated,
    /// failures of jobs, and batch operation items.
    pub finished: usize,
    /// Maximum size of the tables in bytes. Above it, the oldest history is pruned early.
    pub bytes: usize,
}

/// A change to the database.
pub enum Write {
    /// Indexes records of a partition.
    Records(PartitionId, Vec<Record>),
    /// Notes that all records of a partition up to this position are indexed.
    Position(PartitionId, u64),
    /// Mirrors changes to the metadata.
    Entries(Arc<[Entry]>),
    /// Applies changes of batch operations to the working copy of their tables.
    Progress(Arc<[Entry]>),
    /// Replaces the mirror of the metadata.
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
    /// Runs a short query at once, on the only connection that has the working copy.
    Query(Box<dyn FnOnce(&Connection) + Send>),
    /// Replaces a damaged file, and returns the connections for queries.
    Rebuild(Vec<Write>, oneshot::Sender<Result<Vec<Connection>, String>>),
    /// Commits and exits.
    Stop,
}

impl Task {
    /// The records of its change.
    pub fn records(&self) -> &[Record] {
        match self {
            Self::Write(write) => write.records(),
            _ => &[],
        }
    }
}

/// The state that the writer shares with the broker.
#[derive(Debug, Default)]
pub struct Shared {
    /// Records that are queued or not committed yet.
    pub backlog: Backlog,
    failure: Mutex<Option<String>>,
    /// The file in the data directory. Only that can be rebuilt.
    pub path: Option<PathBuf>,
    /// The release that the broker follows, if one is chosen.
    release: Release,
    /// Whether the file waits to be rebuilt.
    pub is_damaged: watch::Sender<bool>,
}

impl Shared {
    /// The state of a database in this file, or of a temporary one.
    pub fn new(path: Option<PathBuf>, release: Release) -> Self {
        Self { path, release, ..Self::default() }
    }

    /// Asks for a rebuild if an error shows that the file is damaged. Returns whether it does.
    pub fn notice_damage(&self, error: &rusqlite::Error) -> bool {
        let Some(path) = self.path.as_ref().filter(|_| is_damage(error)) else { return false };
        if !self.is_damaged.send_replace(true) {
            event!(Error, "search_damaged", file = path.display(), cause = quoted(error));
        }
        true
    }

    /// Why commits fail at the moment, if they do.
    pub fn failure(&self) -> MutexGuard<'_, Option<String>> {
        self.failure.lock()
    }
}

/// The state of the writer thread.
pub struct Writer {
    database: Connection,
    shared: Arc<Shared>,
    retention: Retention,
    /// The changes that are not committed, oldest first.
    pending: Vec<Write>,
    commits: Vec<oneshot::Sender<Result<(), String>>>,
    syncs: Vec<oneshot::Sender<()>>,
    is_stopping: bool,
    /// The position up to which the last rebuild covers each partition, until a later record comes.
    rebuilt: BTreeMap<PartitionId, u64>,
    /// Additions to the history since the last retention check.
    added: usize,
    /// The process instance of each element that ended since the last retention check.
    elements: Vec<Key>,
}

impl Writer {
    /// Creates a writer.
    pub fn new(database: Connection, shared: Arc<Shared>, retention: Retention) -> Self {
        Self {
            database,
            shared,
            retention,
            pending: Vec::new(),
            commits: Vec::new(),
            syncs: Vec::new(),
            is_stopping: false,
            rebuilt: BTreeMap::new(),
            added: 0,
            elements: Vec::new(),
        }
    }

    /// Executes tasks until it is stopped. What it cannot commit then is replayed at the next start.
    /// With `turns`, a transaction is open only while it holds that lock.
    pub fn run(mut self, queue: &mpsc::Receiver<Task>, turns: Option<&RwLock<()>>) {
        while !self.is_stopping {
            self.gather(queue);
            let _turn = turns.map(RwLock::blocking_write);
            if *self.shared.is_damaged.borrow() {
                self.refuse(DAMAGED);
                continue;
            }
            match self.commit_all() {
                Ok(()) => self.succeeded(),
                Err(error) => self.failed(&error),
            }
        }
    }

    /// Accepts tasks until a commit is due, so that records in quick succession share one. The
    /// thread is parked meanwhile, and only a sender that makes the commit due unparks it.
    fn gather(&mut self, queue: &mpsc::Receiver<Task>) {
        if self.pending.is_empty() {
            self.accept(queue.recv().unwrap_or(Task::Stop));
        }
        let deadline = Instant::now() + COMMIT_DELAY;
        loop {
            queue.try_iter().for_each(|task| self.accept(task));
            let is_awaited = !self.commits.is_empty() || !self.syncs.is_empty() || self.is_stopping;
            let left = deadline.saturating_duration_since(Instant::now());
            if is_awaited || left.is_zero() || self.shared.backlog.records() >= ENOUGH {
                return;
            }
            std::thread::park_timeout(left);
        }
    }

    fn accept(&mut self, task: Task) {
        match task {
            Task::Write(write) => self.enqueue(write),
            // The caller may have gone away.
            Task::Rebuild(writes, done) => drop(done.send(self.rebuild(writes))),
            Task::Commit(done) => self.commits.push(done),
            Task::Sync(done) => self.syncs.push(done),
            Task::Query(query) => query(&self.database),
            Task::Stop => self.is_stopping = true,
        }
    }

    /// Adds a change, without the records that a rebuild has already read from the log.
    fn enqueue(&mut self, mut write: Write) {
        if let Write::Records(partition, records) = &mut write
            && let Some(&position) = self.rebuilt.get(partition)
        {
            let known = records.partition_point(|record| record.position <= position);
            self.shared.backlog.remove(&records[..known]);
            records.drain(..known);
            if !records.is_empty() {
                self.rebuilt.remove(partition);
            }
        }
        self.pending.push(write);
    }

    /// Continues in a new file. `writes` fill it, and have the position of each log.
    fn rebuild(&mut self, writes: Vec<Write>) -> Result<Vec<Connection>, String> {
        let path = self.shared.path.as_ref().ok_or("it has no file")?;
        self.database = Connection::open_in_memory().map_err(|error| error.to_string())?;
        let database = Database::replace(path).map_err(|error| error.to_string())?;
        self.database = database.writer;
        for write in &writes {
            self.shared.backlog.add(write.records());
            if let Write::Position(partition, position) = write {
                self.rebuilt.insert(*partition, *position);
            }
        }
        for write in std::mem::replace(&mut self.pending, writes) {
            // The logs include the other changes.
            if matches!(write, Write::Records(..)) {
                self.enqueue(write);
            }
        }
        self.shared.is_damaged.send_replace(false);
        Ok(database.readers)
    }

    /// Commits the pending changes in batches.
    fn commit_all(&mut self) -> rusqlite::Result<()> {
        while !self.pending.is_empty() {
            let mut size = 0;
            let last = self.pending.iter().position(|write| {
                size += write.records().len().max(1);
                size >= BATCH
            });
            self.commit(last.map_or(self.pending.len(), |last| last + 1))?;
        }
        Ok(())
    }

    /// Commits the first `count` pending changes.
    fn commit(&mut self, count: usize) -> rusqlite::Result<()> {
        self.database.execute_batch("BEGIN IMMEDIATE")?;
        let batch = &self.pending[..count];
        let release = self.shared.release;
        if cause_of_refusal(|| apply(&self.database, batch, release, Mode::Together))?.is_some() {
            // Updates that were applied twice would repeat in the history of their variables.
            self.database.execute_batch("ROLLBACK; BEGIN IMMEDIATE")?;
            apply(&self.database, batch, release, Mode::OneByOne)?;
        }
        write_positions(&self.database, batch)?;
        for record in batch.iter().flat_map(Write::records) {
            retention::number_end(&self.database, record)?;
            self.added += usize::from(records::adds_history(record));
            self.elements.extend(records::ends_element_in(record));
        }
        self.prune()?;
        self.database.execute_batch("COMMIT")?;
        self.pending.drain(..count).for_each(|write| self.shared.backlog.remove(write.records()));
        Ok(())
    }

    fn succeeded(&mut self) {
        if self.shared.failure().take().is_some() {
            event!(Info, "search_recovered");
        }
        // Callers may have gone away.
        self.commits.drain(..).for_each(|done| done.send(Ok(())).unwrap_or_default());
        self.syncs.retain(|done| !done.is_closed());
        if self.syncs.is_empty() {
            return;
        }
        let wal = self.shared.path.as_ref().map(|path| path.with_extension("db-wal"));
        match wal.iter().try_for_each(|wal| os::sync(wal)) {
            Ok(()) => self.syncs.drain(..).for_each(|done| done.send(()).unwrap_or_default()),
            Err(error) => event!(Error, "search_not_flushed", cause = quoted(error)),
        }
    }

    fn failed(&mut self, error: &rusqlite::Error) {
        // SQLite may have rolled back by itself.
        if !self.database.is_autocommit()
            && let Err(error) = self.database.execute_batch("ROLLBACK")
        {
            event!(Error, "search_not_rolled_back", cause = quoted(error));
        }
        if self.shared.notice_damage(error) {
            return self.refuse(DAMAGED);
        }
        let cause = describe(error);
        if self.shared.failure().replace(cause.clone()).is_none() {
            let records = self.shared.backlog.records();
            event!(Error, "search_not_written", records, cause = quoted(error));
        }
        self.refuse(&format!("the search database cannot be written: {cause}"));
    }

    /// Fails the queries that wait for a commit, and pauses before the next attempt.
    fn refuse(&mut self, reason: &str) {
        // Callers may have gone away.
        self.commits.drain(..).for_each(|done| drop(done.send(Err(reason.to_owned()))));
        if !self.is_stopping {
            std::thread::sleep(PAUSE);
        }
    }

    fn prune(&mut self) -> rusqlite::Result<()> {
        let Retention { finished, bytes } = self.retention;
        if self.elements.len() >= CHECK_AFTER.max(finished) {
            let mut instances = std::mem::take(&mut self.elements);
            instances.sort_unstable();
            instances.dedup();
            retention::prune_elements(&self.database, &instances, finished)?;
        }
        if self.added >= CHECK_AFTER {
            self.added = 0;
            retention::prune_failures(&self.database, finished)?;
            retention::prune_evaluations(&self.database, finished)?;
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
        _ if is_damage(error) => "it is damaged",
        Some(ErrorCode::OutOfMemory) => "out of memory",
        _ => "an internal error, which the broker has logged",
    }
    .to_owned()
}

/// Applies changes in order. Consecutive records are indexed together, whatever their partitions.
fn apply(
    database: &Connection,
    batch: &[Write],
    release: Release,
    mode: Mode,
) -> rusqlite::Result<()> {
    let index = |all: &[_]| mode.write(all, |some| records::write(database, some, release));
    let put = |entries: &[Entry]| entries.iter().try_for_each(|one| mirror::write(database, one));
    let put_progress =
        |entries: &[Entry]| entries.iter().try_for_each(|it| mirror::write_progress(database, it));
    let mut run: Vec<(PartitionId, &Record)> = Vec::new();
    for write in batch {
        if !matches!(write, Write::Records(..) | Write::Position(..)) {
            index(&std::mem::take(&mut run))?;
        }
        match write {
            Write::Records(partition, all) => run.extend(all.iter().map(|one| (*partition, one))),
            Write::Position(..) => {}
            Write::Entries(entries) => mode.write(entries, put)?,
            Write::Progress(entries) => mode.write(entries, put_progress)?,
            Write::AllEntries(entries) => {
                mirror::clear(database)?;
                mode.write(entries, put)?;
                mode.write(entries, put_progress)?;
            }
            Write::Clear => {
                retention::clear(database)?;
                mirror::clear(database)?;
            }
        }
    }
    index(&run)
}

/// Stores how far these changes have indexed each partition.
fn write_positions(database: &Connection, batch: &[Write]) -> rusqlite::Result<()> {
    let mut positions = BTreeMap::new();
    for write in batch {
        match write {
            Write::Records(partition, all) => {
                positions.extend(all.last().map(|last| (*partition, last.position)));
            }
            Write::Position(partition, position) => drop(positions.insert(*partition, *position)),
            Write::Clear => positions.clear(),
            Write::Entries(_) | Write::Progress(_) | Write::AllEntries(_) => {}
        }
    }
    for (partition, position) in positions {
        let known = "INSERT INTO partitions VALUES (?) ON CONFLICT DO NOTHING";
        database.prepare_cached(known)?.execute(params![partition.0])?;
        let sql = "INSERT INTO told VALUES (?1, ?2) \
            ON CONFLICT DO UPDATE SET position = max(position, ?2)";
        database.prepare_cached(sql)?.execute(params![partition.0, position.cast_signed()])?;
    }
    Ok(())
}

/// How the items of a batch are written.
#[derive(Clone, Copy)]
enum Mode {
    Together,
    /// An item that can never be written is logged and skipped, because retrying it would stop all
    /// others.
    OneByOne,
}

impl Mode {
    fn write<T>(
        self,
        items: &[T],
        write: impl Fn(&[T]) -> rusqlite::Result<()>,
    ) -> rusqlite::Result<()> {
        if matches!(self, Self::Together) {
            return write(items);
        }
        for item in items.chunks(1) {
            if let Some(cause) = cause_of_refusal(|| write(item))? {
                event!(Error, "search_record_skipped", cause = quoted(cause));
            }
        }
        Ok(())
    }
}

/// Runs `write`. If it fails because of what it writes, returns the cause instead of an error.
fn cause_of_refusal(
    write: impl FnOnce() -> rusqlite::Result<()>,
) -> rusqlite::Result<Option<String>> {
    match catch_unwind(AssertUnwindSafe(write)) {
        Ok(Ok(())) => Ok(None),
        Ok(Err(error)) => match error.sqlite_error_code() {
            Some(ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch | ErrorCode::TooBig) => {
                Ok(Some(error.to_string()))
            }
            _ => Err(error),
        },
        Err(_) => Ok(Some("a panic".to_owned())),
    }
}
