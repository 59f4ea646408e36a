//! Keeps the SDKs for Go and Rust from repeating a creation that may have been executed.

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};

use super::super::exchange::Exchange;
use super::super::problem::Problem;
use super::super::request::user_agent;
use beegate_request_log::Operation;

const CREATION: &str = "/v2/process-instances";

/// Turns the 502 of such a client's creation into 500, which no SDK repeats.
pub(in crate::http) fn prevent(
    exchange: &Exchange<'_>,
    operation: Operation,
    result: Result<HttpResponse, Problem>,
) -> Result<HttpResponse, Problem> {
    let status = result.as_ref().map_or_else(Problem::status, HttpResponse::status);
    let would_start_twice = status == StatusCode::BAD_GATEWAY
        && !exchange.frontend.emulate_8_6
        && exchange.request.method() == Method::POST
        && operation.name == CREATION
        && user_agent::repeats_after_502(exchange.request.headers());
    if !would_start_twice {
        return result;
    }
    match result {
        // The cluster's own response. Its body still names the original status, as RFC 9457 intends.
        Ok(mut response) => {
            *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
            Ok(response)
        }
        Err(problem) => Err(problem.with_status(StatusCode::INTERNAL_SERVER_ERROR, "ABORTED")),
    }
}
