//! The gateway's rules hold for the commands that it leaves to a cluster.

use std::time::Duration;

use beegate::config::{AuthenticationMode, Config};
use harness::mock::{self, Response as Reply};
use harness::{Retry, eventually};
use serde_json::{Value, json};

use super::KEY;
use super::cluster::Cluster;
use super::table::Table;
use super::unknown::transparent;
use super::walk::fill;
use crate::http::{Request, Response};
use crate::setup::audited;

/// The status by which the cluster's REST API shows that it got a request.
const FORWARDED: u16 = 202;

/// A newer cluster that authenticates callers. Each is `ann`, of tenant `a`.
async fn protected(change: impl FnOnce(&mut Config)) -> Cluster {
    let api = mock::serve(|request| match request.url.path() {
        _ if !request.headers.contains_key("authorization") => Reply::new(401),
        "/v2/authentication/me" => Reply::new(200)
            .set_body_json(json!({"username": "ann", "tenants": [{"tenantId": "a"}]})),
        _ => Reply::new(FORWARDED),
    });
    let configure = |config: &mut Config| {
        (config.rest.reads_from, config.multi_tenancy.open) = (vec![api.into()], false);
        config.authentication.mode = AuthenticationMode::Cluster;
        change(config);
    };
    Cluster::start("8.99.0", configure).await
}

async fn send(cluster: &Cluster, route: &str, body: Value) -> Response {
    let (method, path) = route.split_once(' ').expect("a route");
    let request = Request::new(method, &fill(path).0).header("Authorization", "Basic YW5uOmFubg==");
    request.json(&body.to_string()).send(cluster.fixture.rest).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_command_with_a_new_field_is_audited_and_only_an_activation_stays() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let file = log.path().display().to_string();
    let cluster = protected(|it| (it.audit_log.enabled, it.audit_log.file) = (true, file)).await;
    let table = Table::rest();
    let document = crate::openapi::document().await;
    let mut sent = 0;
    for (route, official) in table.operations() {
        if super::request_schema(document, route).is_none() || route.contains("/documents") {
            continue;
        }
        let mut body = table.sample(official["request"].as_str().expect("a body"), "", 0);
        body["newField"] = json!(1);
        let response = send(&cluster, route, body).await;
        let is_activation = route == "POST /v2/jobs/activation";
        let status = if is_activation { 400 } else { FORWARDED };
        assert_eq!(response.status, status, "{route}: {response:?}");
        assert!(cluster.take_commands().is_empty(), "{route}");
        if !is_activation {
            sent += 1;
            let entry = &audited(log.path(), "ann", sent).await[sent - 1];
            // The key of an expression's scope is in the body.
            let has_key = route.contains("Key}") || route.contains("/expression/");
            assert_eq!(entry["key"].is_string(), has_key, "{route}: {entry}");
        }
    }
    assert!(sent > 35, "{sent}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_creation_that_only_the_cluster_understands_is_audited_with_its_process_and_tenant() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let file = log.path().display().to_string();
    let cluster = protected(|it| (it.audit_log.enabled, it.audit_log.file) = (true, file)).await;
    let body = json!({"processDefinitionId": "p", "processDefinitionKey": "1", "tenantId": "a", "newField": 1});
    assert_eq!(send(&cluster, "POST /v2/process-instances", body).await.status, FORWARDED);
    let entry = &audited(log.path(), "ann", 1).await[0];
    assert_eq!([&entry["process_id"], &entry["tenant"]], ["p", "a"], "{entry}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_command_meets_the_quota_of_its_tenant() {
    let cluster = protected(|config| config.quotas.tenant.concurrency = 1).await;
    cluster.received.lock().unwrap().idle = true;
    let create = |body| send(&cluster, "POST /v2/process-instances", body);
    let forwarded = async {
        eventually("the first creation is open", || !cluster.take_commands().is_empty()).await;
        let response =
            create(json!({"processDefinitionId": "p", "tenantId": "a", "newField": "1"}));
        assert_eq!(response.await.status, 429);
    };
    let awaited = json!({"processDefinitionId": "p", "tenantId": "a", "awaitCompletion": true});
    tokio::select! {
        ended = create(awaited) => panic!("{ended:?}"),
        () = forwarded => {}
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_version_tag_goes_only_to_brokers_that_know_it_and_is_never_forwarded() {
    let body = json!({"processDefinitionId": "p", "processDefinitionVersionTag": "v1"}).to_string();
    for (version, is_known) in [("8.10.5", false), ("8.10.6", true), ("8.11.0", true)] {
        let cluster = Cluster::start(version, transparent).await;
        let request = Request::new("POST", "/v2/process-instances").header("Idempotency-Key", "1");
        let response = request.json(&body).send(cluster.fixture.rest).await;
        let tags =
            Vec::from_iter(cluster.take_commands().iter().map(|it| it["versionTag"].clone()));
        if is_known {
            assert_eq!((response.status, tags), (200, vec![json!("v1")]), "{version}");
        } else {
            assert_eq!((response.status, tags), (400, vec![]), "{version}");
            assert!(response.body.contains("brokers of version 8.10.6 or newer"), "{response:?}");
        }
        let forwarded = &cluster.received.lock().unwrap().forwarded;
        assert!(forwarded.iter().all(|(method, ..)| method != "POST"), "{version}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_a_key_nor_a_claim_is_left_to_the_cluster() {
    let cluster = protected(|_| ()).await;
    for (path, field) in [
        ("/v2/process-instances", "processDefinitionId"),
        ("/v2/messages/publication", "name"),
        ("/v2/messages/correlation", "name"),
        ("/v2/signals/broadcast", "signalName"),
    ] {
        let route = format!("POST {path}");
        for (name, key, is_refused) in [
            ("p", json!(null), false),
            ("p", json!("k"), true),
            ("beegate-idempotency-claim", json!(null), field == "name"),
        ] {
            let variables = json!({"beegateIdempotencyKey": key});
            let body = json!({field: name, "tenantId": "a", "variables": variables, "newField": 1});
            let status = if is_refused { 400 } else { FORWARDED };
            assert_eq!(send(&cluster, &route, body).await.status, status, "{path} {name} {key}");
        }
    }
    for (key, status) in [(json!(null), FORWARDED), (json!(1), 400)] {
        let variables = json!({"beegateIdempotencyKey": key});
        let nested =
            json!([{"elementId": "e", "variableInstructions": [{"variables": variables}]}]);
        let body = json!({"activateInstructions": nested, "newField": 1});
        let route = "POST /v2/process-instances/{processInstanceKey}/modification";
        assert_eq!(send(&cluster, route, body).await.status, status);
        let arguments =
            json!({"processDefinitionId": "p", "variables": {"beegateIdempotencyKey": key}});
        let params = json!({"name": "createProcessInstance", "arguments": arguments});
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
        assert_eq!(send(&cluster, "POST /mcp/cluster", call).await.status, status);
    }
    assert!(cluster.take_commands().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_command_may_use_only_half_of_the_memory() {
    let cluster = protected(|config| config.limits.request_bytes = 100_000).await;
    for (size, status) in [(40_000, FORWARDED), (60_000, 503)] {
        let body = json!({"signalName": "s", "tenantId": "a", "newField": "x".repeat(size)});
        assert_eq!(send(&cluster, "POST /v2/signals/broadcast", body).await.status, status);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tenant_is_not_left_to_brokers_that_never_see_the_request() {
    let cluster = protected(|_| ()).await;
    for (tenant, status) in [("a", 200), ("b", 403), ("<default>", 403)] {
        let body = json!({"jobTypes": ["t"], "tenantId": tenant});
        assert_eq!(
            send(&cluster, "POST /v2/job-types/status", body).await.status,
            status,
            "{tenant}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_cookie_does_not_forward_the_calls_of_a_worker() {
    let configure = |config: &mut Config| {
        transparent(config);
        config.rest.forward_paths = vec!["/operate".to_owned().try_into().expect("a path")];
    };
    let cluster = Cluster::start("8.10.0", configure).await;
    for (method, path) in beegate_api::http::routes() {
        if path.starts_with("/v2/jobs/{jobKey}") || path == "/v2/jobs/activation" {
            let body = match path.rsplit('/').next() {
                Some("activation") => r#"{"type": "t", "timeout": 60000, "maxJobsToActivate": 1}"#,
                Some("error") => r#"{"errorCode": "e"}"#,
                _ => "{}",
            };
            let request = Request::new(method, &path.replace("{jobKey}", &KEY.to_string()));
            let request = request.header("Cookie", "camunda-session=1").json(body);
            assert!(request.send(cluster.fixture.rest).await.status < 300, "{path}");
            assert_eq!(cluster.take_commands().is_empty(), method == "PATCH", "{path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_change_is_audited_with_its_names_and_nothing_else() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let file = log.path().display().to_string();
    let cluster = protected(|it| (it.audit_log.enabled, it.audit_log.file) = (true, file)).await;
    let body = json!({"username": "clerk", "password": "s3cret", "name": "s3cret"});
    let changes = [
        ("POST /v2/users", json!({"username": "clerk"})),
        ("PUT /v2/users/eve%40example.com/", json!({"username": "eve@example.com"})),
        ("PUT /v2/groups/sales/users/eve", json!({"group_id": "sales", "entity_id": "eve"})),
        ("DELETE /v2/novelties/7?token=s3cret", json!({"path": "/v2/novelties/7"})),
    ];
    for (sent, (route, names)) in changes.into_iter().enumerate() {
        assert_eq!(send(&cluster, route, body.clone()).await.status, FORWARDED, "{route}");
        let entry = &audited(log.path(), "ann", sent + 1).await[sent];
        for (field, name) in names.as_object().expect("names") {
            assert_eq!(entry[field], *name, "{entry}");
        }
        assert!(!entry.to_string().contains("s3cret"), "{entry}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_in_utf_16_is_audited_with_its_names_or_refused() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let file = log.path().display().to_string();
    let cluster = protected(|it| (it.audit_log.enabled, it.audit_log.file) = (true, file)).await;
    let post = |media_type: &str, body: Vec<u8>| {
        let request = Request::new("POST", "/v2/users");
        request.header("Authorization", "Basic YW5uOmFubg==").body(media_type, body)
    };
    let text = r#"{"username": "clerk", "password": "s3cret"}"#;
    let little = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let big = Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes));

    let declared = post("application/json; charset=UTF-16LE", little.clone());
    assert_eq!(declared.send(cluster.fixture.rest).await.status, FORWARDED);
    assert_eq!(audited(log.path(), "ann", 1).await[0]["username"], "clerk");

    for request in [post("application/json", little), post("application/json; charset=UTF-16", big)]
    {
        assert_eq!(request.send(cluster.fixture.rest).await.status, 400);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_creation_may_await_its_result_for_its_request_timeout() {
    let slow = |config: &mut Config| {
        transparent(config);
        let api = mock::serve(|_| Reply::new(FORWARDED).set_delay(Duration::from_millis(600)));
        config.rest.reads_from = vec![api.into()];
        config.rest.reads_timeout = Duration::from_millis(300);
        config.authentication.mode = AuthenticationMode::None;
    };
    let cluster = Cluster::start("8.99.0", slow).await;
    let body = json!({"processDefinitionId": "p", "newField": "1", "awaitCompletion": true,
        "requestTimeout": 90_000});
    let mut response = send(&cluster, "POST /v2/process-instances", body.clone()).await;
    // The short timeout also limits connecting, which a busy machine may delay.
    let mut retry = Retry::default();
    while response.status == 503 {
        retry.pause(&response.body).await;
        response = send(&cluster, "POST /v2/process-instances", body.clone()).await;
    }
    assert_eq!(response.status, FORWARDED, "{response:?}");
}
