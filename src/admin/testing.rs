//! Control of the embedded broker for process tests, as Camunda Process Test uses it: moving the
//! clock (`/actuator/clock`) and purging all data (`/actuator/cluster/purge`). `beegate test` also
//! waits for the engines (`/actuator/idle`), and ends a lag (`/actuator/searches/catch-up`). Only
//! clients on this machine may use it.

use std::fmt;
use std::future::Future;
use std::net::IpAddr;
use std::pin::Pin;
use std::time::{Duration, Instant};

use actix_web::http::Method;
use actix_web::http::header::HeaderValue;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::management::{is_dry_run, names_default};
use super::responses::{ACTUATOR, wrong_method};
use beegate_api::server::proxies::Proxies;
use beegate_model::{ClusterView, Millis};

/// How long a request waits for the engines: as long as an assertion of Camunda Process Test.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// An operation on the broker's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Time {
    /// Only read it.
    Read,
    /// Advance it by this many milliseconds.
    Add(i64),
    /// Stop it at this time.
    Pin(Millis),
    /// Return to the system time.
    Reset,
}

/// An operation in progress. It fails with the reason why the broker cannot store it.
pub type Pending<T> = Pin<Box<dyn Future<Output = Result<T, String>>>>;

/// A fault of the embedded broker.
#[derive(Debug)]
pub struct BrokerProblem {
    /// What it refuses, and why.
    pub reason: String,
    /// Whether it refuses all commands.
    pub is_outage: bool,
}

/// The controls of an embedded broker.
pub struct TestBroker {
    /// Applies an operation to its clock and returns the resulting time.
    pub time: Box<dyn Fn(Time) -> Pending<Millis> + Send + Sync>,
    /// Deletes all its data and returns the change id.
    pub purge: Box<dyn Fn() -> Pending<i64> + Send + Sync>,
    /// Lets its searches show all changes so far.
    pub catch_up: Box<dyn Fn() -> Pending<()> + Send + Sync>,
    /// Its time, and when its engines next have work without a new input.
    pub schedule: Box<dyn Fn() -> (Millis, Option<Millis>) + Send + Sync>,
    /// Lists its job streams, as a JVM broker does.
    pub streams: Box<dyn Fn() -> Vec<Value> + Send + Sync>,
    /// Why it refuses commands or searches at the moment, if it does.
    pub problem: Box<dyn Fn() -> Option<BrokerProblem> + Send + Sync>,
}

impl fmt::Debug for TestBroker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestBroker").finish_non_exhaustive()
    }
}

/// The headers in which a proxy names the client that it acts for.
const FORWARDING: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];

/// The broker, if the client may control it. Behind a proxy on this machine every peer is local, so
/// a forwarded request counts only if a trusted proxy names a local client.
pub(super) fn of<'a>(
    broker: Option<&'a TestBroker>,
    request: &HttpRequest,
    proxies: &Proxies,
) -> Option<&'a TestBroker> {
    let peer = request.peer_addr();
    let headers = request.headers();
    let is_local = |address: IpAddr| address.to_canonical().is_loopback();
    let lines = |name| headers.get_all(name).map(HeaderValue::as_bytes).collect();
    let is_direct = !FORWARDING.iter().any(|name| headers.contains_key(*name));
    broker
        .filter(|_| peer.is_some_and(|peer| is_local(peer.ip())))
        .filter(|_| is_direct || proxies.client_of(peer, lines).is_some_and(is_local))
}

/// The response to a client that may not control the broker.
pub(super) fn not_local() -> HttpResponse {
    let message = "Only callers on loopback may control the embedded broker, and a call through a \
                   container's published port is not on loopback. Run the tests with \
                   `beegate test -- COMMAND`, or against `beegate dev` on their own machine";
    let body = json!({ "message": message });
    HttpResponse::Forbidden().content_type(ACTUATOR).body(body.to_string())
}

/// The response to an operation that the broker could not store.
pub(super) fn not_stored(reason: &str) -> HttpResponse {
    let body = json!({ "message": format!("Nothing was changed, because {reason}") });
    HttpResponse::ServiceUnavailable().content_type(ACTUATOR).body(body.to_string())
}

/// `GET /actuator/idle`.
pub(super) async fn idle(request: &HttpRequest, broker: &TestBroker) -> HttpResponse {
    if request.method() != Method::GET {
        return wrong_method(request, Method::GET);
    }
    let body = idleness(broker, IDLE_TIMEOUT).await;
    HttpResponse::Ok().content_type(ACTUATOR).body(body.to_string())
}

/// Waits until the engines have done all that they can at the current time.
async fn idleness(broker: &TestBroker, timeout: Duration) -> Value {
    let started = Instant::now();
    loop {
        let (now, due) = (broker.schedule)();
        let is_idle = due.is_none_or(|due| due > now);
        if is_idle || started.elapsed() >= timeout {
            let due = due.filter(|_| is_idle).map(|due| due.0);
            return json!({ "idle": is_idle, "nextDueMilli": due });
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// `POST /actuator/searches/catch-up`.
pub(super) async fn catch_up(request: &HttpRequest, broker: &TestBroker) -> HttpResponse {
    if request.method() != Method::POST {
        return wrong_method(request, Method::POST);
    }
    match (broker.catch_up)().await {
        Ok(()) => HttpResponse::Ok().content_type(ACTUATOR).body("{}"),
        Err(reason) => not_stored(&reason),
    }
}

/// `POST /actuator/cluster/purge`.
pub(super) async fn purge(request: &HttpRequest, broker: &TestBroker) -> HttpResponse {
    if request.method() != Method::POST {
        return wrong_method(request, Method::POST);
    }
    if let Err(refused) = names_default(request.query_string(), &[]) {
        return refused.response(request);
    }
    let dry_run = match is_dry_run(request.query_string()) {
        Ok(dry_run) => dry_run,
        Err(refused) => return refused.response(request),
    };
    beegate_request_log::note(|note| {
        note.name("operation", "purge");
        note.name("parameters", &format!("Purge {{ dry_run: {dry_run} }}"));
    });
    if dry_run {
        return accepted_change(0);
    }
    match (broker.purge)().await {
        Ok(id) => accepted_change(id),
        Err(reason) => not_stored(&reason),
    }
}

/// `GET /actuator/cluster/changes/{id}`. Each change is a purge, and is announced when it has ended.
/// It counts only once the gateway has seen that, and so has dropped its state of the deleted data.
pub(super) fn purge_status(view: &ClusterView, id: &str) -> HttpResponse {
    let last = view.configuration.map_or(0, |known| known.last_change);
    match id.parse::<i64>() {
        Ok(id) if (1..=last).contains(&id) => HttpResponse::Ok()
            .json(json!({ "id": id, "status": "COMPLETED", "completed": [], "pending": [] })),
        _ => HttpResponse::NotFound().json(json!({ "message": "No change with this id is known" })),
    }
}

/// The response to a change that has no steps. The id 0 means that nothing was changed.
fn accepted_change(id: i64) -> HttpResponse {
    let body = json!({
        "changeId": id,
        "currentTopology": [],
        "plannedChanges": [],
        "expectedTopology": [],
    });
    HttpResponse::Accepted().content_type(ACTUATOR).body(body.to_string())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use actix_web::test::TestRequest;

    use super::*;
    use beegate_config::{Config, ProxyProtocol};

    /// A broker at time 5, whose engines are busy for this many checks.
    fn broker(busy_checks: usize) -> TestBroker {
        let checks = AtomicUsize::new(0);
        let due = move || if checks.fetch_add(1, Ordering::Relaxed) < busy_checks { 5 } else { 6 };
        TestBroker {
            time: Box::new(|_| Box::pin(async { Ok(Millis(0)) })),
            purge: Box::new(|| Box::pin(async { Ok(1) })),
            catch_up: Box::new(|| Box::pin(async { Ok(()) })),
            schedule: Box::new(move || (Millis(5), Some(Millis(due())))),
            streams: Box::new(Vec::new),
            problem: Box::new(|| None),
        }
    }

    #[tokio::test]
    async fn the_wait_ends_when_nothing_is_due_or_at_its_timeout() {
        let idle = idleness(&broker(3), Duration::MAX).await;
        assert_eq!(idle, json!({"idle": true, "nextDueMilli": 6}));
        let busy = idleness(&broker(usize::MAX), Duration::from_millis(3)).await;
        assert_eq!(busy, json!({"idle": false, "nextDueMilli": null}));
    }

    #[test]
    fn only_clients_on_this_machine_control_the_broker() {
        let broker = broker(0);
        let controls = |trusted: &[&str], peer: &str, header: Option<(&str, &str)>| {
            let mut config = Config::defaults();
            config.proxies.trusted = trusted.iter().map(|it| it.parse().expect(it)).collect();
            let request = TestRequest::default().peer_addr(peer.parse().expect("an address"));
            let request = header.into_iter().fold(request, TestRequest::insert_header);
            let proxies = Proxies::new(&config, ProxyProtocol::Off);
            of(Some(&broker), &request.to_http_request(), &proxies).is_some()
        };
        let local = "127.0.0.1:1";
        let proxy = &["127.0.0.1", "10.0.0.1"];
        assert!(controls(&[], local, None) && controls(proxy, local, None));
        assert!(controls(proxy, local, Some(("x-forwarded-for", "::1"))));
        for client in ["203.0.113.9", "127.0.0.1, 203.0.113.9", "unknown"] {
            assert!(!controls(proxy, local, Some(("x-forwarded-for", client))), "{client}");
        }
        assert!(!controls(proxy, local, Some(("forwarded", "for=203.0.113.9"))));
        assert!(!controls(&[], local, Some(("x-real-ip", "203.0.113.9"))));
        assert!(!controls(proxy, "10.0.0.1:1", Some(("x-forwarded-for", "127.0.0.1"))));
    }
}
