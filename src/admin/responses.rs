//! Response and path helpers shared by the admin and monitoring ports.

use actix_web::http::{Method, StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde::Serialize;

use beegate_api::http::Miss;
use beegate_api::http::problem::Problem;
use beegate_config::BasePath;

/// Media type of Spring's own endpoints.
pub(super) const ACTUATOR: &str = "application/vnd.spring-boot.actuator.v3+json";

/// The request's path without the port's base path; `None` if it is outside the base path.
pub(super) fn path(request: &HttpRequest) -> Option<&str> {
    match request.app_data::<BasePath>() {
        Some(base) => base.within(request.path()),
        None => Some(request.path()),
    }
}

/// Whether the method is GET or HEAD.
pub(super) fn reads(request: &HttpRequest) -> bool {
    matches!(*request.method(), Method::GET | Method::HEAD)
}

/// The JVM gateway's response to another method than the one that a path has.
pub(super) fn wrong_method(request: &HttpRequest, allowed: Method) -> HttpResponse {
    Miss::Method { allowed: vec![allowed] }.response(request)
}

/// A problem response.
pub(super) fn problem(
    path: &str,
    status: StatusCode,
    title: &'static str,
    detail: String,
) -> HttpResponse {
    Problem::new(status, title, detail).response(path)
}

/// The problem of an invalid parameter.
pub(super) fn bad_request(request: &HttpRequest, error: &impl ToString) -> HttpResponse {
    problem(request.path(), StatusCode::BAD_REQUEST, "Bad Request", error.to_string())
}

/// A JSON response.
pub(super) fn json(value: &impl Serialize) -> HttpResponse {
    HttpResponse::Ok().json(value)
}

/// A response of an `/actuator` endpoint. Clients that accept plain JSON get that media type.
pub(super) fn actuator(request: &HttpRequest, status: StatusCode, body: String) -> HttpResponse {
    let accept = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let plain = accept.is_some_and(|accept| accept.starts_with("application/json"));
    let media_type = if plain { "application/json" } else { ACTUATOR };
    HttpResponse::build(status).content_type(media_type).body(body)
}
