//! Fields and paths that beegate does not know, and other differences between releases.

use std::assert_matches;

use beegate::config::{Config, RejectUnknownFields};
use beegate_api::grpc::proto as pb;
use beegate_metrics::Exposition;
use bytes::Bytes;
use harness::soon;
use prost::Message as _;
use serde_json::json;

use super::KEY;
use super::cluster::Cluster;
use crate::fixture::Fixture;
use crate::http::{Request, http2, post};

/// Without tenants of its own, the gateway has no checks that forwarding would bypass.
pub fn transparent(config: &mut Config) {
    (config.multi_tenancy.enabled, config.multi_tenancy.open) = (false, false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn from_8_8_on_an_unknown_field_is_refused_if_it_cannot_be_forwarded() {
    use RejectUnknownFields::{Auto, False, True};
    for (version, setting, is_exact, is_refused) in [
        ("8.7.0", Auto, false, false),
        ("8.7.0", True, false, true),
        ("8.8.0", Auto, false, true),
        ("8.8.0", Auto, true, false),
        ("8.8.0", False, false, false),
        // Forwarding would skip the gateway's check of tenants.
        ("8.12.0", Auto, false, true),
    ] {
        let cluster = Cluster::start(version, |config| {
            config.broker.enabled = false;
            config.rest.reject_unknown_fields = setting;
            config.compatibility.exact = is_exact;
        })
        .await;
        let body = json!({"retryBackoff": 5, "variables": {"any": 1}});
        let response = cluster.rest("POST", &format!("/v2/jobs/{KEY}/failure"), body).await;
        assert_eq!(response.status, if is_refused { 400 } else { 204 }, "{version} {setting:?}");
        assert_eq!(cluster.take_commands().is_empty(), is_refused);
        let mut metrics = Exposition::default();
        cluster.fixture.gateway.metrics().expose(&mut metrics);
        assert!(metrics.finish().contains("\nbeegate_rest_unknown_fields_total 1"));
    }
}

/// The bodies with `jobKey` and a worker's options are those of `@camunda8/sdk` 8.6.38.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_field_passes_if_nothing_is_lost() {
    let cluster = Cluster::start("8.8.0", transparent).await;
    let failure = format!("/v2/jobs/{KEY}/failure");
    let empty = r#""a":null,"b":false,"c":"","d":[ ],"e":{},"f":null,"g":null,"h":null,"i":null"#;
    let poll = r#""type":"t","timeout":60000,"maxJobsToActivate":1"#;
    let options = r#""pollIntervalMs":1000,"autoStart":true,"maxBackoffTimeMs":9000"#;
    for (path, fields, status) in [
        (&*failure, empty.to_owned(), 204),
        (&failure, format!(r#"{empty},"variable":{{"a":1}}"#), 400),
        (&failure, r#""retry":0"#.to_owned(), 400),
        (&failure, r#""errorMesage":" ""#.to_owned(), 400),
        (&failure, format!(r#""jobKey":"{KEY}","retries":1"#), 204),
        (&failure, format!(r#""jobKey":{KEY}"#), 204),
        (&failure, r#""jobKey":"1""#.to_owned(), 400),
        (&failure, options.to_owned(), 400),
        ("/v2/jobs/activation", format!("{poll},{options}"), 200),
        ("/v2/roles", r#""roleId":"a","name":"a","colour":null"#.to_owned(), 201),
        ("/v2/process-instances", r#""processDefinitionId":"p","version":-1"#.to_owned(), 200),
        ("/v2/process-instances", r#""processDefinitionId":"p","version":1"#.to_owned(), 400),
    ] {
        let response = post(cluster.fixture.rest, path, format!("{{{fields}}}")).await;
        assert_eq!(response.status, status, "{fields}: {response:?}");
        assert_eq!(cluster.take_commands().is_empty(), status == 400, "{fields}");
    }
}

#[tokio::test]
async fn a_command_with_an_unknown_field_does_not_wait_for_the_first_broker() {
    let mut config = crate::setup::config();
    config.broker.enabled = false;
    config.cluster.request_timeout = std::time::Duration::from_secs(3600);
    config.cluster.leader_wait = config.cluster.request_timeout;
    let fixture = Fixture::without_brokers(config);
    // A signal is otherwise held, unlike a creation.
    let body = json!({"signalName": "s", "variable": {"a": 1}});
    let response = soon(post(fixture.rest, "/v2/signals/broadcast", body)).await;
    assert_eq!(response.status, 503);
    assert!(response.body.contains("this gateway knows no broker"), "{}", response.body);
    let signal = pb::BroadcastSignalRequest { signal_name: "s".to_owned(), ..Default::default() };
    let message = [&signal.encode_to_vec(), TEXT].concat();
    let status = soon(grpc_error(&fixture, "BroadcastSignal", &message)).await;
    assert_eq!(status.map(|it| it.code()), Some(tonic::Code::Unavailable));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_embedded_brokers_users_lose_no_field() {
    let fixture = Fixture::with_searches(transparent).await;
    for (method, path, fields, status) in [
        ("POST", "/v2/users", r#""username":"a","password":"b","emial":"a@b.example""#, 400),
        ("POST", "/v2/setup/user", r#""username":"a","password":"b","nmae":"A""#, 400),
        // As from Node's SDK 8.6.
        ("POST", "/v2/users", r#""username":"a","password":"b","id":1,"enabled":true"#, 201),
        ("PUT", "/v2/users/a", r#""name":"A","pasword":"c""#, 400),
        ("PUT", "/v2/users/a", r#""name":"A","password":"c","colour":null"#, 200),
    ] {
        let request = Request::new(method, path).json(&format!("{{{fields}}}"));
        let response = request.send(fixture.rest).await;
        assert_eq!(response.status, status, "{fields}: {response:?}");
    }
}

/// Field 40 as a string.
const TEXT: &[u8] = b"\xc2\x02\x02v1";

/// Sends an encoded gRPC request, and returns its error.
async fn grpc_error(fixture: &Fixture, rpc: &str, message: &[u8]) -> Option<tonic::Status> {
    let request = http::Request::post(format!("http://gate/gateway_protocol.Gateway/{rpc}"));
    let request = request.header("content-type", "application/grpc").body(()).unwrap();
    let mut connection = http2(fixture.grpc).await;
    let (response, mut body) = connection.send_request(request, false).unwrap();
    let frame = [&[0, 0, 0, 0, message.len() as u8], message].concat();
    body.send_data(Bytes::from(frame), true).unwrap();
    tonic::Status::from_header_map(response.await.unwrap().headers())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_grpc_field_with_a_value_is_refused_in_front_of_a_newer_cluster() {
    // Field 40 as an empty string and as zero, and field 1 with `TEXT` inside.
    const EMPTY: &[u8] = b"\xc2\x02\x00\xc0\x02\x00";
    const NESTED: &[u8] = b"\x0a\x05\xc2\x02\x02v1";
    for (version, setting, rpc, unknown, refused) in [
        ("8.11.0", RejectUnknownFields::Auto, "CreateProcessInstance", TEXT, Some("40")),
        (
            "8.11.0",
            RejectUnknownFields::Auto,
            "CreateProcessInstanceWithResult",
            NESTED,
            Some("request.40"),
        ),
        ("8.11.0", RejectUnknownFields::Auto, "CreateProcessInstance", EMPTY, None),
        ("8.11.0", RejectUnknownFields::False, "CreateProcessInstance", TEXT, None),
        ("8.10.0", RejectUnknownFields::Auto, "CreateProcessInstance", TEXT, None),
    ] {
        let cluster = Cluster::start(version, |config| {
            transparent(config);
            config.rest.reject_unknown_fields = setting;
        })
        .await;
        let mut message = unknown.to_vec();
        if rpc == "CreateProcessInstance" {
            message.extend(crate::fixture::creation("p", "{}").encode_to_vec());
        }
        let status = grpc_error(&cluster.fixture, rpc, &message).await;
        let expected = refused.map(|field| {
            let text = format!(
                "Expected to handle gRPC request {rpc}, but beegate does not know its field \
                 {field}, which the newer brokers may support. Upgrade beegate, or set \
                 `rest.reject_unknown_fields = false` to drop the field"
            );
            (tonic::Code::InvalidArgument, text)
        });
        assert_eq!(status.map(|it| (it.code(), it.message().to_owned())), expected);
        assert_eq!(cluster.take_commands().is_empty(), refused.is_some());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_result_frees_the_slot_of_its_job() {
    let cluster = Cluster::start("8.11.0", |config| {
        transparent(config);
        let command_line = vec![("workers.limits".to_owned(), "t concurrent=1".to_owned())];
        let layers = beegate::config::Layers { command_line, ..Default::default() };
        config.workers.limits = layers.load().expect("valid").config.workers.limits;
    })
    .await;
    let poll = json!({"type": "t", "timeout": 3_600_000, "maxJobsToActivate": 1});
    for _ in 0..2 {
        let jobs = soon(cluster.rest("POST", "/v2/jobs/activation", poll.clone())).await.json();
        let key = jobs["jobs"][0]["jobKey"].as_str().expect("a job");
        let body = json!({"variablesMetadata": {"a": 1}});
        cluster.rest("POST", &format!("/v2/jobs/{key}/completion"), body).await;
        let forwarded = std::mem::take(&mut cluster.received.lock().unwrap().forwarded);
        assert!(forwarded.iter().any(|(_, path, _)| path.ends_with("/completion")));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tasks_date_reaches_the_broker_only_in_a_form_that_java_reads() {
    let cluster = Cluster::start("8.10.0", transparent).await;
    for (date, sent) in [
        ("2034-07-02T10:00+02", Some("2034-07-02T10:00+02")),
        ("2034-07-02T10:00:00+02:00[Europe/Berlin]", Some("2034-07-02T10:00:00+02:00")),
        ("", Some("")),
        ("2034-07-02 10:00:00+02:00", None),
        ("20340702T100000Z", None),
    ] {
        for name in ["dueDate", "followUpDate"] {
            let update = json!({"changeset": {name: date}});
            let updated = cluster.rest("PATCH", &format!("/v2/user-tasks/{KEY}"), update).await;
            let result = json!({"result": {"corrections": {name: date}}});
            let path = format!("/v2/jobs/{KEY}/completion");
            let corrected = cluster.rest("POST", &path, result).await;
            let commands = cluster.take_commands();
            let Some(sent) = sent else {
                assert_eq!((updated.status, corrected.status, commands.len()), (400, 400, 0));
                continue;
            };
            assert_eq!(commands[0][name], sent);
            assert_eq!(commands[1]["result"]["corrections"][name], sent);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_fields_are_refused_at_any_depth() {
    let events = harness::events::Events::capture();
    let cluster = Cluster::start("8.9.0", |_| ()).await;
    let nested = json!({"result": {"activateElements": [{}, {"elementID": "a"}]}});
    let large = json!({"variable": "x".repeat(200_000)});
    for (path, body, field, similar) in [
        ("jobs/1/failure", json!({"retryBackoff": 5}), "retryBackoff", "retryBackOff"),
        ("jobs/1/completion", nested, "result.activateElements.elementID", "elementId"),
        ("jobs/1/completion", large, "variable", "variables"),
        ("jobs/activation", json!({"fetchVariables": ["a"]}), "fetchVariables", "fetchVariable"),
        ("roles", json!({"roleID": "a"}), "roleID", "roleId"),
    ] {
        let problem = cluster.rest("POST", &format!("/v2/{path}"), body).await.json();
        let detail =
            format!("Request property [{field}] cannot be parsed; did you mean '{similar}'?");
        let found = json!([problem["status"], problem["title"], problem["detail"]]);
        assert_eq!(found, json!([400, "Bad Request", detail]));
        let fields = format!("field={field:?} similar={similar:?} treatment=Rejected");
        events.logged_with("WARN event=unknown_field command=", &fields).await;
    }
    assert!(cluster.take_commands().is_empty());
    let custom = json!({"changeset": {"priority": 1, "colour": "red"}});
    assert_eq!(cluster.rest("PATCH", &format!("/v2/user-tasks/{KEY}"), custom).await.status, 204);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newer_field_that_changes_nothing_is_accepted_in_front_of_a_cluster() {
    let cluster = Cluster::start("8.8.0", |config| {
        transparent(config);
        config.broker.enabled = false;
        config.rest.reject_unknown_fields = RejectUnknownFields::True;
        config.broker.camunda_version = beegate::config::CamundaVersion::V8_8;
    })
    .await;
    let poll =
        json!({"type": "t", "timeout": 60_000, "maxJobsToActivate": 1, "tenantFilter": "PROVIDED"});
    assert_eq!(cluster.rest("POST", "/v2/jobs/activation", poll).await.status, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newer_cluster_gets_the_commands_that_only_it_may_understand() {
    let cluster = Cluster::start("8.12.0", |config| {
        transparent(config);
        config.idempotency.enabled = true;
    })
    .await;
    let create = "/v2/process-instances";
    let trigger = format!("/v2/timers/{KEY}/trigger");
    let reserved = json!({"processDefinitionId": "p", "jobReservationToken": "t"});
    let poll = json!({"type": "t", "timeout": 60_000, "maxJobsToActivate": 1, "new": false});
    let completion = format!("/v2/jobs/{KEY}/completion");
    for (path, body, is_forwarded) in [
        (create, json!({"processDefinitionId": "p"}), false),
        (create, reserved.clone(), true),
        (create, json!({"processDefinitionAlias": "p"}), true),
        (&trigger, json!({}), true),
        ("/v2/jobs/activation", poll, false),
        (&completion, json!({"variablesMetadata": {"a": 1}}), true),
        (&completion, json!({"variablesMetadata": null}), false),
    ] {
        let status = cluster.rest("POST", path, body.clone()).await.status;
        assert_matches!(status, 200 | 204, "{body}");
        assert_eq!(cluster.take_commands().is_empty(), is_forwarded, "{body}");
        let forwarded = std::mem::take(&mut cluster.received.lock().unwrap().forwarded);
        let sent = ("POST".to_owned(), path.to_owned(), body.to_string().into());
        assert_eq!(forwarded.contains(&sent), is_forwarded, "{body}");
    }
    let once = Request::new("POST", create).header("idempotency-key", "k");
    assert_eq!(once.json(&reserved.to_string()).send(cluster.fixture.rest).await.status, 400);
    assert!(cluster.take_commands().is_empty(), "the cluster would ignore the key");
    assert_eq!(cluster.rest("PUT", "/v2/roles/%2e%2e", json!({"new": 1})).await.status, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_have_the_form_of_the_release() {
    for (version, timeout, not_found) in [
        ("8.6.0", "java.util.concurrent.TimeoutException", None),
        ("8.8.0", "DEADLINE_EXCEEDED", Some("No endpoint POST /nothing.")),
        ("8.9.0", "DEADLINE_EXCEEDED", Some("No endpoint POST /nothing.")),
    ] {
        let cluster = Cluster::start(version, transparent).await;
        cluster.received.lock().unwrap().idle = true;
        let body =
            json!({"processDefinitionId": "p", "awaitCompletion": true, "requestTimeout": 20});
        assert_eq!(
            cluster.rest("POST", "/v2/process-instances", body).await.json()["title"],
            timeout
        );
        let unknown = cluster.rest("POST", "/nothing", json!({})).await;
        assert_eq!((unknown.status, unknown.json()["detail"].as_str()), (404, not_found));
        for (request, detail) in [
            (Request::new("PUT", "/v1/topology"), "Method 'PUT' is not supported."),
            (
                Request::new("GET", "/v1/topology").header("Accept", "a/b+json"),
                "Acceptable representations: [application/json",
            ),
            (
                Request::new("PUT", "/v2/clock").body("a/b", ""),
                "Content-Type 'a/b' is not supported.",
            ),
        ] {
            let error = request.send(cluster.fixture.rest).await.json();
            let is_expected = error["detail"].as_str().map(|it| it.starts_with(detail));
            assert_eq!(is_expected, not_found.and(Some(true)), "{error}");
            assert_eq!(error["path"], request.path);
            let strict = request.header("User-Agent", "OpenAPI-Generator/1.0.0/go");
            assert_eq!(strict.send(cluster.fixture.rest).await.json().get("detail"), None);
        }
        let actors = cluster.rest("GET", "/actors", json!({})).await.json().to_string();
        assert_eq!(actors.contains("The admin port has this path"), not_found.is_some());
        let path = format!("/v2/jobs/{}/completion", 4_i64 << 51);
        let no_partition = cluster.rest("POST", &path, json!({})).await.json();
        assert_eq!(no_partition["title"] == "UNAVAILABLE", not_found.is_some());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_assigned_tenant_of_an_anonymous_caller_is_the_default_one() {
    let cluster = Cluster::start("8.9.0", transparent).await;
    let poll =
        json!({"type": "t", "timeout": 60_000, "maxJobsToActivate": 1, "tenantFilter": "ASSIGNED"});
    cluster.rest("POST", "/v2/jobs/activation", poll).await;
    let poll = pb::ActivateJobsRequest {
        r#type: "t".to_owned(),
        timeout: 60_000,
        max_jobs_to_activate: 1,
        tenant_filter: pb::TenantFilter::Assigned.into(),
        ..Default::default()
    };
    let mut jobs = cluster.fixture.client().await.activate_jobs(poll).await.unwrap().into_inner();
    jobs.message().await.unwrap();
    let commands = cluster.take_commands();
    let sent: Vec<_> =
        commands.iter().map(|sent| json!([sent["tenantFilter"], sent["tenantIds"]])).collect();
    assert_eq!(sent, vec![json!(["PROVIDED", ["<default>"]]); 2]);
}
