//! Keys of entities that exist only in the search database.

use rusqlite::Connection;

use crate::time::since_2024;
use beegate_model::{Key, PartitionId};
use beegate_runtime::clock;

/// A new unique key. Two high bits distinguish it from the engine's keys.
///
/// # Errors
/// A database error.
pub fn next(database: &Connection) -> rusqlite::Result<Key> {
    let newest = "SELECT max((SELECT coalesce(max(batchOperationKey), 0) FROM \"batch-operations\"), \
        (SELECT coalesce(max(authorizationKey), 0) FROM authorizations))";
    let newest: i64 = database.query_row(newest, [], |row| row.get(0))?;
    let now = Key::new(PartitionId(1), 3 << 49 | since_2024(clock::wall()));
    Ok(Key(now.0.max(newest + 1)))
}
