//! From a request to its response: who calls, which endpoint, what body. Then `action` takes over.

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;

use actix_web::body::{BodySize, MessageBody as _};
use actix_web::http::header::{AUTHORIZATION, HeaderName, HeaderValue, USER_AGENT};
use actix_web::http::{ConnectionType, Method, StatusCode, Version};
use actix_web::web::{Payload, ThinData};
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures::FutureExt;

use super::action::{Call, Names};
use super::body::BodyError;
use super::charset;
use super::connection::Connection;
use super::documents;
use super::endpoint::{Action, Body};
use super::fallback::{filter_issue, options};
use super::frontend::{Frontend, LocalFrontend};
use super::media;
use super::multipart;
use super::page;
use super::problem::Problem;
use super::router::Found;
use super::unauthenticated;
use crate::call::{self, Caller};
use beegate_actors::gateway::Gateway;
use beegate_error::GatewayError;
use beegate_model::{self as model, Key};
use beegate_request_log::{
    self as request_log, Call as Journaled, Client, Headers, Operation, note,
};

const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");

/// Answers a request, and leaves an entry of it in the request log.
pub(super) async fn handle(
    request: HttpRequest,
    payload: Payload,
    ThinData(frontend): ThinData<LocalFrontend>,
) -> HttpResponse {
    let connection = request.conn_data::<Connection>();
    let open = connection.map(|connection| connection.activity.begin());
    let others = open.as_ref().map_or(0, |open| open.others());
    let room = call::check_connection_capacity(others, frontend.calls_max);
    let mut call = begin(&request, &frontend);
    let serving = pin!(guarded(&request, payload, &frontend, room));
    let serving = call.during(serving);
    let mut response = match connection.map(|connection| &connection.half_close) {
        Some(last_word) if last_word.is_supported(request.version()) => {
            last_word.watch(serving).await
        }
        _ => serving.await,
    };
    frontend.pages.share(&request, &mut response);
    if let BodySize::Sized(bytes) = response.body().size() {
        call.add_response_bytes(usize::try_from(bytes).unwrap_or(usize::MAX));
    }
    call.end(request_log::Status::Http(response.status().as_u16()));
    // Its client's next request goes over a new connection, and to another gateway.
    let parting = connection.is_some_and(|connection| connection.close_signal.is_requested());
    let http1 = request.version() < Version::HTTP_2;
    // After an offer to speak something else actix-http closes the connection, which has to be said.
    let closes = parting || frontend.lifecycle.is_leaving() || request.head().upgrade();
    if http1 && closes {
        close_after(&mut response);
    }
    if let Some(connection) =
        connection.filter(|_| response.status() == StatusCode::REQUEST_TIMEOUT)
    {
        connection.timeouts.set(connection.timeouts.get().saturating_add(1));
    }
    response
}

/// Who is at the other end, as the request log knows it.
fn client<'a>(request: &'a HttpRequest, frontend: &'a Frontend) -> &'a Arc<Client> {
    request.conn_data::<Connection>().map_or(&frontend.nobody, |connection| &connection.client)
}

fn begin(request: &HttpRequest, frontend: &Frontend) -> Journaled {
    let client = client(request, frontend);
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

/// Answers a request, if its caller may make any.
async fn guarded(
    request: &HttpRequest,
    payload: Payload,
    frontend: &Frontend,
    room: Result<(), GatewayError>,
) -> HttpResponse {
    if let Err(full) = room {
        return failed(full.into(), frontend, request.path());
    }
    let reads = matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS);
    if let Some(refused) = frontend.pages.refusal(request, reads) {
        frontend.metrics.unrouted(refused.status().as_u16());
        return failed(refused, frontend, request.path());
    }
    // A browser asks before it sends a proof of who calls.
    let methods = || frontend.router.methods(request.path());
    if let Some(answer) = frontend.pages.preflight(request, methods) {
        return answer;
    }
    if !frontend.exact
        && let Some(page) = page::handle(request, &frontend.base)
    {
        return page;
    }
    // Before it is asked who calls, as the JVM gateway does.
    let way = match frontend.way(request) {
        Ok(way) => way,
        Err(unknown) => {
            frontend.metrics.unrouted(unknown.status().as_u16());
            return failed(unknown, frontend, request.path());
        }
    };
    if let Some(there) = &way {
        note(|note| note.physical_tenant = Some(Arc::clone(there.group())));
    }
    let Some(guard) = &frontend.guard else {
        return serve(request, payload, frontend, &frontend.anonymous, way).await;
    };
    let value = request.headers().get(AUTHORIZATION).map(HeaderValue::as_bytes);
    let mut response = match guard.caller(value, client(request, frontend), way.as_ref()).await {
        Ok(caller) => serve(request, payload, frontend, &caller, way).await,
        Err(refusal) => {
            let response = unauthenticated::response(&refusal, guard, request.path());
            frontend.metrics.unrouted(response.status().as_u16());
            response
        }
    };
    unauthenticated::secure(&mut response);
    response
}

/// Answers a request; `way` leads to its physical tenant, if that is not the default one. A panic becomes a
/// 500 and costs nobody else anything.
async fn serve(
    request: &HttpRequest,
    payload: Payload,
    frontend: &Frontend,
    caller: &Caller,
    way: Option<Gateway>,
) -> HttpResponse {
    let path = request.path();
    if request.method() == Method::OPTIONS {
        let methods = frontend.router.methods(path);
        if !methods.is_empty() {
            return options(request, &methods);
        }
    }
    let found = match frontend.router.find(request.method(), path, request.headers()) {
        Ok(found) => found,
        Err(miss) => {
            let response = miss.response(request);
            frontend.metrics.unrouted(response.status().as_u16());
            return response;
        }
    };
    note(|note| note.operation = found.endpoint.operation());
    let running = frontend.metrics.begin(found.index);
    let answered = AssertUnwindSafe(answer(request, payload, frontend, caller, way, found));
    let mut response = answered.catch_unwind().await.unwrap_or_else(|_| {
        log::error!("event=rest_handler_panicked path={path:?}");
        frontend.metrics.panicked();
        let detail = "the request made its handler fail; the gateway goes on";
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "INTERNAL", detail).response(path)
    });
    if let Some(running) = running {
        running.end(response.status().as_u16());
    }
    if frontend.exact && closes_in_8_6(response.status()) {
        close_after(&mut response);
    }
    // A connection whose session failed can do no more; the client's next one gets a new session.
    if let Some(connection) = request.conn_data::<Connection>().filter(|c| c.is_closed()) {
        close_after(&mut response);
        connection.close_signal.request();
    }
    response
}

async fn answer(
    request: &HttpRequest,
    payload: Payload,
    frontend: &Frontend,
    caller: &Caller,
    way: Option<Gateway>,
    found: Found<'_>,
) -> HttpResponse {
    let path = request.path();
    // Also what needs no session: whoever is over the limit of connections is to go elsewhere.
    if let Some(Connection { session: Err(error @ GatewayError::Overloaded { .. }), .. }) =
        request.conn_data::<Connection>()
    {
        return failed(error.clone().into(), frontend, path);
    }
    if let Action::Documents(action) = found.endpoint.action {
        let id = found.variables[0].map(|(_, text)| text);
        return documents::answer(request, payload, frontend, caller, action, id).await;
    }
    let (key, named) = match named(found.variables) {
        Ok(named) => named,
        // Whoever answers it knows what its keys are.
        Err(_) if found.endpoint.is_forwarded() => (Key::NONE, Names::new()),
        Err(problem) => return problem.response(path),
    };
    let kind = found.endpoint.body;
    // Held until there is an answer.
    let bytes = frontend.gateway.request_bytes(found.endpoint.kind().purpose());
    if let Some(connection) = request.conn_data::<Connection>()
        && kind != Body::None
        && request.version() < Version::HTTP_2
    {
        connection.turn.pass().await;
    }
    let body = match kind {
        Body::None => Bytes::new(),
        _ => match frontend.read(request.headers(), payload, frontend.body_max, &bytes).await {
            Ok(body) if matches!(kind, Body::Multipart | Body::Any) => body,
            Ok(body) => charset::to_utf8(body),
            Err(error) => return unreadable(error, kind, frontend, path),
        },
    };
    note(|note| note.request_bytes = body.len() as u64);
    let parts = match kind {
        Body::Multipart => match multipart::parts(request.headers(), body.clone()).await {
            Ok(parts) => parts,
            Err(_) if frontend.exact => return filter_issue(path),
            Err(error) => {
                let detail = format!("Failed to parse multipart servlet request: {error}");
                return Problem::bad_request(detail).response(path);
            }
        },
        _ => Vec::new(),
    };
    let action = found.endpoint.action;
    let keys = frontend.keys(&way.as_ref().unwrap_or(&frontend.gateway).view());
    let answered = media::answered(request.headers(), keys);
    let known_as = found.path;
    let call = Call {
        request,
        known_as,
        frontend,
        caller,
        way,
        action,
        key,
        named,
        body,
        parts,
        answered,
    };
    call.run().await.unwrap_or_else(|problem| failed(problem, frontend, path))
}

/// The key that a path names, and all that it names.
fn named(variables: [Option<(&'static str, &str)>; 2]) -> Result<(Key, Names), Problem> {
    let (mut key, mut all) = (Key::NONE, Vec::new());
    for (name, text) in variables.into_iter().flatten() {
        if name.ends_with("Key") {
            let wrong = || format!("Failed to convert '{name}' with value: '{text}'");
            key = Key(text.parse().map_err(|_| Problem::bad_request(wrong()))?);
        }
        all.push((name, documents::decoded(text)?));
    }
    Ok((key, all))
}

fn failed(problem: Problem, frontend: &Frontend, path: &str) -> HttpResponse {
    let problem = if frontend.exact { problem.exactly() } else { problem };
    problem.response(path)
}

fn unreadable(error: BodyError, kind: Body, frontend: &Frontend, path: &str) -> HttpResponse {
    let status = error.status();
    // The rest of the body is not read, so the connection cannot be used again.
    if error == BodyError::TooLarge && kind == Body::Multipart && frontend.exact {
        return HttpResponse::PayloadTooLarge().force_close().finish();
    }
    let detail = match error {
        BodyError::NoRoom(error) => {
            let mut response = failed(error.into(), frontend, path);
            close_after(&mut response);
            return response;
        }
        BodyError::TooLarge => {
            format!("The request body is larger than rest.max_body_size, {}", frontend.body_max)
        }
        BodyError::TooSlow => "The request body did not arrive in time".to_owned(),
        BodyError::Broken => "Failed to read request".to_owned(),
    };
    let title = status.canonical_reason().unwrap_or_default();
    let mut response = Problem::new(status, title, detail).response(path);
    close_after(&mut response);
    response
}

/// Whether the JVM's server ends the connection after a response of this status (rest-v2 §1).
fn closes_in_8_6(status: StatusCode) -> bool {
    matches!(status.as_u16(), 400 | 408 | 411 | 413 | 414 | 500 | 501 | 503)
}

/// The connection ends with this response.
fn close_after(response: &mut HttpResponse) {
    response.head_mut().set_connection_type(ConnectionType::Close);
}
