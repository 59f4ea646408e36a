//! What the cluster answers from its secondary storage, which only its own REST API reaches: passed on to
//! that, whole and as it is.
//!
//! `table` says which paths these are, `places` who is asked next, `passing` hands the answer to the client.
//! Who answers is `rest.reads_from`, a list of base addresses; `bootstrap` can name others, such as the
//! embedded broker's own.
//!
//! Invariants: the answer is never in memory as a whole; redirects are not followed; what changes something
//! is sent again only if it certainly reached nobody.

mod hop;
mod passing;
mod places;
mod table;

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::http::header::{CONNECTION, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use http::{Request, Response, Uri};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{Client, Error};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::sync::Semaphore;

use super::problem::Problem;
use crate::call::Caller;
use beegate_actors::gateway::OpenCall;
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::TENANTS_HEADER;
use beegate_runtime::clock::instant;
use beegate_tls as tls;
use hop::Hop;
use places::{Place, Places};

pub(super) use table::ENDPOINTS;

/// How long connecting may take before the next address is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an idle connection is kept: shorter than servers keep it.
const IDLE: Duration = Duration::from_secs(10);

/// What a request says of web pages and proxies: it was judged here, and means nothing behind.
const JUDGED: [&str; 3] = ["origin", "forwarded", "x-real-ip"];

/// See the module.
pub(super) struct Reads {
    places: Places,
    pool: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    room: Arc<Semaphore>,
    most: usize,
    patience: Duration,
    began: Instant,
    /// Whether the embedded broker is who answers. A cluster knows its callers, that broker does not.
    embedded: bool,
}

impl fmt::Debug for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reads").field("places", &self.places).finish_non_exhaustive()
    }
}

/// A request to pass on.
#[derive(Debug)]
pub(super) struct Question<'a> {
    pub(super) request: &'a HttpRequest,
    /// Its path, without what stands before all paths here.
    pub(super) path: &'a str,
    pub(super) body: Bytes,
    /// Whether it changes something.
    pub(super) changes: bool,
    /// Who asks.
    pub(super) caller: &'a Caller,
}

/// What an address made of a request.
enum Outcome {
    Answered(Response<Incoming>),
    /// It has not reached anybody.
    Unreached(Error),
    /// It may have been read.
    Lost(Error),
}

/// The answer where nobody is named who could read.
pub(super) fn nowhere() -> Problem {
    Problem::new(
        StatusCode::FORBIDDEN,
        "FORBIDDEN",
        "This needs the cluster's secondary storage, and `rest.reads_from` names nobody who can read it: set \
         it to the addresses of the cluster's own REST API",
    )
}

impl Reads {
    /// `None` where nobody can be asked.
    ///
    /// # Errors
    /// When TLS cannot be set up.
    pub(super) fn new(config: &Config) -> io::Result<Option<Self>> {
        let rest = &config.rest;
        if rest.reads_from.is_empty() {
            return Ok(None);
        }
        let tls =
            tls::client("rest.reads_ca_file", &rest.reads_ca_file).map_err(io::Error::other)?;
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let connector =
            HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();
        let pool = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE)
            .build(connector.wrap_connector(tcp));
        let most = config.limits.reads;
        Ok(Some(Self {
            places: Places::new(&rest.reads_from),
            pool,
            room: Arc::new(Semaphore::new(most.min(Semaphore::MAX_PERMITS))),
            most,
            patience: rest.reads_timeout,
            began: instant(),
            embedded: rest.reads_embedded,
        }))
    }

    /// Passes a request on, and its answer back. `open` counts it until the client has all of that.
    ///
    /// # Errors
    /// When nobody answers, and when too many ask.
    pub(super) async fn ask(
        &self,
        question: Question<'_>,
        open: OpenCall,
    ) -> Result<HttpResponse, Problem> {
        let room = Arc::clone(&self.room).try_acquire_owned().map_err(|_full| {
            let detail = format!("{} searches and lookups are open", self.most);
            GatewayError::Overloaded { limit: "limits.reads", detail }
        })?;
        let head = *question.request.method() == Method::HEAD;
        let answer = tokio::time::timeout(self.patience, self.first_answer(&question)).await;
        let answer = answer.unwrap_or_else(|_elapsed| {
            let detail = format!(
                "The cluster's REST API did not answer within `rest.reads_timeout`, {} ms",
                self.patience.as_millis()
            );
            Err(Problem::new(StatusCode::GATEWAY_TIMEOUT, "DEADLINE_EXCEEDED", detail))
        })?;
        Ok(passing::response(answer, head, self.patience, (room, open)))
    }

    /// The answer of the first who has one; a server that cannot answer now is left for the next.
    async fn first_answer(&self, question: &Question<'_>) -> Result<Response<Incoming>, Problem> {
        let (mut busy, mut cause) = (None, String::new());
        for place in self.places.in_turn(self.now()) {
            match self.ask_one(place, question).await? {
                Outcome::Answered(answer) if answer.status() != 503 => {
                    place.answered();
                    return Ok(answer);
                }
                // It may have done a part of it.
                Outcome::Answered(answer) if question.changes => return Ok(answer),
                Outcome::Answered(answer) => {
                    self.failed(place, "status 503");
                    busy = Some(answer);
                }
                Outcome::Lost(error) if question.changes => {
                    let detail = format!(
                        "The connection to the cluster's REST API was lost: {}; the request may have been \
                         executed",
                        causes(&error)
                    );
                    return Err(Problem::new(StatusCode::BAD_GATEWAY, "ABORTED", detail));
                }
                Outcome::Unreached(error) | Outcome::Lost(error) => {
                    cause = causes(&error);
                    self.failed(place, &cause);
                }
            }
        }
        busy.ok_or_else(|| {
            let detail = format!("No address of `rest.reads_from` answers; the last one: {cause}");
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", detail)
        })
    }

    async fn ask_one(&self, place: &Place, question: &Question<'_>) -> Result<Outcome, Problem> {
        let mut again = !question.changes;
        loop {
            match self.pool.request(self.request(place, question)?).await {
                Ok(answer) => return Ok(Outcome::Answered(answer)),
                Err(error) if error.is_connect() => return Ok(Outcome::Unreached(error)),
                // The server closed an idle connection at the same time: the next one is new.
                Err(_closed) if again => again = false,
                Err(error) => return Ok(Outcome::Lost(error)),
            }
        }
    }

    fn request(
        &self,
        place: &Place,
        question: &Question<'_>,
    ) -> Result<Request<Full<Bytes>>, Problem> {
        let unreadable = || Problem::bad_request("Failed to read request");
        let Question { request, path, body, caller, .. } = question;
        let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
        let uri: Uri =
            format!("{}{path}{query}", place.base()).parse().map_err(|_| unreadable())?;
        let mut built = Request::builder().method(request.method().as_str()).uri(uri);
        let hop = Hop::of(request.headers().get_all(CONNECTION).map(HeaderValue::as_bytes));
        for (name, value) in request.headers() {
            let name = name.as_str();
            let judged = JUDGED.contains(&name)
                || name == TENANTS_HEADER
                || name.starts_with("x-forwarded-");
            if !judged && !hop.ends(name) {
                built = built.header(name, value.as_bytes());
            }
        }
        if let Some(tenants) = caller.restriction().filter(|_| self.embedded) {
            built = built.header(TENANTS_HEADER, tenants);
        }
        built.body(Full::new(body.clone())).map_err(|_| unreadable())
    }

    fn now(&self) -> Duration {
        instant().saturating_duration_since(self.began)
    }

    fn failed(&self, place: &Place, cause: &str) {
        if place.failed(self.now()) {
            log::warn!("event=reads_address_failed address={} cause=\"{cause}\"", place.base());
        }
    }
}

/// The error with its causes, which alone say what happened.
fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}
