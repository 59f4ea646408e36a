//! Counts rows. Each page of a search reports the number of all matches, so a connection remembers
//! its counts for as long as the data and its views stay the same.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use rusqlite::{Connection, params_from_iter};

use super::query::Condition;

/// Maximum number of counts that a connection remembers.
const COUNTS_MAX: usize = 1_000;

thread_local! {
    /// Those of the connection on which this thread runs a query.
    static CURRENT: RefCell<Option<Counts>> = RefCell::default();
}

/// The counts of a connection that only reads.
#[derive(Debug, Default)]
pub struct Counts {
    /// The versions of the data and of the views.
    versions: [i64; 2],
    /// By the hash of the statement and its parameters, which may have megabytes.
    by_hash: BTreeMap<u64, i64>,
}

impl Counts {
    /// Runs a query, in which [`count`] uses and extends them.
    pub fn lend_to<T>(&mut self, query: impl FnOnce() -> T) -> T {
        CURRENT.set(Some(std::mem::take(self)));
        let result = query();
        *self = CURRENT.take().unwrap_or_default();
        result
    }
}

/// The number of rows. Their SQL is what follows `FROM`.
pub fn count(database: &Connection, rows: &Condition) -> rusqlite::Result<i64> {
    let execute = || {
        let mut select = database.prepare_cached(&format!("SELECT count(*) FROM {}", rows.sql))?;
        select.query_row(params_from_iter(&rows.values), |row| row.get(0))
    };
    CURRENT.with_borrow_mut(|counts| {
        let Some(counts) = counts else { return execute() };
        let pragma = |sql| database.prepare_cached(sql)?.query_row([], |row| row.get::<_, i64>(0));
        let versions = [pragma("PRAGMA data_version")?, pragma("PRAGMA temp.schema_version")?];
        if versions != counts.versions || counts.by_hash.len() >= COUNTS_MAX {
            *counts = Counts { versions, by_hash: BTreeMap::new() };
        }
        let mut hasher = DefaultHasher::new();
        format!("{rows:?}").hash(&mut hasher);
        let hash = hasher.finish();
        if let Some(known) = counts.by_hash.get(&hash) {
            return Ok(*known);
        }
        let total = execute()?;
        counts.by_hash.insert(hash, total);
        Ok(total)
    })
}
