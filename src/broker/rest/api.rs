//! The path of a request: its route, the caller's permissions, and the handler.

use rusqlite::Connection;
use serde_json::json;

use super::call::{Backend, Call};
use super::handlers::searches;
use super::permissions::Rule;
use super::request::{ApiError, ApiRequest, ApiResponse, ApiResult};
use super::route::{self, Handler, Plan};
use super::table::ROUTES;
use crate::search::Search;
use crate::search::readers::Readers;
use crate::search::visibility::Visible;

/// The size of a request above which its statements are too large to be worth caching.
const CACHED_BYTES: usize = 8 << 10;

/// Executes a request, which sees every command that was acknowledged before. Dropping the future
/// interrupts it.
pub async fn respond(backend: Backend<'_>, request: ApiRequest) -> ApiResponse {
    let path = request.path.clone();
    execute(backend, request).await.unwrap_or_else(|error| error.into_response(&path))
}

async fn execute(backend: Backend<'_>, request: ApiRequest) -> ApiResult {
    let (route, call) = route::resolve(ROUTES, request)?;
    let rule = route.permission;
    rule.check(&call)?;
    let search = backend.search;
    match route.handler {
        Handler::Search(table) => {
            let handler = move |database: &_, call: &_| searches::table(database, call, table);
            read(search, &search.searches, rule, call, handler).await
        }
        Handler::Lookup(table) => {
            let handler = move |database: &_, call: &_| searches::lookup(database, call, table);
            read(search, &search.lookups, rule, call, handler).await
        }
        Handler::Query(handler) => read(search, &search.searches, rule, call, handler).await,
        Handler::Change(handler) => {
            let plan = read(search, &search.searches, rule, call, handler).await?;
            apply(search, plan).await
        }
        Handler::Direct(handler) => handler(backend, call).await,
    }
}

/// Runs a handler on a connection of `readers`.
async fn read<T: Send + 'static>(
    search: &Search,
    readers: &Readers,
    rule: Rule,
    call: Call,
    handler: impl FnOnce(&Connection, &Call) -> ApiResult<T> + Send + 'static,
) -> ApiResult<T> {
    let query = move |database: &_| restricted(database, rule, &call, handler);
    match search.read(readers, query).await? {
        Err(ApiError::Database(error)) => {
            Err(search.notice_damage(&error).map_or(ApiError::Database(error), ApiError::from))
        }
        result => result,
    }
}

/// Runs a handler with only the rows visible that `rule` lets the caller see.
pub fn restricted<T>(
    database: &Connection,
    rule: Rule,
    call: &Call,
    handler: impl FnOnce(&Connection, &Call) -> ApiResult<T>,
) -> ApiResult<T> {
    rule.check_entity(database, call)?;
    let visible = Visible::new(&call.request.access, rule.rows);
    let result = visible.within(database, || handler(database, call));
    if call.request.body.len() > CACHED_BYTES {
        database.flush_prepared_statement_cache();
    }
    result?
}

async fn apply(search: &Search, plan: Plan) -> ApiResult {
    match plan {
        Plan::Batch(batch) => {
            let started = search.start_batch(batch).await?;
            Ok(ApiResponse::Json(json!({
                "batchOperationKey": started.key.to_string(),
                "batchOperationType": started.kind,
            })))
        }
        Plan::Delete(marker) => {
            search.metadata().begin().await?.commit(vec![marker]).await?;
            Ok(ApiResponse::Nothing)
        }
    }
}
