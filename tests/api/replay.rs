//! Replays the recorded requests that the JVM gateway handled without a broker.

use beegate_api::grpc::proto as pb;
use serde_json::Value;

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use crate::setup::config;
use crate::vectors::{expected_today, request, steps};

const FILES: &[&str] = &[
    "01-get.json",
    "02-deployments.json",
    "03-process-instances.json",
    "04-bad-input.json",
    "05-jobs.json",
    "06-messages-signals.json",
    "07-decisions.json",
    "08-incidents-variables-resources.json",
    "09-documents.json",
    "10-user-tasks.json",
    "11-admin.json",
    "12-user-task-lifecycle.json",
    "13-clock.json",
    "14-size-limits.json",
];

/// Recorded steps whose responses differ on purpose, with the reason. `*` matches any suffix.
const DEVIATIONS: &[(&str, &str)] = &[
    ("multipart without boundary", "a client error: 400, where the JVM fails with 500"),
    ("status (8.8)", "served, as in 8.8"),
    ("authentication/me (8.8)", "served, as in 8.8"),
    ("topology with vendor accept string keys", "keys as strings, as in 8.7"),
    ("vendor content type", "served, as in 8.7"),
    ("license", "8.8 has an additional field"),
    ("resolve unknown", "a resolution needs no body and so no Content-Type, as in 8.8"),
    ("query *", "forwarded to an upstream, or rejected if none is configured"),
    ("create user", "the same"),
    ("get unknown store", "a client error: 400, where the JVM fails with 500"),
];

/// The steps that still differ when exact 8.6 compatibility is configured.
const EXACT_MODE_DEVIATIONS: &[(&str, &str)] = &[
    ("patch authorization bad enum", "refused either way"),
    ("wrong accept", "browsers get beegate's page"),
    ("huge body (5 MB of variables)", "over rest.max_body_size"),
    ("string longer than 20,000,000 characters: rejected by the JSON parser", "the same"),
    ("link no expiry", "names the field, where the JVM names a method parameter"),
    ("create with metadata part without content type", "no other formats are accepted"),
    (
        "content of that document",
        "stored documents can be read, which depends on the previous step",
    ),
];

/// Whether a recorded problem detail is a Java exception message. Ours names the field instead.
fn is_java_text(detail: &str) -> bool {
    detail.starts_with("Cannot invoke ")
}

/// Whether the response was produced without a broker.
fn is_from_the_gateway(expected: &Value) -> bool {
    let body = &expected["body_json"];
    let refused = body["detail"].as_str().is_some_and(|text| text.starts_with("Command '"));
    let status = expected["status"].as_u64().expect("a status");
    let known = matches!(status, 400 | 401 | 404 | 405 | 406 | 413 | 415)
        || matches!(body["title"].as_str(), Some("Filter issue"))
        || body["detail"] == "Failed to get document content";
    let routed = body["status"].is_null() || body["timestamp"].is_string();
    let checked = matches!(
        body["title"].as_str(),
        Some("Bad Request" | "INVALID_ARGUMENT" | "UNAUTHORIZED" | "Unsupported Media Type")
    ) || body["title"].as_str().is_some_and(|title| title.contains(".Document"))
        || body["title"] == "Filter issue";
    known && !refused && (routed || checked)
}

/// The problem document with its fields in the JVM gateway's order.
fn problem_text(body: &Value, instance: &str) -> String {
    format!(
        r#"{{"type":{},"title":{},"status":{},"detail":{},"instance":"{instance}"}}"#,
        body["type"], body["title"], body["status"], body["detail"]
    )
}

/// The JVM's servlet filter writes the fields in a different order.
fn filter_text(body: &Value) -> String {
    format!(
        r#"{{"type":{},"status":{},"title":{},"detail":{},"instance":{}}}"#,
        body["type"], body["status"], body["title"], body["detail"], body["instance"]
    )
}

/// Leaves out what beegate appends to Camunda's texts unless `compatibility.exact` is set.
fn without_explanation(mut response: Response) -> Response {
    for recorded in ["Failed to read request", "' is not present."] {
        if let Some(start) = response.body.find(recorded)
            && let Some(end) = response.body.rfind(r#"","instance":"#)
        {
            response.body.replace_range(start + recorded.len()..end, "");
        }
    }
    response
}

fn check(name: &str, sent: &Request, response: &Response, expected: &Value) {
    let status = expected["status"].as_u64().expect("a status");
    assert_eq!(u64::from(response.status), status, "{name}: {response:?}");
    for header in ["content-type", "allow", "accept"] {
        let expected = expected["headers"][header].as_str();
        if expected.is_some() {
            assert_eq!(response.header(header), expected, "{name}: {header}");
        }
    }
    let body = &expected["body_json"];
    if body["timestamp"].is_string() {
        let ours = response.json();
        assert_eq!(ours["error"], body["error"], "{name}");
        assert_eq!(ours["status"], body["status"], "{name}");
        assert_eq!(ours["path"], sent.path.as_str(), "{name}");
        let time = ours["timestamp"].as_str().expect("a time");
        assert!(time.len() == 29 && time.ends_with("+00:00"), "{name}: {time}");
    } else if body["title"] == "Filter issue" {
        assert_eq!(response.body, filter_text(body), "{name}");
    } else if let Some(detail) = body["detail"].as_str() {
        if is_java_text(detail) {
            assert_eq!(response.json()["title"], body["title"], "{name}");
            let ours = response.json();
            let ours = ours["detail"].as_str().expect("a detail");
            assert!(ours.ends_with("must not be null"), "{name}: {ours}");
        } else {
            let instance = body["instance"].as_str().expect("a path");
            let instance = if instance.contains("{{") { sent.path.as_str() } else { instance };
            assert_eq!(response.body, problem_text(body, instance), "{name}");
        }
    } else if status == 413 && !response.body.is_empty() {
        // The JVM gateway gives no detail here. Ours names the limit, except in exact mode.
        let detail = response.json()["detail"].to_string();
        assert!(detail.contains("rest.max_body_size, 4194304"), "{name}: {detail}");
    } else if expected["body_text"] == "" {
        assert_eq!(response.body, "", "{name}");
    }
}

async fn replay(config: beegate::config::Config, deviations: &'static [&'static [(&str, &str)]]) {
    let fixture = Fixture::without_brokers(config);
    let mut checked = 0;
    for file in FILES {
        for step in steps("rest", file) {
            let name = step["name"].as_str().expect("a name");
            let skipped = deviations.iter().copied().flatten().any(|(other, _)| {
                let start = other.strip_suffix('*');
                start.map_or(*other == name, |start| name.starts_with(start))
            });
            if skipped || !is_from_the_gateway(&step["expect"]) {
                continue;
            }
            let sent = request(&step);
            let mut response = sent.send(fixture.rest).await;
            if !fixture.config.compatibility.exact {
                response = without_explanation(response);
            }
            check(&format!("{file}: {name}"), &sent, &response, &step["expect"]);
            checked += 1;
        }
    }
    assert!(checked >= 100, "only {checked} steps");
}

#[tokio::test]
async fn validation_and_routing_match_the_recording() {
    let mut config = config();
    // As in front of the recorded brokers.
    config.broker.camunda_version = beegate::config::CamundaVersion::V8_6;
    replay(config, &[DEVIATIONS, EXACT_MODE_DEVIATIONS]).await;
}

#[tokio::test]
async fn exact_mode_reproduces_the_bugs_of_8_6() {
    let mut config = config();
    config.compatibility.exact = true;
    replay(config, &[EXACT_MODE_DEVIATIONS]).await;
}

#[tokio::test]
async fn multi_tenancy_without_identity_is_as_recorded() {
    let mut config = config();
    config.multi_tenancy.enabled = true;
    let fixture = Fixture::without_brokers(config);
    let mut checked = 0;
    for step in steps("rest", "20-multitenancy-without-identity.json") {
        let name = step["name"].as_str().expect("a name");
        let needs_database = name.starts_with("query ");
        if needs_database || !is_from_the_gateway(&step["expect"]) {
            continue;
        }
        let sent = request(&step);
        check(name, &sent, &sent.send(fixture.rest).await, &expected_today(&step));
        checked += 1;
    }
    assert!(checked >= 9, "only {checked} steps");
}

#[tokio::test]
async fn without_brokers_exact_mode_fails_as_recorded() {
    let mut config = config();
    config.compatibility.exact = true;
    let fixture = Fixture::without_brokers(config);
    for step in steps("rest", "22-no-brokers-known.json") {
        let name = step["name"].as_str().expect("a name");
        // Polling needs job activation, which is not running in this gateway.
        if name == "activate" {
            continue;
        }
        let sent = request(&step);
        let response = sent.send(fixture.rest).await;
        if name == "topology" {
            let mut ours = response.json();
            ours["gatewayVersion"] = "{{any:string}}".into();
            assert_eq!(ours, step["expect"]["body_json"]);
            continue;
        }
        check(name, &sent, &response, &step["expect"]);
    }
}

#[tokio::test]
async fn without_brokers_commands_are_unavailable_and_the_topology_is_complete() {
    let fixture = Fixture::without_brokers(config());
    let mut recorded = steps("rest", "22-no-brokers-known.json");
    recorded.retain(|step| step["expect"]["status"] != 200);
    let hashed = [
        ("/v2/messages/correlation", r#"{"name": "n"}"#),
        ("/v2/process-instances", r#"{"processDefinitionId": "p", "businessId": "b"}"#),
    ];
    let others = hashed.map(|(path, body)| Request::new("POST", path).json(body));
    for sent in recorded.iter().map(request).chain(others) {
        assert_eq!(sent.send(fixture.rest).await.status, 503, "{}", sent.path);
    }
    let expected = serde_json::json!({
        "brokers": [], "clusterSize": -1, "partitionsCount": 0, "replicationFactor": 0,
        "gatewayVersion": "8.6.0", "clusterId": null, "lastCompletedChangeId": "-1",
    });
    assert_eq!(crate::http::get(fixture.rest, "/v2/topology").await.json(), expected);
}

/// A worker would drop the result of a job that is not found.
#[tokio::test]
async fn without_brokers_a_physical_tenant_is_unavailable() {
    let fixture = Fixture::without_brokers(config());
    let job_key = (1 << 51) + 7;
    let path = format!("/physical-tenants/billing/v2/jobs/{job_key}/completion");
    assert_eq!(fixture.post(&path, b"{}").await.status, 503);
    let mut call = tonic::Request::new(pb::CompleteJobRequest { job_key, ..Default::default() });
    call.metadata_mut().insert("camunda-physical-tenant", "billing".parse().expect("ASCII"));
    let refused = fixture.client().await.complete_job(call).await.expect_err("no broker");
    assert_eq!(refused.code(), tonic::Code::Unavailable, "{refused}");
}
