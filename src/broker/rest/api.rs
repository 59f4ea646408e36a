//! The path of a request: its route, the caller's permissions, and the handler.

use std::sync::Arc;

use rusqlite::Connection;
use serde_json::json;

use super::call::{Backend, Call};
use super::handlers::searches;
use super::permissions::Rule;
use super::request::{ApiError, ApiRequest, ApiResponse, ApiResult};
use super::route::{self, Handler, Plan};
use super::table::ROUTES;
use crate::search::Search;
use crate::search::page_memory::{self, Reservation};
use crate::search::readers::Readers;
use crate::search::visibility::Visible;

/// The size of a request above which its statements are too large to be worth caching.
const CACHED_BYTES: usize = 8 << 10;

/// Executes a request, which sees every earlier command unless searches lag. Dropping the future
/// interrupts it. A response with a large page comes with the memory for it.
pub async fn respond(
    backend: Backend<'_>,
    request: ApiRequest,
) -> (ApiResponse, Option<Reservation>) {
    let path = request.path.clone();
    let mut memory = None;
    match execute(backend, request, &mut memory).await {
        Ok(response) => (response, memory),
        Err(error) => (error.into_response(&path), None),
    }
}

async fn execute(
    backend: Backend<'_>,
    request: ApiRequest,
    memory: &mut Option<Reservation>,
) -> ApiResult {
    let (route, call) = route::resolve(ROUTES, request)?;
    let rule = route.permission;
    rule.check(&call)?;
    let search = backend.search;
    match route.handler {
        Handler::Search(table) => {
            let handler = move |database: &_, call: &_| searches::table(database, call, table);
            read(search, &search.searches, rule, call, handler, memory).await
        }
        Handler::Lookup(table) => {
            let handler = move |database: &_, call: &_| searches::lookup(database, call, table);
            read(search, &search.lookups, rule, call, handler, memory).await
        }
        Handler::Query(handler) => {
            read(search, &search.searches, rule, call, handler, memory).await
        }
        Handler::Change(handler) => {
            let plan = read(search, &search.searches, rule, call, handler, memory).await?;
            apply(search, plan).await
        }
        Handler::Direct(handler) => handler(backend, call).await,
    }
}

/// Runs a handler on a connection of `readers`, with only the rows visible that `rule` lets the
/// caller see. If its page turns out large, it runs again once there is `memory` for that.
async fn read<T: Send + 'static>(
    search: &Search,
    readers: &Readers,
    rule: Rule,
    call: Call,
    handler: impl Fn(&Connection, &Call) -> ApiResult<T> + Copy + Send + 'static,
    memory: &mut Option<Reservation>,
) -> ApiResult<T> {
    let call = Arc::new(call);
    loop {
        let visible = Visible::new(&call.request.access, rule.rows);
        let is_reserved = memory.is_some();
        let call = Arc::clone(&call);
        let query = move |database: &_| {
            page_memory::allow_large_pages(is_reserved);
            run_handler(database, rule, &call, handler)
        };
        match search.read(readers, visible, query).await? {
            Err(ApiError::LargePage) => {
                let reserved = search.page_memory.reserve().await;
                *memory = Some(reserved.ok_or(ApiError::LargePage)?);
            }
            Err(ApiError::Database(error)) => {
                let damage = search.notice_damage(&error);
                return Err(damage.map_or(ApiError::Database(error), ApiError::from));
            }
            result => return result,
        }
    }
}

/// Checks the entity in the path of a call, and runs its handler.
pub fn run_handler<T>(
    database: &Connection,
    rule: Rule,
    call: &Call,
    handler: impl FnOnce(&Connection, &Call) -> ApiResult<T>,
) -> ApiResult<T> {
    rule.check_entity(database, call)?;
    let result = handler(database, call);
    if call.request.body.len() > CACHED_BYTES {
        database.flush_prepared_statement_cache();
    }
    result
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
