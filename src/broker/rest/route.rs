//! A row of the route table, and how a request finds its row.

use futures::future::BoxFuture;
use http::Method;
use percent_encoding::percent_decode_str;
use rusqlite::Connection;

use super::call::{Backend, Call};
use super::openapi::operation::{Operation, variable_name};
use super::permissions::Rule;
use super::request::{ApiError, ApiRequest, ApiResult};
use crate::partition::entry::Entry;
use crate::search::batches::NewBatch;
use crate::search::columns::Table;

/// One operation of the API.
#[derive(Debug)]
pub struct Route {
    /// Its method.
    pub method: Method,
    /// The path after `/v2/`, with variables in braces.
    pub path: &'static str,
    /// What a caller needs.
    pub permission: Rule,
    /// What executes it.
    pub handler: Handler,
    /// What describes it.
    pub schema: Schema,
}

/// The code of a route. A connection shows only the rows that the route's rule lets the caller see.
#[derive(Clone, Copy, Debug)]
pub enum Handler {
    /// Searches a table.
    Search(&'static Table),
    /// Returns the row of a table that the path addresses.
    Lookup(&'static Table),
    /// Reads anything else.
    Query(fn(&Connection, &Call) -> ApiResult),
    /// Selects what to change.
    Change(fn(&Connection, &Call) -> ApiResult<Plan>),
    /// Needs no query.
    Direct(fn(Backend<'_>, Call) -> BoxFuture<'_, ApiResult>),
}

/// A change to the metadata that is validated, but not made yet.
#[derive(Debug)]
pub enum Plan {
    /// Starts a batch operation.
    Batch(NewBatch),
    /// Deletes from the history.
    Delete(Entry),
}

/// The description of a route in OpenAPI.
#[derive(Clone, Copy, Debug)]
pub enum Schema {
    /// A search of a table.
    Search(&'static Table),
    /// One row of a table.
    Lookup(&'static Table),
    /// What a function writes.
    Custom(fn(&mut Operation<'_>)),
    /// None: the gateway describes the route, or only the gateway calls it.
    Internal,
}

impl Route {
    /// A GET.
    pub const fn get(
        path: &'static str,
        permission: Rule,
        handler: Handler,
        schema: Schema,
    ) -> Self {
        Self { method: Method::GET, path, permission, handler, schema }
    }

    /// A POST.
    pub const fn post(
        path: &'static str,
        permission: Rule,
        handler: Handler,
        schema: Schema,
    ) -> Self {
        Self { method: Method::POST, path, permission, handler, schema }
    }

    /// A PUT.
    pub const fn put(
        path: &'static str,
        permission: Rule,
        handler: Handler,
        schema: Schema,
    ) -> Self {
        Self { method: Method::PUT, path, permission, handler, schema }
    }

    /// A DELETE.
    pub const fn delete(
        path: &'static str,
        permission: Rule,
        handler: Handler,
        schema: Schema,
    ) -> Self {
        Self { method: Method::DELETE, path, permission, handler, schema }
    }

    /// A POST that searches a table.
    pub const fn search(path: &'static str, permission: Rule, table: &'static Table) -> Self {
        Self::post(path, permission, Handler::Search(table), Schema::Search(table))
    }

    /// A GET of one row of a table.
    pub const fn lookup(path: &'static str, permission: Rule, table: &'static Table) -> Self {
        Self::get(path, permission.on(table), Handler::Lookup(table), Schema::Lookup(table))
    }

    /// The names and decoded values of its variables, if `path` matches.
    fn bind(&self, path: &str) -> Option<Vec<(&'static str, String)>> {
        let mut segments = path.split('/');
        let mut variables = Vec::new();
        for part in self.path.split('/') {
            let segment = percent_decode_str(segments.next()?).decode_utf8_lossy();
            match variable_name(part) {
                Some(name) if !segment.is_empty() => variables.push((name, segment.into_owned())),
                None if part == segment => {}
                _ => return None,
            }
        }
        segments.next().is_none().then_some(variables)
    }
}

/// Finds the route of a request. No two routes match the same request.
///
/// # Errors
/// There is none. The gateway has already refused unknown methods on known paths.
pub fn resolve(routes: &[Route], request: ApiRequest) -> ApiResult<(&Route, Call)> {
    let mut candidates = routes.iter().filter(|route| route.method == request.method);
    let matched = candidates.find_map(|route| Some((route, route.bind(&request.path)?)));
    let (route, variables) = matched.ok_or(ApiError::NoSuchPath)?;
    Ok((route, Call { request, variables }))
}
