//! The file of a partition's log: an optional snapshot and the events since.
//!
//! It is an SQLite database, so commits are atomic even if the process or the machine crashes.
//! `user_version` holds the format version.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::{Connection, ErrorCode, TransactionBehavior, params};

use beegate_engine::CodecError;
use beegate_model::PartitionId;

/// The format version. Increase it when older releases cannot read the file, and keep reading the
/// old format in [`Store::open`].
const FORMAT: u32 = 1;
/// The SQLite application id of a broker's database (`bgat`).
const APPLICATION: u32 = 0x6267_6174;
const TABLES: &str = "
    CREATE TABLE about (partition INTEGER NOT NULL, partitions INTEGER NOT NULL) STRICT;
    CREATE TABLE snapshot (number INTEGER PRIMARY KEY, entities BLOB NOT NULL) STRICT;
    CREATE TABLE history (number INTEGER PRIMARY KEY, moments BLOB NOT NULL) STRICT;";
/// How long to wait for the lock: another process may be about to close the file.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of one row of a snapshot.
const ROW_BYTES: usize = 16 << 20;

/// The reason why a database file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// An I/O error.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// An SQLite error.
    #[error("{}: {source}", path.display())]
    Database {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: rusqlite::Error,
    },
    /// Another process holds the lock.
    #[error("{} is in use by another process", .0.display())]
    InUse(PathBuf),
    /// The file belongs to something else, or to a later release.
    #[error("{} {problem}", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
        /// A description of the mismatch.
        problem: String,
    },
    /// The content cannot be decoded.
    #[error("{}: {source}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: CodecError,
    },
}

/// The content of a log, in the order in which it is replayed.
#[derive(Debug, Default)]
pub struct StoredState {
    /// The last snapshot; empty if there is none.
    pub snapshot: Vec<u8>,
    /// The events since the snapshot.
    pub history: Vec<Vec<u8>>,
}

/// The open file of a partition.
#[derive(Debug)]
pub struct Store {
    database: Connection,
    /// The simulated disk size, in database pages.
    #[cfg(test)]
    pub disk: std::sync::Arc<std::sync::atomic::AtomicU32>,
    history_bytes: usize,
    snapshot_bytes: usize,
}

impl Store {
    /// Opens or creates the file and reads it.
    ///
    /// # Errors
    /// See [`StoreError`].
    pub fn open(
        path: &Path,
        partition: PartitionId,
        partitions: u16,
    ) -> Result<(Self, StoredState), StoreError> {
        let dir = path.parent().unwrap_or(path);
        fs::create_dir_all(dir)
            .map_err(|source| StoreError::Io { path: dir.to_owned(), source })?;
        let was_stopped = !path.with_extension("db-wal").exists();
        let mut database = Connection::open(path).map_err(|error| failed(path, error))?;
        prepare(&mut database).map_err(|error| failed(path, error))?;
        check(&database, partition, partitions)
            .map_err(|error| failed(path, error))?
            .map_err(|problem| StoreError::Foreign { path: path.to_owned(), problem })?;
        let stored = read(&database).map_err(|error| failed(path, error))?;
        let store = Self {
            database,
            #[cfg(test)]
            disk: std::sync::Arc::new(u32::MAX.into()),
            history_bytes: stored.history.iter().map(Vec::len).sum(),
            snapshot_bytes: stored.snapshot.len(),
        };
        log::info!(
            "event=partition_read partition={partition} snapshot_bytes={} history_bytes={} \
             stopped_properly={was_stopped}",
            store.snapshot_bytes,
            store.history_bytes
        );
        Ok((store, stored))
    }

    /// Atomically writes an optional snapshot, which replaces all earlier content, and the events
    /// after it.
    ///
    /// # Errors
    /// The write failed, for example because the disk is full.
    pub fn write<'a>(
        &mut self,
        snapshot: Option<&[u8]>,
        history: impl Iterator<Item = &'a [u8]>,
    ) -> rusqlite::Result<()> {
        #[cfg(test)]
        self.database.pragma_update(
            None,
            "max_page_count",
            self.disk.load(std::sync::atomic::Ordering::Relaxed),
        )?;
        let change = self.database.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let (mut history_bytes, mut snapshot_bytes) = (self.history_bytes, self.snapshot_bytes);
        if let Some(snapshot) = snapshot {
            change.execute_batch("DELETE FROM snapshot; DELETE FROM history;")?;
            let mut insert = change.prepare_cached("INSERT INTO snapshot (entities) VALUES (?)")?;
            for row in snapshot.chunks(ROW_BYTES) {
                insert.execute(params![row])?;
            }
            (history_bytes, snapshot_bytes) = (0, snapshot.len());
        }
        let mut insert = change.prepare_cached("INSERT INTO history (moments) VALUES (?)")?;
        for moments in history {
            insert.execute(params![moments])?;
            history_bytes += moments.len();
        }
        drop(insert);
        change.commit()?;
        (self.history_bytes, self.snapshot_bytes) = (history_bytes, snapshot_bytes);
        Ok(())
    }

    /// Whether a snapshot would make the next start much faster.
    #[must_use]
    pub fn is_long(&self) -> bool {
        const HISTORY_BYTES: usize = 32 << 20;
        self.history_bytes > HISTORY_BYTES.max(2 * self.snapshot_bytes)
    }
}

fn failed(path: &Path, source: rusqlite::Error) -> StoreError {
    let path = path.to_owned();
    match source.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => StoreError::InUse(path),
        Some(ErrorCode::NotADatabase) => {
            StoreError::Foreign { path, problem: "is not a broker database".to_owned() }
        }
        _ => StoreError::Database { path, source },
    }
}

/// Locks the file exclusively and makes each commit sync to disk.
fn prepare(database: &mut Connection) -> rusqlite::Result<()> {
    database.busy_timeout(TIMEOUT)?;
    database.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    database.pragma_update(None, "journal_mode", "WAL")?;
    database.pragma_update(None, "synchronous", "FULL")?;
    database.pragma_update(None, "journal_size_limit", 64 << 20)?;
    // Checkpoint the WAL at 32 MiB.
    database.pragma_update(None, "wal_autocheckpoint", 8192)?;
    database.transaction_with_behavior(TransactionBehavior::Immediate)?.commit()
}

/// Checks that the file belongs to this partition, or creates the tables of a new one.
fn check(
    database: &Connection,
    partition: PartitionId,
    partitions: u16,
) -> rusqlite::Result<Result<(), String>> {
    let number = |name| database.pragma_query_value(None, name, |row| row.get::<_, u32>(0));
    let (application, format) = (number("application_id")?, number("user_version")?);
    let tables: u32 =
        database.query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0))?;
    if tables == 0 {
        let change = database.unchecked_transaction()?;
        change.execute_batch(TABLES)?;
        change.execute("INSERT INTO about VALUES (?, ?)", params![partition.0, partitions])?;
        change.pragma_update(None, "application_id", APPLICATION)?;
        change.pragma_update(None, "user_version", FORMAT)?;
        change.commit()?;
        return Ok(Ok(()));
    }
    if application != APPLICATION {
        return Ok(Err("is not a broker database".to_owned()));
    }
    if format != FORMAT {
        return Ok(Err(format!(
            "has format {format}, of a later release; this one reads up to {FORMAT}"
        )));
    }
    let about = "SELECT partition, partitions FROM about";
    let (of, made): (u16, u16) =
        database.query_row(about, [], |row| Ok((row.get(0)?, row.get(1)?)))?;
    Ok(if of != partition.0 {
        Err(format!("is partition {of}, not {partition}"))
    } else if made != partitions {
        Err(format!(
            "was created with {made} partitions, and `broker.partitions` is {partitions}: their number \
             cannot be changed"
        ))
    } else {
        Ok(())
    })
}

fn read(database: &Connection) -> rusqlite::Result<StoredState> {
    let rows = |query| {
        let mut select = database.prepare(query)?;
        let rows = select.query_map([], |row| row.get::<_, Vec<u8>>(0))?;
        rows.collect::<rusqlite::Result<Vec<_>>>()
    };
    Ok(StoredState {
        snapshot: rows("SELECT entities FROM snapshot ORDER BY number")?.concat(),
        history: rows("SELECT moments FROM history ORDER BY number")?,
    })
}
