//! Plans: the changes that requests to the search API ask for, validated but not yet made.

use super::tables::{BATCH_OPERATION_ITEMS, BATCH_OPERATIONS};
use crate::metadata::Operation;
use crate::partition::entry::{Entry, Fields};
use beegate_model::Key;

/// A change to the metadata.
#[derive(Clone, Debug, PartialEq)]
pub enum Plan {
    /// Creates or updates the user with this name. The fields are those of the request, and the
    /// hash of its password.
    User(Operation, String, Fields),
    /// Starts a batch operation.
    Batch(NewBatch),
    /// Deletes from the history.
    Delete(Entry),
}

/// A batch operation that has no key yet.
#[derive(Clone, Debug, PartialEq)]
pub struct NewBatch {
    /// The operation type in the API.
    pub kind: &'static str,
    /// Its fields.
    pub operation: Fields,
    /// The fields of each item.
    pub items: Vec<Fields>,
}

impl NewBatch {
    /// The entries of the operation and its items.
    pub fn into_entries(self, key: Key) -> Vec<Entry> {
        let with_key = |mut fields: Fields| {
            fields.insert(BATCH_OPERATIONS.key.to_owned(), key.0.into());
            fields
        };
        let items = self.items.into_iter().map(|item| {
            let id = format!("{key}-{}", item["itemKey"]);
            Entry::put(BATCH_OPERATION_ITEMS.name, id, with_key(item))
        });
        items.chain([Entry::put(BATCH_OPERATIONS.name, key, with_key(self.operation))]).collect()
    }
}
