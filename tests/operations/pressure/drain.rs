//! Tests of graceful shutdown: readiness, calls during the drain, and the end of open calls.

use std::assert_matches;
use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use harness::{Retry, mock, soon, web};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::transport::Channel;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

use crate::process::{Process, address, complete, creation, poll, stream, take};

async fn state(process: &Process) -> Option<Value> {
    let response = web::get(format!("{}/drain", process.admin)).await.ok()?;
    response.json().await.ok()
}

/// Waits until the gateway is in this state.
async fn reaches(process: &Process, wanted: &str) {
    let mut retry = Retry::default();
    while state(process).await.is_none_or(|state| state["state"] != wanted) {
        retry.pause(&format!("not {wanted}")).await;
    }
}

async fn health(process: &Process) -> i32 {
    let channel = Channel::from_shared(process.grpc.clone()).expect("an address");
    let mut client = HealthClient::new(channel.connect().await.expect("connects"));
    let check = HealthCheckRequest { service: "gateway_protocol.Gateway".to_owned() };
    client.check(check).await.expect("a response").into_inner().status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drain_completes_every_kind_of_call() {
    let mut leaving = Process::start(&["drain.delay=6s", "drain.timeout=20s"]).await;
    let staying = Process::with_broker(leaving.broker(), &[]).await;
    leaving.deploy("work").await;
    let mut worker = staying.client().await;
    for key in take(&mut worker, "work", 100).await {
        complete(&mut worker, key).await.expect("completes");
    }
    assert!(leaving.ready().await);
    assert_eq!(state(&leaving).await.expect("a state")["state"], "serving");
    // Start one waiting call of each kind.
    let mut client = leaving.client().await;
    let parked = tokio::spawn({
        let mut client = client.clone();
        let request = pb::ActivateJobsRequest { request_timeout: 300_000, ..poll("none", "w") };
        async move {
            let mut jobs = client.activate_jobs(request).await?.into_inner();
            jobs.message().await
        }
    });
    let stream = tokio::spawn({
        let mut client = client.clone();
        let request = stream("none", "w");
        async move {
            let mut jobs = client.stream_activated_jobs(request).await?.into_inner();
            jobs.message().await
        }
    });
    let over_rest = tokio::spawn(
        web::client()
            .post(format!("{}/v2/jobs/activation", leaving.rest))
            .header("content-type", "application/json")
            .body(r#"{"type":"none","timeout":1000,"maxJobsToActivate":1,"requestTimeout":300000}"#)
            .send(),
    );
    let with_result = tokio::spawn({
        let mut client = client.clone();
        let request = pb::CreateProcessInstanceWithResultRequest {
            request: Some(creation("work", String::new())),
            request_timeout: 120_000,
            ..Default::default()
        };
        async move { client.create_process_instance_with_result(request).await }
    });
    let job = loop {
        if let Some(key) = take(&mut worker, "work", 1).await.first() {
            break *key;
        }
    };
    let begin = Instant::now();
    leaving.signal("TERM");
    reaches(&leaving, "announcing").await;
    // No longer ready, but still serving.
    assert!(!leaving.ready().await);
    let mut retry = Retry::default();
    while health(&leaving).await != 2 {
        retry.pause("gRPC's health is not yet NOT_SERVING").await;
    }
    let status = web::get(format!("{}/v2/status", leaving.rest)).await.expect("served");
    assert_eq!(status.status(), 503);
    client.topology(pb::TopologyRequest {}).await.expect("served");
    let created = client.create_process_instance(creation("work", String::new())).await;
    created.expect("served");
    let topology = web::get(format!("{}/v2/topology", leaving.rest)).await.expect("served");
    assert_eq!(topology.headers()["connection"], "close");
    assert!(!parked.is_finished() && !stream.is_finished() && !over_rest.is_finished());
    let status = state(&leaving).await.expect("a state");
    assert_eq!((&status["cause"], &status["state"]), (&"SIGTERM".into(), &"announcing".into()));
    assert_eq!(leaving.metric("beegate_draining").await, 1);

    reaches(&leaving, "draining").await;
    assert!(begin.elapsed() >= Duration::from_secs(6), "after {:?}", begin.elapsed());
    assert_matches!(parked.await.expect("not cancelled"), Ok(None), "a poll ends without jobs");
    assert_matches!(stream.await.expect("not cancelled"), Ok(None), "a stream ends without error");
    let response = over_rest.await.expect("not cancelled").expect("a response");
    assert_eq!(
        (response.status().as_u16(), response.text().await.expect("a string")),
        (200, r#"{"jobs":[]}"#.into())
    );
    assert!(!with_result.is_finished(), "it waits for its job");
    complete(&mut worker, job).await.expect("completes");
    with_result.await.expect("not cancelled").expect("the instance ended");
    assert_eq!(leaving.ended().await, Some(0));
    println!("ended after {:?}", begin.elapsed());
    // The member left gracefully, so it is not suspected.
    assert!(staying.ready().await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_signal_stops_the_gateway_immediately() {
    for signals in [["TERM", "TERM"], ["INT", "TERM"]] {
        let mut process = Process::start(&["drain.delay=300s"]).await;
        process.signal(signals[0]);
        reaches(&process, "announcing").await;
        // The delay is longer than `ended` waits, so only the second signal can cause the exit.
        process.signal(signals[1]);
        assert_eq!(process.ended().await, Some(0));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_admin_port_can_start_a_drain() {
    let mut process = Process::start(&["drain.delay=300s"]).await;
    let request_drain = async |origin: Option<&str>| {
        let mut post = web::client().post(format!("{}/drain", process.admin));
        if let Some(origin) = origin {
            post = post.header("origin", origin);
        }
        post.send().await.expect("a response").status().as_u16()
    };
    assert_eq!(request_drain(Some("https://elsewhere.example")).await, 403);
    assert!(process.ready().await);
    assert_eq!(request_drain(None).await, 202);
    loop {
        let line = process.logged("event=").await;
        assert!(!line.contains("gateway_reconnected"), "it was never cut off");
        if line.contains("event=drain_asked by=127.0.0.1:") {
            break;
        }
    }
    assert_eq!(request_drain(None).await, 202);
    reaches(&process, "announcing").await;
    let status = state(&process).await.expect("a state");
    assert!(status["cause"].as_str().is_some_and(|cause| cause.starts_with("asked by 127.0.0.1")));
    // Kubernetes always sends SIGTERM, which must not count as a second signal here.
    process.signal("TERM");
    for _ in 0..20 {
        assert_eq!(state(&process).await.expect("still running")["state"], "announcing");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    process.signal("TERM");
    assert_eq!(process.ended().await, Some(0));
}

/// Calls that outlast the drain timeout are aborted and their jobs are returned.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_drain_timeout_aborts_remaining_calls() {
    let mut process = Process::start(&["drain.delay=0s", "drain.timeout=1s"]).await;
    process.deploy("stuck").await;
    let mut client = process.client().await;
    let request = pb::CreateProcessInstanceWithResultRequest {
        request: Some(creation("stuck", String::new())),
        request_timeout: 120_000,
        ..Default::default()
    };
    let stuck =
        tokio::spawn(async move { client.create_process_instance_with_result(request).await });
    let mut retry = Retry::default();
    while state(&process).await.expect("a state")["commands_in_flight"] != 1 {
        retry.pause("the command is not in flight").await;
    }
    let begin = Instant::now();
    process.signal("TERM");
    process.logged("event=grpc_calls_cut_off connections=1").await;
    assert_eq!(process.ended().await, Some(0));
    let took = begin.elapsed();
    println!("aborted after {took:?}");
    assert!(took >= Duration::from_secs(1), "{took:?}");
    let status = stuck.await.expect("not cancelled").expect_err("no result");
    assert_eq!(status.code(), tonic::Code::Aborted, "{status}");
}

/// No command is in flight meanwhile, so only the REST port knows of this call.
#[tokio::test]
async fn a_drain_waits_for_a_forwarded_search() {
    let (sender, mut searches) = tokio::sync::mpsc::unbounded_channel();
    let api = mock::serve(move |request| {
        if request.method != "POST" {
            return mock::Response::new(200);
        }
        sender.send(()).expect("the test waits");
        mock::Response::new(200).set_body_string("found").set_delay(Duration::from_secs(2))
    });
    let reads_from = format!("rest.reads_from={api}");
    let mut process =
        Process::start(&["drain.delay=0s", "authentication.mode=none", &reads_from]).await;
    let search = web::client().post(format!("{}/v2/incidents/search", process.rest));
    let search = tokio::spawn(search.json(&serde_json::json!({})).send());
    soon(searches.recv()).await;
    process.signal("TERM");
    let response = search.await.expect("not cancelled").expect("a response");
    assert_eq!(response.text().await.expect("a body"), "found");
    assert_eq!(process.ended().await, Some(0));
}

#[tokio::test]
async fn a_client_that_only_stays_connected_is_not_logged_as_cut_off() {
    let mut process = Process::start(&["drain.delay=0s", "drain.timeout=1s"]).await;
    let mut client = TcpStream::connect(address(&process.grpc)).await.expect("connects");
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    client.write_all(preface).await.expect("sends");
    client.read_u8().await.expect("the gateway's settings");
    let begin = Instant::now();
    process.signal("TERM");
    loop {
        let line = process.logged("event=").await;
        assert!(!line.contains("grpc_calls_cut_off"), "{line}");
        if line.contains("event=stopped") {
            break;
        }
    }
    assert!(begin.elapsed() >= Duration::from_secs(1), "the client was waited for");
    assert_eq!(process.ended().await, Some(0));
}

/// Returns a draining gateway and a connection that was opened earlier but has sent nothing. A
/// proxy that opens a connection per call does not retry what it has sent.
async fn connected_before_drain(port: fn(&Process) -> &str) -> (Process, TcpStream) {
    // Both timeouts are longer than `ended` waits, so neither can be what closes the connection.
    let settings = [
        "drain.delay=0s",
        "drain.timeout=300s",
        "abuse.header_timeout=300s",
        "proxies.trusted=127.0.0.1",
        "grpc.proxy_protocol=accept",
    ];
    let process = Process::start(&settings).await;
    let connection = TcpStream::connect(address(port(&process))).await.expect("connects");
    process.signal("TERM");
    process.logged("event=draining").await;
    (process, connection)
}

#[tokio::test]
async fn grpc_serves_the_first_call_of_a_connection_opened_before_the_drain() {
    let (mut process, connection) = connected_before_drain(|process| &process.grpc).await;
    let (mut calls, driver) = h2::client::handshake(connection).await.expect("HTTP/2");
    let head = http::Request::post(format!("{}/gateway_protocol.Gateway/Topology", process.grpc));
    let head = head.header("content-type", "application/grpc").body(()).expect("a head");
    let (response, mut body) = calls.send_request(head, false).expect("a stream");
    body.send_data(vec![0; 5].into(), true).expect("an empty message");
    tokio::spawn(driver);
    let mut response = response.await.expect("a response").into_body();
    while response.data().await.transpose().expect("its message").is_some() {}
    assert_eq!(response.trailers().await.expect("its end").expect("trailers")["grpc-status"], "0");
    assert!(TcpStream::connect(address(&process.grpc)).await.is_err(), "the port is closed");
    assert_eq!(process.ended().await, Some(0));
}

#[tokio::test]
async fn rest_serves_the_first_request_of_a_connection_opened_before_the_drain() {
    let (mut process, mut connection) = connected_before_drain(|process| &process.rest).await;
    let request = b"GET /v2/topology HTTP/1.1\r\nhost: localhost\r\n\r\n";
    connection.write_all(request).await.expect("sent");
    let mut response = String::new();
    connection.read_to_string(&mut response).await.expect("a response");
    assert!(
        response.starts_with("HTTP/1.1 200 ") && response.contains("connection: close"),
        "{response}"
    );
    assert_eq!(process.ended().await, Some(0));
}

#[tokio::test]
async fn a_silent_connection_does_not_delay_shutdown() {
    let (mut process, _silent) = connected_before_drain(|process| &process.grpc).await;
    assert_eq!(process.ended().await, Some(0));
}
