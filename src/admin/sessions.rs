//! `/sessions`: lists client connections, and lets an operator end one.

use std::cmp::Reverse;

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Query;
use actix_web::{HttpRequest, HttpResponse};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::audit;
use super::responses::{bad_request, json as json_response, problem};
use beegate_actors::gateway::{Gateway, SessionStatus};
use beegate_model::{ActorSnapshot, event};
use beegate_request_log::{Operation, Status};

/// How many sessions are listed by default; there may be thousands.
const LISTED: usize = 200;
/// How ending a session appears in the request and audit logs.
const TERMINATE: Operation = Operation::of_operator("DELETE", "/sessions/{id}");

#[derive(Deserialize)]
struct Parameters {
    /// A session's id after `#`, or a part of its client's address, user agent or name.
    #[serde(default)]
    filter: String,
    limit: Option<usize>,
}

/// The totals of all sessions, the busiest of those that match, and the clients that have just left.
pub(super) fn all(request: &HttpRequest, gateway: &Gateway) -> HttpResponse {
    let Parameters { filter, limit } = match Query::from_query(request.query_string()) {
        Ok(Query(parameters)) => parameters,
        Err(error) => return bad_request(request, &error),
    };
    let mut sessions = gateway.statuses::<SessionStatus>();
    let total = sessions.len();
    let polls: u64 = sessions.iter().map(|session| session.observed.open_polls).sum();
    let streams: u64 = sessions.iter().map(|session| session.observed.open_streams).sum();
    let filter = filter.to_lowercase();
    sessions.retain(|session| filter.is_empty() || matches(session, &filter));
    let matching = sessions.len();
    sessions.sort_by_cached_key(|session| {
        let status = &session.observed;
        let waiting = status.in_flight as u64 + status.open_polls + status.open_streams;
        (Reverse((status.bytes, waiting)), session.idle_ms, session.name.clone())
    });
    sessions.truncate(limit.unwrap_or(LISTED));
    let listed: Vec<Entry> = sessions.into_iter().map(Entry::from).collect();
    json_response(&json!({
        "total": total,
        "open_polls": polls,
        "open_streams": streams,
        "matching": matching,
        "sessions": listed,
        "closed": gateway.closed_connections(),
    }))
}

fn matches(session: &ActorSnapshot<SessionStatus>, filter: &str) -> bool {
    match filter.strip_prefix('#') {
        Some(wanted) => session.labels.get("id").is_some_and(|id| id == wanted),
        None => session.observed.names().any(|name| name.to_lowercase().contains(filter)),
    }
}

/// What a session publishes, plus its id, times and mailbox depth.
#[derive(Serialize)]
struct Entry {
    id: Option<u64>,
    age_ms: u64,
    idle_ms: u64,
    depth: u64,
    #[serde(flatten)]
    status: SessionStatus,
}

impl From<ActorSnapshot<SessionStatus>> for Entry {
    fn from(session: ActorSnapshot<SessionStatus>) -> Self {
        let ActorSnapshot { observed, labels, age_ms, idle_ms, depth, .. } = session;
        let id = labels.get("id").and_then(|id| id.parse().ok());
        Self { id, age_ms, idle_ms, depth, status: observed }
    }
}

/// `DELETE /sessions/{id}`.
pub(super) fn end(request: &HttpRequest, gateway: &Gateway, id: &str) -> HttpResponse {
    let path = request.path();
    if request.method() != Method::DELETE {
        let detail = "use DELETE to end a session, or GET /sessions to list them".to_owned();
        let mut response =
            problem(path, StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed", detail);
        response.headers_mut().insert(header::ALLOW, header::HeaderValue::from_static("DELETE"));
        return response;
    }
    match id.parse() {
        Ok(id) => terminate(request, gateway, id),
        Err(_) => {
            let detail = format!("'{id}' is not a session id; see GET /sessions");
            problem(path, StatusCode::BAD_REQUEST, "Bad Request", detail)
        }
    }
}

/// Responds with 202, because the admin port never waits for an actor.
fn terminate(request: &HttpRequest, gateway: &Gateway, id: u64) -> HttpResponse {
    let peer = request.peer_addr();
    let entry = audit::begin(request, gateway, TERMINATE, Some(id));
    let response = if gateway.terminate_session(id) {
        let peer = peer.map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
        event!(Info, "session_terminated", session = id, by = peer);
        HttpResponse::Accepted().finish()
    } else {
        let detail = format!("there is no session with the id {id}");
        problem(request.path(), StatusCode::NOT_FOUND, "Not Found", detail)
    };
    entry.end(Status::Http(response.status().as_u16()));
    response
}
