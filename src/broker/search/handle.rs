//! The handle of the search database, which queues work for the writer thread.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use rusqlite::Connection;
use tokio::sync::{Notify, oneshot};

use super::batches::{self, Begun};
use super::cluster_variables::{self, ClusterVariable};
use super::directory::{self, DirectoryError, Fields, Operation};
use super::progress::{self, BatchAction, Item, Outcome, Refused};
use super::request::{ApiRequest, ApiResponse};
use super::schema::{FORMAT, prepare};
use super::writer::{Retention, Task, Writer};
use super::{task_listeners, waits};
use crate::partition::store::StoreError;
use beegate_engine::{ClusterWide, Record};
use beegate_model::{Key, Millis, PartitionId};

/// Records that may wait; partitions pause when there are more.
const WAITING_MAX: usize = 100_000;

/// The way to the tables.
#[derive(Debug)]
pub struct Search {
    pub(super) queue: Mutex<Option<mpsc::Sender<Task>>>,
    pub(super) waiting: Arc<AtomicUsize>,
    /// The last position that each partition had told when it was opened.
    pub(super) known: BTreeMap<PartitionId, u64>,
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
        let writer = Writer::new(database, Arc::clone(&waiting), retention);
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
    pub fn contains(&self, partition: PartitionId) -> bool {
        self.known.contains_key(&partition)
    }

    /// Whether so much waits that partitions should pause.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > WAITING_MAX
    }

    /// Takes what happened at a partition.
    pub fn publish(&self, partition: PartitionId, records: Vec<Record>) {
        let count = records.len();
        self.waiting.fetch_add(count, Ordering::Relaxed);
        if !self.send(Task::Records(partition, records)) {
            // Nobody will take them, and partitions must not wait for that.
            self.waiting.fetch_sub(count, Ordering::Relaxed);
        }
    }

    /// Takes what is told once more after a restart.
    pub fn replay(&self, partition: PartitionId, mut again: Vec<Record>) {
        let known = self.known.get(&partition).copied().unwrap_or_default();
        again.retain(|record| {
            record.position > known || self.lacks_waits && waits::concerns(&record.change)
        });
        self.publish(partition, again);
    }

    /// Answers a question about all that it was told before; `None` when it ends.
    pub async fn query(&self, question: ApiRequest) -> Option<ApiResponse> {
        let (answer, answered) = oneshot::channel();
        let changes = question.changes();
        self.send(Task::Query(question, answer));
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
        operation: Operation,
        members: Fields,
    ) -> Option<Result<Key, DirectoryError>> {
        self.with(move |database| directory::change(database, kind, operation, &members)).await
    }

    /// Makes, changes or deletes a variable of the cluster; `None` if that cannot be written.
    pub async fn change_cluster_variable(
        &self,
        operation: Operation,
        variable: ClusterVariable,
    ) -> Option<Result<(), DirectoryError>> {
        self.with(move |database| cluster_variables::change(database, operation, &variable)).await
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
    pub async fn steer(&self, now: Millis, batch: Key, action: BatchAction) -> Result<(), Refused> {
        let steered =
            self.with(move |database| progress::steer(database, now, batch, action)).await;
        self.batches.notify_one();
        steered.unwrap_or(Err(Refused::Unknown))
    }

    /// Does something with the tables; `None` if that cannot be.
    async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Option<T> {
        let (result, done) = oneshot::channel();
        self.send(Task::Other(Box::new(move |database| {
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
        self.send(Task::Flush(done));
        // An error only means that it has ended.
        flushed.recv().unwrap_or_default();
    }

    /// Forgets everything.
    pub fn clear(&self) {
        self.send(Task::Clear);
    }

    /// False if the thread has ended.
    fn send(&self, work: Task) -> bool {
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
