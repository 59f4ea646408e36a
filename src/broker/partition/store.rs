//! The file of a partition's log: an optional snapshot, the events since, and the entries.
//!
//! It is an SQLite database, so commits are atomic even if the process or the machine crashes.
//! `user_version` holds the format version.
//!
//! Recent commits are only in the write-ahead log (WAL), and SQLite does not notice if that file is
//! lost. So `needs_wal` is set before each checkpoint and cleared right after it: the main file
//! alone says 1, and together with its WAL it says 0. Closing the file checkpoints the 0.

use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crc32fast::hash as crc32;
use rusqlite::config::DbConfig;
use rusqlite::types::Type;
use rusqlite::{Connection, ErrorCode, OpenFlags, Row, TransactionBehavior, params};

use super::entry::{CLOCK, Entry};
use beegate_engine::CodecError;
use beegate_model::{PartitionId, event};

/// The format version. Increase it when older releases cannot read the file, and keep reading the
/// old format in [`Store::open`]. Format 3 has the tables of 2, but may refer to variables by number.
/// Formats 4 to 6 have further events and fields.
const FORMAT: u32 = 6;
/// The SQLite application id of a broker's database (`bgat`).
const APPLICATION: u32 = 0x6267_6174;
const TABLES: &str = "
    CREATE TABLE about (partition INTEGER NOT NULL, partitions INTEGER NOT NULL) STRICT;
    CREATE TABLE snapshot (number INTEGER PRIMARY KEY, entities BLOB NOT NULL) STRICT;
    CREATE TABLE history (number INTEGER PRIMARY KEY, moments BLOB NOT NULL) STRICT;";
/// What format 2 adds to format 1.
const UPGRADE: &str = "
    ALTER TABLE about ADD COLUMN needs_wal INTEGER NOT NULL DEFAULT 0;
    ALTER TABLE about ADD COLUMN compacted INTEGER NOT NULL DEFAULT 0;
    ALTER TABLE snapshot ADD COLUMN checksum INTEGER;
    ALTER TABLE history ADD COLUMN checksum INTEGER;
    CREATE TABLE entries (collection TEXT, id TEXT, fields TEXT NOT NULL, checksum INTEGER,
        PRIMARY KEY (collection, id)) STRICT;";
/// The size of the WAL, in pages, at which it is checkpointed: 32 MiB.
const WAL_PAGES: i64 = 8192;
/// What to do about a log that has lost data.
pub const WAY_OUT: &str =
    "Restore the whole data directory from a backup, or move it away to start with an empty one";
/// How long to wait for the lock: another process may be about to close the file.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of one row of a snapshot. SQLite copies a row twice, and the system's allocator keeps
/// that memory for the thread.
const ROW_BYTES: usize = 256 << 10;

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
    /// The file is missing, incomplete or corrupt.
    #[error("{} {problem}. {WAY_OUT}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// The content cannot be decoded.
    #[error("{}: {source}. {WAY_OUT}", path.display())]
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
    /// The position of the snapshot; 0 if there is none, or if format 1 did not record it.
    pub compacted: u64,
    /// The entries.
    pub entries: Vec<Entry>,
}

/// The state of an engine, which replaces the events that led to it.
#[derive(Debug)]
pub struct Snapshot {
    /// The encoded state.
    pub state: Vec<u8>,
    /// The position of its last event.
    pub position: u64,
    /// The number of [`Write::Events`] since it was taken. These are kept.
    pub later: u32,
}

/// A change to a log.
#[derive(Debug)]
pub enum Write {
    /// Appends encoded events.
    Events(Vec<u8>),
    /// Creates, replaces or deletes entries.
    Entries(Arc<[Entry]>),
    /// Replaces events with a snapshot.
    Snapshot(Snapshot),
    /// Replaces all events with the snapshot of a purged engine, and deletes the entries.
    Purge(Snapshot),
}

/// The open file of a partition.
#[derive(Debug)]
pub struct Store {
    database: Connection,
    path: PathBuf,
    format: u32,
    /// Whether `needs_wal` may be set, because a checkpoint was interrupted.
    needs_wal: bool,
    /// Whether the main file knows that it needs its WAL.
    is_marked: bool,
    /// The simulated disk size, in database pages.
    #[cfg(test)]
    pub disk: Arc<std::sync::atomic::AtomicU32>,
    history_bytes: usize,
    snapshot_bytes: usize,
}

impl Store {
    /// Creates the file of an empty partition.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn create(path: &Path, partition: PartitionId, partitions: u16) -> Result<(), StoreError> {
        let create = || {
            let mut database = Connection::open(path)?;
            let change = database.transaction()?;
            change.execute_batch(TABLES)?;
            change.execute("INSERT INTO about VALUES (?, ?)", params![partition.0, partitions])?;
            change.execute_batch(UPGRADE)?;
            change.pragma_update(None, "application_id", APPLICATION)?;
            change.pragma_update(None, "user_version", FORMAT)?;
            change.commit()
        };
        create().map_err(|error| failed(path, error))
    }

    /// Opens the file and reads it. Its content stays as it is, also in an earlier format.
    pub fn open(
        path: &Path,
        partition: PartitionId,
        partitions: u16,
    ) -> Result<(Self, StoredState), StoreError> {
        match fs::metadata(path) {
            Ok(file) if file.len() == 0 => return Err(damaged(path, "is empty")),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(damaged(path, "is missing"));
            }
            Err(source) => return Err(StoreError::Io { path: path.to_owned(), source }),
        }
        let wal = path.with_extension("db-wal");
        let has_wal = is_wal(&wal);
        let unusable = |error| failed(path, error);
        let mut database = Connection::open(path).map_err(unusable)?;
        prepare(&mut database).map_err(unusable)?;
        let format = check(&database, path, partition, partitions)?;
        let needs_wal = format > 1 && number(&database, "SELECT needs_wal FROM about", path)? > 0;
        if needs_wal && !has_wal {
            return Err(without_wal(path));
        }
        let stored = read(&database, format).map_err(unusable)?;
        let store = Self {
            database,
            path: path.to_owned(),
            format,
            needs_wal,
            is_marked: false,
            #[cfg(test)]
            disk: Arc::new(u32::MAX.into()),
            history_bytes: stored.history.iter().map(Vec::len).sum(),
            snapshot_bytes: stored.snapshot.len(),
        };
        event!(
            Info,
            "partition_read",
            partition,
            snapshot_bytes = store.snapshot_bytes,
            history_bytes = store.history_bytes,
            stopped_properly = !has_wal
        );
        Ok((store, stored))
    }

    /// Reads only the entries of a file, and leaves it as it is. Format 1 has none.
    ///
    /// # Errors
    /// See [`StoreError`]. It does not wait for a file that is in use.
    pub fn peek_entries(path: &Path) -> Result<Option<Vec<Entry>>, StoreError> {
        let has_wal = path.with_extension("db-wal").exists();
        let peek = || {
            let database = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
            database.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, has_wal)?;
            database.busy_timeout(Duration::ZERO)?;
            database.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
            let format: u32 = database.query_row("PRAGMA user_version", [], |row| row.get(0))?;
            (format > 1).then(|| read_entries(&database)).transpose()
        };
        peek().map_err(|error| failed(path, error))
    }

    /// The file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether it has format 1, which cannot be written before [`Store::upgrade`].
    pub const fn is_outdated(&self) -> bool {
        self.format < 2
    }

    /// Converts format 1 to the current one, atomically with these first entries.
    pub fn upgrade(&mut self, entries: &[Entry]) -> Result<(), StoreError> {
        let mut upgrade = || {
            let change = self.database.transaction()?;
            change.execute_batch(UPGRADE)?;
            write_entries(&change, entries)?;
            change.pragma_update(None, "user_version", FORMAT)?;
            change.commit()
        };
        upgrade().map_err(|error| failed(&self.path, error))?;
        self.format = FORMAT;
        let file = self.path.display();
        let entries = entries.len();
        event!(Info, "partition_upgraded", file, format = FORMAT, entries);
        Ok(())
    }

    /// Applies changes atomically.
    ///
    /// # Errors
    /// The write failed, for example because the disk is full.
    pub fn write<'a>(
        &mut self,
        writes: impl IntoIterator<Item = &'a Write>,
    ) -> rusqlite::Result<()> {
        #[cfg(test)]
        self.database.pragma_update(
            None,
            "max_page_count",
            self.disk.load(std::sync::atomic::Ordering::Relaxed),
        )?;
        self.checkpoint_if_due()?;
        let change = self.database.transaction_with_behavior(TransactionBehavior::Immediate)?;
        if self.format < FORMAT {
            change.pragma_update(None, "user_version", FORMAT)?;
        }
        let mut history_bytes = self.history_bytes;
        let mut snapshot_bytes = self.snapshot_bytes;
        for write in writes {
            match write {
                Write::Events(events) => {
                    let insert = "INSERT INTO history (moments, checksum) VALUES (?, ?)";
                    change.prepare_cached(insert)?.execute(params![events, crc32(events)])?;
                    history_bytes += events.len();
                }
                Write::Entries(entries) => write_entries(&change, entries)?,
                Write::Snapshot(snapshot) | Write::Purge(snapshot) => {
                    if matches!(write, Write::Purge(_)) {
                        change.execute("DELETE FROM entries WHERE collection <> ?", [CLOCK])?;
                    }
                    history_bytes = write_snapshot(&change, snapshot)?;
                    snapshot_bytes = snapshot.state.len();
                }
            }
        }
        change.commit()?;
        self.format = FORMAT;
        (self.history_bytes, self.snapshot_bytes) = (history_bytes, snapshot_bytes);
        Ok(())
    }

    /// Reads the file again.
    ///
    /// # Errors
    /// It is damaged.
    pub fn read(&self) -> Result<StoredState, StoreError> {
        read(&self.database, self.format).map_err(|error| failed(&self.path, error))
    }

    /// Copies the WAL to the main file: before the first write, and whenever the WAL is large.
    fn checkpoint_if_due(&mut self) -> rusqlite::Result<()> {
        let pages = |sql| self.database.query_row(sql, [], |row| row.get::<_, i64>(1));
        if self.is_marked && pages("PRAGMA wal_checkpoint(NOOP)")? < WAL_PAGES {
            return Ok(());
        }
        (self.is_marked, self.needs_wal) = (false, true);
        self.database.execute_batch("UPDATE about SET needs_wal = 1")?;
        pages("PRAGMA wal_checkpoint(FULL)")?;
        self.database.execute_batch("UPDATE about SET needs_wal = 0")?;
        (self.is_marked, self.needs_wal) = (true, false);
        Ok(())
    }

    /// Whether the events exceed both `bytes` and twice the snapshot, so that a new snapshot would
    /// make the next start much faster.
    pub fn is_longer_than(&self, bytes: usize) -> bool {
        self.history_bytes > bytes.max(2 * self.snapshot_bytes)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // Closing would delete the WAL of a file that says that it needs one.
        if self.needs_wal
            && let Err(error) =
                self.database.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        {
            event!(Error, "journal_not_closed", cause = quoted(error));
        }
    }
}

fn write_entries(database: &Connection, entries: &[Entry]) -> rusqlite::Result<()> {
    let mut put = database.prepare_cached("INSERT OR REPLACE INTO entries VALUES (?, ?, ?, ?)")?;
    let mut delete =
        database.prepare_cached("DELETE FROM entries WHERE collection = ? AND id = ?")?;
    for Entry { table, id, fields } in entries {
        match fields {
            Some(fields) => {
                let fields = serde_json::to_string(fields)
                    .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
                put.execute(params![table, id, fields, crc32(fields.as_bytes())])?
            }
            None => delete.execute(params![table, id])?,
        };
    }
    Ok(())
}

/// Returns the size of the events that remain.
fn write_snapshot(database: &Connection, snapshot: &Snapshot) -> rusqlite::Result<usize> {
    let earlier = "DELETE FROM history WHERE number NOT IN \
        (SELECT number FROM history ORDER BY number DESC LIMIT ?)";
    database.execute(earlier, [snapshot.later])?;
    database.execute("UPDATE about SET compacted = ?", [snapshot.position.cast_signed()])?;
    database.execute("DELETE FROM snapshot", [])?;
    for row in snapshot.state.chunks(ROW_BYTES) {
        database.execute(
            "INSERT INTO snapshot (entities, checksum) VALUES (?, ?)",
            params![row, crc32(row)],
        )?;
    }
    let size = "SELECT coalesce(sum(length(moments)), 0) FROM history";
    database.query_row(size, [], |row| row.get(0)).map(|size: i64| size.unsigned_abs() as usize)
}

/// Whether the file exists and starts like a WAL.
fn is_wal(path: &Path) -> bool {
    let mut magic = [0; 3];
    let read = fs::File::open(path).and_then(|mut file| file.read_exact(&mut magic));
    read.is_ok() && magic == [0x37, 0x7f, 0x06]
}

fn damaged(path: &Path, problem: impl Into<String>) -> StoreError {
    StoreError::Damaged { path: path.to_owned(), problem: problem.into() }
}

fn without_wal(path: &Path) -> StoreError {
    let problem = "is missing or damaged. The broker was not stopped properly, so that file had \
        the latest commands";
    damaged(&path.with_extension("db-wal"), problem)
}

/// Classifies an error of a log's database.
pub fn failed(path: &Path, source: rusqlite::Error) -> StoreError {
    match source.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            StoreError::InUse(path.to_owned())
        }
        Some(ErrorCode::NotADatabase) => damaged(path, "is not a broker database"),
        Some(ErrorCode::DatabaseCorrupt) | None => damaged(path, format!("is damaged ({source})")),
        _ => StoreError::Database { path: path.to_owned(), source },
    }
}

/// Locks the file exclusively and makes each commit sync to disk.
fn prepare(database: &mut Connection) -> rusqlite::Result<()> {
    database.busy_timeout(TIMEOUT)?;
    database.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    database.pragma_update(None, "journal_mode", "WAL")?;
    database.pragma_update(None, "synchronous", "FULL")?;
    database.pragma_update(None, "journal_size_limit", 64 << 20)?;
    database.pragma_update(None, "wal_autocheckpoint", 0)?;
    // 256 KiB: a log is read once, and then only appended to.
    database.pragma_update(None, "cache_size", -256)?;
    // A container may have no writable directory but that of the data.
    database.pragma_update(None, "temp_store", "MEMORY")?;
    database.transaction_with_behavior(TransactionBehavior::Immediate)?.commit()
}

fn number(database: &Connection, sql: &str, path: &Path) -> Result<u32, StoreError> {
    database.query_row(sql, [], |row| row.get(0)).map_err(|error| failed(path, error))
}

/// Checks that the file belongs to this partition, and returns its format.
fn check(
    database: &Connection,
    path: &Path,
    partition: PartitionId,
    partitions: u16,
) -> Result<u32, StoreError> {
    let number = |sql| number(database, sql, path);
    let foreign = |problem| Err(StoreError::Foreign { path: path.to_owned(), problem });
    // Format 1 created its tables in the WAL.
    if number("SELECT count(*) FROM sqlite_schema")? == 0 {
        return Err(without_wal(path));
    }
    if number("PRAGMA application_id")? != APPLICATION {
        return Err(damaged(path, "is not a broker database"));
    }
    let format = number("PRAGMA user_version")?;
    if format > FORMAT {
        return foreign(format!(
            "has format {format}, of a later release; this one reads up to {FORMAT}"
        ));
    }
    let of = number("SELECT partition FROM about")?;
    if of != u32::from(partition.0) {
        return Err(damaged(path, format!("is partition {of}, not {partition}")));
    }
    let made = number("SELECT partitions FROM about")?;
    if made != u32::from(partitions) {
        return foreign(format!(
            "was created with {made} partitions, and `broker.partitions` is {partitions}: their \
             number cannot be changed"
        ));
    }
    Ok(format)
}

/// The first column of a row, checked against the second. Rows written in format 1 have no checksum.
fn verified<'a>(row: &'a Row<'_>) -> rusqlite::Result<&'a [u8]> {
    let bytes = row.get_ref(0)?.as_bytes()?;
    match row.get::<_, Option<u32>>(1)? {
        Some(checksum) if checksum != crc32(bytes) => Err(corrupt("a checksum does not match")),
        _ => Ok(bytes),
    }
}

/// Reads all pages of a database, and fails if one is corrupt.
pub fn check_pages(database: &Connection) -> rusqlite::Result<()> {
    let result: String = database.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    if result == "ok" { Ok(()) } else { Err(corrupt(&result.replace('\n', " "))) }
}

fn corrupt(message: &str) -> rusqlite::Error {
    let code = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_CORRUPT);
    rusqlite::Error::SqliteFailure(code, Some(message.to_owned()))
}

fn read(database: &Connection, format: u32) -> rusqlite::Result<StoredState> {
    check_pages(database)?;
    let checksum = if format > 1 { "checksum" } else { "NULL" };
    let rows = |table, column| {
        let query = format!("SELECT {column}, {checksum} FROM {table} ORDER BY number");
        let mut select = database.prepare(&query)?;
        let rows = select.query_map([], |row| verified(row).map(<[u8]>::to_vec))?;
        rows.collect::<rusqlite::Result<Vec<_>>>()
    };
    let mut stored = StoredState {
        snapshot: rows("snapshot", "entities")?.concat(),
        history: rows("history", "moments")?,
        ..StoredState::default()
    };
    if format > 1 {
        let compacted = database.query_row("SELECT compacted FROM about", [], |row| row.get(0));
        stored.compacted = i64::unsigned_abs(compacted?);
        stored.entries = read_entries(database)?;
    }
    Ok(stored)
}

fn read_entries(database: &Connection) -> rusqlite::Result<Vec<Entry>> {
    let mut select = database.prepare("SELECT fields, checksum, collection, id FROM entries")?;
    let entries = select.query_map([], |row| {
        let fields = serde_json::from_slice(verified(row)?).map_err(|error| {
            rusqlite::Error::FromSqlConversionFailure(0, Type::Text, error.into())
        })?;
        Ok(Entry { table: row.get(2)?, id: row.get(3)?, fields: Some(fields) })
    })?;
    entries.collect()
}
