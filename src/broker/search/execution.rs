//! Starting batch operations, and storing their steps.
//!
//! The search database is only read here. Changes go to the metadata, which it mirrors.

use rusqlite::Connection;
use tokio::sync::oneshot;

use super::batches::{self, NewBatch, StartedBatch};
use super::handle::{Search, unreadable};
use super::progress::{self, ActionError, BatchAction, Item, Outcome};
use super::visibility::{self, Visible};
use super::writer::Task;
use crate::partition::entry::Entry;
use crate::unavailable::Unavailable;
use beegate_engine::Access;
use beegate_model::{Key, Millis};

impl Search {
    /// Stores a batch operation, which then runs.
    ///
    /// # Errors
    /// The log cannot be written.
    pub async fn start_batch(&self, batch: NewBatch) -> Result<StartedBatch, Unavailable> {
        let mut transaction = self.metadata().begin().await?;
        let started = StartedBatch { key: transaction.next_key(), kind: batch.kind };
        // Before the commit, which completes even if the caller goes away. The executor then waits
        // for this transaction.
        self.batches.notify_one();
        transaction.commit(batch.into_entries(started.key)).await?;
        Ok(started)
    }

    /// Waits until batch operations may have work.
    pub async fn batches_changed(&self) {
        self.batches.notified().await;
    }

    /// Deletes the entries that were found to be obsolete at startup.
    ///
    /// # Errors
    /// The log cannot be written.
    pub async fn delete_obsolete(&self) -> Result<(), Unavailable> {
        self.metadata().begin().await?.commit(self.obsolete.clone()).await
    }

    /// The next items of batch operations, at most `limit`. If there are none, it prunes the old
    /// operations.
    pub async fn next_items(&self, limit: usize) -> Result<Vec<Item>, Unavailable> {
        let retained = self.retention.finished;
        self.update(move |database| match progress::pending(database, limit)? {
            none if none.is_empty() => Ok((none, progress::prune_old(database, retained)?)),
            items => Ok((items, Vec::new())),
        })
        .await
    }

    /// Stores the outcomes of items.
    pub async fn store_outcomes(
        &self,
        now: Millis,
        outcomes: Vec<(String, Outcome)>,
    ) -> Result<(), Unavailable> {
        self.update(move |database| Ok(((), progress::finish(database, now, outcomes)?))).await
    }

    /// Starts a batch operation that deletes the history of a resource's finished instances; `None`
    /// for a resource without instances, or one that the caller may not delete.
    pub async fn delete_history(
        &self,
        now: Millis,
        resource: Key,
        caller: Access,
    ) -> Result<Option<StartedBatch>, Unavailable> {
        let select =
            move |database: &Connection| batches::delete_history(database, now, resource, &caller);
        match self.read(&self.searches, Visible::ALL, select).await?.map_err(unreadable)? {
            Some(batch) => self.start_batch(batch).await.map(Some),
            None => Ok(None),
        }
    }

    /// Cancels, suspends or resumes a batch operation within the caller's tenants.
    pub async fn apply_action(
        &self,
        now: Millis,
        batch: Key,
        action: BatchAction,
        caller: Access,
    ) -> Result<(), ActionError> {
        let applied = self.update(move |database| {
            if !visibility::shows_batch(database, &caller, batch)? {
                return Ok((Err(ActionError::NotFound), Vec::new()));
            }
            Ok(match progress::apply_action(database, now, batch, action)? {
                Ok(entries) => (Ok(()), entries),
                Err(refused) => (Err(refused), Vec::new()),
            })
        });
        let result = applied.await.map_err(ActionError::Unavailable)?;
        self.batches.notify_one();
        result
    }

    /// Commits the entries that `decide` derives from the working copy of the batch operations.
    async fn update<T: Send + 'static>(
        &self,
        decide: impl FnOnce(&Connection) -> rusqlite::Result<(T, Vec<Entry>)> + Send + 'static,
    ) -> Result<T, Unavailable> {
        let transaction = self.metadata().begin().await?;
        self.committed().await?;
        let (done, decided) = oneshot::channel();
        // The caller may have gone away.
        let query = move |database: &Connection| drop(done.send(decide(database)));
        self.feed.send(Task::Query(Box::new(query)));
        let decided = decided.await.map_err(|_| Unavailable::ShuttingDown)?;
        let (result, entries) = decided.map_err(unreadable)?;
        transaction.commit(entries).await?;
        Ok(result)
    }
}
