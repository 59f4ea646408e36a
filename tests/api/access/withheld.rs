//! The polls and streams of libraries that never recover from PERMISSION_DENIED.

use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::{eventually, soon};
use tonic::transport::Channel;
use tonic::{Request, Streaming};

use super::rules::{start, two_teams};
use super::system::{PASSWORD, System, login};
use crate::fixture::poll;
use crate::http::get;

const DENY: &str = "effect = 'deny', operations = ['work'], names = ['a-job']";
const PYZEEBE: &str = "grpc-python-asyncio/1.76.0";
const NODE: &str = "grpc-node-js/1.14.0";

struct Worker(GatewayClient<Channel>);

impl Worker {
    async fn of(system: &System, agent: &str) -> Self {
        let endpoint = Channel::from_shared(format!("http://{}", system.fixture.grpc));
        let endpoint = endpoint.expect("an address").user_agent(agent).expect("a user agent");
        Self(GatewayClient::new(endpoint.connect().await.expect("connects")))
    }

    async fn poll(&mut self, wait: i64) -> Streaming<pb::ActivateJobsResponse> {
        let opened = self.0.activate_jobs(authorized(poll("a-job", 1, wait)));
        soon(opened).await.expect("no error").into_inner()
    }

    async fn stream(&mut self) -> Streaming<pb::ActivatedJob> {
        let opened =
            self.0.stream_activated_jobs(authorized(harness::process::stream("a-job", "w")));
        soon(opened).await.expect("no error").into_inner()
    }
}

fn authorized<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request
        .metadata_mut()
        .insert("authorization", login("a-app", PASSWORD).parse().expect("ASCII"));
    request
}

async fn has_refusals(system: &System, expected: u64) {
    let counted = || system.fixture.gateway.access().rules().counted().map(|it| it.2).sum::<u64>();
    eventually("the refusal is counted", || counted() == expected).await;
}

#[tokio::test]
async fn a_refused_poll_waits_for_its_timeout_and_ends_without_jobs_or_an_error() {
    let system = two_teams("").await;
    let mut worker = Worker::of(&system, PYZEEBE).await;
    let reload = async {
        let open = || system.fixture.gateway.actors_of(|kind| kind == "session");
        eventually("it waits", || open().iter().any(|it| it.observed["open_polls"] == 1)).await;
        system.set_rules(&[DENY]);
    };
    let (mut open, ()) = tokio::join!(worker.poll(600_000), reload);
    assert_eq!(soon(open.message()).await.expect("no error"), None);

    assert!(start(&system.user("b-app"), "a-order").await.is_ok());
    let began = Instant::now();
    assert_eq!(soon(worker.poll(500).await.message()).await.expect("no error"), None);
    assert!(began.elapsed() >= Duration::from_millis(500));
    has_refusals(&system, 2).await;
    let problems = get(system.fixture.open_admin(), "/problems").await.body;
    assert!(problems.contains("work of a-job by a-app"), "{problems}");
    let usage = || system.fixture.gateway.request_log().usage();
    eventually("both are denied", || usage().iter().any(|it| it.denied == 2)).await;

    let lift = async {
        has_refusals(&system, 3).await;
        system.set_rules(&[]);
    };
    let (mut withheld, ()) = tokio::join!(worker.poll(600_000), lift);
    assert_eq!(soon(withheld.message()).await.expect("no error"), None);
    let jobs = soon(worker.poll(600_000).await.message()).await.expect("no error").expect("jobs");
    assert_eq!(jobs.jobs[0].retries, 3);
}

#[tokio::test]
async fn a_refused_stream_gets_jobs_again_when_the_rule_is_lifted_and_keeps_its_quota() {
    let system = two_teams("[quotas.client]\nstreams = 1").await;
    let b = system.user("b-app");
    let mut worker = Worker::of(&system, NODE).await;
    system.set_rules(&[DENY]);
    let mut stream = worker.stream().await;
    for _ in 0..2 {
        has_refusals(&system, 1).await;
        system.has_streams(0).await;
        assert!(start(&b, "a-order").await.is_ok());
        let early = tokio::time::timeout(Duration::from_millis(500), stream.message()).await;
        assert!(early.is_err(), "{early:?}");
        system.set_rules(&[]);
        system.has_streams(1).await;
        let job = soon(stream.message()).await.expect("no error").expect("a job");
        b.must(&format!("POST /v2/jobs/{}/completion", job.key), "{}").await;
        system.set_rules(&[DENY]);
    }
    let second = soon(worker.stream().await.message()).await.expect_err("over its quota");
    assert_eq!(second.code(), tonic::Code::ResourceExhausted, "{second}");
}

#[tokio::test]
async fn withheld_streams_are_limited_and_are_not_denied_once_they_work() {
    let system = two_teams("[limits]\njob_streams = 1").await;
    let mut worker = Worker::of(&system, NODE).await;
    let mut stream = worker.stream().await;
    system.has_streams(1).await;
    system.set_rules(&[DENY]);
    system.has_streams(0).await;
    let second = soon(worker.stream().await.message()).await.expect_err("over the limit");
    assert_eq!(second.code(), tonic::Code::ResourceExhausted, "{second}");

    system.set_rules(&[]);
    system.has_streams(1).await;
    assert!(start(&system.user("b-app"), "a-order").await.is_ok());
    soon(stream.message()).await.expect("no error").expect("a job");
    drop(stream);
    let usage = || system.fixture.gateway.request_log().usage();
    eventually("only the second is denied", || {
        usage().iter().any(|it| (it.denied, it.cancelled) == (1, 1))
    })
    .await;
}

#[tokio::test]
async fn a_withheld_stream_keeps_no_permitted_one_out() {
    let system = two_teams("[limits]\njob_streams = 1").await;
    system.set_rules(&[DENY]);
    let mut worker = Worker::of(&system, NODE).await;
    let _withheld = worker.stream().await;
    has_refusals(&system, 1).await;
    let other = authorized(harness::process::stream("a-other", "w"));
    let _permitted = soon(worker.0.stream_activated_jobs(other)).await.expect("no error");
    system.has_streams(1).await;
}

#[tokio::test]
async fn a_withheld_stream_is_opened_and_shown_once() {
    let system = two_teams("").await;
    system.set_rules(&[DENY]);
    let mut worker = Worker::of(&system, NODE).await;
    let mut stream = worker.stream().await;
    let early = tokio::time::timeout(Duration::from_millis(500), stream.message()).await;
    assert!(early.is_err(), "{early:?}");
    let sessions = system.fixture.gateway.actors_of(|kind| kind == "session");
    let opened = sessions.iter().filter_map(|it| it.observed["streams"].as_u64());
    assert_eq!(opened.sum::<u64>(), 1);
    let problems = get(system.fixture.open_admin(), "/problems").await.body;
    assert!(problems.contains("1 in the last minute. Example: work of a-job"), "{problems}");
}

#[tokio::test]
async fn a_withheld_stream_ends_when_the_gateway_stops() {
    let system = two_teams("").await;
    system.set_rules(&[DENY]);
    let mut stream = Worker::of(&system, NODE).await.stream().await;
    has_refusals(&system, 1).await;
    let (end, ()) = tokio::join!(soon(stream.message()), system.fixture.drain());
    assert_eq!(end.expect("no error"), None);
}
