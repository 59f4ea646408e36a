//! The JVM gateway's management endpoints under `/actuator`: cluster configuration, exporters,
//! backups and flow control (monitoring §5).
//!
//! Translates an HTTP request into a
//! [`ManagementOperation`](beegate_model::management::ManagementOperation) and its outcome into a
//! response. These endpoints control the cluster and have no authentication of their own, so they
//! are on the admin port, and on the monitoring port only if configured.

mod exporters;
mod flow_control;
mod integer;
mod patch;
mod physical_tenant;
mod request;
mod response;

use std::time::Duration;

use actix_web::http::{Method, header};
use actix_web::web::{Bytes, Payload};
use actix_web::{HttpRequest, HttpResponse};
use futures::StreamExt;

pub(super) use physical_tenant::names_default;
pub(super) use request::is_dry_run;
use request::{Endpoint, Parsed};
use response::BODY_MAX;
pub(super) use response::Refused;

use beegate_actors::gateway::Gateway;
use beegate_api::http::Miss;
use beegate_model::Release;

/// Timeout for receiving a request body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// The links to the endpoints, as `GET /actuator` lists them.
pub(super) const LINKS: &[(&str, &str, bool)] = &[
    ("backups", "/backups", false),
    ("backups-id", "/backups/{id}", true),
    ("rebalance", "/rebalance", false),
    ("banning-processInstanceKey", "/banning/{processInstanceKey}", true),
    ("flowcontrol", "/flowControl", false),
    ("cluster", "/cluster", false),
    ("exporters", "/exporters", false),
    ("exporting", "/exporting", false),
];

/// Handles a request for the `path` below `/actuator/`.
pub(super) async fn handle(
    request: &HttpRequest,
    payload: Payload,
    gateway: &Gateway,
    path: &str,
) -> HttpResponse {
    match respond(request, payload, gateway, path).await {
        Ok(response) => response,
        Err(refused) => refused.response(request),
    }
}

async fn respond(
    request: &HttpRequest,
    payload: Payload,
    gateway: &Gateway,
    path: &str,
) -> Result<HttpResponse, Refused> {
    let endpoint = Endpoint::find(path)?;
    let method = match *request.method() {
        Method::HEAD => &Method::GET,
        ref method => method,
    };
    let allowed = endpoint.methods();
    if !allowed.contains(method) {
        return Err(Refused::Miss(Miss::Method { allowed: allowed.to_vec() }));
    }
    let media_type = request.headers().get(header::CONTENT_TYPE).and_then(|v| v.to_str().ok());
    if let Some(consumes) = endpoint.consumes(method)
        && !media_type.is_some_and(|given| endpoint.accepts(given))
    {
        return Err(Refused::Miss(Miss::MediaType { consumes }));
    }
    let body = body(payload).await?;
    let Parsed { operation, format } = endpoint.parse(method, request.query_string(), &body)?;
    beegate_request_log::note(|note| {
        note.name("operation", operation.name());
        note.name("parameters", &format!("{operation:?}"));
    });
    // Camunda has the parameter `physicalTenant` from 8.10 on.
    let has_parameter =
        gateway.view().release() >= Some(Release::V8_10) && !gateway.config().compatibility.exact;
    let has_others = gateway.physical_tenants().len() > 1;
    if has_parameter || has_others {
        physical_tenant::check(&operation, request.query_string(), &body, has_others)?;
    }
    let peer = request.peer_addr().map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
    let result = gateway.manage(operation.clone(), peer).await;
    let outcome = result.map_err(|error| Refused::Failed { error, format })?;
    Ok(response::outcome(&operation, format, &outcome))
}

/// Reads a request body within the size and time limits.
pub(super) async fn body(payload: Payload) -> Result<Bytes, Refused> {
    let body = tokio::time::timeout(BODY_TIMEOUT, read(payload));
    body.await.unwrap_or(Err(Refused::TooSlow))
}

async fn read(mut payload: Payload) -> Result<Bytes, Refused> {
    let mut body = Vec::new();
    while let Some(chunk) = payload.next().await {
        let chunk = chunk.map_err(|error| Refused::bad(format!("unreadable body: {error}")))?;
        if body.len() + chunk.len() > BODY_MAX {
            return Err(Refused::TooLarge);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(beegate_api::http::to_utf8(body.into()))
}
