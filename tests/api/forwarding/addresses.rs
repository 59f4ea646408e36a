//! The checks of credentials, the forwarding and the count of open jobs all pass over an address of
//! `rest.reads_from` that is dead, slow or wrong.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use beegate::config::{AuthenticationMode, Config};
use futures::future::join_all;
use harness::mock::{self, Response};
use harness::{Retry, eventually};

use super::outages::{Outage, true_response};
use super::{Cluster, forwarding_to, gateway, request, search};
use crate::fixture::Fixture;
use crate::http::{Request, get};
use crate::setup::DEMO;

const CHANGE: &str = "/v2/process-instances/cancellation";
const NO_JOBS: &str =
    "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{\"items\":[],\"page\":{\"totalItems\":0}}";

/// A faulty address and a working one.
struct Addresses {
    /// `None` refuses connections.
    fault: Option<Outage>,
    config: Config,
    /// How many changes both have received.
    changes: Arc<AtomicUsize>,
}

impl Addresses {
    fn start(fault: Option<Outage>) -> Self {
        let changes = Arc::new(AtomicUsize::new(0));
        let serve = |outage: Option<Outage>| {
            let changes = Arc::clone(&changes);
            mock::serve(move |request| {
                changes.fetch_add(usize::from(request.url.path() == CHANGE), Relaxed);
                outage.map_or_else(|| true_response(request), Outage::response)
            })
        };
        let first = match fault {
            Some(_) => serve(fault),
            None => format!("http://{}", harness::ports::address()),
        };
        let mut config = forwarding_to(&[first, serve(None)]);
        if fault == Some(Outage::Silence) {
            config.authentication.timeout = Duration::from_secs(1);
            config.rest.reads_timeout = Duration::from_secs(1);
        }
        Self { fault, config, changes }
    }

    /// Requires the cluster's response at once. Only silence may cost a request its timeout first.
    async fn assert_served(&self, fixture: &Fixture, request: Request, member: &str) {
        let request = request.header("Authorization", DEMO);
        let mut response = request.send(fixture.rest).await;
        let mut retry = Retry::default();
        while self.fault == Some(Outage::Silence) && matches!(response.status, 503 | 504) {
            retry.pause("the silent address stays in use").await;
            response = request.send(fixture.rest).await;
        }
        assert!(response.body.contains(member), "{:?}: {response:?}", self.fault);
    }

    async fn assert_reads_succeed(&self) {
        let mut config = self.config.clone();
        config.authentication.mode = AuthenticationMode::Cluster;
        config.workers.backlog.user = "demo".to_owned();
        config.workers.backlog.password = "demo".to_owned();
        config.workers.backlog.interval = Duration::from_secs(3600);
        let fixture = gateway(config);
        self.assert_served(&fixture, request("GET /v2/topology"), "gatewayVersion").await;
        for _ in 0..3 {
            self.assert_served(&fixture, search(), "totalItems").await;
        }
        assert_counted(&fixture, &["a", "b", "c", "d"]).await;
    }

    async fn assert_change_is_sent_once(&self) {
        let fixture = gateway(self.config.clone());
        let change = Request::new("POST", CHANGE).header("Authorization", DEMO).json("{}");
        let is_executed = async || change.send(fixture.rest).await.body.contains("totalItems");
        assert_eq!(is_executed().await, self.fault.is_none(), "{:?}", self.fault);
        eventually("the change has arrived", || self.changes.load(Relaxed) > 0).await;
        assert_eq!(self.changes.load(Relaxed), 1, "{:?}", self.fault);
        let mut retry = Retry::default();
        while !(is_executed().await && is_executed().await) {
            retry.pause(&format!("changes still meet {:?}", self.fault)).await;
        }
    }
}

/// Asks for these types at the same time. With a long interval, each is counted only once.
async fn assert_counted(fixture: &Fixture, job_types: &[&str]) {
    let monitoring = fixture.open_monitoring();
    let counts = job_types.iter().map(async |job_type| {
        let mut retry = Retry::default();
        loop {
            let response = get(monitoring, &format!("/job-types/{job_type}")).await;
            if response.status == 200 {
                return;
            }
            assert!(response.body.contains("the first count is not finished"), "{response:?}");
            retry.pause("the count does not end").await;
        }
    });
    join_all(counts).await;
}

#[actix_rt::test]
async fn checks_searches_and_counts_pass_over_a_faulty_address_and_a_change_is_sent_once() {
    let mut faults = vec![None];
    faults.extend(Outage::ALL.map(Some));
    for fault in faults {
        let addresses = Addresses::start(fault);
        addresses.assert_reads_succeed().await;
        addresses.assert_change_is_sent_once().await;
    }
}

#[actix_rt::test]
async fn an_address_with_the_api_stays_in_use_although_it_sends_a_page_or_a_404() {
    for (outage, status) in [(Outage::Page, 200), (Outage::NotFound, 404)] {
        let requests = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
        let addresses = [0, 1].map(|index| {
            let requests = Arc::clone(&requests);
            mock::serve(move |request| {
                if request.url.path() == "/v2/topology" {
                    return Response::new(401);
                }
                requests[index].fetch_add(1, Relaxed);
                outage.response()
            })
        });
        let fixture = gateway(forwarding_to(&addresses));
        for _ in 0..4 {
            assert_eq!(get(fixture.rest, "/v2/documents/d").await.status, status);
        }
        assert_eq!(requests.each_ref().map(|count| count.load(Relaxed)), [2, 2], "{outage:?}");
    }
}

#[actix_rt::test]
async fn a_search_of_the_page_moves_to_the_next_address() {
    let mut config = Addresses::start(Some(Outage::Unavailable)).config;
    config.rest.reads_from[1] = Cluster::start(NO_JOBS).await.base().into();
    let fixture = gateway(config);
    let response =
        request("POST /page/jobs/1/answer").json(r#"{"variables":{}}"#).send(fixture.rest).await;
    assert_eq!(response.json()["detail"], "There is no job 1", "{response:?}");
}

#[actix_rt::test]
async fn a_count_is_repeated_after_a_lost_connection() {
    let has_dropped = Cell::new(false);
    let cluster = Cluster::with(move |_| {
        Some(if has_dropped.replace(true) { NO_JOBS } else { "" }.to_owned())
    })
    .await;
    let mut config = forwarding_to(&[cluster.base()]);
    config.workers.backlog.anonymous = true;
    config.workers.backlog.interval = Duration::from_secs(3600);
    assert_counted(&gateway(config), &["a"]).await;
}
