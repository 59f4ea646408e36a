//! The checks of a body that has been read, before it is translated or forwarded.

use bytes::Bytes;

use super::audit;
use super::embedded::{release_searches, value_types};
use super::endpoint::Endpoint;
use super::exchange::Exchange;
use super::forward::Target;
use super::json::items::{self, VariablesOf};
use super::problem::Problem;
use super::request::charset;
use beegate_operations::TOOL_HEADER;

/// Who parses a body.
#[derive(Clone, Copy)]
pub(super) enum Reader<'a> {
    /// An endpoint of the gateway.
    Endpoint(&'static Endpoint),
    /// The gateway's MCP server.
    Mcp(&'a Target),
    /// The REST API of the cluster or of the embedded broker.
    Upstream(&'a Target),
}

/// Reads a body for the audit log, and refuses one with too many items, a value of the wrong type, a
/// filter of another release or a user's unknown field. Each step is boxed, because most commands need
/// none.
pub(super) async fn check(
    exchange: &Exchange<'_>,
    reader: Reader<'_>,
    body: &Bytes,
) -> Result<(), Problem> {
    let Exchange { request, frontend, .. } = *exchange;
    let (operation, variables) = match reader {
        Reader::Endpoint(endpoint) => (endpoint.operation(), endpoint.variables()),
        Reader::Mcp(target) => (target.operation, Some(VariablesOf::Tool)),
        // Unlike a cluster, the embedded broker parses it in this process.
        Reader::Upstream(target) => {
            (target.operation, frontend.embedded.then_some(VariablesOf::None))
        }
    };
    let id_fields = audit::id_fields(operation, frontend);
    if !id_fields.is_empty() {
        // A body for a cluster is still in its client's encoding.
        let text = charset::decode(request, body.clone());
        let is_readable = Box::pin(audit::body(id_fields, text)).await?;
        // A cluster refuses other unreadable bodies itself. But it guesses UTF-16 and UTF-32, and
        // would make a change whose entry does not name its object.
        if !is_readable && body.contains(&0) {
            return Err(Problem::invalid("The body is not JSON in UTF-8: send it as UTF-8"));
        }
    }
    if let Some(variables) = variables
        && items::may_be_too_many(body)
    {
        Box::pin(items::check(body.clone(), variables)).await?;
    }
    if let Reader::Mcp(target) | Reader::Upstream(target) = reader {
        audit::forwarded_body(target, body.len() as u64);
    }
    if let Reader::Upstream(_) = reader
        && let Some(release) = frontend.unknown_fields.release_of_searches()
        && !request.headers().contains_key(TOOL_HEADER)
    {
        let is_strict = frontend.unknown_fields.is_strict();
        Box::pin(release_searches::check(release, is_strict, operation.name, body.clone())).await?;
    }
    if let Reader::Upstream(_) = reader
        && frontend.unknown_fields.concerns_user(operation.name)
    {
        Box::pin(frontend.unknown_fields.check_user(body.clone())).await?;
    }
    if !value_types::applies(request, frontend) {
        return Ok(());
    }
    match reader {
        Reader::Endpoint(it) => Box::pin(value_types::check_command(it, body.clone())).await,
        Reader::Upstream(_) => Box::pin(value_types::check_search(body.clone())).await,
        // Its tools have schemas of their own.
        Reader::Mcp(_) => Ok(()),
    }
}
