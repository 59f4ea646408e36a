//! Tests of the admin port: its page, access control, and the JSON endpoints behind the page.

use std::net::SocketAddr;

use beegate::config::Config;
use beegate_actors::gateway::SessionInfo;
use beegate_model::{ActivateJobs, Frontend};
use harness::Retry;
use harness::views::one_broker;
use serde_json::Value;

use crate::fixture::Fixture;
use crate::http::{Request, Response, get};
use crate::setup::config;

/// A gateway whose only broker is unreachable.
fn start(config: Config) -> Fixture {
    Fixture::detached(config, one_broker(2, "127.0.0.1:1"))
}

async fn page(to: SocketAddr) -> Response {
    let accept = "text/html,application/xhtml+xml;q=0.9,*/*;q=0.8";
    Request::new("GET", "/").header("Accept", accept).send(to).await
}

#[tokio::test]
async fn browsers_get_the_page_and_other_clients_get_the_index() {
    let fixture = start(config());
    let to = fixture.open_admin();
    let html = page(to).await;
    assert_eq!(html.status, 200);
    assert_eq!(html.header("content-type"), Some("text/html; charset=utf-8"));
    assert_eq!(html.header("cache-control"), Some("no-cache"));
    assert_eq!(html.header("vary"), Some("Accept"));
    let policy = html.header("content-security-policy").expect("a policy");
    for rule in [
        "default-src 'none'",
        "script-src 'self'",
        "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
    ] {
        assert!(policy.contains(rule), "{rule} in {policy}");
    }
    assert!(!policy.contains("unsafe"), "{policy}");
    let list = get(to, "/").await.json();
    assert_eq!(list, get(to, "/index.json").await.json());
    let paths: Vec<&str> =
        list.as_array().expect("a list").iter().filter_map(|e| e["path"].as_str()).collect();
    for path in ["/gateway", "/partitions", "/sessions", "/actors", "/cluster"] {
        assert!(paths.contains(&path), "{path}");
        let response = get(to, path).await;
        assert_eq!(response.status, 200, "{path}");
        assert_eq!(response.header("cache-control"), Some("no-store"), "{path}");
        let policy = response.header("content-security-policy");
        assert_eq!(policy, Some("default-src 'none'; frame-ancestors 'none'"), "{path}");
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"), "{path}");
    }
}

#[tokio::test]
async fn page_assets_support_conditional_requests() {
    let fixture = start(config());
    let to = fixture.open_admin();
    for (path, media_type) in [
        ("/page/main.js", "text/javascript; charset=utf-8"),
        ("/page/page.css", "text/css; charset=utf-8"),
        ("/page/icon.svg", "image/svg+xml"),
    ] {
        let first = get(to, path).await;
        assert_eq!((first.status, first.header("content-type")), (200, Some(media_type)));
        let tag = first.header("etag").expect("a tag");
        for (known, status) in
            [(tag.to_owned(), 304), (format!("\"x\", W/{tag}"), 304), ("\"x\"".into(), 200)]
        {
            let request = Request::new("GET", path).header("If-None-Match", &known);
            let again = request.send(to).await;
            assert_eq!(again.status, status, "{path} {known}");
            assert_eq!(again.header("etag"), Some(tag));
            assert_eq!(again.body.is_empty(), status == 304);
        }
    }
    assert_eq!(get(to, "/page/other.js").await.status, 404);
    assert_eq!(get(to, "/page/../mod.rs").await.status, 404);
}

#[tokio::test]
async fn with_a_token_only_the_page_is_public() {
    let token = "a-token-of-some-length";
    let mut config = config();
    config.admin.token = token.to_owned();
    let fixture = start(config);
    let to = fixture.open_admin();
    assert_eq!(page(to).await.status, 200);
    assert_eq!(get(to, "/page/main.js").await.status, 200);
    for path in ["/", "/index.json", "/actors", "/gateway", "/actuator/cluster", "/nothing"] {
        let refused = get(to, path).await;
        assert_eq!(refused.status, 401, "{path}");
        let scheme = Some("Bearer realm=\"beegate admin\"");
        assert_eq!(refused.header("www-authenticate"), scheme);
        assert_eq!(refused.header("content-type"), Some("application/problem+json"));
        assert!(!refused.body.contains(token));
    }
    let with = |token: &str| {
        Request::new("GET", "/gateway").header("Authorization", &format!("Bearer {token}"))
    };
    assert_eq!(with(token).send(to).await.status, 200);
    assert_eq!(with("a-token-of-some-lengtH").send(to).await.status, 401);
    let pause = Request::new("POST", "/actuator/exporting/pause");
    assert_eq!(pause.send(to).await.status, 401, "changes require the token too");
}

#[tokio::test]
async fn foreign_hosts_and_cross_origin_requests_are_rejected() {
    let fixture = start(config());
    let to = fixture.open_admin();
    let exchange = |host: &'static str, more: &'static str, method: &'static str| async move {
        let request = format!(
            "{method} /actuator/rebalance HTTP/1.1\r\nHost: {host}\r\n{more}\
             Content-Length: 0\r\nConnection: close\r\n\r\n"
        );
        crate::http::exchange(to, request.as_bytes()).await.status
    };
    assert_eq!(exchange("evil.example", "", "GET").await, 421);
    assert_eq!(exchange("localhost.evil.example:9601", "", "POST").await, 421);
    let origin = "Origin: http://evil.example\r\n";
    assert_eq!(exchange("localhost", origin, "POST").await, 403);
    assert_eq!(exchange("localhost", "Sec-Fetch-Site: cross-site\r\n", "POST").await, 403);
    // The request is allowed, although no leader is reachable.
    let own = "Origin: http://localhost\r\nSec-Fetch-Site: same-origin\r\n";
    assert_ne!(exchange("localhost", own, "POST").await, 403);
}

fn poll() -> ActivateJobs {
    ActivateJobs {
        frontend: Frontend::Grpc,
        job_type: "work".to_owned(),
        worker: "worker".to_owned(),
        timeout_ms: 1000,
        max_jobs: 1,
        extra_properties: Vec::new(),
        fetch_variables: Vec::new(),
        tenant_ids: vec!["<default>".to_owned()],
        request_timeout_ms: 0,
        authorization: bytes::Bytes::new().into(),
        requirement: None,
    }
}

#[tokio::test]
async fn sessions_report_their_open_polls() {
    let fixture = start(config());
    let to = fixture.open_admin();
    let info = SessionInfo {
        frontend: Frontend::Grpc,
        peer: Some(([10, 0, 0, 1], 7).into()),
        principal: None,
    };
    let other = SessionInfo { frontend: Frontend::Rest, peer: None, principal: None };
    let _idle = fixture.gateway.open_session(other).expect("a session");
    let session = fixture.gateway.open_session(info).expect("a session");
    let poll = session.activate_jobs(poll());
    let is_open = || fixture.gateway.actors().iter().any(|actor| actor.observed["open_polls"] == 1);
    harness::eventually("the session has opened the poll", is_open).await;
    let body = get(to, "/sessions").await.json();
    assert_eq!((&body["total"], &body["open_polls"]), (&2.into(), &1.into()), "{body}");
    let first = &body["sessions"][0];
    assert_eq!((&first["id"], &first["peer"]), (&2.into(), &"10.0.0.1:7".into()), "the busiest");
    assert_eq!((&first["polls"], &first["open_polls"]), (&1.into(), &1.into()), "{first}");
    for field in ["user_agent", "principal", "caller"] {
        assert_eq!(first[field], Value::Null);
    }
    drop(poll);
    let mut retry = Retry::default();
    while get(to, "/sessions").await.json()["open_polls"] != 0 {
        retry.pause("a closed poll is still counted").await;
    }
    let actors = get(to, "/actors?without=session").await.json();
    let kinds = actors.as_array().expect("a list").iter().map(|a| a["kind"].clone());
    assert!(!kinds.collect::<Vec<_>>().contains(&"session".into()));
}

#[tokio::test]
async fn overview_and_partitions_report_statistics() {
    let fixture = start(config());
    let to = fixture.open_admin();
    let body = get(to, "/gateway").await.json();
    assert_eq!(body["version"], env!("CARGO_PKG_VERSION"));
    assert_eq!((&body["mode"], &body["stopping"]), (&"embedded-broker".into(), &false.into()));
    assert_eq!(body["limits"].as_array().map(Vec::len), Some(11));
    assert!(body["uptime_ms"].is_u64(), "{body}");
    assert_eq!(body["resident_bytes"].is_u64(), cfg!(target_os = "linux"), "{body}");
    let partitions = get(to, "/partitions").await.json();
    assert_eq!(partitions.as_array().map(Vec::len), Some(2));
    let one = &partitions[0];
    assert_eq!((&one["id"], &one["leader"], &one["requests"]), (&1.into(), &0.into(), &0.into()));
    assert_eq!(one["latency"]["buckets"][0]["le_ms"], 5.0);
    assert_eq!(one["latency"]["p99_ms_at_most"], Value::Null);
}

#[tokio::test]
async fn every_session_can_be_listed() {
    let fixture = start(config());
    let to = fixture.open_admin();
    let open = |port| {
        let peer = Some(([10, 0, 0, 1], port).into());
        let info = SessionInfo { frontend: Frontend::Grpc, peer, principal: None };
        fixture.gateway.open_session(info).expect("a session")
    };
    let _sessions = Vec::from_iter((1001..=1201).map(open));
    for (query, matching, listed) in [
        ("", 201, 200),
        ("?limit=400", 201, 201),
        ("?filter=%2320", 1, 1),
        ("?filter=10.0.0.1:120", 2, 2),
        ("?filter=curl", 0, 0),
    ] {
        let body = get(to, &format!("/sessions{query}")).await.json();
        assert_eq!(body["total"], 201, "{query}");
        assert_eq!(body["matching"], matching, "{query}");
        assert_eq!(body["sessions"].as_array().map(Vec::len), Some(listed), "{query}");
    }
    assert_eq!(get(to, "/sessions?limit=all").await.status, 400);
}

#[tokio::test]
async fn a_client_that_has_called_stays_listed_after_its_connections_close() {
    let fixture = start(config());
    let to = fixture.open_admin();
    drop(tokio::net::TcpStream::connect(fixture.rest).await.expect("a probe connects"));
    for _ in 0..3 {
        Request::new("GET", "/v2/topology").header("User-Agent", "curl/8").send(fixture.rest).await;
    }
    let mut retry = Retry::default();
    let closed = loop {
        let body = get(to, "/sessions").await.json();
        if body["total"] == 0 && body["closed"][0]["connections"] == 3 {
            break body["closed"].clone();
        }
        retry.pause("the connections have closed").await;
    };
    assert_eq!(closed.as_array().map(Vec::len), Some(1), "{closed}");
    assert_eq!(closed[0]["user_agent"], "curl/8");
    assert_eq!(closed[0]["last_address"], "127.0.0.1");
}

#[tokio::test]
async fn changes_between_two_readings_are_events() {
    let fixture = start(config());
    let to = fixture.open_admin();
    let mut without_leader = one_broker(2, "127.0.0.1:1");
    without_leader.partitions[1].leader = None;
    fixture.gateway.publish(without_leader);
    fixture.gateway.publish(one_broker(2, "127.0.0.1:1"));
    for action in ["pause?reason=repair", "resume"] {
        let path = format!("/job-types/pay/{action}");
        assert_eq!(Request::new("POST", &path).send(to).await.status, 200);
    }
    let mut with_rule = config();
    with_rule.access.rules = serde_json::from_str(r#"[{"effect": "report"}]"#).expect("a rule");
    fixture.gateway.reconfigure(with_rule);
    fixture.gateway.reconfigure(config());

    let body = get(to, "/events").await.json();
    let events = body["events"].as_array().expect("a list").iter().rev();
    let text = |value: &Value| value.as_str().expect("text").to_owned();
    let lines = events.map(|event| text(&event["kind"]) + ": " + &text(&event["summary"]));
    let expected = [
        "gateway_started: This gateway started",
        "leader_lost: Partition 2 lost its leader, broker 0",
        "leader_changed: Partition 2 is led by broker 0 again",
        "job_rule_began: The pause for pay began: repair",
        "job_rule_ended: The pause for pay was removed",
        "access_rule_began: Access rule 1 (report) began",
        "access_rule_ended: Access rule 1 (report) ended",
    ];
    assert_eq!(Vec::from_iter(lines), expected);
    assert_eq!(body["dropped"], 0);
}
