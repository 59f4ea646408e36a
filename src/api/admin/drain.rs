//! Whether the gateway leaves, and asking it to.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde::Serialize;

use super::answers::problem;
use crate::lifecycle::Lifecycle;
use beegate_actors::gateway::Gateway;
use beegate_config::Drain;
use beegate_metrics::{Exposition, Kind};

/// What `/drain` shows.
#[derive(Debug, Serialize)]
pub(super) struct State {
    state: &'static str,
    cause: Option<String>,
    for_ms: u128,
    delay_ms: u128,
    timeout_ms: u128,
    commands_in_flight: usize,
    sessions: usize,
}

impl State {
    /// As of now.
    pub(super) fn of(gateway: &Gateway, lifecycle: &Lifecycle, times: &Drain) -> Self {
        let [commands, _bytes, sessions] = gateway.limits();
        Self {
            state: lifecycle.phase().name(),
            cause: lifecycle.cause(),
            for_ms: lifecycle.since().elapsed().as_millis(),
            delay_ms: times.delay.as_millis(),
            timeout_ms: times.timeout.as_millis(),
            commands_in_flight: commands.used,
            sessions: sessions.used,
        }
    }
}

/// `POST /drain`: the gateway leaves and ends, as after SIGTERM. 202, also when it leaves already.
pub(super) fn ask(
    request: &HttpRequest,
    lifecycle: &Lifecycle,
    state: impl FnOnce() -> State,
) -> HttpResponse {
    // A browser says from which page it comes; no page has business here.
    if request.headers().contains_key(header::ORIGIN) {
        let detail = "this is not for web pages".to_owned();
        return problem(request.path(), StatusCode::FORBIDDEN, "Forbidden", detail);
    }
    let peer = request.peer_addr().map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
    if lifecycle.request_shutdown(&format!("{peer} on the admin port")) {
        log::info!("event=drain_asked by={peer}");
    }
    HttpResponse::Accepted().json(state())
}

/// Appends whether it leaves.
pub(super) fn expose(lifecycle: &Lifecycle, out: &mut Exposition) {
    const LEAVING: &str = "beegate_leaving";
    out.family(LEAVING, Kind::Gauge, "Whether the gateway is about to end.");
    out.sample(LEAVING, &[], u8::from(lifecycle.is_leaving()));
}
