//! Calls that name a physical tenant, over both frontends: each reaches that tenant or no broker.

use beegate::config::{AuthenticationMode, Config};
use beegate_api::grpc::proto as pb;
use beegate_model::ClusterView;
use bytes::Bytes;
use serde_json::{Value, json};
use tonic::{Code, Request as Call};

use crate::fixture::Fixture;
use crate::grpc::broker::RecordedBroker;
use crate::http::{Request, get};
use crate::setup::{DEMO, config, demo_user};

#[path = "../operations/exposition.rs"]
mod exposition;

const TENANT: &str = "billing";

/// A gateway in front of two physical tenants: the default one with three partitions, and
/// [`TENANT`] with two. Returns their brokers in this order.
async fn two_tenants(config: Config) -> (Fixture, RecordedBroker, RecordedBroker) {
    let default = RecordedBroker::start().await;
    let billing = RecordedBroker::of_group(TENANT).await;
    let fixture = Fixture::detached(config, default.view(3));
    let mut view = ClusterView { partitions_count: 2, ..billing.view(2) };
    view.partitions.truncate(2);
    fixture.gateway.publish_physical_tenant(TENANT, view);
    (fixture, default, billing)
}

/// Basic authentication with the user `demo`, who has these tenants.
fn basic(tenants: &[&str]) -> Config {
    let mut config = config();
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![demo_user(tenants)];
    config
}

fn to<T>(tenant: &str, request: T) -> Call<T> {
    let mut call = Call::new(request);
    call.metadata_mut().insert("camunda-physical-tenant", tenant.parse().expect("ASCII"));
    call
}

fn failure(key: i64) -> pb::FailJobRequest {
    pb::FailJobRequest { job_key: key, retries: 1, ..Default::default() }
}

fn failed(broker: &RecordedBroker) -> Vec<i64> {
    std::mem::take(&mut broker.state().failed).into_iter().map(|(key, ..)| key).collect()
}

/// A key of partition 1.
fn key(counter: i64) -> i64 {
    (1 << 51) + counter
}

#[tokio::test]
async fn the_public_status_of_the_cluster_covers_all_physical_tenants() {
    let (fixture, _default, billing) = two_tenants(basic(&[])).await;
    let status = async || {
        let response = get(fixture.rest, "/cluster/v2/status").await;
        (response.status, response.json())
    };
    assert_eq!(status().await, (200, json!({"status": "HEALTHY"})));
    let mut view = billing.view(2);
    view.brokers[0].replicas.clear();
    fixture.gateway.publish_physical_tenant(TENANT, view);
    assert_eq!(status().await, (200, json!({"status": "DEGRADED"})));
}

#[tokio::test]
async fn grpc_calls_name_the_physical_tenant_in_their_metadata() {
    let (fixture, default, billing) = two_tenants(config()).await;
    let mut client = fixture.client().await;
    client.fail_job(to(TENANT, failure(key(1)))).await.expect("failed there");
    client.fail_job(to("default", failure(key(2)))).await.expect("failed here");
    client.fail_job(failure(key(3))).await.expect("failed here");
    assert_eq!(failed(&billing), [key(1)]);
    assert_eq!(failed(&default), [key(2), key(3)]);

    for unknown in ["sales", "", "Billing", "billing "] {
        let refused = client.fail_job(to(unknown, failure(key(4)))).await;
        assert_eq!(refused.expect_err("unknown").code(), Code::NotFound, "{unknown:?}");
    }
    // The last of two values counts.
    let mut both = to("default", failure(key(5)));
    both.metadata_mut().append("camunda-physical-tenant", "sales".parse().expect("ASCII"));
    let refused = client.fail_job(both).await;
    assert_eq!(refused.expect_err("unknown").code(), Code::NotFound);
    assert_eq!((failed(&billing), failed(&default)), (vec![], vec![]));

    let partitions =
        |topology: tonic::Response<pb::TopologyResponse>| topology.into_inner().partitions_count;
    let there = client.topology(to(TENANT, pb::TopologyRequest {})).await;
    let here = client.topology(pb::TopologyRequest {}).await;
    assert_eq!(partitions(there.expect("there")), 2);
    assert_eq!(partitions(here.expect("here")), 3);
}

#[tokio::test]
async fn rest_requests_name_the_physical_tenant_in_their_path() {
    let (fixture, default, billing) = two_tenants(config()).await;
    let send = async |method: &str, path: &str, body: &Value| {
        let request = Request::new(method, path);
        let request = match body {
            Value::Null => request,
            body => request.json(&body.to_string()),
        };
        request.send(fixture.rest).await
    };
    let fail = async |before: &str, key: i64| {
        let path = format!("{before}/v2/jobs/{key}/failure");
        send("POST", &path, &json!({ "retries": 1 })).await.status
    };
    assert_eq!(fail("/physical-tenants/billing", key(1)).await, 204);
    assert_eq!(fail("/physical-tenants/default", key(2)).await, 204);
    assert_eq!(fail("", key(3)).await, 204);
    assert_eq!(fail("/physical-tenants/sales", key(4)).await, 404);
    assert_eq!(failed(&billing), [key(1)]);
    assert_eq!(failed(&default), [key(2), key(3)]);

    for (path, status, partitions) in [
        ("/physical-tenants/billing/v2/topology", 200, json!(2)),
        ("/v2/topology", 200, json!(3)),
        ("/physical-tenants/sales/v2/topology", 404, Value::Null),
        ("/physical-tenants/default/v2/status", 204, Value::Null),
        ("/physical-tenants/billing/v2/status", 404, Value::Null),
        // Only the cluster serves these, and no upstream is configured.
        ("/physical-tenants/sales/v2/users/me", 404, Value::Null),
    ] {
        let response = send("GET", path, &Value::Null).await;
        assert_eq!(response.status, status, "{path}: {response:?}");
        if status == 200 {
            assert_eq!(response.json()["partitionsCount"], partitions, "{path}");
        }
    }

    let nothing = Bytes::from_static(b"\x80");
    billing.state().add_job(1, &nothing);
    default.state().add_job(1, &nothing);
    let poll = json!({ "type": "t", "timeout": 60_000, "maxJobsToActivate": 5 });
    for (before, tenant) in [("/physical-tenants/billing", TENANT), ("", "default")] {
        let response = send("POST", &format!("{before}/v2/jobs/activation"), &poll).await;
        let jobs = response.json()["jobs"].as_array().cloned().unwrap_or_default();
        assert_eq!(jobs.len(), 1, "{response:?}");
        assert_eq!(jobs[0]["physicalTenantId"], tenant);
    }
}

#[tokio::test]
async fn an_unknown_physical_tenant_is_reported_before_authentication() {
    let (fixture, _default, _billing) = two_tenants(basic(&[])).await;
    let mut client = fixture.client().await;
    let status = async |tenant: &str| {
        let path = format!("/physical-tenants/{tenant}/v2/topology");
        Request::new("GET", &path).send(fixture.rest).await.status
    };
    assert_eq!((status("sales").await, status(TENANT).await), (404, 401));
    for (tenant, code) in [("sales", Code::NotFound), (TENANT, Code::Unauthenticated)] {
        let refused = client.topology(to(tenant, pb::TopologyRequest {})).await;
        assert_eq!(refused.expect_err("no login").code(), code);
    }
}

#[tokio::test]
async fn a_local_mode_serves_another_physical_tenant_only_if_it_is_granted() {
    for (granted, code, status) in [("sales", Code::Unauthenticated, 401), (TENANT, Code::Ok, 204)]
    {
        let mut config = basic(&[]);
        config.authentication.physical_tenants = vec![granted.to_owned()];
        let (fixture, _default, billing) = two_tenants(config).await;
        let mut client = fixture.client().await;
        for (tenant, code, status) in [("default", Code::Ok, 204), (TENANT, code, status)] {
            let mut call = to(tenant, failure(key(1)));
            call.metadata_mut().insert("authorization", DEMO.parse().expect("ASCII"));
            let grpc = client.fail_job(call).await;
            assert_eq!(grpc.map_or_else(|status| status.code(), |_| Code::Ok), code);
            let path = format!("/physical-tenants/{tenant}/v2/jobs/{}/failure", key(2));
            let request = Request::new("POST", &path).header("Authorization", DEMO);
            assert_eq!(request.json("{}").send(fixture.rest).await.status, status, "{tenant}");
        }
        assert_eq!(failed(&billing).is_empty(), granted != TENANT);
    }
}

#[tokio::test]
async fn tenants_are_granted_per_physical_tenant() {
    let mut config = basic(&["orders", "billing/sales"]);
    config.multi_tenancy.enabled = true;
    let (fixture, _default, _billing) = two_tenants(config).await;
    let mut client = fixture.client().await;
    let publish = |to_tenant: &str, tenant: &str| {
        let message = pb::PublishMessageRequest {
            name: "m".to_owned(),
            tenant_id: tenant.to_owned(),
            ..Default::default()
        };
        let mut call = to(to_tenant, message);
        call.metadata_mut().insert("authorization", DEMO.parse().expect("ASCII"));
        call
    };
    for (there, tenant, may) in [
        ("default", "orders", true),
        ("default", "sales", false),
        (TENANT, "orders", false),
        (TENANT, "sales", true),
    ] {
        let response = client.publish_message(publish(there, tenant)).await;
        // This test's brokers do not support messages.
        let denied = response.expect_err("no response").code() == Code::PermissionDenied;
        assert_eq!(denied, !may, "{tenant} of {there}");
    }
}

#[tokio::test]
async fn a_search_is_forwarded_only_to_the_physical_tenant_in_which_its_caller_has_a_tenant() {
    let mut config = basic(&["billing/acme"]);
    config.multi_tenancy.enabled = true;
    config.rest.reads_from = vec![
        harness::mock::serve(|request| {
            let has_credentials = request.headers.contains_key("authorization");
            harness::mock::Response::new(if has_credentials { 200 } else { 401 })
        })
        .into(),
    ];
    let (fixture, _default, _billing) = two_tenants(config).await;
    for (name, status) in [("billing", 200), ("sales", 401), ("billing/v2/../../sales", 401)] {
        let path = format!("/physical-tenants/{name}/v2/users/demo");
        let request = Request::new("GET", &path).header("Authorization", DEMO);
        assert_eq!(request.send(fixture.rest).await.status, status, "{name}");
    }
}

#[tokio::test]
async fn attempts_need_the_instance_from_their_own_physical_tenant() {
    let mut config = config();
    config.rest.reads_from = vec![
        harness::mock::serve(|request| {
            let instance = json!({"processInstanceKey": "7", "processDefinitionKey": "1",
            "processDefinitionId": "p", "state": "ACTIVE", "tenantId": "<default>"});
            match request.url.path() {
                "/physical-tenants/billing/v2/process-instances/7" | "/v2/process-instances/8" => {
                    harness::mock::Response::new(200).set_body_json(instance)
                }
                "/v2/process-instances/9" => harness::mock::Response::new(302),
                _ => harness::mock::Response::new(404),
            }
        })
        .into(),
    ];
    let (fixture, _default, _billing) = two_tenants(config).await;
    for (prefix, key, status) in
        [("/physical-tenants/billing", 7, 200), ("", 7, 404), ("", 8, 502), ("", 9, 502)]
    {
        let path = format!("{prefix}/v2/process-instances/{key}/attempts");
        assert_eq!(get(fixture.rest, &path).await.status, status, "{path}");
    }
}

#[tokio::test]
async fn metrics_distinguish_physical_tenants() {
    let (fixture, _default, _billing) = two_tenants(config()).await;
    let mut client = fixture.client().await;
    client.fail_job(to(TENANT, failure(key(1)))).await.expect("failed there");
    client.fail_job(failure(key(2))).await.expect("failed here");
    let scrape = get(fixture.open_monitoring(), "/metrics").await;
    let families = exposition::read(&scrape.body);
    for name in ["zeebe_gateway_total_requests_total", "beegate_partition_connects_total"] {
        let first = |tenant: Option<&str>| {
            let samples = families[name].samples.iter();
            let mut of_partition = samples.filter(|(_, labels, _)| {
                let of = labels.get("physical_tenant").map(String::as_str);
                labels["partition"] == "1" && of == tenant
            });
            of_partition.next().map(|(.., value)| *value)
        };
        assert_eq!((first(None), first(Some(TENANT))), (Some(1.0), Some(1.0)), "{name}");
    }
}

#[tokio::test]
async fn no_physical_tenant_is_said_to_be_absent_before_the_configuration_has_arrived() {
    let view =
        ClusterView { awaits_configuration: true, ..harness::views::one_broker(1, "127.0.0.1:1") };
    let fixture = Fixture::detached(config(), view);
    let request = Request::new("GET", "/physical-tenants/billing/v2/topology");
    assert_eq!(request.send(fixture.rest).await.status, 503);
}

#[tokio::test]
async fn the_topology_shows_the_recovery_mode_of_a_physical_tenant() {
    let (fixture, _default, billing) = two_tenants(config()).await;
    let mut view = billing.view(2);
    view.brokers[0].replicas[0].transition = Some(beegate_model::ReplicaTransition::Recovering);
    fixture.gateway.publish_physical_tenant(TENANT, view);
    for (tenant, state) in [("default", "active"), (TENANT, "recovering")] {
        let path = format!("/physical-tenants/{tenant}/v2/topology");
        let topology = Request::new("GET", &path).send(fixture.rest).await.json();
        assert_eq!(topology["brokers"][0]["partitions"][0]["state"], state);
    }
}
