//! Applies [`call::repetition`](crate::call::repetition) to the SDKs for Go and Rust, which send a
//! request again after 502 and 504. They get 500 instead.

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};

use super::super::exchange::Exchange;
use super::super::forward::Target;
use super::super::problem::Problem;
use super::super::request::user_agent;
use crate::call::CallKind;
use crate::call::repetition::{Repeated, must_not_repeat, note_timeout};

type Outcome = Result<HttpResponse, Problem>;

/// Whether the outcome is unknown, and the client would send its request again.
pub(in crate::http) fn is_invited(exchange: &Exchange<'_>, result: &Outcome) -> bool {
    matches!(status_of(result), StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT)
        && user_agent::repeats_after_502_and_504(exchange.request.headers())
}

/// Changes the status of a result that [`is_invited`], if a repetition would do harm.
#[cold]
pub(in crate::http) fn prevent(
    exchange: &Exchange<'_>,
    repeated: Repeated<'_>,
    result: Outcome,
) -> Outcome {
    if !must_not_repeat(repeated, exchange.gateway()) {
        return result;
    }
    let timed_out = status_of(&result) == StatusCode::GATEWAY_TIMEOUT;
    if timed_out {
        note_timeout();
    }
    match result {
        // The cluster's own response. Its body still names the original status, as RFC 9457 intends.
        Ok(mut response) => {
            *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
            Ok(response)
        }
        Err(problem) => {
            let title = if timed_out { "DEADLINE_EXCEEDED" } else { "ABORTED" };
            Err(problem.with_status(StatusCode::INTERNAL_SERVER_ERROR, title))
        }
    }
}

/// Applies the rule to a request that was forwarded without being read.
pub(in crate::http) fn prevent_forwarded(
    exchange: &Exchange<'_>,
    target: &Target,
    result: Outcome,
) -> Outcome {
    // PUT and DELETE may be repeated (RFC 9110, 9.2.2).
    if !target.operation.changes
        || matches!(target.method, Method::PUT | Method::DELETE)
        || !is_invited(exchange, &result)
    {
        return result;
    }
    let row = exchange.frontend.router.lookup_relative(&target.method, &target.path);
    let repeated = match row.map(|row| row.endpoint.kind()) {
        Some(CallKind::Command(kind)) => Repeated::Command { kind, record: None },
        _ => Repeated::UnknownChange,
    };
    prevent(exchange, repeated, result)
}

fn status_of(result: &Outcome) -> StatusCode {
    result.as_ref().map_or_else(Problem::status, HttpResponse::status)
}
