//! Tests of the admin port: its page, access control, and the JSON endpoints behind the page.

use std::net::SocketAddr;
use std::time::Duration;

use beegate::actors::Gateway;
use beegate::actors::gateway::SessionInfo;
use beegate::api::admin::{Lifecycle, serve_admin};
use beegate::config::Config;
use beegate::model::{ActivateJobs, Frontend};
use harness::TEST_TIMEOUT;
use serde_json::Value;

use crate::http::{Request, Response, get};
use crate::rest::{config, gateway};
use crate::rest_broker::view;

/// Runs `test` against the admin port of a gateway whose only broker is unreachable.
fn served<F: Future<Output = ()>>(
    change: impl FnOnce(&mut Config),
    test: impl FnOnce(SocketAddr, Gateway) -> F,
) {
    let mut config = config();
    change(&mut config);
    actix_rt::System::new().block_on(async {
        let (gateway, shutdown) = gateway(&config, view(2, "127.0.0.1:1"));
        let admin = serve_admin(&config, gateway.clone(), Lifecycle::default(), Vec::new());
        let admin = admin.expect("admin listens");
        let (to, handle) = (admin.addresses[0], admin.server.handle());
        actix_rt::spawn(admin.server);
        test(to, gateway).await;
        handle.stop(false).await;
        shutdown.stop(Duration::ZERO).await;
    });
}

async fn page(to: SocketAddr) -> Response {
    let accept = "text/html,application/xhtml+xml;q=0.9,*/*;q=0.8";
    Request::new("GET", "/").header("Accept", accept).send(to).await
}

#[test]
fn browsers_get_the_page_and_other_clients_get_the_index() {
    served(
        |_| {},
        |to, _| async move {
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
            let paths: Vec<&str> = list
                .as_array()
                .expect("a list")
                .iter()
                .filter_map(|e| e["path"].as_str())
                .collect();
            for path in ["/gateway", "/partitions", "/sessions", "/actors", "/cluster"] {
                assert!(paths.contains(&path), "{path}");
                let response = get(to, path).await;
                assert_eq!(response.status, 200, "{path}");
                assert_eq!(response.header("cache-control"), Some("no-store"), "{path}");
                let policy = response.header("content-security-policy");
                assert_eq!(policy, Some("default-src 'none'; frame-ancestors 'none'"), "{path}");
                assert_eq!(response.header("x-content-type-options"), Some("nosniff"), "{path}");
            }
        },
    );
}

#[test]
fn page_assets_support_conditional_requests() {
    served(
        |_| {},
        |to, _| async move {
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
        },
    );
}

#[test]
fn with_a_token_only_the_page_is_public() {
    let token = "a-token-of-some-length";
    served(
        |config| config.admin.token = token.to_owned(),
        |to, _| async move {
            assert_eq!(page(to).await.status, 200);
            assert_eq!(get(to, "/page/main.js").await.status, 200);
            for path in ["/", "/index.json", "/actors", "/gateway", "/actuator/cluster", "/nothing"]
            {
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
        },
    );
}

#[test]
fn foreign_hosts_and_cross_origin_requests_are_rejected() {
    served(
        |_| {},
        |to, _| async move {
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
        },
    );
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
        max_response_bytes: None,
    }
}

#[test]
fn sessions_report_their_open_polls() {
    served(
        |_| {},
        |to, gateway| async move {
            let info = SessionInfo {
                frontend: Frontend::Grpc,
                peer: Some(([10, 0, 0, 1], 7).into()),
                principal: None,
            };
            let session = gateway.open_session(info).expect("a session");
            let other = SessionInfo { frontend: Frontend::Rest, peer: None, principal: None };
            let _idle = gateway.open_session(other).expect("a session");
            let poll = session.activate_jobs(poll());
            let is_open = || gateway.actors().iter().any(|actor| actor.observed["open_polls"] == 1);
            harness::eventually("the session has opened the poll", is_open).await;
            let body = get(to, "/sessions").await.json();
            assert_eq!((&body["total"], &body["open_polls"]), (&2.into(), &1.into()), "{body}");
            let first = &body["sessions"][0];
            assert_eq!((&first["id"], &first["peer"]), (&1.into(), &"10.0.0.1:7".into()));
            assert_eq!((&first["polls"], &first["open_polls"]), (&1.into(), &1.into()), "{first}");
            for field in ["user_agent", "principal", "caller"] {
                assert_eq!(first[field], Value::Null);
            }
            drop(poll);
            let deadline = std::time::Instant::now() + TEST_TIMEOUT;
            while get(to, "/sessions").await.json()["open_polls"] != 0 {
                assert!(std::time::Instant::now() < deadline, "a closed poll is still counted");
            }
            let actors = get(to, "/actors?without=session").await.json();
            let kinds = actors.as_array().expect("a list").iter().map(|a| a["kind"].clone());
            assert!(!kinds.collect::<Vec<_>>().contains(&"session".into()));
        },
    );
}

#[test]
fn overview_and_partitions_report_statistics() {
    served(
        |_| {},
        |to, _| async move {
            let body = get(to, "/gateway").await.json();
            assert_eq!(body["version"], env!("CARGO_PKG_VERSION"));
            assert_eq!(
                (&body["mode"], &body["stopping"]),
                (&"embedded-broker".into(), &false.into())
            );
            assert_eq!(body["limits"].as_array().map(Vec::len), Some(11));
            assert!(body["uptime_ms"].is_u64(), "{body}");
            assert_eq!(body["resident_bytes"].is_u64(), cfg!(target_os = "linux"), "{body}");
            let partitions = get(to, "/partitions").await.json();
            assert_eq!(partitions.as_array().map(Vec::len), Some(2));
            let one = &partitions[0];
            assert_eq!(
                (&one["id"], &one["leader"], &one["requests"]),
                (&1.into(), &0.into(), &0.into())
            );
            assert_eq!(one["latency"]["buckets"][0]["le_ms"], 5.0);
            assert_eq!(one["latency"]["p99_ms_at_most"], Value::Null);
        },
    );
}
