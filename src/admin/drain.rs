//! `/drain`: the shutdown state, and a request to shut down.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde::Serialize;

use super::responses::problem;
use beegate_actors::gateway::Gateway;
use beegate_api::lifecycle::Lifecycle;
use beegate_config::Drain;
use beegate_error::Limit;
use beegate_metrics::Exposition;
use beegate_model::event;

/// The response of `/drain`.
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
    /// The current state.
    pub(super) fn of(gateway: &Gateway, lifecycle: &Lifecycle, settings: &Drain) -> Self {
        Self {
            state: lifecycle.phase().name(),
            cause: lifecycle.cause(),
            for_ms: lifecycle.since().elapsed().as_millis(),
            delay_ms: settings.delay.as_millis(),
            timeout_ms: settings.timeout.as_millis(),
            commands_in_flight: gateway.budget(Limit::InFlight).used(),
            sessions: gateway.budget(Limit::Sessions).used(),
        }
    }
}

/// `POST /drain`: starts a graceful shutdown, like SIGTERM. Returns 202 even if one is in progress.
pub(super) fn start(
    request: &HttpRequest,
    lifecycle: &Lifecycle,
    state: impl FnOnce() -> State,
) -> HttpResponse {
    // Browsers send `Origin`, and no web page may shut the gateway down.
    if request.headers().contains_key(header::ORIGIN) {
        let detail = "requests from web pages are not allowed".to_owned();
        return problem(request.path(), StatusCode::FORBIDDEN, "Forbidden", detail);
    }
    let peer = request.peer_addr().map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
    if lifecycle.request_shutdown(&format!("{peer} on the admin port")) {
        event!(Info, "drain_asked", by = peer);
    }
    HttpResponse::Accepted().json(state())
}

/// Writes the shutdown gauge.
pub(super) fn expose(lifecycle: &Lifecycle, out: &mut Exposition) {
    let help = "Whether the gateway is shutting down.";
    out.gauge("beegate_draining", help, u8::from(lifecycle.is_draining()));
}
