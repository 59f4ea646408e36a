//! Opens the search database: `search.db` in the data directory, or a temporary file.
//!
//! SQLite lets reads run beside writes only in files. The temporary one is deleted as soon as all
//! connections are open, so nothing remains of it however the process ends.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rusqlite::{Connection, ErrorCode, OpenFlags};
use tokio::sync::RwLock;

use super::mirror;
use super::readers::CONNECTIONS;
use super::schema::{self, FORMAT};
use crate::partition::store::{StoreError, check_pages};
use beegate_model::{PartitionId, Release, event};
use beegate_runtime::{os, random};

/// How long one attempt of the writer waits for another program's lock.
const WRITE_LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// The open search database.
#[derive(Debug)]
pub struct Database {
    /// The file in the data directory, if it is there.
    pub(super) path: Option<PathBuf>,
    pub(super) writer: Connection,
    pub(super) readers: Vec<Connection>,
    /// In memory, the writer and the readers exclude each other. SQLite's own lock is not fair, so
    /// a busy writer would starve them. They queue for this one instead.
    pub(super) turns: Option<Arc<RwLock<()>>>,
    /// The position up to which each partition is indexed.
    pub positions: BTreeMap<PartitionId, u64>,
    /// The release whose job states it shows; `None` is the newest.
    pub release: Release,
}

impl Database {
    /// Opens or creates the file. A damaged one is moved aside and replaced with an empty one.
    ///
    /// # Errors
    /// The file cannot be used.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        match Self::connect(path, "NORMAL") {
            Err(StoreError::Database { source, .. }) if is_damage(&source) => {
                event!(Warn, "search_damaged", file = path.display(), cause = quoted(source));
                Self::replace(path)
            }
            database => Ok(Self { path: Some(path.to_owned()), ..database? }),
        }
    }

    /// Moves a damaged file aside, and creates an empty one. No connection to it may be open.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub(super) fn replace(path: &Path) -> Result<Self, StoreError> {
        move_aside(path).map_err(|source| StoreError::Io { path: path.to_owned(), source })?;
        Ok(Self { path: Some(path.to_owned()), ..Self::connect(path, "NORMAL")? })
    }

    /// Creates a database that ends with the process: in `parent`, or else in memory.
    ///
    /// # Errors
    /// SQLite cannot create either.
    pub fn temporary(parent: &Path) -> Result<Self, StoreError> {
        // Windows removes no open database, so every run would leave one behind.
        if cfg!(windows) {
            return Self::in_memory();
        }
        let dir = tempfile::TempDir::with_prefix_in("beegate-", parent);
        let dir = dir.and_then(|dir| os::make_private(dir.path()).map(|()| dir));
        let in_file = dir.map_err(|error| error.to_string()).and_then(|dir| {
            Self::connect(&dir.path().join("search.db"), "OFF").map_err(|error| error.to_string())
        });
        in_file.or_else(|cause| {
            event!(
                Warn,
                "search_in_memory",
                cause = quoted(cause),
                hint = quoted(
                    "searches and indexing wait for each other; set TMPDIR to a \
                     writable directory"
                )
            );
            Self::in_memory()
        })
    }

    fn in_memory() -> Result<Self, StoreError> {
        let name: u64 = random::rng().random();
        let database = Self::connect(Path::new(&format!("file:/search-{name}?vfs=memdb")), "OFF");
        Ok(Self { turns: Some(Arc::default()), ..database? })
    }

    fn connect(path: &Path, synchronous: &str) -> Result<Self, StoreError> {
        let failed = |source| StoreError::Database { path: path.to_owned(), source };
        let writer = writer(path, synchronous).map_err(failed)?;
        let positions = schema::prepare(&writer).map_err(failed)?.map_err(|format| {
            let problem =
                format!("has format {format}, of a later release; this one reads up to {FORMAT}");
            StoreError::Foreign { path: path.to_owned(), problem }
        })?;
        mirror::create_working_copy(&writer).map_err(failed)?;
        writer.busy_timeout(WRITE_LOCK_TIMEOUT).map_err(failed)?;
        let readers = (0..CONNECTIONS).map(|_| reader(path)).collect::<Result<_, _>>();
        let readers = readers.map_err(failed)?;
        Ok(Self {
            path: None,
            writer,
            readers,
            turns: None,
            positions,
            release: Release::default(),
        })
    }
}

fn writer(path: &Path, synchronous: &str) -> rusqlite::Result<Connection> {
    let database = Connection::open(path)?;
    // A container may have no writable directory but that of the data.
    database.pragma_update(None, "temp_store", "MEMORY")?;
    check_pages(&database)?;
    database.pragma_update(None, "synchronous", synchronous)?;
    database.pragma_update(None, "journal_mode", "WAL")?;
    // Checkpoint the WAL at 32 MiB. Most pages are rewritten many times before then.
    database.pragma_update(None, "wal_autocheckpoint", 8192)?;
    database.pragma_update(None, "journal_size_limit", 64 << 20)?;
    // 8 MiB, so that the pages of a transaction are written once.
    database.pragma_update(None, "cache_size", -8 << 10)?;
    Ok(database)
}

fn reader(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY
        | OpenFlags::SQLITE_OPEN_URI
        | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let database = Connection::open_with_flags(path, flags)?;
    schema::configure(&database)?;
    // Large sorts spill to temporary files, where those can be created.
    if tempfile::tempfile().is_err() {
        database.pragma_update(None, "temp_store", "MEMORY")?;
    }
    // The first read opens the WAL.
    database.pragma_query_value(None, "user_version", |_| Ok(()))?;
    Ok(database)
}

/// Whether an error means that the file's content is damaged. Only valid text is ever written.
/// Rows have no checksums, so damage that leaves a valid value is not noticed.
pub fn is_damage(error: &rusqlite::Error) -> bool {
    let code = error.sqlite_error_code();
    matches!(code, Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase))
        || matches!(error, rusqlite::Error::Utf8Error(..))
}

fn move_aside(path: &Path) -> io::Result<()> {
    let unless_missing = |result: io::Result<()>| match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    };
    unless_missing(fs::remove_file(path.with_extension("db-wal")))?;
    unless_missing(fs::remove_file(path.with_extension("db-shm")))?;
    unless_missing(fs::rename(path, path.with_extension("db.damaged")))
}
