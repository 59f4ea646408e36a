//! The HTTP server, on loopback. Its paths start with a secret that only the gateway knows.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use rand::RngExt as _;
use tokio::net::TcpListener;

use super::api;
use super::call::Backend;
use super::openapi::document::describe;
use super::request::{ApiError, ApiRequest, ApiResponse, ApiResult, BODY_BYTES};
use super::table::ROUTES;
use super::type_first::TypeFirst;
use crate::commands::Context;
use crate::search::Search;
use crate::search::page_memory::{Body, whole};
use beegate_auth::caller_header;
use beegate_model::{BrokerCaller, Tenants, event};
use beegate_runtime::subsystem::Subsystem;
use beegate_runtime::{random, task};

/// What all connections share.
struct Server {
    search: Arc<Search>,
    context: Arc<Context>,
    /// The start of all paths, up to and including `/v2/`.
    prefix: String,
}

/// Serves until the runtime ends, and returns the base URL.
///
/// # Errors
/// No port can be bound.
pub async fn serve(search: Arc<Search>, context: Arc<Context>) -> io::Result<String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let secret = random_secret();
    let base = format!("http://{}/{secret}", listener.local_addr()?);
    let server = Arc::new(Server { search, context, prefix: format!("/{secret}/v2/") });
    task::spawn(Subsystem::optional("the embedded broker's REST API").run(async move {
        loop {
            let stream = match listener.accept().await {
                Ok((stream, _)) => TokioIo::new(stream),
                Err(error) => {
                    event!(Warn, "search_not_accepted", cause = quoted(error));
                    tokio::time::sleep(std::time::Duration::from_millis(100)).await;
                    continue;
                }
            };
            let server = Arc::clone(&server);
            task::spawn(async move {
                let handler =
                    |request| async { Ok::<_, Infallible>(server.respond(request).await) };
                // An error only means that the gateway closed the connection.
                http1::Builder::new().serve_connection(stream, service_fn(handler)).await.ok();
            });
        }
    }));
    Ok(base)
}

impl Server {
    async fn respond(&self, request: Request<Incoming>) -> Response<Body> {
        let Some(path) = request.uri().path().strip_prefix(&self.prefix).map(str::to_owned) else {
            return problem_at("/", 404, "NOT_FOUND", "There is no such path").map(whole);
        };
        if path == "openapi.json" {
            return response(200, "application/json", describe(ROUTES).to_string()).map(whole);
        }
        let backend = Backend {
            search: &self.search,
            authority: &self.context.authority,
            context: Some(&self.context),
        };
        let (outcome, memory) = match self.read(path.clone(), request).await {
            Ok(request) => api::respond(backend, request).await,
            Err(error) => (error.into_response(&path), None),
        };
        let Some(memory) = memory else { return encode(&path, outcome).map(whole) };
        // The engines run on this thread.
        let instance = format!("/v2/{path}");
        let encoded = tokio::task::spawn_blocking(move || {
            let mut response = encode(&path, outcome);
            let length = response.body().len();
            response.headers_mut().insert(CONTENT_LENGTH, length.into());
            response.map(|body| memory.keep(body))
        });
        match encoded.await {
            Ok(response) => response,
            Err(error) => problem_at(&instance, 500, "INTERNAL", &error.to_string()).map(whole),
        }
    }

    async fn read(&self, path: String, request: Request<Incoming>) -> ApiResult<ApiRequest> {
        let (head, body) = request.into_parts();
        let caller = self.caller(&head.headers).await?;
        let body = Limited::new(body, BODY_BYTES).collect().await;
        let body = body.map_err(|error| ApiError::Invalid(error.to_string()))?;
        let pairs = head.uri.query().unwrap_or_default().split('&');
        let query = pairs.filter_map(|pair| pair.split_once('='));
        Ok(ApiRequest {
            method: head.method.clone(),
            path,
            query: query.map(|(name, value)| (name.to_owned(), decode_parameter(value))).collect(),
            body: body.to_bytes().to_vec(),
            now: self.context.time.now(),
            stopped_clock: self.context.stopped_clock(),
            access: self.context.authority.access(&caller),
            subject: caller.subject,
        })
    }

    /// The caller that the gateway names, or else the stored user whose password it wants verified.
    async fn caller(&self, headers: &HeaderMap) -> ApiResult<BrokerCaller> {
        if let Some(header) = headers.get(caller_header::NAME) {
            return caller_header::decode(header.as_bytes()).ok_or(ApiError::Unauthorized);
        }
        match self
            .context
            .authority
            .log_in(headers.get(AUTHORIZATION).map(HeaderValue::as_bytes))
            .await
        {
            Ok(subject) => Ok(BrokerCaller { subject, tenants: Tenants::Listed(Vec::new()) }),
            Err(busy) if busy.is_unavailable() => Err(ApiError::Unavailable(busy.to_string())),
            Err(_) => Err(ApiError::Unauthorized),
        }
    }
}

fn encode(path: &str, outcome: ApiResponse) -> Response<Bytes> {
    match outcome {
        ApiResponse::JsonText(json) => response(200, "application/json", json),
        ApiResponse::Json(json) => json_response(200, path, &json),
        ApiResponse::Created(json) => json_response(201, path, &json),
        ApiResponse::Xml(xml) => response(200, "text/xml", xml),
        ApiResponse::Nothing => no_content(),
        ApiResponse::Problem(status, title, detail) => {
            problem_at(&format!("/v2/{path}"), status, title, &detail)
        }
    }
}

/// Decodes a query parameter, in which `+` is a space.
fn decode_parameter(value: &str) -> String {
    percent_decode_str(&value.replace('+', " ")).decode_utf8_lossy().into_owned()
}

fn problem_at(path: &str, status: u16, title: &str, detail: &str) -> Response<Bytes> {
    let body = serde_json::json!({
        "type": "about:blank",
        "title": title,
        "status": status,
        "detail": detail,
        "instance": path,
    });
    response(status, "application/problem+json", body.to_string())
}

fn json_response(status: u16, path: &str, json: &serde_json::Value) -> Response<Bytes> {
    match serde_json::to_string(&TypeFirst(json)) {
        Ok(text) => response(status, "application/json", text),
        Err(error) => problem_at(&format!("/v2/{path}"), 500, "INTERNAL", &error.to_string()),
    }
}

/// A 204. It has no media type, because clients would parse the empty body as that type.
fn no_content() -> Response<Bytes> {
    let mut response = Response::default();
    *response.status_mut() = http::StatusCode::NO_CONTENT;
    response
}

fn response(status: u16, kind: &'static str, body: String) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(body));
    *response.status_mut() = http::StatusCode::from_u16(status).unwrap_or_default();
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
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
    fn the_member_that_names_a_type_comes_first() {
        let text = r#"{"a":[{"contentType":"TEXT","b":1.5}],"c":{"waitStateType":"JOB","d":null}}"#;
        let response = json_response(200, "", &serde_json::from_str(text).unwrap());
        assert_eq!(response.into_body(), text);
    }

    #[test]
    fn query_parameters_are_form_decoded() {
        assert_eq!(decode_parameter("12%3A00%2B01+caf%C3%A9"), "12:00+01 café");
        assert_eq!(decode_parameter("100%+%zz%"), "100% %zz%");
    }
}
