//! The handle of the search database, which queues work for the writer thread.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use rusqlite::Connection;
use tokio::sync::{Notify, oneshot};

use super::batches::{self, StartedBatch};
use super::cluster_variables::{self, ClusterVariable};
use super::directory::{self, DirectoryError, Fields, Operation};
use super::progress::{self, ActionError, BatchAction, Item, Outcome};
use super::request::{ApiRequest, ApiResponse};
use super::schema::{FORMAT, prepare};
use super::writer::{Retention, Task, Writer};
use super::{task_listeners, waits};
use crate::partition::store::StoreError;
use beegate_engine::{ClusterWide, Record};
use beegate_model::{Key, Millis, PartitionId};

/// Maximum number of queued records before partitions pause.
const WAITING_MAX: usize = 100_000;

/// The handle of the search database.
#[derive(Debug)]
pub struct Search {
    pub(super) queue: Mutex<Option<mpsc::Sender<Task>>>,
    pub(super) waiting: Arc<AtomicUsize>,
    /// The last indexed position of each partition when the database was opened.
    pub(super) positions: BTreeMap<PartitionId, u64>,
    /// Whether the tables come from a release that did not index wait states.
    lacks_waits: bool,
    retention: Retention,
    /// Signals that batch operations may have work.
    batches: Notify,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Search {
    /// Opens the tables in a file, or in memory.
    ///
    /// # Errors
    /// The file cannot be used.
    pub fn open(path: Option<&Path>, retention: Retention) -> Result<Self, StoreError> {
        let location = path.unwrap_or(Path::new(":memory:"));
        if let Some(dir) = path.and_then(Path::parent) {
            std::fs::create_dir_all(dir)
                .map_err(|source| StoreError::Io { path: dir.to_owned(), source })?;
        }
        let failed = |source| StoreError::Database { path: location.to_owned(), source };
        let database = Connection::open(location).map_err(failed)?;
        let lacks_waits = "SELECT NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'awaited')";
        let lacks_waits = database.query_row(lacks_waits, [], |row| row.get(0)).map_err(failed)?;
        let positions =
            prepare(&database).map_err(failed)?.map_err(|format| StoreError::Foreign {
                path: location.to_owned(),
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
            .map_err(|source| StoreError::Io { path: location.to_owned(), source })?;
        let thread = Mutex::new(Some(thread));
        let queue = Mutex::new(Some(queue));
        let batches = Notify::new();
        Ok(Self { queue, waiting, positions, lacks_waits, retention, batches, thread })
    }

    /// Whether the database had data of a partition when it was opened.
    #[must_use]
    pub fn contains(&self, partition: PartitionId) -> bool {
        self.positions.contains_key(&partition)
    }

    /// Whether so many records are queued that partitions should pause.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > WAITING_MAX
    }

    /// Queues the records of a partition.
    pub fn publish(&self, partition: PartitionId, records: Vec<Record>) {
        let count = records.len();
        self.waiting.fetch_add(count, Ordering::Relaxed);
        if !self.send(Task::Records(partition, records)) {
            // The writer has exited, and partitions must not wait for it.
            self.waiting.fetch_sub(count, Ordering::Relaxed);
        }
    }

    /// Queues the replayed records that are not indexed yet.
    pub fn replay(&self, partition: PartitionId, mut replayed: Vec<Record>) {
        let positions = self.positions.get(&partition).copied().unwrap_or_default();
        replayed.retain(|record| {
            record.position > positions || self.lacks_waits && waits::concerns(&record.change)
        });
        self.publish(partition, replayed);
    }

    /// Executes a request after all records queued so far; `None` during shutdown.
    pub async fn query(&self, request: ApiRequest) -> Option<ApiResponse> {
        let (sender, receiver) = oneshot::channel();
        let changes = request.modifies();
        self.send(Task::Query(request, sender));
        let response = receiver.await.ok();
        if changes {
            self.batches.notify_one();
        }
        response
    }

    /// Waits until batch operations may have work.
    pub async fn batches_changed(&self) {
        self.batches.notified().await;
    }

    /// The next items of batch operations, at most `limit`; `None` if there is no work.
    pub async fn next_items(&self, now: Millis, limit: usize) -> Option<Vec<Item>> {
        let retained = self.retention.finished;
        let next = move |database: &Connection| match progress::next(database, now, limit)? {
            None => progress::prune_old(database, retained).map(|()| None),
            some => Ok(some),
        };
        self.with(next).await.flatten()
    }

    /// Stores the outcomes of items. Returns false if the write failed.
    pub async fn store_outcomes(&self, now: Millis, outcomes: Vec<(String, Outcome)>) -> bool {
        self.with(move |database| progress::done(database, now, &outcomes)).await.is_some()
    }

    /// Starts a batch operation that deletes the history of a resource's finished instances.
    pub async fn delete_history(&self, now: Millis, resource: Key) -> Option<StartedBatch> {
        let delete = move |database: &Connection| batches::delete_history(database, now, resource);
        let begun = self.with(delete).await.flatten();
        self.batches.notify_one();
        begun
    }

    /// Changes a directory entry and returns its key, if it has one; `None` if the write failed.
    pub async fn change_directory(
        &self,
        kind: &'static str,
        operation: Operation,
        fields: Fields,
    ) -> Option<Result<Key, DirectoryError>> {
        self.with(move |database| directory::change(database, kind, operation, &fields)).await
    }

    /// Creates, updates or deletes a cluster variable; `None` if the write failed.
    pub async fn change_cluster_variable(
        &self,
        operation: Operation,
        variable: ClusterVariable,
    ) -> Option<Result<(), DirectoryError>> {
        self.with(move |database| cluster_variables::change(database, operation, &variable)).await
    }

    /// The cluster variables and global task listeners; `None` if the read failed.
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
    /// It does not exist, or its state does not allow the action.
    pub async fn apply_action(
        &self,
        now: Millis,
        batch: Key,
        action: BatchAction,
    ) -> Result<(), ActionError> {
        let result =
            self.with(move |database| progress::apply_action(database, now, batch, action)).await;
        self.batches.notify_one();
        result.unwrap_or(Err(ActionError::NotFound))
    }

    /// Runs `work` on the writer thread; `None` if it fails.
    async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Option<T> {
        let (result, done) = oneshot::channel();
        self.send(Task::Other(Box::new(move |database| {
            // The caller may have gone away.
            result.send(work(database)).unwrap_or_default();
        })));
        done.await
            .ok()?
            .inspect_err(|error| log::error!("event=search_failed cause=\"{error}\""))
            .ok()
    }

    /// Blocks until all queued records are on disk.
    pub fn flush(&self) {
        let (done, flushed) = mpsc::sync_channel(1);
        self.send(Task::Flush(done));
        // An error means that the writer has exited.
        flushed.recv().unwrap_or_default();
    }

    /// Deletes all data.
    pub fn clear(&self) {
        self.send(Task::Clear);
    }

    /// Returns false if the writer has exited.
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
