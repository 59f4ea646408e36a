//! The operators' endpoints: the admin port (9601) with the state of every actor and of the
//! cluster, and the monitoring port (9600) with health checks and metrics.
//!
//! They read the snapshots that actors publish and never wait for an actor. Some endpoints wait for
//! something else: the management operations for the brokers, the lists of workers and job rules
//! for other gateways, the count of open jobs for a search, and the test controls for the embedded
//! broker.
//!
//! `routes` and `monitoring::routes` list the endpoints, and `docs/reference/admin.md` describes the
//! JSON. Whoever starts the admin port may add [`Observation`]s, such as `/config`.

mod access;
mod access_rules;
mod actors;
mod attempts;
mod audit;
mod auth_metrics;
mod backlog;
mod callers;
mod clock;
mod cluster;
mod configprops;
mod drain;
mod fleet;
mod gateway_metrics;
mod health;
mod history;
mod job_streams;
mod job_type;
mod job_types;
mod leaders;
mod listing;
mod loggers;
mod management;
mod monitoring;
mod overview;
mod page;
mod partitions;
mod pattern;
mod problems;
mod process;
mod requests;
mod responses;
mod role;
mod routes;
mod sessions;
mod tap;
mod testing;
mod workers;

use std::io;
use std::sync::Arc;

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::{self, Data};
use actix_web::{HttpRequest, HttpResponse};
use futures::stream::BoxStream;
use serde::Serialize;

pub use auth_metrics::AuthMetrics;
pub use monitoring::serve as serve_monitoring;
pub use problems::{ClockNotice, Components, Diagnosis};

pub use tap::EVENTS;
pub use testing::{BrokerProblem, Pending, TestBroker, Time};

use beegate_actors::gateway::{Gateway, Reloadable};
use beegate_api::assets::{self, File};
use beegate_api::fleet::Fleet;
use beegate_api::http::{Listening, Miss};
use beegate_api::lifecycle::Lifecycle;
use beegate_api::server::handshakes::HttpTls;
use beegate_api::server::operator_port;
use beegate_config::{Config, SlowLog};
use beegate_runtime::subsystem::Subsystem;
use responses::{json, problem, reads};
use role::Role;
use routes::{Endpoint, ROUTES, Route};

/// Binds the admin endpoints to `admin.host` and `admin.port`.
///
/// # Errors
/// When an address cannot be bound.
pub fn serve_admin(
    config: &Config,
    diagnosis: Arc<Diagnosis>,
    lifecycle: Lifecycle,
    observations: Vec<Observation>,
) -> io::Result<Listening> {
    let gateway = diagnosis.gateway.clone();
    let registry = gateway.metrics().clone();
    let has_searches = diagnosis.backlog.has_searches;
    let overview = overview::Overview::new(config, diagnosis.components.is_dev, has_searches);
    let slow_log = config.slow_log.clone();
    let tap_payloads = config.admin.tap_payloads;
    let drain = config.drain.clone();
    let fleet = Fleet::new(config, &gateway);
    let admin = Data::new(Admin {
        gateway: gateway.clone(),
        access: gateway.reloadable(config, |config| access::Access::new(&config.admin)),
        lifecycle,
        drain,
        observations,
        slow_log,
        tap_payloads,
        overview,
        fleet,
        diagnosis,
    });
    let application = Arc::new(move |app: &mut web::ServiceConfig| {
        app.app_data(admin.clone()).default_service(web::to(handle));
    });
    let address = (config.admin.host.as_str(), config.admin.port);
    let tls = HttpTls::load("admin", "admin.tls", &config.admin.tls, &registry)?;
    let subsystem = Subsystem::optional("the admin port");
    let listening = operator_port::serve(subsystem, application, address, tls, &gateway)?;
    if let Some(address) = listening.addresses.first() {
        gateway.workers().set_admin_port(*address, config.admin.tls.enabled);
    }
    Ok(listening)
}

/// An extra endpoint that exposes another part of the process.
pub struct Observation {
    path: &'static str,
    description: &'static str,
    body: Body,
}

/// The source of an endpoint's response.
enum Body {
    State(Box<dyn Fn() -> serde_json::Value + Send + Sync>),
    Lines(Box<dyn Fn() -> BoxStream<'static, String> + Send + Sync>),
}

impl Observation {
    /// Serves the result of `state` at `path`. It is called on the admin thread.
    pub fn new(
        path: &'static str,
        description: &'static str,
        state: impl Fn() -> serde_json::Value + Send + Sync + 'static,
    ) -> Self {
        Self { path, description, body: Body::State(Box::new(state)) }
    }

    /// Streams the lines of `open` at `path`.
    pub fn live(
        path: &'static str,
        description: &'static str,
        open: impl Fn() -> BoxStream<'static, String> + Send + Sync + 'static,
    ) -> Self {
        Self { path, description, body: Body::Lines(Box::new(open)) }
    }
}

impl std::fmt::Debug for Observation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Observation").field("path", &self.path).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Admin {
    gateway: Gateway,
    access: Reloadable<access::Access>,
    lifecycle: Lifecycle,
    drain: beegate_config::Drain,
    observations: Vec<Observation>,
    slow_log: SlowLog,
    tap_payloads: bool,
    overview: overview::Overview,
    fleet: Fleet,
    diagnosis: Arc<Diagnosis>,
}

/// What a request's path names.
enum Resource<'a> {
    PageFile(&'static File),
    Observation(&'a Observation),
    /// A row of the table, and the value of its variable.
    Route(&'static Route, String),
    Unknown,
}

/// Looks the request up, applies access control, and responds.
async fn handle(request: HttpRequest, payload: web::Payload, admin: Data<Admin>) -> HttpResponse {
    let resource = admin.find(&request);
    let is_page = matches!(resource, Resource::PageFile(_));
    let rules = admin.access.load_full();
    let role = rules.role(&request).unwrap_or(Role::Reader);
    let refusal = rules.refusal(&request, is_page);
    // Live streams notice a reload when these rules are dropped.
    drop(rules);
    let mut response = match refusal {
        Some(refusal) => refusal,
        None => admin.respond(resource, &request, payload, role).await,
    };
    if role == Role::Reader {
        response = role::without_messages(response).await;
    }
    access::secure(&mut response);
    response
}

impl Admin {
    fn find(&self, request: &HttpRequest) -> Resource<'_> {
        if let Some(file) = page::file(request) {
            return Resource::PageFile(file);
        }
        let route = routes::find(request.path());
        let observation = self.observations.iter().find(|other| other.path == request.path());
        match (route, observation) {
            // An observation may replace only a route for GET, like itself.
            (Some((route, variable)), _) if route.takes_any_method => {
                Resource::Route(route, variable)
            }
            (_, Some(observation)) => Resource::Observation(observation),
            (Some((route, variable)), None) => Resource::Route(route, variable),
            (None, None) => Resource::Unknown,
        }
    }

    async fn respond(
        &self,
        resource: Resource<'_>,
        request: &HttpRequest,
        payload: web::Payload,
        role: Role,
    ) -> HttpResponse {
        let takes_any_method =
            matches!(resource, Resource::Route(route, _) if route.takes_any_method);
        if !takes_any_method && !reads(request) {
            return only_get(request);
        }
        match resource {
            Resource::PageFile(file) => assets::respond(file, request),
            Resource::Observation(observation) => match &observation.body {
                Body::State(state) => json(&state()),
                Body::Lines(_) if role == Role::Reader => role::forbidden(request, "see payloads"),
                Body::Lines(open) => {
                    tap::live(open(), tap::JSON_LINES, self.revoked(request, role))
                }
            },
            Resource::Route(route, variable) => {
                self.serve(route.endpoint, &variable, request, payload, role).await
            }
            Resource::Unknown => {
                let detail = "GET / lists the endpoints".to_owned();
                problem(request.path(), StatusCode::NOT_FOUND, "Not Found", detail)
            }
        }
    }

    async fn serve(
        &self,
        endpoint: Endpoint,
        variable: &str,
        request: &HttpRequest,
        payload: web::Payload,
        role: Role,
    ) -> HttpResponse {
        let gateway = &self.gateway;
        let backlog = &self.diagnosis.backlog;
        match endpoint {
            Endpoint::Index => self.index(),
            Endpoint::Actors => actors::all(request, gateway),
            Endpoint::Actor => actors::one(request, gateway, variable),
            Endpoint::Management => {
                let serving = management::handle(request, payload, gateway, variable);
                audit::actuator(request, gateway, serving).await
            }
            Endpoint::UnknownActuator => Miss::NotFound.response(request),
            Endpoint::Gateway => json(&self.overview.snapshot(gateway, role)),
            Endpoint::Problems => workers::problems(request, &self.diagnosis).await,
            Endpoint::Events => json(&gateway.recent_events()),
            Endpoint::History => json(&self.diagnosis.history.snapshot(gateway.clock())),
            Endpoint::Partitions => json(&partitions::all(gateway, request.query_string())),
            Endpoint::Sessions => sessions::all(request, gateway),
            Endpoint::EndSession => sessions::end(request, gateway, variable),
            Endpoint::Workers => workers::all(request, gateway, backlog).await,
            Endpoint::DisconnectWorker => workers::delete(request, gateway, variable).await,
            Endpoint::Attempts => attempts::list(request, gateway, variable).await,
            Endpoint::JobRules => job_types::all(gateway),
            Endpoint::JobType => job_type::details(request, gateway, backlog, variable).await,
            Endpoint::ChangeJobRule => {
                job_types::change(request, payload, gateway, backlog, variable).await
            }
            Endpoint::AccessRules => access_rules::all(request, gateway).await,
            Endpoint::Callers => callers::list(request, gateway).await,
            Endpoint::CallerMetrics => callers::metrics(gateway),
            Endpoint::Quotas => json(&gateway.quotas()),
            Endpoint::Cluster => cluster::respond(gateway),
            Endpoint::Discovery => fleet::gateways(request, &self.fleet),
            Endpoint::Fleet => json(&fleet::status(gateway, &self.fleet)),
            Endpoint::Drain => self.drain(request),
            Endpoint::Loggers => loggers::list(request),
            Endpoint::Logger => loggers::read_or_change(request, payload, variable).await,
            Endpoint::Tap => {
                tap::tap(request, gateway, role, self.tap_payloads, self.revoked(request, role))
            }
            Endpoint::SlowRequests => requests::slow(gateway, &self.slow_log, role),
        }
    }

    fn index(&self) -> HttpResponse {
        let mut entries = Vec::new();
        for route in ROUTES {
            if let Some(description) = route.description {
                entries.push(Entry { path: route.path.text(), description });
            }
        }
        for &Observation { path, description, .. } in &self.observations {
            entries.push(Entry { path, description });
        }
        json(&entries)
    }

    fn drain(&self, request: &HttpRequest) -> HttpResponse {
        let state = || drain::State::of(&self.gateway, &self.lifecycle, &self.drain);
        match *request.method() {
            Method::GET | Method::HEAD => json(&state()),
            Method::POST => drain::start(request, &self.lifecycle, state),
            _ => only_get(request),
        }
    }

    /// Resolves when a live stream must end, because its reader has lost access.
    fn revoked(&self, request: &HttpRequest, role: Role) -> impl Future + use<> {
        access::revoked(Arc::clone(&self.access), request.clone(), role)
    }
}

#[derive(Serialize)]
struct Entry {
    path: &'static str,
    description: &'static str,
}

fn only_get(request: &HttpRequest) -> HttpResponse {
    let path = request.path();
    let method = request.method();
    let detail = format!("{method} {path} is not allowed; this endpoint supports only GET");
    let mut response = problem(path, StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed", detail);
    response.headers_mut().insert(header::ALLOW, header::HeaderValue::from_static("GET, HEAD"));
    response
}
