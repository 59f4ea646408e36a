//! Fields and paths that beegate does not know, and other differences between releases.

use beegate::api::grpc::proto as pb;
use beegate::config::Config;
use beegate::metrics::Exposition;
use serde_json::json;

use super::KEY;
use super::cluster::Cluster;
use crate::http::Request;

/// Without tenants of its own, the gateway has no checks that forwarding would bypass.
pub fn transparent(config: &mut Config) {
    (config.multi_tenancy.enabled, config.multi_tenancy.open) = (false, false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_field_is_counted_if_it_cannot_be_forwarded() {
    for cluster in
        [Cluster::start("8.10.0", transparent).await, Cluster::start("8.12.0", |_| ()).await]
    {
        let body = json!({"retryBackoff": 5, "variables": {"any": 1}});
        assert_eq!(
            cluster.rest("POST", &format!("/v2/jobs/{KEY}/failure"), body).await.status,
            204
        );
        assert_eq!(cluster.take_commands().len(), 1);
        let mut metrics = Exposition::default();
        cluster.fixture.gateway.metrics().expose(&mut metrics);
        assert!(metrics.finish().contains("\nbeegate_rest_unknown_fields_total 1"));
        // A signal could be forwarded, but 8.10 is not newer, and 8.12 would skip the tenant check.
        let signal = json!({"signalName": "s", "tenantId": "<default>", "new": 1});
        cluster.rest("POST", "/v2/signals/broadcast", signal).await;
        assert_eq!(cluster.take_commands().len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_setting_rejects_unknown_fields_at_any_depth() {
    let events = harness::events::Events::capture();
    let cluster = Cluster::start("8.9.0", |config| config.rest.reject_unknown_fields = true).await;
    let nested = json!({"result": {"activateElements": [{}, {"elementID": "a"}]}});
    let large = json!({"variable": "x".repeat(200_000)});
    for (path, body, field, similar) in [
        ("jobs/1/failure", json!({"retryBackoff": 5}), "retryBackoff", "retryBackOff"),
        ("jobs/1/completion", nested, "result.activateElements.elementID", "elementId"),
        ("jobs/1/completion", large, "variable", "variables"),
        ("jobs/activation", json!({"fetchVariables": []}), "fetchVariables", "fetchVariable"),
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
        (config.broker.enabled, config.rest.reject_unknown_fields) = (false, true);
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
    let (create, trigger) = ("/v2/process-instances", format!("/v2/timers/{KEY}/trigger"));
    let reserved = json!({"processDefinitionId": "p", "jobReservationToken": "t"});
    let poll = json!({"type": "t", "timeout": 60_000, "maxJobsToActivate": 1, "new": 1});
    for (path, body, is_forwarded) in [
        (create, json!({"processDefinitionId": "p"}), false),
        (create, reserved.clone(), true),
        (create, json!({"processDefinitionAlias": "p"}), true),
        (&trigger, json!({}), true),
        ("/v2/jobs/activation", poll, false),
    ] {
        assert_eq!(cluster.rest("POST", path, body.clone()).await.status, 200, "{body}");
        assert_eq!(cluster.take_commands().is_empty(), is_forwarded, "{body}");
        let forwarded = std::mem::take(&mut cluster.received.lock().unwrap().forwarded);
        let sent = ("POST".to_owned(), path.to_owned(), body.to_string().into());
        assert_eq!(forwarded.contains(&sent), is_forwarded, "{body}");
    }
    let once = Request::new("POST", create).header("idempotency-key", "k");
    assert_eq!(once.json(&reserved.to_string()).send(cluster.fixture.rest).await.status, 200);
    assert_eq!(cluster.take_commands().len(), 1, "the cluster would ignore the key");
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
