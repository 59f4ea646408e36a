//! Applies the access rules to the requests for the gateway's endpoints that become no command or poll.
//! `call::execute` and `call::poll` check those, and `forwarded_access` what has no endpoint here.

use actix_web::web::Query;

use super::endpoint::{Body, Endpoint};
use super::exchange::Exchange;
use super::request::body::announced_length;
use crate::call::CallKind;
use crate::call::access::{AccessRequest, Requester};
use crate::call::lookups::Login;
use crate::call::lookups::definitions::Lookup;
use beegate_access::{Names, UnknownFact};
use beegate_error::GatewayError;
use beegate_model::AccessOperation::Operate;
use beegate_model::{AccessOperation, Command};

pub(super) const NO_SIZE: UnknownFact = UnknownFact(
    "The rules need the request's size. Send it with a Content-Length, and without compression.",
);

pub(super) const NOT_READ: UnknownFact = UnknownFact(
    "The rules need to know what this request does, but it is forwarded, and the gateway cannot \
     read it. Send it to /v2 with an Authorization header, or as plain JSON in UTF-8 with no field \
     twice.",
);

pub(super) type Checked = Result<(), GatewayError>;

/// Checks a request for an endpoint, unless that is left to its command or poll.
#[inline]
pub(super) fn check_endpoint(
    exchange: &Exchange<'_>,
    endpoint: &'static Endpoint,
    body: &[u8],
) -> Checked {
    if !has_rules(exchange) || matches!(endpoint.kind(), CallKind::Command(_) | CallKind::Jobs) {
        return Ok(());
    }
    let operation = endpoint.operation();
    match operation.access.filter(|_| !operation.is_exempt) {
        Some(access) => {
            requester(exchange).check(AccessRequest::plain(access, Ok(body.len() as u64)))
        }
        None => Ok(()),
    }
}

/// Checks a request for the gateway's own documents, whose content is streamed.
pub(super) fn check_documents(exchange: &Exchange<'_>, endpoint: &'static Endpoint) -> Checked {
    if !has_rules(exchange) {
        return Ok(());
    }
    let length = announced_length(exchange.request.headers());
    let bytes = if endpoint.body == Body::Upload { length.ok_or(NO_SIZE) } else { Ok(0) };
    let operation = endpoint.operation().access.unwrap_or(Operate);
    requester(exchange).check(AccessRequest {
        tenants: in_query(exchange),
        ..AccessRequest::plain(operation, bytes)
    })
}

/// Checks a command that is left to the cluster's REST API, and that the gateway may not understand.
pub(super) async fn check_left_command(
    exchange: &Exchange<'_>,
    endpoint: &Endpoint,
    command: Option<&Command>,
    body: &[u8],
) -> Checked {
    if !has_rules(exchange) || endpoint.kind().is_exempt() {
        return Ok(());
    }
    let requester = requester(exchange);
    let Some(command) = command else {
        let operation = endpoint.kind().operation("", "").access.unwrap_or(Operate);
        return requester.check(unread(operation, Ok(body.len() as u64)));
    };
    let lookup = lookup(exchange, Login::Header(exchange.authorization()));
    let session = exchange.session()?;
    let denial = requester.denial_of_command(command, body.len(), false, lookup, &session).await?;
    denial.map_or(Ok(()), |denial| Err(denial.record(requester.gateway)))
}

pub(super) fn has_rules(exchange: &Exchange<'_>) -> bool {
    exchange.frontend.gateway.access().has_rules()
}

pub(super) fn requester<'a>(exchange: &'a Exchange<'_>) -> Requester<'a> {
    let gateway = exchange.gateway();
    let physical_tenant = gateway.physical_tenant();
    Requester { gateway, caller: exchange.known_caller(), session: None, physical_tenant }
}

pub(super) fn lookup<'a>(exchange: &'a Exchange<'_>, login: Login<'a>) -> Lookup<'a> {
    let caller = exchange.known_caller().unwrap_or(exchange.caller());
    Lookup { lookups: &exchange.frontend.lookups, gateway: exchange.gateway(), caller, login }
}

/// A request of which only the operation is known.
pub(super) fn unread(
    operation: AccessOperation,
    bytes: Result<u64, UnknownFact>,
) -> AccessRequest<'static> {
    AccessRequest {
        names: Err(NOT_READ),
        tenants: Err(NOT_READ),
        ..AccessRequest::plain(operation, bytes)
    }
}

/// The tenants in the query, as documents and Tasklist take them.
pub(super) fn in_query(exchange: &Exchange<'_>) -> Names<'static> {
    let query = Query::<Vec<(String, String)>>::from_query(exchange.request.query_string());
    let pairs = query.map_err(|_| NOT_READ)?.into_inner().into_iter();
    Ok(pairs.filter(|(name, _)| name == "tenantId").map(|(_, tenant)| tenant.into()).collect())
}
