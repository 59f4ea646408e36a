//! Everything that happened, to be searched: what clusters keep in their secondary storage.
//!
//! ```text
//! partitions ─ records ─▶ [ queue ] ─▶ writing ─▶ tables (SQLite) ─▶ reading ─▶ answers
//! gateway ─── http ─ questions ─▶ ┘
//! ```
//!
//! One thread does it all in turn, so a question sees whatever was answered before it was asked. With a
//! folder for data the tables are in `search.db`; a partition that finds itself unknown there tells all it
//! has.

mod batches;
mod caller;
mod change;
mod cluster_variables;
mod columns;
mod directory;
mod filter;
mod forgetting;
mod http;
mod job_statistics;
mod keys;
mod paging;
mod progress;
mod query;
mod question;
mod reading;
mod row;
mod statistics;
mod tables;
mod task_listeners;
mod tenants;
#[cfg(test)]
mod tests;
mod waits;
mod writing;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use rand::RngExt as _;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, params};
use tokio::sync::{Notify, oneshot};

use super::engine::{ClusterWide, Record};
use super::store::StoreError;
use beegate_model::{Key, Millis, PartitionId};
use beegate_runtime::random;

pub use batches::Begun;
pub use change::{Change, JobChanges};
pub use cluster_variables::ClusterVariable;
pub use directory::{Deed, Members, Refused as NotDone};
pub use http::serve;
pub use progress::{Item, Outcome, Refused, Wish};
pub use question::{Answer, Question};
pub use task_listeners::complete as complete_task_listener;

/// The format of the tables.
const FORMAT: u32 = 1;
/// Records that may wait; partitions pause when there are more.
const WAITING_MAX: usize = 100_000;
/// Records written as one.
const BATCH: usize = 5_000;
/// How long fewer may wait for others. Whoever asks sees them already.
const GATHERING: Duration = Duration::from_millis(50);
/// Finished process instances after which it is looked whether there are too many.
const CHECK_AFTER: usize = 500;

/// How much of what has ended can still be searched.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    /// Process instances, and items of batch operations.
    pub finished: usize,
    /// Bytes that the tables may take before the oldest process instances are forgotten sooner.
    pub bytes: usize,
}

enum Request {
    Records(PartitionId, Vec<Record>),
    Ask(Question, oneshot::Sender<Answer>),
    Other(Box<dyn FnOnce(&Connection) + Send>),
    Flush(mpsc::SyncSender<()>),
    Clear,
}

/// The way to the tables.
#[derive(Debug)]
pub struct Search {
    queue: Mutex<Option<mpsc::Sender<Request>>>,
    waiting: Arc<AtomicUsize>,
    /// The last position that each partition had told when it was opened.
    known: BTreeMap<PartitionId, u64>,
    /// Whether the tables are of a release that did not note what events wait for.
    lacks_waits: bool,
    retention: Retention,
    /// That batch operations may have something to do.
    batches: Notify,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Search {
    /// Opens the tables in a file, or in memory.
    ///
    /// # Errors
    /// The file cannot be used.
    pub fn open(path: Option<&Path>, retention: Retention) -> Result<Self, StoreError> {
        let shown = path.unwrap_or(Path::new(":memory:"));
        if let Some(folder) = path.and_then(Path::parent) {
            std::fs::create_dir_all(folder)
                .map_err(|source| StoreError::Io { path: folder.to_owned(), source })?;
        }
        let failed = |source| StoreError::Database { path: shown.to_owned(), source };
        let database = Connection::open(shown).map_err(failed)?;
        let lacks_waits = "SELECT NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'awaited')";
        let lacks_waits = database.query_row(lacks_waits, [], |row| row.get(0)).map_err(failed)?;
        let known = prepare(&database).map_err(failed)?.map_err(|format| StoreError::Foreign {
            path: shown.to_owned(),
            problem: format!(
                "has format {format}, of a later release; this one reads up to {FORMAT}"
            ),
        })?;
        let (queue, work) = mpsc::channel();
        let waiting = Arc::new(AtomicUsize::new(0));
        let writer = Writer {
            database,
            waiting: Arc::clone(&waiting),
            retention,
            ended: 0,
            elements: 0,
            uncommitted: 0,
        };
        let thread = std::thread::Builder::new()
            .name("search".to_owned())
            .spawn(move || writer.run(&work))
            .map_err(|source| StoreError::Io { path: shown.to_owned(), source })?;
        let thread = Mutex::new(Some(thread));
        let queue = Mutex::new(Some(queue));
        let batches = Notify::new();
        Ok(Self { queue, waiting, known, lacks_waits, retention, batches, thread })
    }

    /// Whether anything is known of a partition.
    #[must_use]
    pub fn knows(&self, partition: PartitionId) -> bool {
        self.known.contains_key(&partition)
    }

    /// Whether so much waits that partitions should pause.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > WAITING_MAX
    }

    /// Takes what happened at a partition.
    pub fn happened(&self, partition: PartitionId, records: Vec<Record>) {
        let count = records.len();
        self.waiting.fetch_add(count, Ordering::Relaxed);
        if !self.send(Request::Records(partition, records)) {
            // Nobody will take them, and partitions must not wait for that.
            self.waiting.fetch_sub(count, Ordering::Relaxed);
        }
    }

    /// Takes what is told once more after a restart.
    pub fn restored(&self, partition: PartitionId, mut again: Vec<Record>) {
        let known = self.known.get(&partition).copied().unwrap_or_default();
        again.retain(|record| {
            record.position > known || self.lacks_waits && waits::concerns(&record.change)
        });
        self.happened(partition, again);
    }

    /// Answers a question about all that it was told before; `None` when it ends.
    pub async fn ask(&self, question: Question) -> Option<Answer> {
        let (answer, answered) = oneshot::channel();
        let changes = question.changes();
        self.send(Request::Ask(question, answer));
        let answer = answered.await.ok();
        if changes {
            self.batches.notify_one();
        }
        answer
    }

    /// Waits until batch operations may have something to do.
    pub async fn batches_changed(&self) {
        self.batches.notified().await;
    }

    /// The next changes of batch operations, at most this many; `None` when nothing is to be done.
    pub async fn next_changes(&self, now: Millis, most: usize) -> Option<Vec<Item>> {
        let kept = self.retention.finished;
        let next = move |database: &Connection| match progress::next(database, now, most)? {
            None => progress::forget_old(database, kept).map(|()| None),
            some => Ok(some),
        };
        self.with(next).await.flatten()
    }

    /// Notes what became of changes; false if that cannot be written.
    pub async fn changed(&self, now: Millis, outcomes: Vec<(String, Outcome)>) -> bool {
        self.with(move |database| progress::done(database, now, &outcomes)).await.is_some()
    }

    /// Begins to forget what ended instances of a resource left behind.
    pub async fn forget_history(&self, now: Millis, resource: Key) -> Option<Begun> {
        let forget = move |database: &Connection| batches::forget_history(database, now, resource);
        let begun = self.with(forget).await.flatten();
        self.batches.notify_one();
        begun
    }

    /// Does something with an entry of the directory, and gives its key if it has one; `None` if that cannot be written.
    pub async fn change_directory(
        &self,
        kind: &'static str,
        deed: Deed,
        members: Members,
    ) -> Option<Result<Key, NotDone>> {
        self.with(move |database| directory::change(database, kind, deed, &members)).await
    }

    /// Makes, changes or deletes a variable of the cluster; `None` if that cannot be written.
    pub async fn change_cluster_variable(
        &self,
        deed: Deed,
        variable: ClusterVariable,
    ) -> Option<Result<(), NotDone>> {
        self.with(move |database| cluster_variables::change(database, deed, &variable)).await
    }

    /// What holds for all processes; `None` if it cannot be read.
    pub async fn cluster_wide(&self) -> Option<ClusterWide> {
        let read = |database: &Connection| {
            let variables = cluster_variables::all(database)?;
            Ok(ClusterWide { variables, task_listeners: task_listeners::all(database)? })
        };
        self.with(read).await
    }

    /// Cancels, suspends or resumes a batch operation.
    ///
    /// # Errors
    /// It is not there, or its state does not allow it.
    pub async fn steer(&self, now: Millis, batch: Key, wish: Wish) -> Result<(), Refused> {
        let steered = self.with(move |database| progress::steer(database, now, batch, wish)).await;
        self.batches.notify_one();
        steered.unwrap_or(Err(Refused::Unknown))
    }

    /// Does something with the tables; `None` if that cannot be.
    async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Option<T> {
        let (result, done) = oneshot::channel();
        self.send(Request::Other(Box::new(move |database| {
            // Who wants it may have left.
            result.send(work(database)).unwrap_or_default();
        })));
        done.await
            .ok()?
            .inspect_err(|error| log::error!("event=search_failed cause=\"{error}\""))
            .ok()
    }

    /// Waits until all that it was told is on the disk.
    pub fn flush(&self) {
        let (done, flushed) = mpsc::sync_channel(1);
        self.send(Request::Flush(done));
        // An error only means that it has ended.
        flushed.recv().unwrap_or_default();
    }

    /// Forgets everything.
    pub fn clear(&self) {
        self.send(Request::Clear);
    }

    /// False if the thread has ended.
    fn send(&self, work: Request) -> bool {
        let queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        let sent = queue.as_ref().is_some_and(|queue| queue.send(work).is_ok());
        if !sent {
            log::debug!("event=search_ended");
        }
        sent
    }
}

impl Drop for Search {
    fn drop(&mut self) {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner).take();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            log::error!("event=search_panicked");
        }
    }
}

/// Text that nobody guesses.
fn chance_text() -> String {
    let bits: u128 = random::rng().random();
    format!("{bits:032x}")
}

/// What depends on its arguments alone.
const PURE: FunctionFlags = FunctionFlags::SQLITE_UTF8.union(FunctionFlags::SQLITE_DETERMINISTIC);

/// The number by which the API knows an error message: what Java makes of the text.
fn error_hash(message: &str) -> i32 {
    message
        .encode_utf16()
        .fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Makes the tables, if they are not there; gives what each partition has told, or a format that is not known.
fn prepare(database: &Connection) -> rusqlite::Result<Result<BTreeMap<PartitionId, u64>, u32>> {
    database.pragma_update(None, "journal_mode", "WAL")?;
    database.pragma_update(None, "synchronous", "NORMAL")?;
    // Most pages are written again and again before 32 MiB of them wait to be copied into the file.
    database.pragma_update(None, "wal_autocheckpoint", 8192)?;
    database.set_prepared_statement_cache_capacity(256);
    let format: u32 = database.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if format > FORMAT {
        return Ok(Err(format));
    }
    let change = database.unchecked_transaction()?;
    // A file of an earlier release lacks what came later.
    let schemas = tables::ALL.into_iter().map(columns::Table::schema);
    for schema in schemas.chain(tables::BESIDES.map(|(_, schema)| schema.to_owned())) {
        change.execute_batch(&schema)?;
    }
    for table in tables::ALL {
        add_columns(&change, table)?;
    }
    change.execute_batch(
        "CREATE UNIQUE INDEX IF NOT EXISTS \"variables by place\" ON variables (scopeKey, name);
         CREATE TABLE IF NOT EXISTS partitions (partition INTEGER PRIMARY KEY) STRICT;
         CREATE TABLE IF NOT EXISTS told (partition INTEGER PRIMARY KEY, position INTEGER) STRICT;",
    )?;
    change.pragma_update(None, "user_version", FORMAT)?;
    change.commit()?;
    database.create_scalar_function("error_hash", 1, PURE, |arguments| {
        Ok(arguments.get_raw(0).as_str().map_or(0, error_hash))
    })?;
    let told =
        "SELECT partition, coalesce(position, 0) FROM partitions LEFT JOIN told USING (partition)";
    let mut select = database.prepare(told)?;
    let known = select.query_map([], |row| {
        Ok((PartitionId(row.get(0)?), row.get::<_, i64>(1)?.unsigned_abs()))
    })?;
    known.collect::<rusqlite::Result<_>>().map(Ok)
}

/// Adds the columns that a table lacks. They are empty in the rows that are there.
fn add_columns(database: &Connection, table: &columns::Table) -> rusqlite::Result<()> {
    let mut select = database.prepare("SELECT name FROM pragma_table_info(?)")?;
    let known = select.query_map(params![table.name], |row| row.get::<_, String>(0))?;
    let known = known.collect::<rusqlite::Result<Vec<_>>>()?;
    for column in table.kept().filter(|column| !known.iter().any(|name| name == column.name)) {
        let sql = format!("ALTER TABLE \"{}\" ADD COLUMN {}", table.name, column.schema());
        database.execute_batch(&sql)?;
    }
    Ok(())
}

struct Writer {
    database: Connection,
    waiting: Arc<AtomicUsize>,
    retention: Retention,
    /// Process instances that ended since it was last looked whether there are too many.
    ended: usize,
    /// The same of their elements.
    elements: usize,
    /// Records written since the last commit.
    uncommitted: usize,
}

impl Writer {
    fn run(mut self, queue: &mpsc::Receiver<Request>) {
        loop {
            // What comes in quick succession is committed as one.
            let first = match self.database.is_autocommit() {
                true => queue.recv().ok(),
                false => match queue.recv_timeout(GATHERING) {
                    Err(mpsc::RecvTimeoutError::Timeout) => {
                        self.commit();
                        continue;
                    }
                    other => other.ok(),
                },
            };
            let Some(first) = first else { return self.commit() };
            let mut next = Some(first);
            while let Some(work) = next.take() {
                next = self.handle(queue, work);
            }
        }
    }

    /// Does one thing; gives what came meanwhile.
    fn handle(&mut self, queue: &mpsc::Receiver<Request>, work: Request) -> Option<Request> {
        match work {
            Request::Records(partition, records) => return self.write(queue, partition, records),
            Request::Ask(question, answer) => {
                if question.changes() {
                    self.commit();
                }
                // Who asked may have left.
                answer.send(reading::answer(&self.database, &question)).unwrap_or_default();
            }
            Request::Other(work) => {
                self.commit();
                work(&self.database);
            }
            Request::Clear => {
                self.commit();
                if let Err(error) = forgetting::clear(&self.database) {
                    log::error!("event=search_not_cleared cause=\"{error}\"");
                }
            }
            Request::Flush(done) => {
                self.commit();
                let sql = "PRAGMA wal_checkpoint(FULL)";
                if let Err(error) = self.database.query_row(sql, [], |_| Ok(())) {
                    log::error!("event=search_not_flushed cause=\"{error}\"");
                }
                done.send(()).unwrap_or_default();
            }
        }
        None
    }

    /// Writes these records and those that wait behind them; gives what comes next instead of records.
    fn write(
        &mut self,
        queue: &mpsc::Receiver<Request>,
        partition: PartitionId,
        records: Vec<Record>,
    ) -> Option<Request> {
        let mut count = records.len();
        let mut batch = vec![(partition, records)];
        let mut next = None;
        while count < BATCH {
            match queue.try_recv() {
                Ok(Request::Records(partition, records)) => {
                    count += records.len();
                    batch.push((partition, records));
                }
                other => {
                    next = other.ok();
                    break;
                }
            }
        }
        if let Err(error) = self.write_all(batch) {
            log::error!("event=search_not_written records={count} cause=\"{error}\"");
        }
        self.waiting.fetch_sub(count, Ordering::Relaxed);
        self.uncommitted += count;
        let is_full =
            || forgetting::takes(&self.database).is_ok_and(|it| it > self.retention.bytes);
        if self.uncommitted >= BATCH || is_full() {
            self.commit();
        }
        next
    }

    fn write_all(&mut self, batch: Vec<(PartitionId, Vec<Record>)>) -> rusqlite::Result<()> {
        if self.database.is_autocommit() {
            self.database.execute_batch("BEGIN")?;
        }
        let change = self.database.savepoint()?;
        for (partition, records) in batch {
            let known = "INSERT INTO partitions VALUES (?) ON CONFLICT DO NOTHING";
            change.prepare_cached(known)?.execute(params![partition.0])?;
            let last = records.last().map_or(0, |record| record.position.cast_signed());
            let told = "INSERT INTO told VALUES (?1, ?2) ON CONFLICT DO UPDATE SET position = max(position, ?2)";
            change.prepare_cached(told)?.execute(params![partition.0, last])?;
            self.ended += records.iter().filter(|one| writing::ends_instance(one)).count();
            self.elements += records.iter().filter(|one| writing::ends_element(one)).count();
            writing::write(&change, partition, records)?;
        }
        change.commit()
    }

    /// Commits what is written, if anything is, without what there are too many of.
    fn commit(&mut self) {
        if self.database.is_autocommit() {
            return;
        }
        let records = std::mem::take(&mut self.uncommitted);
        let committed = self.forget().and_then(|()| self.database.execute_batch("COMMIT"));
        let Err(error) = committed else { return };
        log::error!("event=search_not_written records={records} cause=\"{error}\"");
        // Where the database has done so by itself there is nothing left.
        if !self.database.is_autocommit()
            && let Err(error) = self.database.execute_batch("ROLLBACK")
        {
            log::error!("event=search_not_rolled_back cause=\"{error}\"");
        }
    }

    fn forget(&mut self) -> rusqlite::Result<()> {
        let Retention { finished, bytes } = self.retention;
        if self.elements >= CHECK_AFTER.max(finished) {
            self.elements = 0;
            forgetting::forget_elements(&self.database, finished)?;
        }
        if self.ended >= CHECK_AFTER {
            self.ended = 0;
            forgetting::forget_finished(&self.database, finished)?;
        }
        forgetting::make_room(&self.database, bytes)
    }
}
