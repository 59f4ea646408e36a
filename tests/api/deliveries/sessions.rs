//! Sessions that an operator ends or that panic, over real connections.

use beegate::config::LogFormat;
use beegate_api::grpc::proto as pb;
use harness::{TEST_TIMEOUT, eventually};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::Code;

use super::streams::{SIZE, WINDOW, narrow, open, registered};
use crate::fixture::{Fixture, creation, poll, take, task_process};
use crate::http::Request;

const TOKEN: &str = "a-token-of-some-length";

/// Waits for the session that has `field` set to 1, and returns its id.
async fn session_with(fixture: &Fixture, field: &str) -> u64 {
    let find = || {
        let sessions = fixture.gateway.actors_of(|kind| kind == "session");
        let session = sessions.into_iter().find(|session| session.observed[field] == 1)?;
        session.labels["id"].parse().ok()
    };
    eventually(field, || find().is_some()).await;
    find().expect("the call is still open")
}

async fn closed(fixture: &Fixture, id: u64) {
    let name = format!("session[id={id}]");
    let is_gone = || fixture.gateway.actors().iter().all(|actor| actor.name != name);
    eventually("the connection is closed and its session removed", is_gone).await;
}

fn terminate(id: impl std::fmt::Display) -> Request {
    let request = Request::new("DELETE", &format!("/sessions/{id}"));
    request.header("Authorization", &format!("Bearer {TOKEN}"))
}

/// Opens a keep-alive HTTP/1.1 connection with a long poll on it.
async fn rest_poll(fixture: &Fixture) -> TcpStream {
    let body = json!({ "type": "none", "timeout": 1_000, "maxJobsToActivate": 1,
        "requestTimeout": 600_000 });
    let request = Request::new("POST", "/v2/jobs/activation").json(&body.to_string()).bytes();
    let request = String::from_utf8(request).expect("ASCII").replace("Connection: close\r\n", "");
    let mut socket = TcpStream::connect(fixture.rest).await.expect("connects");
    socket.write_all(request.as_bytes()).await.expect("sends");
    socket
}

async fn read_until_closed(mut socket: TcpStream) -> String {
    let mut received = String::new();
    let read = tokio::time::timeout(TEST_TIMEOUT, socket.read_to_string(&mut received)).await;
    read.expect("the gateway closes the connection").expect("without a reset");
    received
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_that_panics_returns_its_jobs_and_closes_only_its_connection() {
    const JOBS: usize = 12;
    let fixture = Fixture::start(|config| config.limits.pushed_bytes = JOBS * SIZE).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    let mut other = fixture.client().await;
    let mut other_stream =
        other.stream_activated_jobs(open("other")).await.expect("opens").into_inner();
    let other_id = session_with(&fixture, "open_streams").await;
    // This client does not read, so the jobs beyond its HTTP/2 window wait in the gateway.
    let mut failing = narrow(&fixture).await;
    let mut unread = failing.stream_activated_jobs(open("t")).await.expect("opens").into_inner();
    let mut poller = failing.clone();
    let waiting = tokio::spawn(async move { poller.activate_jobs(poll("none", 1, 600_000)).await });
    let id = session_with(&fixture, "open_polls").await;
    registered(&fixture, 2).await;
    let variables = json!({ "text": "x".repeat(SIZE) }).to_string();
    for _ in 0..JOBS {
        other.create_process_instance(creation("p", &variables)).await.expect("creates");
    }
    eventually("all jobs are pushed", || fixture.count("jobs_activated") == JOBS as u64).await;

    assert!(fixture.gateway.inject_session_panic(id));
    closed(&fixture, id).await;
    let _ended = tokio::time::timeout(TEST_TIMEOUT, waiting).await.expect("its poll ends");
    let mut keys = Vec::new();
    while let Ok(Some(job)) = unread.message().await {
        keys.push(job.key);
    }
    assert!(keys.len() <= WINDOW / SIZE, "{keys:?}");
    // The jobs are locked for an hour, so only those that the gateway returned can be activated.
    let is_back = || fixture.count("jobs_activated") <= (WINDOW / SIZE) as u64;
    eventually("the undelivered jobs are back at the broker", is_back).await;
    let mut returned = Vec::new();
    while returned.len() < JOBS - WINDOW / SIZE {
        let jobs = take(&mut other, "t", 100).await;
        assert!(!jobs.is_empty(), "only {} jobs came back", returned.len());
        returned.extend(jobs);
    }
    assert!(returned.iter().all(|job| job.retries == 3 && !keys.contains(&job.key)));

    fixture.deploy(&task_process("q", "other")).await.expect("deploys");
    other.create_process_instance(creation("q", "{}")).await.expect("creates");
    let job = tokio::time::timeout(TEST_TIMEOUT, other_stream.message()).await.expect("a push");
    assert_eq!(job.expect("the other stream is open").expect("a job").r#type, "other");
    assert_eq!(session_with(&fixture, "open_streams").await, other_id);
    failing.topology(pb::TopologyRequest {}).await.expect("the client reconnects");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rest_session_that_panics_closes_its_connection() {
    let fixture = Fixture::start(|_| ()).await;
    let socket = rest_poll(&fixture).await;
    let id = session_with(&fixture, "open_polls").await;
    assert!(fixture.gateway.inject_session_panic(id));
    read_until_closed(socket).await;
    fixture.wait_until_idle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_ends_a_grpc_session_and_the_audit_log_records_it() {
    let events = harness::events::Events::capture();
    let folder = tempfile::tempdir().expect("a folder");
    let audit = folder.path().join("audit.log").display().to_string();
    let fixture = Fixture::start(|config| {
        config.admin.token = TOKEN.to_owned();
        (config.audit_log.enabled, config.audit_log.file) = (true, audit.clone());
        config.audit_log.format = LogFormat::Json;
    })
    .await;
    let admin = fixture.open_admin();
    let mut client = fixture.client().await;
    let mut stream = client.stream_activated_jobs(open("t")).await.expect("opens").into_inner();
    let mut poller = client.clone();
    let waiting = tokio::spawn(async move { poller.activate_jobs(poll("none", 1, 600_000)).await });
    let id = session_with(&fixture, "open_polls").await;

    let path = format!("/sessions/{id}");
    let get = Request { method: "GET".to_owned(), ..terminate(id) };
    for (request, status) in [
        (Request::new("DELETE", &path), 401),
        (terminate(id).header("Origin", "http://elsewhere.example"), 403),
        (get, 405),
        (terminate("first"), 400),
        (terminate(id + 1_000), 404),
    ] {
        assert_eq!(request.send(admin).await.status, status, "{request:?}");
    }
    assert_eq!(session_with(&fixture, "open_streams").await, id, "nothing has ended it yet");
    assert_eq!(terminate(id).send(admin).await.status, 202);
    events.logged(&format!("INFO event=session_terminated session={id} by=127.0.0.1:")).await;

    let status = stream.message().await.expect_err("the stream ends with an error");
    assert_eq!(status.code(), Code::Unavailable, "{status}");
    assert_eq!(status.message(), "An operator ended the session of this call");
    let mut polled = waiting.await.expect("no panic").expect("the poll succeeds").into_inner();
    assert_eq!(polled.message().await.expect("an empty OK"), None);
    closed(&fixture, id).await;
    let ended = fixture.metric("beegate_grpc_connections_ended_total{reason=\"operator\"}");
    assert_eq!(ended, Some(1));
    let entries = || -> Vec<Value> {
        let log = std::fs::read_to_string(&audit).expect("the audit log exists");
        log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    };
    eventually("both attempts are audited", || entries().len() == 2).await;
    let entry = &entries()[1];
    assert_eq!(entry["method"], "DELETE /sessions/{id}", "{entry}");
    assert_eq!((&entry["session"], &entry["status"]), (&id.into(), &"202".into()), "{entry}");
    client.topology(pb::TopologyRequest {}).await.expect("the client reconnects");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_ends_rest_sessions_whether_busy_or_idle() {
    let fixture = Fixture::start(|_| ()).await;
    let admin = fixture.open_admin();
    let polling = rest_poll(&fixture).await;
    let id = session_with(&fixture, "open_polls").await;
    assert_eq!(terminate(id).send(admin).await.status, 202);
    let response = read_until_closed(polling).await;
    assert!(
        response.starts_with("HTTP/1.1 200") && response.ends_with(r#"{"jobs":[]}"#),
        "{response}"
    );
    assert!(response.contains("connection: close"), "{response}");
    closed(&fixture, id).await;

    let mut idle = TcpStream::connect(fixture.rest).await.expect("connects");
    idle.write_all(b"GET /v2/topology HTTP/1.1\r\nHost: localhost\r\n\r\n").await.expect("sends");
    idle.read_exact(&mut [0]).await.expect("a response");
    // Session ids are consecutive.
    assert_eq!(terminate(id + 1).send(admin).await.status, 202);
    read_until_closed(idle).await;
    fixture.wait_until_idle().await;
}
