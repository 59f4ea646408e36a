//! From a request to its response: route, read, translate, execute, answer.

use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::body::{BodySize, MessageBody as _};
use actix_web::http::header::{AUTHORIZATION, CACHE_CONTROL, HeaderName, HeaderValue, USER_AGENT};
use actix_web::http::{ConnectionType, Method, StatusCode, Version};
use actix_web::web::{Payload, ThinData};
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::join_all;

use super::body::BodyError;
use super::charset;
use super::connection::Connection;
use super::documents;
use super::endpoint::{Action, Body, OCTETS, Translate, WriteAnswer};
use super::fallback::{filter_issue, options};
use super::frontend::{Frontend, LocalFrontend};
use super::input::Input;
use super::jobs_body::JobsBody;
use super::json::{Object, Style, object};
use super::library;
use super::media::{self, Answered};
use super::multipart::{self, Part};
use super::page;
use super::plain::Plain;
use super::problem::Problem;
use super::reads;
use super::router::Found;
use super::unauthenticated;
use super::v2;
use crate::call::{self, Caller, execute, execute_as, idempotency_key};
use crate::fleet::Question;
use beegate_actors::gateway::{Gateway, SessionHandle};
use beegate_config::KeyForm;
use beegate_error::GatewayError;
use beegate_journal::{self as journal, Call as Journaled, Client, Headers, Operation, note};
use beegate_model::{self as model, Command, CommandKind, Key, Route};
use beegate_wire::DecodeError;

const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");

/// Answers a request, and leaves an entry of it in the journal.
pub(super) async fn handle(
    request: HttpRequest,
    payload: Payload,
    ThinData(frontend): ThinData<LocalFrontend>,
) -> HttpResponse {
    let connection = request.conn_data::<Connection>();
    let open = connection.map(|connection| connection.activity.begin());
    let others = open.as_ref().map_or(0, |open| open.others());
    let room = call::room(others, frontend.calls_max);
    let mut call = begin(&request, &frontend);
    let serving = pin!(guarded(&request, payload, &frontend, room));
    let serving = call.during(serving);
    let mut response = match connection.map(|connection| &connection.last_word) {
        Some(last_word) if last_word.is_heard(request.version()) => last_word.attend(serving).await,
        _ => serving.await,
    };
    frontend.pages.share(&request, &mut response);
    if let BodySize::Sized(bytes) = response.body().size() {
        call.answered(usize::try_from(bytes).unwrap_or(usize::MAX));
    }
    call.end(journal::Status::Http(response.status().as_u16()));
    // Its client's next request goes over a new connection, and to another gateway.
    let parting = connection.is_some_and(|connection| connection.parting.is_said());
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

/// Who is at the other end, as the journal knows it.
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
    frontend.gateway.journal().begin(client, model::Frontend::Rest, operation, headers)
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
        connection.parting.part();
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

/// What a path names: variables and their texts.
type Names = Vec<(&'static str, String)>;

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

/// A request whose body was read.
struct Call<'a> {
    request: &'a HttpRequest,
    /// Its path as the cluster's own REST API knows it.
    known_as: &'a str,
    frontend: &'a Frontend,
    caller: &'a Caller,
    way: Option<Gateway>,
    action: Action,
    key: Key,
    named: Names,
    body: Bytes,
    parts: Vec<Part>,
    answered: Answered,
}

impl Call<'_> {
    /// The way to its physical tenant.
    fn gateway(&self) -> &Gateway {
        self.way.as_ref().unwrap_or(&self.frontend.gateway)
    }

    /// Reads the request.
    fn read<T>(&self, kind: CommandKind, translate: impl FnOnce(&Input<'_>) -> T) -> T {
        translate(&Input {
            kind,
            key: self.key,
            path: &self.named,
            body: &self.body,
            parts: &self.parts,
            caller: self.caller,
            cluster: &self.gateway().view(),
            exact: self.frontend.exact,
        })
    }

    fn style(&self) -> Style {
        let members = library::members(self.request.headers(), self.frontend.exact);
        Style { keys: self.answered.keys, members }
    }

    /// An answer in JSON.
    fn json(
        &self,
        members: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
    ) -> Result<HttpResponse, Problem> {
        let mut body = String::with_capacity(256);
        object(&mut body, self.style(), members)?;
        Ok(HttpResponse::Ok().content_type(self.answered.media_type).body(body))
    }

    /// The connection's session, for calls of this caller.
    fn session(&self) -> Result<SessionHandle, Problem> {
        let connection = self.request.conn_data::<Connection>();
        let session = connection.map_or(&Err(GatewayError::ShuttingDown), |c| &c.session);
        let session = session.as_ref().map_err(|error| Problem::from(error.clone()))?;
        let session = session.called_by(self.caller.name().cloned()).until(self.caller.expires());
        Ok(match &self.way {
            None => session,
            Some(way) => session.by_way_of(way),
        })
    }

    async fn run(self) -> Result<HttpResponse, Problem> {
        match self.action {
            Action::Command { kind, translate, answer } => {
                self.command(kind, translate, answer).await
            }
            Action::CommandOf89 { kind, translate, answer } => {
                let newer = self.answered.keys == KeyForm::String;
                let needed = library::needs_content_of_8_9(self.request.headers(), newer);
                let wanted = needed && !self.frontend.exact;
                self.command(kind, translate, wanted.then_some(answer)).await
            }
            Action::Plain(plain) => self.plain(plain).await,
            Action::Content { binary } => self.content(binary).await,
            Action::EveryPartition { kind, translate } => {
                self.everywhere(self.read(kind, translate)?).await?;
                Ok(HttpResponse::NoContent().finish())
            }
            Action::ActivateJobs => self.activate_jobs().await,
            Action::Documents(_) => Err(Problem::bad_request("Failed to read request")),
            Action::Topology => {
                let (peer, cluster) = (self.peer(), self.gateway().view());
                let view = self.frontend.fleet.topology(model::Frontend::Rest, peer, &cluster);
                self.json(|members| v2::topology::topology(&view, members))
            }
            Action::License => self.json(v2::topology::license),
            Action::Myself => self.json(|members| v2::authentication::myself(members, self.caller)),
            Action::Fleet => self.fleet(),
            Action::OpenApi => {
                let document = self.frontend.description.clone();
                Ok(HttpResponse::Ok().content_type(media::JSON).body(document))
            }
            Action::Status => {
                let healthy = v2::topology::any_healthy_leader(&self.gateway().view());
                let mut response = HttpResponse::NoContent();
                if !healthy {
                    response.status(StatusCode::SERVICE_UNAVAILABLE);
                }
                Ok(response.finish())
            }
            Action::Forward { changes } => self.forward(changes).await,
            Action::Refuse(detail) => Err(Problem::bad_request(detail)),
        }
    }

    fn peer(&self) -> Option<SocketAddr> {
        self.request.conn_data::<Connection>().and_then(|connection| connection.client.peer)
    }

    fn fleet(&self) -> Result<HttpResponse, Problem> {
        let question = Question::of_query(self.request.query_string());
        let question = question.map_err(Problem::bad_request)?.from(self.peer());
        let fleet = &self.frontend.fleet;
        let plain = match question.format.as_str() {
            "plain" => true,
            "json" => false,
            _ => media::prefers_plain(self.request.headers()),
        };
        let mut response = HttpResponse::Ok();
        response.insert_header((CACHE_CONTROL, "no-store"));
        Ok(match plain {
            true => response.content_type(media::PLAIN).body(fleet.plain(&question)),
            false => response.json(fleet.answer(&question)),
        })
    }

    /// Has the cluster's own REST API answer.
    async fn forward(self, changes: bool) -> Result<HttpResponse, Problem> {
        if self.key != Key::NONE {
            note(|note| note.key = Some(self.key));
        }
        let reads = self.frontend.reads.as_ref().ok_or_else(reads::nowhere)?;
        let open = self.session()?.enter()?;
        let Self { request, known_as: path, body, caller, .. } = self;
        reads.ask(reads::Question { request, path, body, changes, caller }, open).await
    }

    async fn command(
        &self,
        kind: CommandKind,
        translate: Translate,
        answer: Option<WriteAnswer>,
    ) -> Result<HttpResponse, Problem> {
        let command = self.read(kind, translate)?;
        let header = |name: &str| self.request.headers().get(name).map(HeaderValue::as_bytes);
        let reply = execute_as(&self.session()?, command, idempotency_key(header)).await?;
        match answer {
            Some(answer) => self.json(|members| answer(&reply, members)),
            None => Ok(HttpResponse::NoContent().finish()),
        }
    }

    async fn plain(&self, plain: Plain) -> Result<HttpResponse, Problem> {
        let command = self.read(plain.kind, |input| plain.translate(input))?;
        let reply = execute(&self.session()?, command).await?;
        let Some((status, members)) = plain.answer else {
            return Ok(HttpResponse::NoContent().finish());
        };
        let mut response = self.json(|out| Plain::write(members, &reply, out))?;
        *response.status_mut() = status;
        Ok(response)
    }

    /// What is in a deployed resource. As JSON there are only scripts of robots (RPA).
    async fn content(&self, binary: bool) -> Result<HttpResponse, Problem> {
        let command = self.read(CommandKind::FetchResource, |input| {
            input.raw(Route::Key(self.key), self.key, v2::resources::fetch(self.key))
        });
        let reply = execute(&self.session()?, command).await?;
        let (name, content) = v2::resources::content(&reply)?;
        let media_type = match (binary, name.ends_with(".rpa")) {
            (true, _) => OCTETS,
            (false, true) => media::JSON,
            (false, false) => {
                let detail = format!("The resource '{name}' is no RPA script");
                return Err(Problem::new(StatusCode::NOT_ACCEPTABLE, "Not Acceptable", detail));
            }
        };
        Ok(HttpResponse::Ok().content_type(media_type).body(content))
    }

    /// Has every partition do the same. Exactly as in 8.6 one of them does it.
    async fn everywhere(&self, command: Command) -> Result<(), Problem> {
        let view = self.gateway().view();
        if self.frontend.exact || view.partitions.is_empty() {
            execute(&self.session()?, command).await?;
            return Ok(());
        }
        let session = self.session()?;
        let commands = view.partitions.iter().map(|partition| {
            let route = Route::Partition(partition.id);
            execute(&session, Command { route, ..command.clone() })
        });
        // All are tried, whatever becomes of the others.
        for outcome in join_all(commands).await {
            outcome?;
        }
        Ok(())
    }

    /// Collects the jobs of one poll. The JVM gateway cuts every answer off after 30 s; here a
    /// poll lasts as long as it asks for, or until the answer has `grpc.max_message_size` of jobs.
    /// Jobs that come after that are given back.
    async fn activate_jobs(self) -> Result<HttpResponse, Problem> {
        let poll = self.read(CommandKind::ActivateJobs, v2::jobs::activation)?;
        let mut coming = self.session()?.activate_jobs(poll);
        let (mut deliveries, mut room) = (Vec::new(), self.frontend.jobs_max);
        let last_word = self.request.conn_data::<Connection>().map(|c| Rc::clone(&c.last_word));
        let last_word = last_word.unwrap_or_default();
        let may_wait = last_word.is_heard(self.request.version());
        while room > 0 {
            let delivery = tokio::select! {
                biased;
                () = last_word.said(), if !may_wait => break,
                delivery = coming.next() => delivery,
            };
            let Some(delivery) = delivery else { break };
            match delivery {
                Ok(mut delivery) => {
                    for job in &delivery.jobs {
                        room = room.saturating_sub(job.record.variables.as_msgpack().len());
                    }
                    // The answer is written when the poll is complete, which waits for this.
                    if room > 0 {
                        delivery.take();
                    }
                    deliveries.push(delivery);
                }
                // Jobs that are here already are worth more to the client than the error.
                Err(error) if deliveries.is_empty() => return Err(error.into()),
                Err(error) => log::debug!("event=poll_ended_early error={error:?}"),
            }
        }
        drop(coming);
        // Nobody is there any more, or nobody can know it, so no job is risked.
        if last_word.is_said() && !may_wait {
            deliveries.clear();
        }
        let tenant = self.gateway().group();
        let mut out = String::new();
        object(&mut out, self.style(), |members| {
            members.array("jobs", |jobs| {
                let mut all = deliveries.iter().flat_map(|delivery| &delivery.jobs);
                all.try_for_each(|job| v2::jobs::activated(jobs, job, tenant))
            })
        })?;
        let media_type = self.answered.media_type;
        let body = JobsBody::new(out, deliveries, self.request.version(), last_word).boxed();
        Ok(HttpResponse::Ok().content_type(media_type).body(body))
    }
}
