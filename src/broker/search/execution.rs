//! Execution of requests and of the steps of batch operations.
//!
//! The search database is only read here. Changes go to the metadata, which it mirrors.

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::batches::{self, StartedBatch};
use super::handle::Search;
use super::plan::{NewBatch, Plan};
use super::progress::{self, ActionError, BatchAction, Item, Outcome};
use super::request::{ApiRequest, ApiResponse};
use super::writer::describe;
use super::{routes, visibility};
use crate::metadata::{DirectoryError, Fields, Operation};
use crate::partition::entry::Entry;
use beegate_engine::Access;
use beegate_model::{Key, Millis};

/// The size of a request above which its statements are too large to be worth caching.
const CACHED_BYTES: usize = 8 << 10;
/// The fields of a user that requests set and responses show.
const USER_FIELDS: [&str; 3] = ["username", "name", "email"];

fn unavailable(reason: String) -> ApiResponse {
    let detail = format!("The embedded broker cannot serve the request, because {reason}");
    ApiResponse::Problem(503, "UNAVAILABLE", detail)
}

impl Search {
    /// Executes a request, which sees every command that was acknowledged before. Dropping the
    /// future interrupts it.
    pub async fn query(&self, request: ApiRequest) -> Option<ApiResponse> {
        let is_lookup = !request.is_write && request.path.matches('/').count() == 1;
        let readers = if is_lookup { &self.lookups } else { &self.searches };
        let response = self.read(readers, move |database| {
            let response = routes::respond(database, &request);
            if request.body.len() > CACHED_BYTES {
                database.flush_prepared_statement_cache();
            }
            response
        });
        Some(match response.await {
            Ok(ApiResponse::Planned(plan)) => self.execute(plan).await.unwrap_or_else(unavailable),
            Ok(response) => response,
            Err(reason) => unavailable(reason),
        })
    }

    async fn execute(&self, plan: Plan) -> Result<ApiResponse, String> {
        match plan {
            Plan::User(operation, name, fields) => self.change_user(operation, &name, fields).await,
            Plan::Batch(batch) => Ok(ApiResponse::Json(self.start_batch(batch).await?.to_json())),
            Plan::Delete(marker) => {
                self.metadata().begin().await?.commit(vec![marker]).await?;
                Ok(ApiResponse::Nothing)
            }
        }
    }

    async fn change_user(
        &self,
        operation: Operation,
        name: &str,
        mut fields: Fields,
    ) -> Result<ApiResponse, String> {
        fields.retain(|name, _| USER_FIELDS.contains(&name.as_str()) || name == "passwordHash");
        match self.metadata().change("USER", operation, fields).await {
            Ok(_) => {}
            Err(DirectoryError::Unavailable(reason)) => return Err(reason),
            Err(DirectoryError::AlreadyExists) => {
                let detail = format!("Expected to create user '{name}', but it already exists");
                return Ok(ApiResponse::Problem(409, "INVALID_STATE", detail));
            }
            Err(_) => {
                let detail = format!("Nothing was found at /v2/users/{name}");
                return Ok(ApiResponse::Problem(404, "NOT_FOUND", detail));
            }
        }
        let directory = self.metadata().current();
        let user = directory.get("USER", name);
        let shown = USER_FIELDS.map(|field| (field, json!(user.and_then(|user| user.get(field)))));
        Ok(match operation {
            Operation::Create => ApiResponse::Created(Json::from_iter(shown)),
            _ => ApiResponse::Json(Json::from_iter(shown)),
        })
    }

    async fn start_batch(&self, batch: NewBatch) -> Result<StartedBatch, String> {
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
    pub async fn delete_obsolete(&self) -> Result<(), String> {
        self.metadata().begin().await?.commit(self.obsolete.clone()).await
    }

    /// The next items of batch operations, at most `limit`. If there are none, it prunes the old
    /// operations.
    ///
    /// # Errors
    /// The reason why batch operations cannot be read or written.
    pub async fn next_items(&self, limit: usize) -> Result<Vec<Item>, String> {
        let retained = self.retention.finished;
        self.update(move |database| match progress::pending(database, limit)? {
            none if none.is_empty() => Ok((none, progress::prune_old(database, retained)?)),
            items => Ok((items, Vec::new())),
        })
        .await
    }

    /// Stores the outcomes of items.
    ///
    /// # Errors
    /// The reason why batch operations cannot be read or written.
    pub async fn store_outcomes(
        &self,
        now: Millis,
        outcomes: Vec<(String, Outcome)>,
    ) -> Result<(), String> {
        self.update(move |database| Ok(((), progress::finish(database, now, outcomes)?))).await
    }

    /// Starts a batch operation that deletes the history of a resource's finished instances; `None`
    /// for a resource without instances.
    ///
    /// # Errors
    /// The reason why batch operations cannot be read or written.
    pub async fn delete_history(
        &self,
        now: Millis,
        resource: Key,
    ) -> Result<Option<StartedBatch>, String> {
        let select = move |database: &Connection| batches::delete_history(database, now, resource);
        match self.read(&self.searches, select).await?.map_err(unreadable)? {
            Some(batch) => self.start_batch(batch).await.map(Some),
            None => Ok(None),
        }
    }

    /// Cancels, suspends or resumes a batch operation within the caller's tenants.
    ///
    /// # Errors
    /// See [`ActionError`].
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

    /// Commits the entries that `decide` derives from the current batch operations.
    async fn update<T: Send + 'static>(
        &self,
        decide: impl FnOnce(&Connection) -> rusqlite::Result<(T, Vec<Entry>)> + Send + 'static,
    ) -> Result<T, String> {
        let transaction = self.metadata().begin().await?;
        let (result, entries) = self.read(&self.lookups, decide).await?.map_err(unreadable)?;
        transaction.commit(entries).await?;
        Ok(result)
    }
}

fn unreadable(error: rusqlite::Error) -> String {
    log::error!("event=search_failed cause=\"{error}\"");
    format!("the search database cannot be read: {}", describe(&error))
}
