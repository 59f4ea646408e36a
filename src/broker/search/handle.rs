//! The handle of the search database: catches up with the logs, feeds the writer and runs queries.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use rusqlite::Connection;
use tokio::sync::{Notify, oneshot, watch};

use super::database::Database;
use super::feed::{Feed, Lag};
use super::page_memory::PageMemory;
use super::readers::{FOR_LOOKUPS, Readers};
use super::visibility::Visible;
use super::writer::{DAMAGED, Retention, Shared, Task, Write, Writer, describe};
use super::{deployments, mirror, schema};
use crate::backlog::Backlog;
use crate::metadata::{Directory, Metadata};
use crate::partition::Replay;
use crate::partition::entry::Entry;
use crate::partition::store::StoreError;
use crate::unavailable::Unavailable;
use beegate_engine::{Change, Record};
use beegate_model::{Key, PartitionId, event};
use beegate_runtime::subsystem::Subsystem;

/// The entries of the draining processes whose history is to be deleted.
pub(super) const DRAINING: &str = "draining-definitions";

/// The handle of the search database.
#[derive(Debug)]
pub struct Search {
    /// The way of changes to the writer.
    pub feed: Arc<Feed>,
    pub(super) shared: Arc<Shared>,
    /// The connections for lookups of single rows.
    pub lookups: Readers,
    /// The connections for all other queries.
    pub searches: Readers,
    /// The memory for large pages.
    pub page_memory: PageMemory,
    metadata: Arc<Metadata>,
    pub(super) retention: Retention,
    /// Signals that batch operations may have work.
    pub(super) batches: Notify,
    /// The draining processes whose history is to be deleted. Also signals that one may be done.
    pub draining: watch::Sender<BTreeSet<Key>>,
    /// The deletions of entries that no log needs any more.
    pub(super) obsolete: Vec<Entry>,
    thread: Option<JoinHandle<()>>,
}

impl Search {
    /// Starts the writer, and queues what the database lacks of these logs and their entries.
    /// That is not held back.
    ///
    /// # Errors
    /// The database cannot be upgraded, or the thread cannot be spawned.
    pub fn start(
        database: Database,
        retention: Retention,
        lag: Lag,
        metadata: Arc<Metadata>,
        (replays, entries): (Vec<Replay>, Vec<Entry>),
    ) -> Result<Self, StoreError> {
        let obsolete = mirror::obsolete(&entries, replays.iter().flat_map(|it| &it.records));
        let draining = entries.iter().filter(|entry| entry.table == DRAINING);
        let draining = draining.filter_map(|entry| entry.id.parse().ok().map(Key)).collect();
        let writes = catch_up(&database, replays)?;
        let Database { path, writer, mut readers, turns, release, .. } = database;
        let searches = Readers::new(readers.split_off(FOR_LOOKUPS), turns.clone());
        let lookups = Readers::new(readers, turns.clone());
        // A container may have no writable directory but that of the data.
        let page_memory = match path.as_deref().and_then(Path::parent) {
            Some(data) => PageMemory::new(data),
            None => PageMemory::new(&std::env::temp_dir()),
        };
        let (queue, work) = mpsc::channel();
        let shared = Arc::new(Shared::new(path.clone(), release));
        let writer = Writer::new(writer, Arc::clone(&shared), retention);
        let thread = Subsystem::optional("the embedded broker's index for searches")
            .start_thread("search", move || writer.run(&work, turns.as_deref()))
            .map_err(|source| StoreError::Io { path: path.unwrap_or_default(), source })?;
        let feed = Arc::new(Feed::new(queue, thread.thread().clone(), Arc::clone(&shared), lag));
        metadata.mirror_to(feed.clone());
        let entries = all_entries(entries, &metadata);
        writes.into_iter().chain([entries]).for_each(|write| feed.send(Task::Write(write)));
        Ok(Self {
            feed,
            shared,
            searches,
            lookups,
            page_memory,
            metadata,
            retention,
            batches: Notify::new(),
            draining: watch::Sender::new(draining),
            obsolete,
            thread: Some(thread),
        })
    }

    /// Opens the tables in a file or a temporary one, without logs.
    #[cfg(test)]
    pub fn open(path: Option<&Path>, retention: Retention) -> Result<Self, StoreError> {
        let temporary = || Database::temporary(&std::env::temp_dir());
        let database = path.map_or_else(temporary, Database::open)?;
        let metadata = Metadata::new(None, &[]);
        Self::start(database, retention, Lag::default(), metadata, Default::default())
    }

    /// The metadata that it mirrors.
    pub const fn metadata(&self) -> &Arc<Metadata> {
        &self.metadata
    }

    /// The records that are not committed yet.
    pub fn backlog(&self) -> &Backlog {
        &self.shared.backlog
    }

    /// Why the database cannot be written at the moment, if that is so.
    pub fn failure(&self) -> Option<String> {
        let is_damaged = *self.shared.is_damaged.borrow();
        is_damaged.then(|| DAMAGED.to_owned()).or_else(|| self.shared.failure().clone())
    }

    /// Starts a rebuild if the error of a query shows that the file is damaged, and returns that as
    /// the reason for the client.
    pub fn notice_damage(&self, error: &rusqlite::Error) -> Option<Unavailable> {
        self.shared.notice_damage(error).then(|| Unavailable::Search(DAMAGED.to_owned()))
    }

    /// Queues the records of a partition.
    pub fn publish(&self, partition: PartitionId, records: Vec<Record>) {
        let has_deletion =
            records.iter().any(|record| matches!(record.change, Change::ProcessDeleted(..)));
        self.feed.publish(Write::Records(partition, records));
        if has_deletion {
            self.draining.send_modify(|_| ());
        }
    }

    /// Notes that all records of a partition up to this position are published. The receiver is
    /// notified when they are on disk.
    pub fn checkpoint(&self, partition: PartitionId, position: u64) -> oneshot::Receiver<()> {
        self.feed.send_after_records(Task::Write(Write::Position(partition, position)));
        self.synced()
    }

    /// The receiver is notified when the records that are published by now are on disk. A purge
    /// may close it instead.
    pub(super) fn synced(&self) -> oneshot::Receiver<()> {
        let (done, synced) = oneshot::channel();
        self.feed.send_after_records(Task::Sync(done));
        synced
    }

    /// Waits until the writer has committed what the feed has passed on.
    ///
    /// # Errors
    /// The reason why the database is not available.
    pub async fn committed(&self) -> Result<(), Unavailable> {
        let (done, committed) = oneshot::channel();
        // Otherwise a search right after the end of a pause would miss its changes.
        self.feed.release_due();
        self.feed.send(Task::Commit(done));
        committed.await.map_err(|_| Unavailable::ShuttingDown)?.map_err(Unavailable::Search)
    }

    /// Deletes all data.
    pub fn clear(&self) {
        self.feed.clear();
        self.draining.send_modify(BTreeSet::clear);
    }

    /// Runs a query in one transaction. It sees the `visible` rows of everything that the feed has
    /// passed on before this call.
    ///
    /// # Errors
    /// The reason why the database is not available.
    pub async fn read<T: Send + 'static>(
        &self,
        readers: &Readers,
        visible: Visible,
        query: impl FnOnce(&Connection) -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        self.committed().await?;
        let reader = readers.acquire().await.ok_or(Unavailable::ShuttingDown)?;
        let result = reader.run(move |database| {
            visible.apply(database)?;
            database.execute_batch("BEGIN")?;
            Ok(query(database))
        });
        let result = result.await.map_err(Unavailable::Search)?;
        result.map_err(|error| self.notice_damage(&error).unwrap_or_else(|| unreadable(error)))
    }
}

/// Logs the error of a query, and returns the reason for the client.
pub(super) fn unreadable(error: rusqlite::Error) -> Unavailable {
    event!(Error, "search_failed", cause = quoted(error));
    Unavailable::Search(format!("the search database cannot be read: {}", describe(&error)))
}

/// The change that mirrors the entries of a log, and the current metadata.
pub(super) fn all_entries(mut entries: Vec<Entry>, metadata: &Metadata) -> Write {
    entries.retain(|entry| !Directory::holds(entry));
    entries.extend(metadata.current().to_entries());
    Write::AllEntries(entries)
}

/// The changes that bring a database up to date. If it needs events that a snapshot has replaced,
/// they rebuild it.
fn catch_up(database: &Database, replays: Vec<Replay>) -> Result<Vec<Write>, StoreError> {
    let indexed = |replay: &Replay| database.positions.get(&replay.partition).copied();
    let has_gap = replays.iter().any(|replay| indexed(replay).unwrap_or(0) < replay.compacted);
    let mut writes = Vec::from_iter(has_gap.then_some(Write::Clear));
    if let Some(path) = &database.path {
        let is_unknown = |replay: &Replay| indexed(replay).is_none() && !replay.records.is_empty();
        if has_gap || replays.iter().any(is_unknown) {
            event!(
                Warn,
                "search_rebuilt",
                file = path.display(),
                cause = quoted("it is missing, damaged or too old"),
                hint = quoted("history from before the last snapshot of each partition is lost")
            );
        }
        let failed = |source| StoreError::Database { path: path.clone(), source };
        if schema::is_unfilled(&database.writer).map_err(failed)? {
            let snapshots = replays.iter().map(|replay| (replay.snapshot)());
            let snapshots = snapshots.collect::<Result<Vec<_>, _>>()?;
            let all = replays.iter().zip(&snapshots).flat_map(|(replay, snapshot)| {
                // Catching up adds the later ones.
                let known =
                    replay.records.partition_point(|it| Some(it.position) <= indexed(replay));
                [(replay.partition, &snapshot[..]), (replay.partition, &replay.records[..known])]
            });
            schema::fill(path, all).map_err(failed)?;
        }
        if deployments::has_garbled_model(&database.writer).map_err(failed)? {
            for replay in &replays {
                for record in (replay.snapshot)()?.iter().chain(&replay.records) {
                    deployments::convert_model(&database.writer, record).map_err(failed)?;
                }
            }
        }
    }
    for mut replay in replays {
        match indexed(&replay).filter(|_| !has_gap) {
            Some(position) => replay.records.retain(|record| record.position > position),
            None => writes.push(Write::Records(replay.partition, (replay.snapshot)()?)),
        }
        writes.push(Write::Records(replay.partition, replay.records));
        writes.push(Write::Position(replay.partition, replay.position));
    }
    Ok(writes)
}

impl Drop for Search {
    fn drop(&mut self) {
        // The writer closes last, because only it can checkpoint the WAL.
        self.lookups.close();
        self.searches.close();
        // The next start finds the held changes in the logs.
        self.feed.send(Task::Stop);
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            event!(Error, "search_panicked");
        }
    }
}
