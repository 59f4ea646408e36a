//! Serves the answers over HTTP on loopback, as the REST API of a newer cluster does: to the gateway, which
//! alone knows the secret that their paths begin with.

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
use tokio::net::TcpListener;

use super::caller;
use super::question::{Answer, BODY_BYTES, Question};
use super::{Search, chance_text};
use crate::time::Time;
use beegate_model::{Millis, TENANTS_HEADER};
use beegate_runtime::task;

/// Serves until the runtime ends; gives the address before all paths. What changes is dated by `time`.
///
/// # Errors
/// There is no port.
pub async fn serve(search: Arc<Search>, time: Time) -> io::Result<String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let secret = format!("/{}", chance_text());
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
            task::spawn(async move {
                let answer = |request| {
                    let (search, secret, now) = (Arc::clone(&search), secret.clone(), time.now());
                    async move { Ok::<_, Infallible>(respond(&search, &secret, now, request).await) }
                };
                // An error only means that the gateway closed the connection.
                http1::Builder::new().serve_connection(stream, service_fn(answer)).await.ok();
            });
        }
    });
    Ok(base)
}

async fn respond(
    search: &Search,
    secret: &str,
    now: Millis,
    request: Request<Incoming>,
) -> Response<Full<Bytes>> {
    let path = request.uri().path().strip_prefix(secret);
    let Some(path) = path.and_then(|path| path.strip_prefix("/v2/")).map(str::to_owned) else {
        return problem(404, "NOT_FOUND", "There is no such path");
    };
    let query = request.uri().query().unwrap_or_default();
    let query = query.split('&').filter_map(|one| one.split_once('='));
    let query = query.map(|(name, value)| (name.to_owned(), decoded(value))).collect();
    let posts = match *request.method() {
        Method::GET => false,
        // What is changed by a PUT has a path of its own.
        Method::POST | Method::PUT => true,
        _ => return problem(405, "INVALID_ARGUMENT", "The embedded broker has nothing like it"),
    };
    let caller = caller::name(request.headers());
    let tenants = request.headers().get(TENANTS_HEADER).and_then(|names| names.to_str().ok());
    let tenants = tenants.map(|names| names.split(',').map(str::to_owned).collect());
    let body = match Limited::new(request.into_body(), BODY_BYTES).collect().await {
        Ok(body) => body.to_bytes().to_vec(),
        Err(error) => return problem(400, "INVALID_ARGUMENT", &error.to_string()),
    };
    match search.ask(Question { posts, path, query, body, now, caller, tenants }).await {
        Some(Answer::Json(json)) => response(200, "application/json", json.to_string()),
        Some(Answer::Created(json)) => response(201, "application/json", json.to_string()),
        Some(Answer::Xml(xml)) => response(200, "text/xml", xml),
        Some(Answer::Nothing) => response(204, "application/json", String::new()),
        Some(Answer::Problem(status, title, detail)) => problem(status, title, &detail),
        None => problem(503, "UNAVAILABLE", "The embedded broker is being stopped"),
    }
}

/// The text that a value in a query stands for.
fn decoded(value: &str) -> String {
    let mut bytes = Vec::with_capacity(value.len());
    let mut rest = value.as_bytes();
    while let Some((byte, behind)) = rest.split_first() {
        let digits = behind.get(..2).and_then(|digits| std::str::from_utf8(digits).ok());
        let escaped = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        rest = behind;
        bytes.push(match (byte, escaped) {
            (b'%', Some(escaped)) => {
                rest = &behind[2..];
                escaped
            }
            (b'+', _) => b' ',
            (byte, _) => *byte,
        });
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn problem(status: u16, title: &str, detail: &str) -> Response<Full<Bytes>> {
    let body = serde_json::json!({
        "type": "about:blank",
        "title": title,
        "status": status,
        "detail": detail,
    });
    response(status, "application/problem+json", body.to_string())
}

fn response(status: u16, kind: &'static str, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = http::StatusCode::from_u16(status).unwrap_or_default();
    response.headers_mut().insert(CONTENT_TYPE, http::HeaderValue::from_static(kind));
    response
}
