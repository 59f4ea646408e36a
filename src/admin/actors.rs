//! `/actors`: the snapshots of all actors.

use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse};

use super::responses::{json, problem};
use beegate_actors::gateway::Gateway;

/// The registry knows only the kinds that have an actor at the moment, which sessions often lack.
const KINDS: &[&str] = &[
    "session",
    "dispatcher",
    "topology",
    "leader-connection",
    "job-activation",
    "job-streams",
    "idempotency",
    "management",
    "fleet",
    "workers",
    "isolation",
    "crashed-sessions",
];

/// The actors ordered by name. `kind=KIND` selects one kind, and `without=KIND` omits one.
pub(super) fn all(request: &HttpRequest, gateway: &Gateway) -> HttpResponse {
    let query = request.query_string();
    let only = query.split('&').find_map(|pair| pair.strip_prefix("kind="));
    let without = query.split('&').find_map(|pair| pair.strip_prefix("without="));
    if let Some(kind) = only
        && !KINDS.contains(&kind)
    {
        return not_found(request, &format!("no actor has the kind '{kind}'"));
    }
    let mut actors =
        gateway.actors_of(|kind| without != Some(kind) && only.is_none_or(|only| only == kind));
    actors.sort_by(|a, b| a.name.cmp(&b.name));
    json(&actors)
}

/// The actor with this name.
pub(super) fn one(request: &HttpRequest, gateway: &Gateway, name: &str) -> HttpResponse {
    match gateway.actors().into_iter().find(|actor| actor.name == name) {
        Some(actor) => json(&actor),
        None => not_found(request, &format!("no actor has the name '{name}'")),
    }
}

fn not_found(request: &HttpRequest, reason: &str) -> HttpResponse {
    let detail = format!("{reason}; /actors?kind=KIND lists one of these: {}", KINDS.join(", "));
    problem(request.path(), StatusCode::NOT_FOUND, "Not Found", detail)
}
