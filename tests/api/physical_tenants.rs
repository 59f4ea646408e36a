//! Calls that name a physical tenant, over both frontends: each reaches that tenant or no broker.

use std::net::SocketAddr;
use std::time::Duration;

use beegate::actors::Gateway;
use beegate::api::admin::{Lifecycle, serve_monitoring};
use beegate::api::grpc::proto::{self as pb, gateway_client::GatewayClient};
use beegate::config::{AuthenticationMode, Config, User};
use beegate::model::ClusterView;
use bytes::Bytes;
use serde_json::{Value, json};
use tonic::transport::Channel;
use tonic::{Code, Request as Call};

use crate::grpc::broker::RecordedBroker;
use crate::http::Request;
use crate::setup::Frontends;

#[path = "../operations/exposition.rs"]
mod exposition;

const TENANT: &str = "billing";

struct Stage {
    default: RecordedBroker,
    billing: RecordedBroker,
    rest: SocketAddr,
    gateway: Gateway,
    client: GatewayClient<Channel>,
}

/// Runs `test` against a gateway in front of two physical tenants: the default one with three
/// partitions, and another with two.
fn with_two_tenants<F: Future<Output = Stage>>(
    change: impl FnOnce(&mut Config),
    test: impl FnOnce(Stage) -> F,
) {
    let mut config = crate::setup::config();
    change(&mut config);
    actix_rt::System::new().block_on(async {
        let default = RecordedBroker::start().await;
        let billing = RecordedBroker::of_group(TENANT).await;
        let (gateway, shutdown) = crate::rest::gateway(&config, default.view(3));
        let mut view = ClusterView { partitions_count: 2, ..billing.view(2) };
        view.partitions.truncate(2);
        gateway.publish_group(TENANT, view);
        let frontends = Frontends::open(&config, &gateway);
        let (rest, client) = (frontends.rest, GatewayClient::new(frontends.channel().await));
        let stage = test(Stage { default, billing, rest, gateway, client }).await;
        drop(stage);
        frontends.close().await;
        shutdown.stop(Duration::ZERO).await;
    });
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

#[test]
fn grpc_calls_name_the_physical_tenant_in_their_metadata() {
    with_two_tenants(
        |_| (),
        |mut stage| async move {
            let client = &mut stage.client;
            client.fail_job(to(TENANT, failure(key(1)))).await.expect("failed there");
            client.fail_job(to("default", failure(key(2)))).await.expect("failed here");
            client.fail_job(failure(key(3))).await.expect("failed here");
            assert_eq!(failed(&stage.billing), [key(1)]);
            assert_eq!(failed(&stage.default), [key(2), key(3)]);

            for unknown in ["sales", "", "Billing", "billing "] {
                let refused = client.fail_job(to(unknown, failure(key(4)))).await;
                assert_eq!(refused.expect_err("unknown").code(), Code::NotFound, "{unknown:?}");
            }
            // The last of two values counts.
            let mut both = to("default", failure(key(5)));
            both.metadata_mut().append("camunda-physical-tenant", "sales".parse().expect("ASCII"));
            let refused = client.fail_job(both).await;
            assert_eq!(refused.expect_err("unknown").code(), Code::NotFound);
            assert_eq!((failed(&stage.billing), failed(&stage.default)), (vec![], vec![]));

            let partitions = |topology: tonic::Response<pb::TopologyResponse>| {
                topology.into_inner().partitions_count
            };
            let there = client.topology(to(TENANT, pb::TopologyRequest {})).await;
            let here = client.topology(pb::TopologyRequest {}).await;
            assert_eq!(partitions(there.expect("there")), 2);
            assert_eq!(partitions(here.expect("here")), 3);
            stage
        },
    );
}

#[test]
fn rest_requests_name_the_physical_tenant_in_their_path() {
    with_two_tenants(
        |_| (),
        |stage| async move {
            let send = async |method: &str, path: &str, body: &Value| {
                let request = Request::new(method, path);
                let request = match body {
                    Value::Null => request,
                    body => request.json(&body.to_string()),
                };
                request.send(stage.rest).await
            };
            let fail = async |before: &str, key: i64| {
                let path = format!("{before}/v2/jobs/{key}/failure");
                send("POST", &path, &json!({ "retries": 1 })).await.status
            };
            assert_eq!(fail("/physical-tenants/billing", key(1)).await, 204);
            assert_eq!(fail("/physical-tenants/default", key(2)).await, 204);
            assert_eq!(fail("", key(3)).await, 204);
            assert_eq!(fail("/physical-tenants/sales", key(4)).await, 404);
            assert_eq!(failed(&stage.billing), [key(1)]);
            assert_eq!(failed(&stage.default), [key(2), key(3)]);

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
            stage.billing.state().add_job(1, &nothing);
            stage.default.state().add_job(1, &nothing);
            let poll = json!({ "type": "t", "timeout": 60_000, "maxJobsToActivate": 5 });
            for (before, tenant) in [("/physical-tenants/billing", TENANT), ("", "default")] {
                let response = send("POST", &format!("{before}/v2/jobs/activation"), &poll).await;
                let jobs = response.json()["jobs"].as_array().cloned().unwrap_or_default();
                assert_eq!(jobs.len(), 1, "{response:?}");
                assert_eq!(jobs[0]["physicalTenantId"], tenant);
            }
            stage
        },
    );
}

#[test]
fn an_unknown_physical_tenant_is_reported_before_authentication() {
    with_two_tenants(
        |config| config.authentication.mode = AuthenticationMode::Basic,
        |mut stage| async move {
            let status = async |tenant: &str| {
                let path = format!("/physical-tenants/{tenant}/v2/topology");
                Request::new("GET", &path).send(stage.rest).await.status
            };
            assert_eq!((status("sales").await, status(TENANT).await), (404, 401));
            for (tenant, code) in [("sales", Code::NotFound), (TENANT, Code::Unauthenticated)] {
                let refused = stage.client.topology(to(tenant, pb::TopologyRequest {})).await;
                assert_eq!(refused.expect_err("no login").code(), code);
            }
            stage
        },
    );
}

#[test]
fn a_local_mode_serves_another_physical_tenant_only_if_it_is_granted() {
    const DEMO: &str = "Basic ZGVtbzpkZW1v";
    for (granted, code, status) in [("sales", Code::Unauthenticated, 401), (TENANT, Code::Ok, 204)]
    {
        let basic = |config: &mut Config| {
            config.authentication.mode = AuthenticationMode::Basic;
            config.authentication.physical_tenants = vec![granted.to_owned()];
            let rounds = std::num::NonZeroU32::MIN;
            let password_hash = beegate::auth::hashed(b"demo", rounds).expect("a hash");
            config.authentication.users =
                vec![User { name: "demo".to_owned(), password_hash, tenants: Vec::new() }];
        };
        with_two_tenants(basic, |mut stage| async move {
            for (tenant, code, status) in [("default", Code::Ok, 204), (TENANT, code, status)] {
                let mut call = to(tenant, failure(key(1)));
                call.metadata_mut().insert("authorization", DEMO.parse().expect("ASCII"));
                let grpc = stage.client.fail_job(call).await;
                assert_eq!(grpc.map_or_else(|status| status.code(), |_| Code::Ok), code);
                let path = format!("/physical-tenants/{tenant}/v2/jobs/{}/failure", key(2));
                let request = Request::new("POST", &path).header("Authorization", DEMO);
                assert_eq!(request.json("{}").send(stage.rest).await.status, status, "{tenant}");
            }
            assert_eq!(failed(&stage.billing).is_empty(), granted != TENANT);
            stage
        });
    }
}

#[test]
fn tenants_are_granted_per_physical_tenant() {
    let rights = |config: &mut Config| {
        config.multi_tenancy.enabled = true;
        config.authentication.mode = AuthenticationMode::Basic;
        config.authentication.timeout = Duration::from_secs(20);
        let password_hash = beegate::auth::hash_password(b"demo").expect("a hash");
        let tenants = vec!["orders".to_owned(), "billing/sales".to_owned()];
        config.authentication.users =
            vec![User { name: "demo".to_owned(), password_hash, tenants }];
    };
    with_two_tenants(rights, |mut stage| async move {
        let publish = |to_tenant: &str, tenant: &str| {
            let message = pb::PublishMessageRequest {
                name: "m".to_owned(),
                tenant_id: tenant.to_owned(),
                ..Default::default()
            };
            let mut call = to(to_tenant, message);
            let basic = "Basic ZGVtbzpkZW1v".parse().expect("ASCII");
            call.metadata_mut().insert("authorization", basic);
            call
        };
        for (there, tenant, may) in [
            ("default", "orders", true),
            ("default", "sales", false),
            (TENANT, "orders", false),
            (TENANT, "sales", true),
        ] {
            let response = stage.client.publish_message(publish(there, tenant)).await;
            // This test's brokers do not support messages.
            let denied = response.expect_err("no response").code() == Code::PermissionDenied;
            assert_eq!(denied, !may, "{tenant} of {there}");
        }
        stage
    });
}

#[test]
fn metrics_distinguish_physical_tenants() {
    with_two_tenants(
        |_| (),
        |mut stage| async move {
            let client = &mut stage.client;
            client.fail_job(to(TENANT, failure(key(1)))).await.expect("failed there");
            client.fail_job(failure(key(2))).await.expect("failed here");
            let (config, gateway) = (crate::rest::config(), stage.gateway.clone());
            let monitoring = serve_monitoring(&config, gateway, Lifecycle::default());
            let monitoring = monitoring.expect("listens");
            let (to, handle) = (monitoring.addresses[0], monitoring.server.handle());
            actix_rt::spawn(monitoring.server);
            let scrape = Request::new("GET", "/metrics").send(to).await;
            handle.stop(false).await;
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
            stage
        },
    );
}
