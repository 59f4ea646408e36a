//! `/requests/tap`: calls as they finish, as one JSON object per line or as server-sent events.

use std::convert::Infallible;
use std::time::Duration;

use actix_web::http::{StatusCode, header};
use actix_web::web::Query;
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt as _};

use super::responses::problem;
use super::role::{Role, forbidden};
use beegate_actors::gateway::Gateway;
use beegate_model::event;
use beegate_request_log::{Event, Filter};

/// The path of the tap.
pub(super) const PATH: &str = "/requests/tap";
/// The path of the embedded broker's event stream.
pub const EVENTS: &str = "/broker/events";
/// Maximum time between writes, so that a disconnected reader is detected.
const HEARTBEAT: Duration = Duration::from_secs(10);

/// The media type of a stream, and the text that its readers ignore.
#[derive(Clone, Copy)]
pub(super) struct Format(&'static str, &'static str);

pub(super) const JSON_LINES: Format = Format("application/x-ndjson", "\n");
const SERVER_EVENTS: Format = Format("text/event-stream", ": \n\n");

/// Streams lines as they arrive, with heartbeats, until the reader's access is `revoked`.
pub(super) fn live(
    lines: impl Stream<Item = String> + 'static,
    Format(media_type, heartbeat): Format,
    revoked: impl Future + 'static,
) -> HttpResponse {
    let body = stream::unfold(Box::pin(lines), move |mut lines| async move {
        let line = match tokio::time::timeout(HEARTBEAT, lines.next()).await {
            Ok(line) => line?,
            Err(_elapsed) => heartbeat.to_owned(),
        };
        Some((Ok::<_, Infallible>(Bytes::from(line)), lines))
    });
    HttpResponse::Ok().content_type(media_type).streaming(body.take_until(revoked))
}

/// Opens a tap. Payloads are available only if `allow_payloads` is set.
pub(super) fn tap(
    request: &HttpRequest,
    gateway: &Gateway,
    role: Role,
    allow_payloads: bool,
    revoked: impl Future + 'static,
) -> HttpResponse {
    let path = request.path();
    let bad = |detail| problem(path, StatusCode::BAD_REQUEST, "Bad Request", detail);
    let query = match Query::<Vec<(String, String)>>::from_query(request.query_string()) {
        Ok(query) => query.into_inner(),
        Err(error) => return bad(error.to_string()),
    };
    let pairs = query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let filter = match Filter::parse(pairs) {
        Ok(filter) => Filter { messages: role == Role::Operator, ..filter },
        Err(detail) => return bad(detail),
    };
    if filter.payloads && role == Role::Reader {
        return forbidden(request, "see payloads");
    }
    if filter.payloads && !allow_payloads {
        let detail = "payloads require admin.tap_payloads = true".to_owned();
        return problem(path, StatusCode::FORBIDDEN, "Forbidden", detail);
    }
    let payloads = filter.payloads;
    let Some(tapped) = gateway.request_log().tap(filter) else {
        let detail = "too many taps are open".to_owned();
        return problem(path, StatusCode::SERVICE_UNAVAILABLE, "Service Unavailable", detail);
    };
    let peer = request.peer_addr().map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
    event!(Info, "tap_opened", asked_by = peer, payloads);
    let accepts = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let as_events = accepts.is_some_and(|accepts| accepts.contains("text/event-stream"));
    let lines = stream::unfold(tapped, move |mut tapped| async move {
        let line = match (tapped.next().await, as_events) {
            (Event::Call(call), false) => format!("{call}\n"),
            (Event::Call(call), true) => format!("data: {call}\n\n"),
            (Event::Lost(count), false) => format!("{{\"lost\":{count}}}\n"),
            (Event::Lost(count), true) => format!("event: lost\ndata: {{\"lost\":{count}}}\n\n"),
        };
        Some((line, tapped))
    });
    live(lines, if as_events { SERVER_EVENTS } else { JSON_LINES }, revoked)
}
