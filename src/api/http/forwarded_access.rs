//! Applies the access rules to forwarded requests, and to the messages of MCP.
//!
//! Invariant: a request whose operation is not certain must pass as each that it may be.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use actix_web::HttpMessage as _;
use actix_web::http::Method;
use actix_web::http::header::CONTENT_ENCODING;
use bytes::Bytes;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::access::{Checked, NO_SIZE, NOT_READ, has_rules, in_query, lookup, requester, unread};
use super::embedded::mcp::calls;
use super::endpoint::MULTIPART;
use super::exchange::Exchange;
use super::forward::operation::{is_of_application, plainest};
use super::forward::{MCP, RequestBody, Target, cookies};
use super::request::body::announced_length;
use super::request::media;
use super::response::rejection::Rejection;
use super::router::Found;
use crate::call::access::{AccessRequest, NO_PROCESS_ID, NO_RESOURCE_ID, Requester};
use crate::call::lookups::sessions::SESSION_REJECTED;
use crate::call::lookups::{Cookie, Login, LookupQuota};
use crate::call::{CallKind, offload_if_large};
use crate::physical_tenant;
use beegate_access::{Decision, Names, UnknownFact};
use beegate_auth::Refusal;
use beegate_error::GatewayError;
use beegate_model::AccessOperation::{Operate, Read, Start};
use beegate_model::{CommandKind, DEFAULT_PHYSICAL_TENANT};
use beegate_request_log::{current, note};

/// A longer batch of MCP is not read, because each of its messages passes all rules.
const BATCH_MAX: usize = 100;

/// Checks a message for the gateway's MCP server. The calls that a tool makes are checked one by one.
pub(super) async fn check_own_mcp(exchange: &Exchange<'_>, body: &Bytes) -> Checked {
    note(|note| note.operation.access = Some(Read));
    if !has_rules(exchange) {
        return Ok(());
    }
    let copy = body.clone();
    let read =
        move || Ok::<_, GatewayError>(matches!(calls::read(&copy).as_deref(), Some([Some(_)])));
    if offload_if_large(body.len(), read).await? {
        return Ok(());
    }
    requester(exchange).check(AccessRequest::plain(Read, Ok(body.len() as u64)))
}

/// Whether a forwarded request's body should be read first. Uploads may have any size.
pub(super) fn needs_body(exchange: &Exchange<'_>, target: &Target) -> bool {
    let headers = exchange.request.headers();
    if is_mcp(target) {
        // The logs name its tool too. For the metrics alone, a body without a length stays streamed.
        let is_audited = || exchange.frontend.gateway.config().audit_log.enabled;
        return announced_length(headers).is_some() || has_rules(exchange) || is_audited();
    }
    has_rules(exchange)
        && !target.operation.is_exempt
        && media::content_type(headers).is_none_or(|given| given != MULTIPART)
}

/// Checks a request that is forwarded as it is, and logs the tool of a call of MCP.
pub(super) async fn check_forwarded(
    exchange: &Exchange<'_>,
    target: &Target,
    body: &RequestBody,
) -> Result<(), Rejection> {
    if !is_mcp(target) && (!has_rules(exchange) || target.operation.is_exempt) {
        return Ok(());
    }
    // Boxed, so that other requests do not carry its state.
    Box::pin(check_each(exchange, target, body)).await
}

async fn check_each(
    exchange: &Exchange<'_>,
    target: &Target,
    body: &RequestBody,
) -> Result<(), Rejection> {
    let all = asked_of_cluster(exchange, target, body).await?;
    let physical_tenant =
        physical_tenant::named_in(&target.path).unwrap_or(DEFAULT_PHYSICAL_TENANT);
    let mut requester = Requester { physical_tenant, ..requester(exchange) };
    let header = if exchange.is_session { cookies(exchange.request) } else { Vec::new() };
    let cookie =
        Cookie { header: &header, physical_tenant: physical_tenant::written_in(&target.path) };
    let mut needs_login = exchange.needs_login.clone();
    let session = exchange.session()?;
    let mut quota = LookupQuota::new(&session);
    let mut user = None;
    let needs_user = |requested| {
        let Decision { reported_by, refusal, lacks_caller, .. } = requester.preview(requested);
        lacks_caller && (refusal.is_some() || !reported_by.is_empty())
    };
    if exchange.is_session && requester.caller.is_none() && all.iter().any(needs_user) {
        let peer = exchange.client().peer.map(|peer| peer.ip());
        let client = current(|call| call?.forwarded_for).or(peer);
        let lookups = &exchange.frontend.lookups;
        let answer = lookups.session(requester.gateway, cookie, client, &mut quota).await?;
        match &answer {
            Ok(found) => note(|note| note.principal = Some(Arc::clone(&found.name))),
            // After a 401, a web application ends its session. An outage must not cause that.
            Err(unknown) => {
                needs_login = (*unknown == SESSION_REJECTED).then_some(Refusal::Rejected)
            }
        }
        user = Some(answer);
    }
    requester.session = user.as_ref().map(|user| user.as_deref().map_err(|unknown| *unknown));
    // For any other physical tenant, the gateway would not notice a restore.
    let may_look_up = physical_tenant == &**requester.gateway.physical_tenant()
        && (exchange.is_session || requester.caller.is_some());
    let login = match exchange.is_session {
        true => Login::Session(cookie),
        false => Login::Header(exchange.authorization()),
    };
    for mut requested in all {
        if may_look_up {
            requester.name_definition(&mut requested, lookup(exchange, login), &mut quota).await?;
        }
        let Some(denial) = requester.denial(requested) else { continue };
        // Clients log in, or renew their token, only after a 401. That can only supply a fact.
        let login = needs_login.filter(|_| denial.lacks_fact());
        let error = denial.record(requester.gateway);
        return Err(login.map_or_else(|| error.into(), Rejection::Unauthenticated));
    }
    quota.refund();
    Ok(())
}

/// The MCP server at `/mcp`, or any below it.
fn is_mcp(target: &Target) -> bool {
    target.operation.name == "/mcp/**" && target.method == Method::POST
}

async fn asked_of_cluster(
    exchange: &Exchange<'_>,
    target: &Target,
    body: &RequestBody,
) -> Result<Vec<AccessRequest<'static>>, GatewayError> {
    let Exchange { request, frontend, .. } = *exchange;
    let mut encodings = request.headers().get_all(CONTENT_ENCODING);
    let is_compressed = encodings.any(|encoding| encoding != "identity");
    let is_utf8 = request.encoding().is_ok_and(|encoding| encoding.name() == "UTF-8");
    let (bytes, json) = match body {
        _ if is_compressed => (Err(NO_SIZE), Bytes::new()),
        RequestBody::Buffered(body) if is_utf8 => (Ok(body.len() as u64), body.clone()),
        RequestBody::Buffered(body) => (Ok(body.len() as u64), Bytes::new()),
        RequestBody::Streamed(_) => {
            (announced_length(request.headers()).ok_or(NO_SIZE), Bytes::new())
        }
    };
    if is_mcp(target) {
        let path = physical_tenant::strip_prefix(&target.path).trim_end_matches('/');
        let is_cluster = path == MCP;
        return offload_if_large(json.len(), move || Ok(of_mcp(&json, is_cluster, bytes))).await;
    }
    let operation = target.operation.access.unwrap_or(Operate);
    let plain = AccessRequest::plain(operation, bytes);
    let Some(row) =
        frontend.router.lookup_relative(&target.method, target.path.trim_end_matches('/'))
    else {
        return Ok(of_unknown_route(exchange, target, plain));
    };
    if let Some(tenant) = in_path(&row) {
        return Ok(vec![AccessRequest { tenants: Ok(vec![tenant]), ..plain }]);
    }
    let CallKind::Command(kind) = row.endpoint.kind() else { return Ok(vec![plain]) };
    if kind == CommandKind::DeleteResource {
        let definition = row.variables[0].and_then(|(_, key)| key_of(key));
        return Ok(vec![AccessRequest { names: Err(NO_RESOURCE_ID), definition, ..plain }]);
    }
    offload_if_large(json.len(), move || Ok(Vec::from_iter(of_command(kind, &json, plain)))).await
}

fn in_path(row: &Found<'_>) -> Option<Cow<'static, str>> {
    let (_, tenant) = row.variables.into_iter().flatten().find(|(name, _)| *name == "tenantId")?;
    Some(percent_encoding::percent_decode_str(tenant).decode_utf8_lossy().into_owned().into())
}

fn of_unknown_route(
    exchange: &Exchange<'_>,
    target: &Target,
    plain: AccessRequest<'static>,
) -> Vec<AccessRequest<'static>> {
    if !target.operation.changes {
        return vec![plain];
    }
    if plain.operation != Operate {
        let mut requested = vec![match plain.operation {
            Start => {
                AccessRequest { names: started(&target.path), tenants: in_query(exchange), ..plain }
            }
            _ => AccessRequest { names: Err(NO_RESOURCE_ID), ..plain },
        }];
        // Any other path only ends like a start or a deletion.
        if !is_of_application(&target.path) {
            requested.push(AccessRequest::plain(Operate, plain.bytes));
        } else {
            requested[0].definition = process_in(&target.path).and_then(key_of);
        }
        return requested;
    }
    let path = plainest(&target.path);
    let in_v2 = path.find("/v2/").map_or("", |start| &path[start..]);
    let similar = exchange.frontend.router.lookup_relative(&target.method, in_v2);
    let possible = match similar.and_then(|row| row.endpoint.operation().access) {
        _ if path.ends_with("/graphql") || path.contains("/mcp/") => vec![Start, Read],
        Some(operation) if operation != Operate => vec![operation],
        _ => Vec::new(),
    };
    let others = possible.into_iter().map(|operation| unread(operation, plain.bytes));
    [plain.clone()].into_iter().chain(others).collect()
}

/// The id or key in a path of Tasklist or Operate. Which of them it is depends on their version.
fn process_in(path: &str) -> Option<&str> {
    let (collection, process) = path.strip_suffix("/start").unwrap_or(path).rsplit_once('/')?;
    (!collection.ends_with("/decisions")).then_some(process)
}

/// A key that the cluster cannot read as any other number.
fn key_of(text: &str) -> Option<i64> {
    text.parse().ok().filter(|key: &i64| *key >= 0 && key.to_string() == text)
}

/// The process id in a path of Tasklist.
fn started(path: &str) -> Names<'static> {
    let process = process_in(path).filter(|_| path.ends_with("/start"));
    // No id begins with a digit.
    let is_id = |id: &&str| id.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    let id = process.filter(is_id).filter(|id| !id.contains('%'));
    id.map(|id| vec![id.to_owned().into()]).ok_or(NO_PROCESS_ID)
}

/// What rules need of a command's JSON. Unlike the cluster's parser, this one refuses a field twice.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fields {
    process_definition_id: Option<String>,
    process_definition_key: Option<Value>,
    name: Option<String>,
    signal_name: Option<String>,
    tenant_id: Option<String>,
    changeset: Option<BTreeMap<String, Option<IgnoredAny>>>,
}

/// Adds what the body of a command names. `None` if it only changes a job's timeout.
fn of_command(
    kind: CommandKind,
    json: &[u8],
    plain: AccessRequest<'static>,
) -> Option<AccessRequest<'static>> {
    use CommandKind::{BroadcastSignal, CreateProcessInstance, EvaluateConditional, UpdateJob};
    let fields = serde_json::from_slice::<Fields>(json).ok();
    if kind == UpdateJob
        && let Some(Fields { changeset: Some(changes), .. }) = &fields
        && changes.iter().all(|(name, value)| name == "timeout" || value.is_none())
    {
        return None;
    }
    if !kind.names_tenant() {
        return Some(plain);
    }
    let Some(fields) = fields.filter(|_| kind != CommandKind::Deploy) else {
        return Some(unread(plain.operation, plain.bytes));
    };
    let definition = match &fields.process_definition_key {
        _ if kind != CreateProcessInstance || fields.process_definition_id.is_some() => None,
        Some(Value::String(key)) => key_of(key),
        Some(Value::Number(key)) => key_of(&key.to_string()),
        _ => None,
    };
    let name = match kind {
        CreateProcessInstance if fields.process_definition_key.is_none() => {
            fields.process_definition_id.ok_or(NO_PROCESS_ID)
        }
        CreateProcessInstance | EvaluateConditional => Err(NO_PROCESS_ID),
        BroadcastSignal => fields.signal_name.ok_or(NOT_READ),
        _ => fields.name.ok_or(NOT_READ),
    };
    let tenant = fields.tenant_id.unwrap_or_default();
    Some(AccessRequest {
        names: name.map(|name| vec![name.into()]),
        tenants: Ok(vec![tenant.into()]),
        definition,
        ..plain
    })
}

/// The tools of any other server than the cluster's are processes, unless they are known.
fn of_mcp(
    json: &[u8],
    is_cluster: bool,
    bytes: Result<u64, UnknownFact>,
) -> Vec<AccessRequest<'static>> {
    let Some(messages) = calls::read(json).filter(|messages| messages.len() <= BATCH_MAX) else {
        return Vec::from([Operate, Start, Read].map(|operation| unread(operation, bytes)));
    };
    let mut requested = Vec::new();
    let mut tools = Vec::new();
    for message in messages {
        let Some(call) = message else {
            requested.push(AccessRequest::plain(Read, bytes));
            continue;
        };
        match call.operation() {
            Some((_, true)) => {}
            Some((Start, _)) if is_cluster => {
                let arguments = call.arguments.map_or("{}", |arguments| arguments.get());
                let plain = AccessRequest::plain(Start, bytes);
                requested.extend(of_command(
                    CommandKind::CreateProcessInstance,
                    arguments.as_bytes(),
                    plain,
                ));
            }
            Some((Read, _)) => requested.push(AccessRequest::plain(Read, bytes)),
            _ if is_cluster => requested.push(AccessRequest::plain(Operate, bytes)),
            known => {
                // The server may have this tool too, or a process with its name.
                if known == Some((Operate, false)) {
                    requested.push(AccessRequest::plain(Operate, bytes));
                }
                requested.push(AccessRequest {
                    names: Err(NO_PROCESS_ID),
                    ..AccessRequest::plain(Start, bytes)
                });
            }
        }
        tools.push(call.name);
    }
    let change = requested.iter().map(|it| it.operation).find(|operation| *operation != Read);
    note(|note| {
        note.operation.access = Some(change.unwrap_or(Read));
        note.operation.is_exempt = requested.is_empty();
        if !tools.is_empty() {
            note.name("tool", &tools.join(","));
        }
    });
    requested
}
