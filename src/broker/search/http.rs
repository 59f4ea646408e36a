//! The HTTP server of the search API, on loopback, modelled on a cluster's REST API. Its paths
//! start with a secret that only the gateway knows.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use rand::RngExt as _;
use tokio::net::TcpListener;

use super::handle::Search;
use super::openapi;
use super::request::{ApiRequest, ApiResponse, BODY_BYTES};
use super::{caller, identity};
use crate::access::Authority;
use crate::time::Time;
use beegate_model::Millis;
use beegate_runtime::{random, task};

/// Serves until the runtime ends, and returns the base URL. `time` dates the changes.
///
/// # Errors
/// No port can be bound.
pub async fn serve(
    search: Arc<Search>,
    authority: Arc<Authority>,
    time: Time,
) -> io::Result<String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let secret = format!("/{}", random_secret());
    let base = format!("http://{}{secret}", listener.local_addr()?);
    task::spawn(async move {
        loop {
            let stream = match listener.accept().await {
                Ok((stream, _)) => TokioIo::new(stream),
                Err(error) => {
                    log::warn!("event=search_not_accepted cause=\"{error}\"");
                    tokio::time::sleep(std::time::Duration::from_millis(100)).await;
                    continue;
                }
            };
            let (search, secret, time) = (Arc::clone(&search), secret.clone(), time.clone());
            let authority = Arc::clone(&authority);
            task::spawn(async move {
                let handler = |request| {
                    let authority = Arc::clone(&authority);
                    let (search, secret, now) = (Arc::clone(&search), secret.clone(), time.now());
                    async move {
                        Ok::<_, Infallible>(
                            respond(&search, &authority, &secret, now, request).await,
                        )
                    }
                };
                // An error only means that the gateway closed the connection.
                http1::Builder::new().serve_connection(stream, service_fn(handler)).await.ok();
            });
        }
    });
    Ok(base)
}

async fn respond(
    search: &Search,
    authority: &Authority,
    secret: &str,
    now: Millis,
    request: Request<Incoming>,
) -> Response<Full<Bytes>> {
    let path = request.uri().path().strip_prefix(secret);
    let Some(path) = path.and_then(|path| path.strip_prefix("/v2/")).map(str::to_owned) else {
        return problem_at("/", 404, "NOT_FOUND", "There is no such path");
    };
    if path == "openapi.json" {
        return response(200, "application/json", openapi::describe().to_string());
    }
    let instance = format!("/v2/{path}");
    let problem = |status, title: &str, detail: &str| problem_at(&instance, status, title, detail);
    let query = request.uri().query().unwrap_or_default();
    let query = query.split('&').filter_map(|one| one.split_once('='));
    let query = query.map(|(name, value)| (name.to_owned(), decode_parameter(value))).collect();
    let (head, body) = request.into_parts();
    let executed = async {
        let named = identity::caller(authority, &head.headers).await?;
        let body = Limited::new(body, BODY_BYTES).collect().await;
        let body =
            body.map_err(|error| ApiResponse::Problem(400, "INVALID_ARGUMENT", error.to_string()))?;
        let (body, access) = (body.to_bytes().to_vec(), authority.access(&named));
        let caller =
            caller::name(&head.headers).or_else(|| access.name.as_deref().map(str::to_owned));
        let is_write = head.method != Method::GET;
        let request = ApiRequest { is_write, path, query, body, now, caller, access };
        Ok(identity::respond(search, authority, (&head.method, &named), request).await)
    };
    match executed.await.unwrap_or_else(Some) {
        Some(ApiResponse::Json(json)) => response(200, "application/json", json.to_string()),
        Some(ApiResponse::Created(json)) => response(201, "application/json", json.to_string()),
        Some(ApiResponse::Xml(xml)) => response(200, "text/xml", xml),
        Some(ApiResponse::Nothing) => no_content(),
        Some(ApiResponse::Problem(status, title, detail)) => problem(status, title, &detail),
        Some(ApiResponse::Planned(_)) | None => {
            problem(503, "UNAVAILABLE", "The embedded broker is shutting down")
        }
    }
}

/// Decodes a query parameter, in which `+` is a space.
fn decode_parameter(value: &str) -> String {
    percent_decode_str(&value.replace('+', " ")).decode_utf8_lossy().into_owned()
}

fn problem_at(path: &str, status: u16, title: &str, detail: &str) -> Response<Full<Bytes>> {
    let body = serde_json::json!({
        "type": "about:blank",
        "title": title,
        "status": status,
        "detail": detail,
        "instance": path,
    });
    response(status, "application/problem+json", body.to_string())
}

/// A 204. It has no media type, because clients would parse the empty body as that type.
fn no_content() -> Response<Full<Bytes>> {
    let mut response = Response::default();
    *response.status_mut() = http::StatusCode::NO_CONTENT;
    response
}

fn response(status: u16, kind: &'static str, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = http::StatusCode::from_u16(status).unwrap_or_default();
    response.headers_mut().insert(CONTENT_TYPE, http::HeaderValue::from_static(kind));
    response
}

/// An unguessable string.
fn random_secret() -> String {
    let bits: u128 = random::rng().random();
    format!("{bits:032x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_parameters_are_form_decoded() {
        assert_eq!(decode_parameter("12%3A00%2B01+caf%C3%A9"), "12:00+01 café");
        assert_eq!(decode_parameter("100%+%zz%"), "100% %zz%");
    }
}
