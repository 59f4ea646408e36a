//! Bad requests to the REST frontend of a gateway without brokers.

use std::net::SocketAddr;

use beegate_model::{PartitionHealth, PartitionRole};

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use crate::setup::config;

async fn create(to: SocketAddr, body: &[u8]) -> Response {
    Request::new("POST", "/v2/process-instances").body("application/json", body).send(to).await
}

#[tokio::test]
async fn every_malformed_body_gets_a_response() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    let deep = format!("{}1{}", "[".repeat(5000), "]".repeat(5000));
    let deep = format!(r#"{{"processDefinitionId":"a","variables":{{"x":{deep}}}}}"#);
    let long = br#"{"processDefinitionId":"a","variables":{"x":-9223372036854775809}}"#;
    let bodies: [(&[u8], &str); 5] = [
        (
            b"{\"processDefinitionId\":\"\xff\"}",
            "Failed to read request: byte 25 of the body is not valid UTF-8",
        ),
        (b"\xff\xfe\0", "Failed to read request: byte 1 of the body is not valid UTF-8"),
        (
            b"{\"processDefinitionId\":\"a\",\"variables\":{\"\xc3\":1}}",
            "Failed to read request: byte 42 of the body is not valid UTF-8",
        ),
        (
            deep.as_bytes(),
            "Failed to read request: Invalid JSON value: nesting deeper than 1000 levels",
        ),
        (long, "MessagePack cannot serialize BigInteger larger than 2^64-1"),
    ];
    for (body, detail) in bodies {
        let response = create(to, body).await;
        assert_eq!(response.status, 400, "{response:?}");
        assert_eq!(response.json()["detail"], detail);
        assert_eq!(response.header("content-type"), Some("application/problem+json"));
    }
    let untyped =
        Request { body: Some(b"{}".into()), ..Request::new("POST", "/v2/jobs/1/failure") };
    assert_eq!(untyped.send(to).await.status, 415);
}

#[tokio::test]
async fn pipelined_requests_with_bodies_all_get_a_response() {
    let fixture = Fixture::without_brokers(config());
    let last = Request::new("POST", "/v2/process-instances").json("{}").bytes();
    let last = String::from_utf8(last).expect("text");
    let all = last.replace("Connection: close\r\n", "").repeat(100) + &last;
    let first = crate::http::exchange(fixture.rest, all.as_bytes()).await;
    let others = first.body.matches("HTTP/1.1 400 ").count();
    assert_eq!((first.status, others), (400, 100), "{first:?}");
}

#[tokio::test]
async fn a_body_over_the_limit_is_refused_before_it_is_read() {
    let mut config = config();
    config.rest.max_body_size = 1000;
    let fixture = Fixture::without_brokers(config);
    let to = fixture.rest;
    let response = create(to, "x".repeat(1001).as_bytes()).await;
    assert_eq!(response.status, 413, "{response:?}");
    assert_eq!(response.json()["title"], "Payload Too Large");
    let chunk = format!("3e9\r\n{}\r\n0\r\n\r\n", "x".repeat(1001));
    let head = "POST /v2/process-instances HTTP/1.1\r\nHost: a\r\nContent-Type: \
                    application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
    let response = crate::http::exchange(to, format!("{head}{chunk}").as_bytes()).await;
    assert_eq!(response.status, 413, "{response:?}");
}

#[tokio::test]
async fn sessions_over_the_limit_get_retry_after() {
    let mut config = config();
    config.limits.sessions = 0;
    let fixture = Fixture::without_brokers(config);
    let body = br#"{"processDefinitionId":"a"}"#;
    let response = create(fixture.rest, body).await;
    assert_eq!(response.status, 503, "{response:?}");
    assert_eq!(response.header("retry-after"), Some("1"));
}

#[tokio::test]
async fn preflights_are_refused() {
    let fixture = Fixture::without_brokers(config());
    let request = Request::new("OPTIONS", "/v2/topology")
        .header("Origin", "http://elsewhere")
        .header("Access-Control-Request-Method", "GET");
    let response = request.send(fixture.rest).await;
    assert_eq!((response.status, response.body.as_str()), (403, "Invalid CORS request"));
}

#[tokio::test]
async fn pages_of_other_sites_are_refused_unless_allowed() {
    let mut config = config();
    config.rest.allowed_origins = vec!["https://ops.example".to_owned()];
    let fixture = Fixture::without_brokers(config);
    let to = fixture.rest;
    let from = |origin: &str, site: &str| {
        Request::new("POST", "/v2/process-instances")
            .json("{}")
            .header("Origin", origin)
            .header("Sec-Fetch-Site", site)
    };
    assert_eq!(from("http://evil.example", "cross-site").send(to).await.status, 403);
    let allowed = from("https://ops.example", "cross-site").send(to).await;
    assert_eq!(allowed.status, 400, "it reaches validation: {allowed:?}");
    let origin = allowed.header("access-control-allow-origin");
    assert_eq!((origin, allowed.header("vary")), (Some("https://ops.example"), Some("Origin")));
    assert_eq!(allowed.header("access-control-expose-headers"), Some("*"));
    let options = Request::new("OPTIONS", "/v2/topology").header("Origin", "https://ops.example");
    let options = options.send(to).await;
    assert_eq!((options.status, options.header("allow")), (200, Some("GET,HEAD,OPTIONS")));
    assert_eq!(options.header("accept-patch"), Some(""));
    let preflight = Request::new("OPTIONS", "/v2/process-instances")
        .header("Origin", "https://ops.example")
        .header("Access-Control-Request-Method", "POST")
        .header("Access-Control-Request-Headers", "authorization");
    let response = preflight.send(to).await;
    assert_eq!(response.status, 204, "{response:?}");
    assert_eq!(response.header("access-control-allow-headers"), Some("authorization"));
    assert_eq!(response.header("access-control-allow-methods"), Some("POST"));
    // DNS rebinding: a public name that points to loopback.
    let rebound = b"GET /v2/topology HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n";
    assert_eq!(crate::http::exchange(to, rebound).await.status, 421);
}

#[tokio::test]
async fn a_taken_grpc_port_is_an_error_that_says_how_to_change_it() {
    let fixture = Fixture::without_brokers(config());
    let taken = std::net::TcpListener::bind(harness::ports::address()).expect("a port");
    let mut config = config();
    config.grpc.port = taken.local_addr().expect("bound").port();
    let shutdown = tokio_util::sync::CancellationToken::new();
    let error =
        beegate_api::grpc::serve(&config, &fixture.api, fixture.gateway.clone(), None, shutdown)
            .expect_err("taken");
    let text = error.to_string();
    let port = config.grpc.port.to_string();
    assert!(text.contains(&port) && text.contains("--set grpc.port=N"), "{text}");
}

#[tokio::test]
async fn the_status_needs_the_configuration_and_a_healthy_leader() {
    for (awaits_configuration, role, health, status) in [
        (false, PartitionRole::Leader, PartitionHealth::Healthy, 204),
        (true, PartitionRole::Leader, PartitionHealth::Healthy, 503),
        (false, PartitionRole::Follower, PartitionHealth::Healthy, 503),
        (false, PartitionRole::Leader, PartitionHealth::Dead, 503),
    ] {
        let mut view = harness::views::one_broker(1, "127.0.0.1:1");
        let replica = &mut view.brokers[0].replicas[0];
        (replica.role, replica.health) = (role, health);
        view.awaits_configuration = awaits_configuration;
        let fixture = Fixture::detached(config(), view);
        assert_eq!(Request::new("GET", "/v2/status").send(fixture.rest).await.status, status);
        let whole = Request::new("GET", "/cluster/v2/status").send(fixture.rest).await;
        let (code, word) = if status == 204 { (200, "HEALTHY") } else { (503, "DOWN") };
        assert_eq!((whole.status, whole.json()), (code, serde_json::json!({ "status": word })));
    }
}
