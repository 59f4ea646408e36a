//! The table of the admin port's routes. `access` decides who may call them, for all alike.

use super::pattern::Pattern::{self, DecodedRest, DecodedSegment, Exact, Rest};
use super::tap;

/// The first row whose path matches serves a request. `GET /` lists the rows with a description.
#[rustfmt::skip]
pub(super) static ROUTES: &[Route] = &[
    get(Exact("/"), Endpoint::Index),
    get(Exact("/index.json"), Endpoint::Index),
    get(Exact("/actors"), Endpoint::Actors)
        .listed("every actor with its state: ?kind="),
    get(DecodedRest("/actors/{name}"), Endpoint::Actor)
        .listed("one actor, by percent-encoded name"),
    any(Exact("/actuator/loggers"), Endpoint::Loggers),
    any(DecodedRest("/actuator/loggers/{name}"), Endpoint::Logger),
    any(Rest("/actuator/…"), Endpoint::Management)
        .listed("management operations of the JVM gateway: see docs/reference/admin.md"),
    // Every other path that begins like this gets the JVM gateway's 404.
    any(Rest("/actuator…"), Endpoint::UnknownActuator),
    get(Exact("/gateway"), Endpoint::Gateway)
        .listed("this process: version, uptime, limits and their usage"),
    get(Exact("/problems"), Endpoint::Problems)
        .listed("what is wrong in the fleet, and the next steps: ?job_type=, ?scope=local"),
    get(Exact("/events"), Endpoint::Events)
        .listed("recent changes of leaders, members, actors and rules, newest first"),
    get(Exact("/history"), Endpoint::History)
        .listed("request rate, errors and latency of the last ten minutes"),
    get(Exact("/partitions"), Endpoint::Partitions)
        .listed("each partition: leader, requests in flight, latency, errors"),
    get(Exact("/sessions"), Endpoint::Sessions)
        .listed("client connections with their open requests, busiest first: ?filter=, ?limit="),
    any(Rest("/sessions/{id}"), Endpoint::EndSession)
        .listed("DELETE ends this session and closes its connection"),
    get(Exact("/workers"), Endpoint::Workers)
        .listed("job types and their workers in the whole fleet: ?job_type=, ?scope=local"),
    any(DecodedRest("/workers/{name}"), Endpoint::DisconnectWorker)
        .listed("DELETE closes the connections of this worker: ?job_type=, ?scope=local"),
    get(DecodedSegment("/attempts/{key}"), Endpoint::Attempts)
        .listed("the attempts at the jobs of a process instance: ?physical_tenant="),
    get(Exact("/job-types"), Endpoint::JobRules)
        .listed("the pauses, limits and circuit breakers of job types"),
    any(DecodedSegment("/job-types/{type}"), Endpoint::JobType)
        .listed("the open jobs of a type, and its state: ?physical_tenant="),
    any(Rest("/job-types/{type}/…"), Endpoint::ChangeJobRule)
        .listed("POST pause or resume; PUT or DELETE limit: see docs/reference/admin.md"),
    get(Exact("/callers"), Endpoint::Callers)
        .listed("the fleet's requests and bytes by caller, tenant and operation: ?scope=local"),
    get(Exact("/metrics"), Endpoint::CallerMetrics)
        .listed("this gateway's, for Prometheus; the monitoring port has all other metrics"),
    get(Exact("/quotas"), Endpoint::Quotas)
        .listed("quota usage of clients and tenants, most refused first"),
    get(Exact("/access"), Endpoint::AccessRules)
        .listed("the access rules, and how many calls each has refused in the fleet: ?scope=local"),
    get(Exact("/cluster"), Endpoint::Cluster)
        .listed("members, partitions and leaders, each with the age and source of the fact"),
    get(Exact("/cluster/gateways"), Endpoint::Discovery)
        .listed("the fleet as clients discover it: ?client=, ?rack=, ?format=plain"),
    get(Exact("/fleet"), Endpoint::Fleet)
        .listed("the gateways of this fleet, ignored peers, and the mapping"),
    any(Exact("/drain"), Endpoint::Drain)
        .listed("the shutdown state; POST starts a shutdown, like SIGTERM"),
    any(Exact("/loggers"), Endpoint::Loggers)
        .listed("log levels; PUT or POST {\"configuredLevel\":…} to one changes it"),
    any(DecodedRest("/loggers/{name}"), Endpoint::Logger),
    get(Exact(tap::PATH), Endpoint::Tap)
        .listed("finished requests, live; filters: see docs/reference/admin.md"),
    get(Exact("/requests/slow"), Endpoint::SlowRequests)
        .listed("the slowest requests of the last hour, and the most recent slow ones"),
];

/// A row of [`ROUTES`].
pub(super) struct Route {
    pub path: Pattern,
    pub endpoint: Endpoint,
    pub takes_any_method: bool,
    pub description: Option<&'static str>,
}

/// What a route does.
#[derive(Clone, Copy)]
pub(super) enum Endpoint {
    Index,
    Actors,
    Actor,
    Management,
    UnknownActuator,
    Gateway,
    Problems,
    Events,
    History,
    Partitions,
    Sessions,
    EndSession,
    Workers,
    DisconnectWorker,
    Attempts,
    JobRules,
    JobType,
    ChangeJobRule,
    Callers,
    CallerMetrics,
    Quotas,
    AccessRules,
    Cluster,
    Discovery,
    Fleet,
    Drain,
    Loggers,
    Logger,
    Tap,
    SlowRequests,
}

/// A route for GET and HEAD.
const fn get(path: Pattern, endpoint: Endpoint) -> Route {
    Route { path, endpoint, takes_any_method: false, description: None }
}

/// A route whose handler gets every method, and refuses the wrong ones itself.
const fn any(path: Pattern, endpoint: Endpoint) -> Route {
    Route { path, endpoint, takes_any_method: true, description: None }
}

impl Route {
    const fn listed(self, description: &'static str) -> Self {
        Self { description: Some(description), ..self }
    }
}

/// The route of a path, and the value of its variable.
pub(super) fn find(path: &str) -> Option<(&'static Route, String)> {
    for route in ROUTES {
        if let Some(variable) = route.path.variable(path) {
            return Some((route, variable));
        }
    }
    None
}
