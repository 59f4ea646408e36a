//! `admin.read_token`, which changes nothing and sees no payloads.

use harness::Retry;
use harness::process::{Process, address, beegate, run};
use serde_json::{Value, json};

use super::support::post;
use crate::requests::request;

const FULL: &str = "the-token-for-changes";
const READ: &str = "the-token-for-reading";
const SECRET: &str = "card-4711";

async fn start() -> Process {
    let tokens = [format!("admin.token={FULL}"), format!("admin.read_token={READ}")];
    let logs = ["admin.tap_payloads=true", "slow_log.threshold=1ms"];
    Process::embedded_with("", &[&tokens[0], &tokens[1], logs[0], logs[1]]).await
}

async fn send(gateway: &Process, token: &str, line: &str) -> reqwest::Response {
    let body = if line.starts_with("GET") { Value::Null } else { json!({}) };
    request(&gateway.admin, line, body).bearer_auth(token).send().await.expect("a response")
}

async fn text(gateway: &Process, token: &str, path: &str) -> String {
    send(gateway, token, &format!("GET {path}")).await.text().await.expect("a body")
}

/// Turns three jobs into incidents whose message has the secret.
async fn fail_jobs(gateway: &Process) {
    gateway.deploy("pay").await;
    let poll = json!({"type": "pay", "worker": "w", "timeout": 600_000, "maxJobsToActivate": 1});
    for _ in 0..3 {
        let (_, body) = post(gateway, "jobs/activation", poll.clone()).await;
        let key = body["jobs"][0]["jobKey"].as_str().expect("a job");
        let failure = json!({"retries": 0, "errorMessage": SECRET});
        assert_eq!(post(gateway, &format!("jobs/{key}/failure"), failure).await.0, 204);
    }
    let mut retry = Retry::default();
    while !text(gateway, FULL, "/workers").await.contains(SECRET) {
        retry.pause("the worker's error is listed").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_lets_it_change_anything_or_shows_it_a_variable() {
    let gateway = start().await;
    fail_jobs(&gateway).await;
    let index: Vec<Value> = serde_json::from_str(&text(&gateway, READ, "/").await).expect("a list");
    assert!(index.len() > 20, "{index:?}");
    let listed = index.iter().map(|entry| entry["path"].as_str().expect("a path"));
    for route in listed.chain(["/loggers/{name}", "/actuator/loggers", "/actuator/loggers/{name}"])
    {
        let path = route.replace("/actuator/…", "/actuator/exporters").replace('…', "pause");
        let path =
            path.replace("{type}", "pay").replace("{name}", "dispatcher").replace("{id}", "1");
        for method in ["POST", "PUT", "PATCH", "DELETE"] {
            let line = format!("{method} {path}");
            assert_eq!(send(&gateway, READ, &line).await.status(), 403, "{line}");
        }
        let line = format!("GET {path}");
        let expected = send(&gateway, FULL, &line).await.status().as_u16();
        let response = send(&gateway, READ, &line).await;
        assert_eq!(
            response.status(),
            if path == "/broker/events" { 403 } else { expected },
            "{line}"
        );
        if path != "/requests/tap" {
            let body = response.text().await.expect("a body");
            assert!(![SECRET, FULL, READ].iter().any(|it| body.contains(it)), "{line}: {body}");
        }
    }
    assert!(text(&gateway, READ, "/gateway").await.contains(r#""read_only":true"#));
    assert_eq!(send(&gateway, FULL, "POST /job-types/pay/pause").await.status(), 200);

    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, READ).expect("writes");
    for (command, expected) in [("doctor", "pay"), ("workers", "pay"), ("callers", "anonymous")] {
        let target = [command, "--address", address(&gateway.admin), "--token-file"];
        let (_, output, errors) = run(beegate().args(target).arg(file.path()));
        assert!(output.contains(expected) && !output.contains(SECRET), "{output}{errors}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn its_tap_has_neither_payloads_nor_error_messages() {
    let gateway = start().await;
    assert_eq!(send(&gateway, READ, "GET /requests/tap?payloads=true").await.status(), 403);
    let tap = "GET /requests/tap?status=error";
    let taps = [(send(&gateway, FULL, tap).await, true), (send(&gateway, READ, tap).await, false)];
    let invalid = json!({"name": "m", "tenantId": SECRET});
    assert_eq!(post(&gateway, "messages/publication", invalid).await.0, 400);
    for (mut tap, has_message) in taps {
        let line = tap.chunk().await.expect("a tap").expect("a call");
        let line = String::from_utf8_lossy(&line);
        assert!(line.contains("publication") && line.contains(SECRET) == has_message, "{line}");
    }
}
