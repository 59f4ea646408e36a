//! The connections on which queries run, beside the writer and beside each other.
//!
//! A query is interrupted when its future is dropped: when the gateway gives up at its deadline,
//! when the client leaves, and when the broker stops.

use std::cell::RefCell;
use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::Connection;
use tokio::sync::{OwnedRwLockReadGuard, OwnedSemaphorePermit, RwLock, Semaphore, SemaphorePermit};
use tokio_util::sync::CancellationToken;

use super::counts::Counts;
use beegate_model::event;

/// The connections that are reserved for lookups, so that costly searches cannot delay those.
pub const FOR_LOOKUPS: usize = 2;
/// The number of all connections.
pub const CONNECTIONS: usize = FOR_LOOKUPS + 6;
/// The number of SQLite instructions between two checks for an interruption.
const CHECK_AFTER: i32 = 100;

thread_local! {
    /// The token of the query that this thread runs.
    static ABANDONED: RefCell<CancellationToken> = RefCell::default();
}

/// Whether the query of this thread must stop. SQL functions that can take long check it too.
pub fn is_abandoned() -> bool {
    ABANDONED.with_borrow(CancellationToken::is_cancelled)
}

/// A connection, and what its queries have counted.
#[derive(Debug)]
struct Pooled {
    database: Connection,
    counts: Counts,
}

fn pooled(connections: Vec<Connection>) -> Vec<Pooled> {
    connections.into_iter().map(|database| Pooled { database, counts: Counts::default() }).collect()
}

/// A pool of connections.
#[derive(Debug)]
pub struct Readers {
    idle: Arc<Mutex<Vec<Pooled>>>,
    size: u32,
    permits: Arc<Semaphore>,
    turns: Option<Arc<RwLock<()>>>,
}

/// A connection that returns to its pool when it is dropped.
pub struct Reader {
    connection: Option<Pooled>,
    idle: Arc<Mutex<Vec<Pooled>>>,
    _permit: OwnedSemaphorePermit,
    _turn: Option<OwnedRwLockReadGuard<()>>,
}

impl Readers {
    /// Creates a pool. With `turns`, a connection is used only while that lock is held.
    pub fn new(connections: Vec<Connection>, turns: Option<Arc<RwLock<()>>>) -> Self {
        let permits = Arc::new(Semaphore::new(connections.len()));
        let size = connections.len() as u32;
        Self { idle: Arc::new(Mutex::new(pooled(connections))), size, permits, turns }
    }

    /// Waits for a connection; `None` once the pool is closed.
    pub async fn acquire(&self) -> Option<Reader> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok()?;
        let turn = match &self.turns {
            Some(turns) => Some(Arc::clone(turns).read_owned().await),
            None => None,
        };
        let connection = Some(self.idle.lock().pop()?);
        Some(Reader { connection, idle: Arc::clone(&self.idle), _permit: permit, _turn: turn })
    }

    /// Waits for the running queries, and closes all connections. New queries wait until the permit
    /// is dropped, and fail unless [`Self::refill`] was called before.
    pub async fn drain(&self) -> Option<SemaphorePermit<'_>> {
        let permit = self.permits.acquire_many(self.size).await.ok()?;
        self.idle.lock().clear();
        Some(permit)
    }

    /// Replaces the connections that [`Self::drain`] closed.
    pub fn refill(&self, connections: Vec<Connection>) {
        *self.idle.lock() = pooled(connections);
    }

    /// Closes the idle connections.
    pub fn close(&self) {
        self.permits.close();
        self.idle.lock().clear();
    }
}

impl Reader {
    /// Runs `query` on another thread.
    ///
    /// # Errors
    /// It cannot be made interruptible, or it panicked.
    pub async fn run<T: Send + 'static>(
        mut self,
        query: impl FnOnce(&mut Connection) -> T + Send + 'static,
    ) -> Result<T, String> {
        let abandoned = CancellationToken::new();
        let _abandon_on_drop = abandoned.clone().drop_guard();
        match tokio::task::spawn_blocking(move || self.run_until(abandoned, query)).await {
            Ok(Some(result)) => result.map_err(|error| error.to_string()),
            Ok(None) | Err(_) => Err("the query ended unexpectedly".to_owned()),
        }
    }

    fn run_until<T>(
        &mut self,
        abandoned: CancellationToken,
        query: impl FnOnce(&mut Connection) -> T,
    ) -> Option<rusqlite::Result<T>> {
        let Pooled { database, counts } = self.connection.as_mut()?;
        ABANDONED.set(abandoned);
        let interruptible = database.progress_handler(CHECK_AFTER, Some(is_abandoned));
        Some(interruptible.map(|()| counts.lend_to(|| query(database))))
    }
}

impl Drop for Reader {
    /// Ends the transaction that a query has left open.
    fn drop(&mut self) {
        let Some(mut connection) = self.connection.take() else { return };
        let database = &mut connection.database;
        let reset = database.progress_handler(0, None::<fn() -> bool>).and_then(|()| {
            if database.is_autocommit() { Ok(()) } else { database.execute_batch("ROLLBACK") }
        });
        if let Err(error) = reset {
            event!(Error, "search_not_rolled_back", cause = quoted(error));
        }
        self.idle.lock().push(connection);
    }
}
