//! The operators' endpoints: the admin port (9601) with the state of every actor and of the
//! cluster, and the monitoring port (9600) with health checks and metrics.
//!
//! They read the snapshots that actors publish and never wait for an actor. The exception is the
//! management operations under `/actuator`, which have their own deadlines, as do the
//! requests to other gateways about workers and job rules, and the count of open jobs.
//! `docs/reference/admin.md` describes the JSON.

mod access;
mod actors;
mod aliases;
mod auth_metrics;
mod backlog;
mod clock;
mod cluster;
mod configprops;
mod drain;
mod fleet;
mod gateway_metrics;
mod health;
mod history;
mod isolation;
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
mod problems;
mod process;
mod requests;
mod responses;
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
use serde_json::json;

pub use aliases::FIELD_ALIASES;
pub use auth_metrics::AuthMetrics;
pub use monitoring::{
    serve as serve_monitoring, serve_reloadable as serve_monitoring_reloadable,
    serve_with as serve_monitoring_with,
};
pub use problems::{ClockNotice, Components, Diagnosis};

pub use tap::EVENTS;
pub use testing::{BrokerProblem, Pending, TestBroker, Time};

use aliases::with_aliases;
use beegate_actors::gateway::{Gateway, Reloadable};
use beegate_api::fleet::Fleet;
use beegate_api::handshakes::HttpTls;
use beegate_api::http::{Listening, Miss};
pub use beegate_api::lifecycle::{Lifecycle, Phase};
use beegate_api::operator_port;
use beegate_config::{Config, SlowLog};
use responses::{json, problem};

/// Binds the admin endpoints to `admin.host` and `admin.port`.
///
/// # Errors
/// When an address cannot be bound.
pub fn serve_admin(
    config: &Config,
    gateway: Gateway,
    lifecycle: Lifecycle,
    observations: Vec<Observation>,
) -> io::Result<Listening> {
    let diagnosis = Diagnosis::new(config, gateway, Components::default());
    serve_admin_with(config, diagnosis, lifecycle, observations)
}

/// Like [`serve_admin`], with a diagnosis that the monitoring port shares.
///
/// # Errors
/// When an address cannot be bound.
pub fn serve_admin_with(
    config: &Config,
    diagnosis: Arc<Diagnosis>,
    lifecycle: Lifecycle,
    observations: Vec<Observation>,
) -> io::Result<Listening> {
    let gateway = diagnosis.gateway.clone();
    let registry = gateway.metrics().clone();
    let overview = overview::Overview::new(config, diagnosis.components.is_dev);
    let (slow_log, tap_payloads) = (config.slow_log.clone(), config.admin.tap_payloads);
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
        app.app_data(admin.clone()).default_service(web::to(guarded));
    });
    let address = (config.admin.host.as_str(), config.admin.port);
    let tls = HttpTls::load("admin", "admin.tls", &config.admin.tls, &registry)?;
    let listening = operator_port::serve(application, address, tls, &gateway)?;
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

impl Admin {
    fn drain(&self) -> drain::State {
        drain::State::of(&self.gateway, &self.lifecycle, &self.drain)
    }
}

/// The endpoints that `/` lists.
const INDEX: &[(&str, &str)] = &[
    ("/actors", "every actor with its state: ?kind="),
    ("/actors/{name}", "one actor, by percent-encoded name"),
    ("/actuator/…", "management operations of the JVM gateway: see docs/reference/admin.md"),
    ("/gateway", "this process: version, uptime, limits and their usage"),
    ("/problems", "what is wrong in the fleet, and the next steps: ?job_type=, ?scope=local"),
    ("/history", "request rate, errors and latency of the last ten minutes"),
    ("/partitions", "each partition: leader, requests in flight, latency, errors"),
    ("/sessions", "client connections with their open requests, busiest first"),
    ("/sessions/{id}", "DELETE ends this session and closes its connection"),
    ("/workers", "job types and their workers in the whole fleet: ?job_type=, ?scope=local"),
    ("/workers/{name}", "DELETE closes the connections of this worker: ?job_type=, ?scope=local"),
    ("/job-types", "the pauses, limits and circuit breakers of job types"),
    ("/job-types/{type}", "the open jobs of a type, and its state: ?physical_tenant="),
    (
        "/job-types/{type}/…",
        "POST pause or resume; PUT or DELETE limit: see docs/reference/admin.md",
    ),
    ("/quotas", "quota usage of clients and tenants, most refused first"),
    ("/cluster", "members, partitions and leaders, each with the age and source of the fact"),
    ("/cluster/gateways", "the fleet as clients discover it: ?client=, ?rack=, ?format=plain"),
    ("/fleet", "the gateways of this fleet, ignored peers, and the mapping"),
    ("/drain", "the shutdown state; POST starts a shutdown, like SIGTERM"),
    ("/loggers", "log levels; PUT or POST {\"configuredLevel\":…} to one changes it"),
    ("/requests/tap", "finished requests, live; filters: see docs/reference/admin.md"),
    ("/requests/slow", "the slowest requests of the last hour, and the most recent slow ones"),
];

/// Applies access control, then handles the request.
async fn guarded(request: HttpRequest, payload: web::Payload, admin: Data<Admin>) -> HttpResponse {
    let refusal = admin.access.load().refusal(&request, page::is_requested(&request));
    let mut response = match refusal {
        Some(refusal) => refusal,
        None => handle(request, payload, admin).await,
    };
    access::secure(&mut response);
    response
}

async fn handle(request: HttpRequest, payload: web::Payload, admin: Data<Admin>) -> HttpResponse {
    let Admin { gateway, observations, slow_log, tap_payloads, overview, .. } = admin.as_ref();
    let Diagnosis { backlog, history, .. } = &*admin.diagnosis;
    if let Some(response) = job_type::details(&request, gateway, backlog).await {
        return response;
    }
    if request.path().starts_with(job_types::PREFIX) {
        return job_types::handle(&request, payload, gateway, backlog).await;
    }
    if let Some(response) = workers::handle(&request, gateway).await {
        return response;
    }
    let payload = match loggers::handle(&request, payload, true).await {
        Ok(response) => return response,
        Err(payload) => payload,
    };
    if let Some(response) = management::handle(&request, payload, gateway).await {
        return response;
    }
    if request.path().starts_with("/actuator") {
        return Miss::NotFound.response(&request);
    }
    if let Some(response) = sessions::handle(&request, gateway) {
        return response;
    }
    let path = request.path();
    if path == "/drain" && *request.method() == Method::POST {
        return drain::start(&request, &admin.lifecycle, || admin.drain());
    }
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        let detail =
            format!("{} {path} is not allowed; this endpoint supports only GET", request.method());
        let mut response =
            problem(path, StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed", detail);
        response.headers_mut().insert(header::ALLOW, header::HeaderValue::from_static("GET, HEAD"));
        return response;
    }
    if let Some(page) = page::handle(&request) {
        return page;
    }
    let revoked = access::revoked(Arc::clone(&admin.access), request.clone());
    if let Some(other) = observations.iter().find(|other| other.path == path) {
        return match &other.body {
            Body::State(state) => json(&with_aliases(path, state())),
            Body::Lines(open) => tap::live(open(), tap::JSON_LINES, revoked),
        };
    }
    match path {
        "/" | "/index.json" => {
            let entry =
                |(path, description): &(&'static str, &'static str)| Entry { path, description };
            let more =
                observations.iter().map(|o| Entry { path: o.path, description: o.description });
            let entries: Vec<_> = INDEX.iter().map(entry).chain(more).collect();
            json(&with_aliases("/", json!(entries)))
        }
        tap::PATH => tap::tap(&request, gateway, *tap_payloads, revoked),
        "/actors" => actors::all(&request, gateway),
        "/gateway" => json(&overview.snapshot(gateway)),
        "/history" => json(&history.snapshot(gateway.now())),
        "/partitions" => json(&partitions::all(gateway, request.query_string())),
        "/sessions" => json(&sessions::all(gateway)),
        "/workers" => workers::all(&request, gateway, backlog).await,
        "/problems" => workers::problems(&request, &admin.diagnosis).await,
        "/job-types" => job_types::all(gateway),
        "/quotas" => json(&gateway.quotas()),
        "/requests/slow" => requests::slow(gateway, slow_log),
        "/cluster/gateways" => fleet::gateways(&request, &admin.fleet),
        "/fleet" => json(&with_aliases(path, fleet::status(gateway, &admin.fleet))),
        "/drain" => json(&admin.drain()),
        "/cluster" => json(&cluster::Cluster::new(&gateway.view(), gateway.now())),
        _ => match path.strip_prefix("/actors/").and_then(actors::decoded) {
            Some(name) => actors::one(&request, gateway, &name),
            None => not_found(path, "GET / lists the endpoints".to_owned()),
        },
    }
}

#[derive(Serialize)]
struct Entry {
    path: &'static str,
    #[serde(rename = "shows")]
    description: &'static str,
}

fn not_found(path: &str, detail: String) -> HttpResponse {
    problem(path, StatusCode::NOT_FOUND, "Not Found", detail)
}
