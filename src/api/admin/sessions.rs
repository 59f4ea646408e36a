//! `/sessions`: lists client connections, and lets an operator end one.

use std::cmp::Reverse;

use actix_web::http::{Method, StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::responses::problem;
use beegate_actors::gateway::Gateway;
use beegate_model::{ActorSnapshot, Frontend};
use beegate_request_log::{Client, Headers, Operation, Status};

/// How many sessions are listed; there may be thousands.
const LISTED_MAX: usize = 200;
/// How ending a session appears in the request and audit logs.
const TERMINATE: Operation =
    Operation { verb: "DELETE", name: "/sessions/{id}", waits: false, changes: true };

/// The totals of all sessions, and the busiest sessions.
pub(super) fn all(gateway: &Gateway) -> Value {
    let mut sessions = gateway.actors_of(|kind| kind == "session");
    let total = sessions.len();
    let count = |session: &ActorSnapshot, name: &str| session.observed[name].as_u64().unwrap_or(0);
    let sum = |name: &str| sessions.iter().map(|session| count(session, name)).sum::<u64>();
    let (polls, streams) = (sum("open_polls"), sum("open_streams"));
    sessions.sort_by_cached_key(|session| {
        let waiting = ["in_flight", "open_polls", "open_streams"].map(|name| count(session, name));
        (Reverse(waiting.iter().sum::<u64>()), session.idle_ms, session.name.clone())
    });
    sessions.truncate(LISTED_MAX);
    let listed: Vec<Value> = sessions.into_iter().map(entry).collect();
    json!({ "total": total, "open_polls": polls, "open_streams": streams, "sessions": listed })
}

/// What the session publishes, plus its id, times and mailbox depth.
fn entry(session: ActorSnapshot) -> Value {
    let ActorSnapshot { mut observed, labels, age_ms, idle_ms, depth, .. } = session;
    if let Value::Object(fields) = &mut observed {
        let id = labels.get("id").and_then(|id| id.parse::<u64>().ok());
        fields.insert("id".to_owned(), json!(id));
        fields.insert("age_ms".to_owned(), json!(age_ms));
        fields.insert("idle_ms".to_owned(), json!(idle_ms));
        fields.insert("depth".to_owned(), json!(depth));
    }
    observed
}

/// Handles `/sessions/{id}`; `None` for any other path.
pub(super) fn handle(request: &HttpRequest, gateway: &Gateway) -> Option<HttpResponse> {
    let path = request.path();
    let id = path.strip_prefix("/sessions/")?;
    if request.method() != Method::DELETE {
        let detail = "use DELETE to end a session, or GET /sessions to list them".to_owned();
        let mut response =
            problem(path, StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed", detail);
        response.headers_mut().insert(header::ALLOW, header::HeaderValue::from_static("DELETE"));
        return Some(response);
    }
    Some(match id.parse() {
        Ok(id) => terminate(request, gateway, id),
        Err(_) => {
            let detail = format!("'{id}' is not a session id; see GET /sessions");
            problem(path, StatusCode::BAD_REQUEST, "Bad Request", detail)
        }
    })
}

/// Responds with 202, because the admin port never waits for an actor.
fn terminate(request: &HttpRequest, gateway: &Gateway, id: u64) -> HttpResponse {
    let peer = request.peer_addr();
    let user_agent = request.headers().get(header::USER_AGENT).map(header::HeaderValue::as_bytes);
    let headers = Headers { user_agent, ..Headers::default() };
    // The log entry has the operator's address and the id of the session that is ended.
    let client = Client::new(id, peer, None);
    let entry = gateway.request_log().begin(&client, Frontend::Rest, TERMINATE, headers);
    let response = if gateway.terminate_session(id) {
        let peer = peer.map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
        log::info!("event=session_terminated session={id} by={peer}");
        HttpResponse::Accepted().finish()
    } else {
        let detail = format!("there is no session with the id {id}");
        problem(request.path(), StatusCode::NOT_FOUND, "Not Found", detail)
    };
    entry.end(Status::Http(response.status().as_u16()));
    response
}
