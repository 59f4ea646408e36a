//! The data directory as a whole: its creation, and the markers that make changes to several files
//! atomic.
//!
//! All partition files are created together, so a missing one is damage and never a new partition.
//!
//! | marker | meaning at startup |
//! |---|---|
//! | `incomplete` | the first start did not finish; the directory is created again |
//! | `purging-N` | broker N was purging; it completes the purge |

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use rand::Rng as _;
use rusqlite::Connection;

use crate::metadata::Collection;
use crate::partition::Leadership;
use crate::partition::entry::{CLOCK, Entry};
use crate::partition::store::{Store, StoreError, failed};
use crate::time::{ClockChange, Time};
use beegate_config as config;
use beegate_model::{PartitionId, event};
use beegate_runtime::{os, random};

/// The name of the search database.
pub const SEARCH: &str = "search.db";
const INCOMPLETE: &str = "incomplete";
/// The file with the random id of this data. Directories of 0.2.0 have none.
const ID: &str = "cluster-id";
/// The file that is locked while the directory is inspected or created.
const LOCK: &str = "directory.lock";
/// How long to wait for another broker that is creating the directory.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether a directory holds the data of a broker that has started.
pub fn has_data(path: &Path) -> bool {
    !path.join(INCOMPLETE).exists() && data_files(path).is_ok_and(|files| !files.is_empty())
}

/// The cause of a failed start, if the process may not write to the directory or to one of its
/// files. SQLite's own errors blame the file or the disk.
pub(crate) fn missing_permission(directory: &Path, failure: &str) -> Option<StoreError> {
    // A directory that could not be created needs a writable parent.
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(".".as_ref());
    let mut paths = vec![existing.to_owned(), directory.join(LOCK)];
    paths.extend(data_files(directory).into_iter().flatten());
    paths.into_iter().find_map(|path| {
        let user = os::user_denied_writing(&path)?;
        let text = format!(
            "this process, with the user id {user}, has no permission to write here. Give the \
             folder and its files to that user, or run as their owner (Docker: --user), and do not \
             mount them read-only. The error was: {failure}"
        );
        Some(StoreError::Io { path, source: io::Error::new(io::ErrorKind::PermissionDenied, text) })
    })
}

/// The files in a directory that a broker writes. Others may be beside them.
fn data_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().replace(|c: char| c.is_ascii_digit(), "");
        let name =
            ["-wal", "-shm", "-journal"].iter().fold(&*name, |it, end| it.trim_end_matches(end));
        if ["partition-.db", SEARCH, "exporter-.json"].contains(&name) {
            files.push(entry.path());
        }
    }
    Ok(files)
}

/// The id of a cluster with this data. It changes when the data is gone, so that gateways drop
/// what they remember of it.
pub(crate) fn cluster_id(name: &str, data: Option<&DataDirectory>) -> Result<String, StoreError> {
    let Some(data) = data else { return Ok(format!("{name}-{}", new_id())) };
    let path = data.path.join(ID);
    match fs::read(&path) {
        Ok(id) => Ok(format!("{name}-{}", String::from_utf8_lossy(&id).trim())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(name.to_owned()),
        Err(source) => Err(StoreError::Io { path, source }),
    }
}

fn new_id() -> String {
    format!("{:08x}", random::rng().next_u32())
}

/// An open data directory.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    purging: PathBuf,
    /// Whether this start created the files, for this broker alone.
    is_new: bool,
    /// Whether the directory itself existed before.
    existed: bool,
    /// Held while the directory is incomplete.
    lock: Mutex<Option<Connection>>,
}

impl DataDirectory {
    /// Opens the configured directory, and creates its files if it has none. With a seed, a new one
    /// stays incomplete until [`Self::complete`].
    ///
    /// # Errors
    /// It cannot be read or created, or its content needs a single broker.
    pub fn open(config: &config::Broker) -> Result<Option<Self>, StoreError> {
        if config.data.is_empty() {
            return Ok(None);
        }
        let path = PathBuf::from(&config.data);
        let io_error = |source| StoreError::Io { path: path.clone(), source };
        let existed = path.exists();
        fs::create_dir_all(&path).map_err(io_error)?;
        let lock = lock(&path.join(LOCK))?;
        let is_empty =
            path.join(INCOMPLETE).exists() || data_files(&path).map_err(io_error)?.is_empty();
        if !is_empty && config.cluster_size > 1 {
            check_shareable(&path, config)?;
        }
        let data = Self {
            path: path.clone(),
            purging: path.join(format!("purging-{}", config.node_id)),
            is_new: is_empty && config.starts_alone(),
            existed,
            lock: Mutex::new(is_empty.then_some(lock)),
        };
        if is_empty {
            data.create(config).inspect_err(|_| data.discard_if_new())?;
        }
        Ok(Some(data))
    }

    fn create(&self, config: &config::Broker) -> Result<(), StoreError> {
        self.set_marker(&self.path.join(INCOMPLETE), true)?;
        self.remove_files().map_err(|source| StoreError::Io { path: self.path.clone(), source })?;
        let path = self.path.join(ID);
        let written = File::create(&path).and_then(|mut file| {
            writeln!(file, "{}", new_id())?;
            file.sync_all()
        });
        written.map_err(|source| StoreError::Io { path, source })?;
        let leadership = Leadership::new(config);
        for partition in (1..=config.partitions).map(PartitionId) {
            if let Some(file) = leadership.store(partition) {
                Store::create(&file, partition, config.partitions)?;
            }
        }
        if self.is_new && !config.seed.is_empty() { Ok(()) } else { self.complete() }
    }

    /// The directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Ends the creation of a new directory, so that later starts use its data.
    ///
    /// # Errors
    /// The marker cannot be removed.
    pub fn complete(&self) -> Result<(), StoreError> {
        let lock = self.lock.lock().take();
        lock.map_or(Ok(()), |_lock| self.set_marker(&self.path.join(INCOMPLETE), false))
    }

    /// Removes what this start has created, after it has failed. Earlier data stays.
    pub fn discard_if_new(&self) {
        if !self.is_new {
            return;
        }
        let discard = || {
            // If this is interrupted, the next start finds no half of a directory.
            File::create(self.path.join(INCOMPLETE))?;
            self.remove_files()?;
            fs::remove_file(self.path.join(INCOMPLETE))?;
            // Windows removes no open database.
            drop(self.lock.lock().take());
            fs::remove_file(self.path.join(LOCK))?;
            let is_empty = fs::read_dir(&self.path)?.next().is_none();
            if is_empty && !self.existed { fs::remove_dir(&self.path) } else { Ok(()) }
        };
        if let Err(error) = discard() {
            event!(Warn, "data_not_discarded", path = self.path.display(), cause = quoted(error));
        }
    }

    /// Whether a purge has begun and not ended.
    pub fn is_purging(&self) -> bool {
        self.purging.exists()
    }

    /// Durably records the beginning or the end of a purge.
    ///
    /// # Errors
    /// The marker cannot be written or removed.
    pub fn set_purging(&self, is_purging: bool) -> Result<(), StoreError> {
        self.set_marker(&self.purging, is_purging)
    }

    fn set_marker(&self, marker: &Path, is_set: bool) -> Result<(), StoreError> {
        let changed = match is_set {
            true => File::create(marker).map(drop),
            false if marker.exists() => fs::remove_file(marker),
            false => Ok(()),
        };
        let synced = changed.and_then(|()| os::sync(&self.path));
        synced.map_err(|source| StoreError::Io { path: marker.to_owned(), source })
    }

    fn remove_files(&self) -> io::Result<()> {
        // These are not data: a directory with nothing else counts as empty.
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name == ID || (name.starts_with("partition-") && name.ends_with(".crashes")) {
                fs::remove_file(entry.path())?;
            }
        }
        data_files(&self.path)?.into_iter().try_for_each(fs::remove_file)
    }
}

/// Refuses entries that every engine needs. Only the leader of partition 1 would read them.
fn check_shareable(path: &Path, config: &config::Broker) -> Result<(), StoreError> {
    // Recovery reports a missing log.
    let log = Leadership::new(config).store(PartitionId(1)).filter(|log| log.exists());
    let Some(log) = log else { return Ok(()) };
    let had_single_broker = path.join(SEARCH).exists();
    let reset = Some(Time::system().after(ClockChange::Reset));
    let obstacle = |entry: &Entry| match entry.table.as_str() {
        table if table == Collection::Variables.table() => Some("delete its cluster variables"),
        table if table == Collection::Listeners.table() => Some("delete its global task listeners"),
        CLOCK if had_single_broker && entry.fields != reset => {
            Some("reset its clock with DELETE /actuator/clock")
        }
        _ => None,
    };
    let steps = match Store::peek_entries(&log) {
        Ok(Some(entries)) => entries.iter().filter_map(obstacle).collect(),
        Ok(None) => BTreeSet::from_iter(had_single_broker.then_some("let it convert its format")),
        // The broker that leads the partition has passed this check.
        Err(StoreError::InUse(_)) => BTreeSet::new(),
        Err(error) => return Err(error),
    };
    if steps.is_empty() {
        return Ok(());
    }
    let problem = format!(
        "has content that several brokers cannot share, and is left unchanged. Give them another \
         folder with --data, or first open this one with a single broker and {}",
        Vec::from_iter(steps).join(", and ")
    );
    Err(StoreError::Foreign { path: path.to_owned(), problem })
}

/// Locks a file until the connection is dropped. SQLite's locks wait with a timeout, and also work
/// between the brokers of one process.
fn lock(path: &Path) -> Result<Connection, StoreError> {
    let lock = || {
        let connection = Connection::open(path)?;
        connection.busy_timeout(LOCK_TIMEOUT)?;
        connection.pragma_update(None, "journal_mode", "MEMORY")?;
        connection.execute_batch("BEGIN EXCLUSIVE")?;
        Ok(connection)
    };
    lock().map_err(|error| failed(path, error))
}
