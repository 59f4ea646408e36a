//! The thread that owns the search database: writes records in batches and executes requests.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use rusqlite::{Connection, params};
use tokio::sync::oneshot;

use super::request::{ApiRequest, ApiResponse};
use super::{records, retention, routes};
use beegate_engine::Record;
use beegate_model::PartitionId;

/// Maximum number of records per commit.
const BATCH: usize = 5_000;

/// How long a commit waits for more records. Queries already see uncommitted ones.
const COMMIT_DELAY: Duration = Duration::from_millis(50);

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

/// Work for the writer thread.
pub enum Task {
    Records(PartitionId, Vec<Record>),
    Query(ApiRequest, oneshot::Sender<ApiResponse>),
    Other(Box<dyn FnOnce(&Connection) + Send>),
    Flush(mpsc::SyncSender<()>),
    Clear,
}

/// The state of the writer thread.
pub struct Writer {
    database: Connection,
    waiting: Arc<AtomicUsize>,
    retention: Retention,
    /// Process instances that ended since the last retention check.
    ended: usize,
    /// Elements that ended since the last retention check.
    elements: usize,
    /// Records written since the last commit.
    uncommitted: usize,
}

impl Writer {
    /// Creates a writer that decrements `waiting` for each record it has written.
    pub fn new(database: Connection, waiting: Arc<AtomicUsize>, retention: Retention) -> Self {
        Self { database, waiting, retention, ended: 0, elements: 0, uncommitted: 0 }
    }

    /// Executes tasks until the queue is closed.
    pub fn run(mut self, queue: &mpsc::Receiver<Task>) {
        loop {
            // Records that arrive in quick succession share a commit.
            let first = match self.database.is_autocommit() {
                true => queue.recv().ok(),
                false => match queue.recv_timeout(COMMIT_DELAY) {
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

    /// Executes a task. Returns the next one if it was already dequeued.
    fn handle(&mut self, queue: &mpsc::Receiver<Task>, work: Task) -> Option<Task> {
        match work {
            Task::Records(partition, records) => return self.write(queue, partition, records),
            Task::Query(request, sender) => {
                if request.modifies() {
                    self.commit();
                }
                // The caller may have gone away.
                sender.send(routes::respond(&self.database, &request)).unwrap_or_default();
            }
            Task::Other(work) => {
                self.commit();
                work(&self.database);
            }
            Task::Clear => {
                self.commit();
                if let Err(error) = retention::clear(&self.database) {
                    log::error!("event=search_not_cleared cause=\"{error}\"");
                }
            }
            Task::Flush(done) => {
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

    /// Writes these records and those queued behind them. Returns the first other task.
    fn write(
        &mut self,
        queue: &mpsc::Receiver<Task>,
        partition: PartitionId,
        records: Vec<Record>,
    ) -> Option<Task> {
        let mut count = records.len();
        let mut batch = vec![(partition, records)];
        let mut next = None;
        while count < BATCH {
            match queue.try_recv() {
                Ok(Task::Records(partition, records)) => {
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
            || retention::size_in_bytes(&self.database).is_ok_and(|it| it > self.retention.bytes);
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
            let position_sql = "INSERT INTO told VALUES (?1, ?2) ON CONFLICT DO UPDATE SET position = max(position, ?2)";
            change.prepare_cached(position_sql)?.execute(params![partition.0, last])?;
            self.ended += records.iter().filter(|one| records::ends_instance(one)).count();
            self.elements += records.iter().filter(|one| records::ends_element(one)).count();
            records::write(&change, partition, &records)?;
        }
        change.commit()
    }

    /// Prunes old data and commits, if a transaction is open.
    fn commit(&mut self) {
        if self.database.is_autocommit() {
            return;
        }
        let records = std::mem::take(&mut self.uncommitted);
        let committed = self.prune().and_then(|()| self.database.execute_batch("COMMIT"));
        let Err(error) = committed else { return };
        log::error!("event=search_not_written records={records} cause=\"{error}\"");
        // SQLite may have rolled back by itself.
        if !self.database.is_autocommit()
            && let Err(error) = self.database.execute_batch("ROLLBACK")
        {
            log::error!("event=search_not_rolled_back cause=\"{error}\"");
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
