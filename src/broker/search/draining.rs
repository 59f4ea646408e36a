//! Deletions of history that wait for the last instance of a draining process, or for searches
//! that lag.
//!
//! Each is an entry of the metadata, so it survives a restart.

use std::collections::BTreeSet;

use super::handle::{DRAINING, Search};
use super::visibility::Visible;
use super::writer::describe;
use crate::partition::entry::{Entry, Fields};
use crate::unavailable::Unavailable;
use beegate_engine::Access;
use beegate_model::{Key, Millis};

impl Search {
    /// Whether a key is that of a deleted process with running instances.
    ///
    /// # Errors
    /// The database cannot be read.
    pub async fn is_draining(&self, key: Key) -> Result<bool, Unavailable> {
        let sql = "SELECT 1 FROM \"process-definitions\" WHERE processDefinitionKey = ? AND \
            state = 'DRAINING'";
        let found = self.read(&self.lookups, Visible::ALL, move |database| {
            database.prepare(sql)?.exists([key.0])
        });
        found.await?.map_err(|error| Unavailable::Search(describe(&error)))
    }

    /// Notes that the history of a process is to be deleted once it has drained.
    ///
    /// # Errors
    /// The log cannot be written.
    pub async fn delete_later(&self, key: Key) -> Result<(), Unavailable> {
        let entry = Entry::put(DRAINING, key, Fields::new());
        self.metadata().begin().await?.commit(vec![entry]).await?;
        self.draining.send_if_modified(|keys| keys.insert(key));
        Ok(())
    }

    /// Starts deleting the history of the noted processes that have drained.
    pub async fn delete_drained(&self, now: Millis) -> Result<(), Unavailable> {
        let keys = BTreeSet::clone(&self.draining.borrow());
        // The searches must show the deletions and the last instances. A purge ends the wait.
        if keys.is_empty() || self.synced().await.is_err() {
            return Ok(());
        }
        for key in keys {
            if !self.is_draining(key).await? {
                self.delete_history(now, key, Access::UNRESTRICTED).await?;
                self.metadata().begin().await?.commit(vec![Entry::delete(DRAINING, key)]).await?;
                self.draining.send_if_modified(|keys| keys.remove(&key));
            }
        }
        Ok(())
    }
}
