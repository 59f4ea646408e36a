//! Begins the entry of a request in the request log.

use actix_web::HttpRequest;
use actix_web::http::Method;
use actix_web::http::header::{HeaderName, HeaderValue, USER_AGENT};

use super::frontend::Frontend;
use super::transport::connection::Connection;
use beegate_model as model;
use beegate_request_log::{Call, Headers, Operation};

const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");

#[inline]
pub(super) fn begin(
    request: &HttpRequest,
    frontend: &Frontend,
    connection: Option<&Connection>,
) -> Call {
    let client = frontend.client(connection);
    let header = |name: HeaderName| request.headers().get(name).map(HeaderValue::as_bytes);
    let headers = Headers {
        user_agent: header(USER_AGENT),
        traceparent: header(TRACEPARENT),
        tracestate: header(TRACESTATE),
        forwarded_for: frontend.proxies.client_of(client.peer, |name| {
            request.headers().get_all(name).map(HeaderValue::as_bytes).collect()
        }),
    };
    let verb = match *request.method() {
        Method::GET => "GET",
        Method::HEAD => "HEAD",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        Method::OPTIONS => "OPTIONS",
        _ => "other",
    };
    let operation = Operation::unknown(verb);
    frontend.gateway.request_log().begin(client, model::Frontend::Rest, operation, headers)
}
