//! How requests are answered where callers have to prove who they are (rest-v2 §4).

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderName, HeaderValue};

use super::problem::Problem;
use crate::call::Guard;
use beegate_auth::Refusal;

/// What responses carry where callers have to prove who they are.
const HEADERS: [(HeaderName, &str); 3] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::X_XSS_PROTECTION, "0"),
    (header::X_FRAME_OPTIONS, "DENY"),
];

/// The same, for responses that do not say themselves how long they may be kept.
const NOT_KEPT: [(HeaderName, &str); 3] = [
    (header::CACHE_CONTROL, "no-cache, no-store, max-age=0, must-revalidate"),
    (header::PRAGMA, "no-cache"),
    (header::EXPIRES, "0"),
];

/// The media type of refusals, which alone names a charset.
const PROBLEM: HeaderValue = HeaderValue::from_static("application/problem+json;charset=UTF-8");

/// Seconds after which passwords are likely to be checked again.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("1");

/// What somebody is told who may not call: status 401, or 503 when it cannot be found out now.
pub(super) fn response(refusal: &Refusal, guard: &Guard, path: &str) -> HttpResponse {
    let (status, title) = match refusal.is_overload() {
        true => (StatusCode::SERVICE_UNAVAILABLE, "Service Unavailable"),
        false => (StatusCode::UNAUTHORIZED, "Unauthorized"),
    };
    let mut response = Problem::new(status, title, refusal.rest_detail()).response(path);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, PROBLEM);
    if refusal.is_overload() {
        headers.insert(header::RETRY_AFTER, RETRY_AFTER);
    } else if let Some(challenge) = guard.challenge() {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    }
    response
}

/// Adds the headers that every response of a guarded frontend carries.
pub(super) fn secure(response: &mut HttpResponse) {
    let headers = response.headers_mut();
    let keeps = NOT_KEPT.iter().any(|(name, _)| headers.contains_key(name));
    let rest = if keeps { &[][..] } else { &NOT_KEPT[..] };
    for (name, value) in HEADERS.iter().chain(rest) {
        headers.insert(name.clone(), HeaderValue::from_static(value));
    }
}
