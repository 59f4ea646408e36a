//! Responses to requests that fail authentication, and the headers that authentication adds to all
//! responses (rest-v2 §4).

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderName, HeaderValue};

use super::super::problem::Problem;
use beegate_auth::Refusal;

/// Added to every response if authentication is on.
static SECURITY_HEADERS: [(HeaderName, HeaderValue); 3] = [
    (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    (header::X_XSS_PROTECTION, HeaderValue::from_static("0")),
    (header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY")),
];

/// Added as well, unless the response has its own caching headers.
static NO_CACHE_HEADERS: [(HeaderName, HeaderValue); 3] = [
    (
        header::CACHE_CONTROL,
        HeaderValue::from_static("no-cache, no-store, max-age=0, must-revalidate"),
    ),
    (header::PRAGMA, HeaderValue::from_static("no-cache")),
    (header::EXPIRES, HeaderValue::from_static("0")),
];

/// Unlike other problems, those of authentication name a charset.
const PROBLEM: HeaderValue = HeaderValue::from_static("application/problem+json;charset=UTF-8");

/// In seconds.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("1");

/// A 401, or a 503 if the credentials could not be checked.
pub(in crate::http) fn problem(refusal: &Refusal) -> Problem {
    let (status, title) = match refusal.is_unavailable() {
        true => (StatusCode::SERVICE_UNAVAILABLE, "Service Unavailable"),
        false => (StatusCode::UNAUTHORIZED, "Unauthorized"),
    };
    Problem::new(status, title, refusal.rest_detail().to_owned())
}

/// The response to a refused request. `challenge` is the `www-authenticate` header of a 401.
pub(in crate::http) fn response(
    refusal: &Refusal,
    challenge: Option<&'static str>,
    path: &str,
) -> HttpResponse {
    let mut response = problem(refusal).response(path);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, PROBLEM);
    if refusal.is_unavailable() {
        headers.insert(header::RETRY_AFTER, RETRY_AFTER);
    } else if let Some(challenge) = challenge {
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    }
    response
}

/// Adds the security headers.
pub(in crate::http) fn secure(response: &mut HttpResponse) {
    let headers = response.headers_mut();
    let has_caching = NO_CACHE_HEADERS.iter().any(|(name, _)| headers.contains_key(name));
    let caching = if has_caching { &[][..] } else { &NO_CACHE_HEADERS[..] };
    for (name, value) in SECURITY_HEADERS.iter().chain(caching) {
        headers.insert(name.clone(), value.clone());
    }
}
