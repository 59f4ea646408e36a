//! The gateway ends a connection while a broker has its command. Clients and proxies would repeat
//! that command after a closed connection, UNAVAILABLE or 503.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ::http::Request;
use beegate::config::{AuthenticationMode, Config};
use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use futures::future::join_all;
use harness::certificates::Authority;
use harness::raw::{self, Raw};
use harness::{TEST_TIMEOUT, eventually, mock, soon};
use http_body_util::BodyExt as _;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::either::Either;
use tonic::transport::Channel;

use crate::fields::cluster::Cluster;
use crate::fixture::{Fixture, complete, creation, poll, take, task_process};
use crate::tls::{Client, put, require_tls};

const INTERRUPTED: &str =
    "The gateway is closing this connection; the command may have been executed";
/// The timeout of calls, which no test reaches.
const HOUR_MS: i64 = 3_600_000;
/// How long the gateway waits for a client to close its side.
const CLOSE_WAIT: Duration = Duration::from_secs(5);

/// A running call. It ends with its status and message, or panics if its connection closes.
type Call = JoinHandle<(String, String)>;

/// A gateway with a process that waits for a job.
struct Scene {
    fixture: Fixture,
    /// The issuer of the gateway's certificate, if it uses TLS.
    authority: Option<Authority>,
    _files: tempfile::TempDir,
}

impl Scene {
    async fn start(tls: bool, change: impl FnOnce(&mut Config)) -> Self {
        let authority = tls.then(|| Authority::new("authority"));
        let files = tempfile::tempdir().expect("a folder");
        let fixture = Fixture::start(|config| {
            config.broker.partitions = 1;
            if let Some(authority) = &authority {
                put(&files, &authority.issue("gateway"));
                require_tls(config, &files);
                config.admin.tls.enabled = false;
            }
            change(config);
        });
        let scene = Self { fixture: fixture.await, authority, _files: files };
        let resources =
            vec![pb::Resource { name: "p.bpmn".into(), content: task_process("p", "t").into() }];
        let deployment = pb::DeployResourceRequest { resources, ..Default::default() };
        scene.grpc(scene.fixture.grpc).await.deploy_resource(deployment).await.expect("deploys");
        eventually("the deployment's session ends", || scene.fixture.sessions() == 0).await;
        scene
    }

    async fn grpc(&self, at: SocketAddr) -> GatewayClient<Channel> {
        if let Some(authority) = &self.authority {
            return Client::new(authority, None, &[b"h2"]).grpc(at).await.expect("connects");
        }
        let endpoint = Channel::from_shared(format!("http://{at}")).expect("an address");
        GatewayClient::new(endpoint.connect().await.expect("connects"))
    }

    /// Awaits a result over gRPC, beside a poll of the worker `w`.
    async fn await_over_grpc(&self, at: SocketAddr) -> Call {
        let mut client = self.grpc(at).await;
        let mut worker = client.clone();
        tokio::spawn(async move { worker.activate_jobs(poll("none", 1, HOUR_MS)).await });
        let request = pb::CreateProcessInstanceWithResultRequest {
            request: Some(creation("p", "{}")),
            request_timeout: HOUR_MS,
            ..Default::default()
        };
        tokio::spawn(async move {
            let result = client.create_process_instance_with_result(request).await;
            let status = result.err().unwrap_or(tonic::Status::ok(""));
            (format!("{:?}", status.code()), status.message().to_owned())
        })
    }

    /// Awaits a result over REST. With HTTP/2, the worker `w` polls beside it.
    async fn await_over_rest(&self, protocol: &[u8]) -> Call {
        let at = self.fixture.rest;
        let io = TokioIo::new(match &self.authority {
            Some(authority) => {
                let client = Client::new(authority, None, &[protocol]);
                Either::Left(client.connect(at).await.expect("connects"))
            }
            None => Either::Right(TcpStream::connect(at).await.expect("connects")),
        });
        let order = json!({ "processDefinitionId": "p", "awaitCompletion": true, "requestTimeout": HOUR_MS });
        let request = post("process-instances", &order);
        let response = if protocol == b"h2" {
            let (mut sender, connection) =
                http2::handshake(TokioExecutor::new(), io).await.expect("HTTP/2");
            tokio::spawn(connection);
            let poll = json!({ "type": "none", "worker": "w", "timeout": HOUR_MS,
                "maxJobsToActivate": 1, "requestTimeout": HOUR_MS });
            tokio::spawn(sender.send_request(post("jobs/activation", &poll)));
            Either::Left(sender.send_request(request))
        } else {
            let (mut sender, connection) = http1::handshake(io).await.expect("HTTP/1.1");
            tokio::spawn(connection);
            Either::Right(sender.send_request(request))
        };
        tokio::spawn(async move {
            let (head, body) = response.await.expect("a response").into_parts();
            let body = body.collect().await.expect("a whole body").to_bytes();
            let body: Value = serde_json::from_slice(&body).expect("JSON");
            (head.status.as_str().to_owned(), body["detail"].as_str().unwrap_or("").to_owned())
        })
    }

    /// Awaits a result with each protocol, and returns when the broker has the three instances.
    async fn await_results(&self) -> [Call; 3] {
        let calls = [
            self.await_over_grpc(self.fixture.grpc).await,
            self.await_over_rest(b"h2").await,
            self.await_over_rest(b"http/1.1").await,
        ];
        eventually("three instances", || self.fixture.count("process_instances") == 3).await;
        calls
    }

    async fn delete_as_operator(&self, path: &str) {
        let response =
            crate::http::Request::new("DELETE", path).send(self.fixture.open_admin()).await;
        assert_eq!(response.status, 202);
    }
}

fn post(path: &str, body: &Value) -> Request<String> {
    let request = Request::post(format!("http://localhost/v2/{path}")).header("host", "localhost");
    request.header("content-type", "application/json").body(body.to_string()).expect("a request")
}

async fn assert_ends(call: Call, status: &str, message: &str) {
    assert_eq!(soon(call).await.expect("a status"), (status.to_owned(), message.to_owned()));
}

async fn assert_interrupted(calls: [Call; 3]) {
    for (call, status) in calls.into_iter().zip(["Aborted", "502", "502"]) {
        assert_ends(call, status, INTERRUPTED).await;
    }
}

async fn with_and_without_tls(change: impl Fn(&mut Config), test: impl AsyncFn(Scene)) {
    join_all([false, true].map(async |tls| test(Scene::start(tls, &change).await).await)).await;
}

#[tokio::test]
async fn the_end_of_a_drain_interrupts_commands() {
    for timeout in [Duration::ZERO, Duration::from_millis(200)] {
        let change = |config: &mut Config| config.drain.timeout = timeout;
        with_and_without_tls(change, async |scene| {
            let calls = scene.await_results().await;
            soon(scene.fixture.frontends.drain()).await;
            assert_interrupted(calls).await;
        })
        .await;
    }
}

/// The user agents of Camunda's SDKs that repeat a request after 502.
const REPEATING: [&str; 3] = [
    "camunda-orchestration-sdk-rust/10.0.0",
    "camunda-orchestration-sdk-go/10.0.0 shop/1",
    "OpenAPI-Generator/1.0.0/go",
];

#[tokio::test]
async fn a_client_that_repeats_after_502_gets_500_unless_its_fleet_shares_its_key() {
    for (secret, with_key) in [("", (500, "ABORTED")), ("known to the fleet", (502, "ABORTED"))] {
        let scene = Scene::start(false, |config| {
            config.fleet.cluster_id = "fleet".to_owned();
            config.fleet.secret = secret.to_owned();
        });
        let scene = scene.await;
        let fleet = scene.fixture.gateway.fleet();
        fleet.serve(1, None);
        eventually("its announcement", || fleet.view().own().is_some()).await;
        let mut rows = Vec::from(REPEATING.map(|agent| (agent, "Other", (500, "ABORTED"))));
        rows.push((REPEATING[0], "Idempotency-Key", with_key));
        rows.push(("camunda-orchestration-sdk-python/10.0.0", "Other", (502, "ABORTED")));
        let order = json!({ "processDefinitionId": "p", "awaitCompletion": true, "requestTimeout": HOUR_MS });
        let calls = join_all(rows.iter().map(async |(agent, header, expected)| {
            let request = crate::http::Request::new("POST", "/v2/process-instances");
            let request = request.header("User-Agent", agent).header(header, "order-1");
            let response = request.json(&order.to_string()).send(scene.fixture.rest).await;
            let problem = response.json();
            assert_eq!((response.status, problem["title"].as_str().expect("a title")), *expected);
            assert_eq!(problem["detail"], INTERRUPTED);
        }));
        let disconnect = async {
            eventually("the instances", || scene.fixture.count("process_instances") == 5).await;
            for session in scene.fixture.gateway.actors_of(|kind| kind == "session") {
                scene.delete_as_operator(&format!("/sessions/{}", session.labels["id"])).await;
            }
        };
        tokio::join!(calls, disconnect);
    }
}

/// A newer cluster, whose REST API gets the commands with unknown fields, and those of browsers.
async fn forwarding_to(api: String) -> Cluster {
    let configure = |config: &mut Config| {
        (config.multi_tenancy.enabled, config.multi_tenancy.open) = (false, false);
        config.authentication.mode = AuthenticationMode::None;
        config.rest.reads_from = vec![api.into()];
        config.rest.reads_timeout = Duration::from_secs(3600);
        config.rest.forward_paths = vec!["/operate".to_owned().try_into().expect("a path")];
        config.drain.timeout = Duration::ZERO;
    };
    Cluster::start("8.99.0", configure).await
}

#[tokio::test]
async fn the_end_of_a_drain_interrupts_forwarded_creations() {
    let (arrival, mut arrivals) = tokio::sync::mpsc::unbounded_channel();
    let cluster = forwarding_to(mock::serve(move |request| {
        if request.method == "POST" {
            arrival.send(()).expect("the test waits");
        }
        mock::Response::new(200).set_delay(Duration::from_secs(3600))
    }))
    .await;
    let rows = [
        (REPEATING[0], "other=1", 500),
        ("curl/8", "other=1", 502),
        ("curl/8", "camunda-session=1", 502),
    ];
    let calls = join_all(rows.map(async |(agent, cookie, status)| {
        let order = json!({"processDefinitionId": "p", "newField": "1"});
        let request = crate::http::Request::new("POST", "/v2/process-instances");
        let request = request.header("User-Agent", agent).header("Cookie", cookie);
        let response = request.json(&order.to_string()).send(cluster.fixture.rest).await;
        assert_eq!((response.status, &response.json()["detail"]), (status, &json!(INTERRUPTED)));
    }));
    let drain = async {
        for _ in rows {
            arrivals.recv().await.expect("a creation");
        }
        cluster.fixture.frontends.drain().await;
    };
    soon(async { tokio::join!(calls, drain) }).await;
}

#[tokio::test]
async fn such_a_client_gets_500_for_a_forwarded_creation_too() {
    let cluster = forwarding_to(mock::serve(|_| mock::Response::new(502))).await;
    let status = async |agent, path, field: &str, cookie| {
        let body = json!({"processDefinitionId": "p", "signalName": "s", field: "1"});
        let request = crate::http::Request::new("POST", path).header("User-Agent", agent);
        let request = request.header("Cookie", cookie).json(&body.to_string());
        request.send(cluster.fixture.rest).await.status
    };
    for (field, cookie) in [("newField", "other=1"), ("tenantId", "camunda-session=1")] {
        assert_eq!(status(REPEATING[0], "/v2/process-instances", field, cookie).await, 500);
        assert_eq!(status("curl/8", "/v2/process-instances", field, cookie).await, 502);
        assert_eq!(status(REPEATING[0], "/v2/signals/broadcast", field, cookie).await, 500);
    }
    for (path, expected) in [
        ("/v2/process-instances/modification", 500),
        ("/v2/future-command", 500),
        ("/v2/process-instances/search", 502),
        ("/v2/process-instances/1/cancellation", 502),
    ] {
        let status = status(REPEATING[0], path, "filter", "camunda-session=1").await;
        assert_eq!(status, expected, "{path}");
    }
}

#[tokio::test]
async fn a_browser_sessions_command_is_not_forwarded_with_a_key_or_as_a_claim() {
    const KEYED: &str = r#"{"variables":{"a":1,"beegateIdempotency\u004bey":1}}"#;
    const CLAIM: &str = r#"{"name":"a","name":"beegate-idempotency-claim"}"#;
    let cluster = forwarding_to(mock::serve(|_| mock::Response::new(200))).await;
    for (path, header, body, status) in [
        ("/v2/process-instances", "Idempotency-Key", "{}", 400),
        ("/v2/process-instances/", "X-Idempotency-Key", "{}", 400),
        ("/v2/process-instances", "Other", KEYED, 400),
        ("/v2/process-instances", "Other", r#"{"variables":{"beegateIdempotencyKey":null}}"#, 200),
        ("/v2/signals/broadcast", "Idempotency-Key", "{}", 400),
        ("/v2/messages/correlation", "Other", KEYED, 400),
        ("/v2/messages/publication", "Other", CLAIM, 400),
        ("/v2/messages/publication", "Other", "{", 200),
        ("/v2/process-instances/1/cancellation", "Idempotency-Key", "{}", 200),
    ] {
        let request = crate::http::Request::new("POST", path).header("Cookie", "camunda-session=1");
        let response =
            request.header(header, "order-1").json(body).send(cluster.fixture.rest).await;
        assert_eq!(response.status, status, "{path} {header} {body}");
    }
}

#[tokio::test]
async fn a_result_that_arrives_during_a_drain_is_delivered() {
    let scene = Scene::start(false, |config| config.drain.timeout = TEST_TIMEOUT).await;
    let other = crate::setup::Frontends::open(
        &scene.fixture.config,
        &scene.fixture.api,
        &scene.fixture.gateway,
    );
    let calls = scene.await_results().await;
    assert!(futures::poll!(Box::pin(scene.fixture.frontends.drain())).is_pending());
    let sessions = || scene.fixture.gateway.actors_of(|kind| kind == "session");
    eventually("the drain", || sessions().iter().all(|one| one.observed["closing"] == true)).await;
    let mut worker = GatewayClient::new(other.channel().await);
    for job in take(&mut worker, "t", 3).await {
        complete(&mut worker, job.key).await.expect("completes");
    }
    for (call, status) in calls.into_iter().zip(["Ok", "200", "200"]) {
        assert_ends(call, status, "").await;
    }
}

#[tokio::test]
async fn the_end_of_a_connections_grace_interrupts_commands() {
    let change = |config: &mut Config| {
        // Long enough for a busy machine to send the commands.
        let limits = (Duration::from_secs(10), Duration::from_secs(5));
        (config.grpc.max_connection_age, config.grpc.max_connection_age_grace) = limits;
        (config.rest.max_connection_age, config.rest.max_connection_age_grace) = limits;
    };
    with_and_without_tls(change, async |scene| {
        assert_interrupted(scene.await_results().await).await
    })
    .await;
}

/// After a reset, a client may never read the responses that came before it.
#[tokio::test]
async fn frames_that_cross_a_graceful_close_cause_no_reset() {
    const ACK: u8 = 1;
    const PING_HEADER: &[u8] = &[0, 0, 8, raw::PING, 0, 0, 0, 0, 0];
    let fixture = Fixture::start(|config| {
        config.grpc.max_connection_age = Duration::from_millis(100);
        config.rest.max_connection_age = Duration::from_millis(100);
    });
    let fixture = fixture.await;
    for address in [fixture.grpc, fixture.rest] {
        let mut client = Raw::greeted(&address.to_string()).await;
        let mut received = Vec::<u8>::new();
        let ping = loop {
            // Nine bytes of header, and eight of payload.
            if let Some(frame) = received.windows(17).find(|it| it.starts_with(PING_HEADER)) {
                break &frame[9..];
            }
            let bytes = client.read_some().await;
            assert!(!bytes.is_empty(), "a ping follows the first GOAWAY");
            received.extend(bytes);
        };
        let started = Instant::now();
        assert!(client.send(&raw::frame(raw::PING, ACK, 0, ping)).await);
        assert_eq!(client.ended().await.goaway, Some((0, String::new())));
        // A reset fails only the writes after the one that caused it.
        for _ in 0..3 {
            let update = raw::frame(raw::WINDOW_UPDATE, 0, 0, &1_u32.to_be_bytes());
            assert!(
                client.send(&update).await || started.elapsed() >= CLOSE_WAIT,
                "{address} reset"
            );
        }
    }
    eventually("both sessions end", || fixture.sessions() == 0).await;
}

#[tokio::test]
async fn a_request_that_is_pipelined_behind_the_last_response_causes_no_reset() {
    const REQUEST: &[u8] = b"GET /v2/topology HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let fixture = Fixture::start(|config| {
        config.rest.max_connection_age = Duration::from_millis(100);
    });
    let fixture = fixture.await;
    let mut client = Raw::connect(&fixture.rest.to_string()).await;
    assert!(client.send(REQUEST).await);
    let sessions = || fixture.gateway.actors_of(|kind| kind == "session");
    eventually("its age", || sessions().iter().any(|one| one.observed["closing"] == true)).await;
    let started = Instant::now();
    assert!(client.send(REQUEST).await);
    while !client.read_some().await.is_empty() {}
    // A reset fails only the writes after the one that caused it.
    for _ in 0..3 {
        tokio::time::sleep(Duration::from_millis(20)).await;
        assert!(client.send(REQUEST).await || started.elapsed() >= CLOSE_WAIT, "a reset");
    }
    drop(client);
    eventually("the session ends", || fixture.sessions() == 0).await;
}

#[tokio::test]
async fn deleting_a_session_interrupts_its_commands() {
    let test = async |scene: Scene| {
        let calls = scene.await_results().await;
        for session in scene.fixture.gateway.actors_of(|kind| kind == "session") {
            scene.delete_as_operator(&format!("/sessions/{}", session.labels["id"])).await;
        }
        assert_interrupted(calls).await;
    };
    with_and_without_tls(|_| (), test).await;
}

#[tokio::test]
async fn disconnecting_a_worker_interrupts_the_commands_of_its_connections() {
    let test = async |scene: Scene| {
        let [grpc, http2, without_worker] = scene.await_results().await;
        let sessions = || scene.fixture.gateway.actors_of(|kind| kind == "session");
        let pollers = || sessions().iter().filter(|one| one.observed["open_polls"] == 1).count();
        eventually("both polls", || pollers() == 2).await;
        scene.delete_as_operator("/workers/w").await;
        assert_ends(grpc, "Aborted", INTERRUPTED).await;
        assert_ends(http2, "502", INTERRUPTED).await;
        assert!(!without_worker.is_finished());
        without_worker.abort();
    };
    with_and_without_tls(|_| (), test).await;
}

#[tokio::test]
async fn a_sessions_panic_interrupts_its_commands() {
    let test = async |scene: Scene| {
        let calls = scene.await_results().await;
        for session in scene.fixture.gateway.actors_of(|kind| kind == "session") {
            let id = session.labels["id"].parse().expect("a number");
            assert!(scene.fixture.gateway.inject_session_panic(id));
        }
        assert_interrupted(calls).await;
    };
    with_and_without_tls(|_| (), test).await;
}

#[tokio::test]
async fn a_client_that_has_missed_a_ping_finds_its_command_interrupted() {
    let test = async |scene: Scene| {
        let link = TcpListener::bind("127.0.0.1:0").await.expect("listens");
        let mut gateway = TcpStream::connect(scene.fixture.grpc).await.expect("connects");
        let mut relay = Box::pin(async {
            let (mut client, _) = link.accept().await.expect("the client");
            let (mut requests, mut to_client) = client.split();
            let (mut responses, mut to_gateway) = gateway.split();
            // Each direction ends with an error once its receiver has closed.
            let _ended = tokio::join!(
                tokio::io::copy(&mut responses, &mut to_client),
                tokio::io::copy(&mut requests, &mut to_gateway)
            );
            std::future::pending::<()>().await;
        });
        let call = tokio::select! {
            call = scene.await_over_grpc(link.local_addr().expect("an address")) => call,
            () = &mut relay => unreachable!(),
        };
        tokio::select! {
            () = eventually("the instance", || scene.fixture.count("process_instances") == 1) => {}
            () = &mut relay => unreachable!(),
        }
        // Nothing polls the relay meanwhile, so the gateway gets no pong.
        eventually("the gateway closes the connection", || scene.fixture.sessions() == 0).await;
        tokio::select! {
            () = assert_ends(call, "Aborted", INTERRUPTED) => {}
            () = relay => unreachable!(),
        }
    };
    with_and_without_tls(|_| (), test).await;
}
