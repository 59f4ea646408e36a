//! No request field is dropped silently: each one reaches the cluster, has a visible effect in the
//! gateway, or is refused by name. The fields are those of Camunda's own definitions of 8.10.

pub mod cluster;
mod forwarded;
mod journals;
mod records;
pub mod responses;
mod table;
mod unknown;
mod validation;
mod walk;

use std::collections::BTreeSet;

use beegate_api::grpc::proto as pb;
use beegate_model::{ClusterView, MemberId, MemberState, MemberView, Millis};
use harness::{openapi, soon};
use prost_reflect::Kind;
use serde_json::{Value, json};

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use cluster::Cluster;
use table::Table;

/// A key of partition 2.
const KEY: i64 = (2 << 51) + 9;

impl Cluster {
    async fn rest(&self, method: &str, path: &str, body: Value) -> Response {
        Request::new(method, path).json(&body.to_string()).send(self.fixture.rest).await
    }
}

fn names(lists: &[&[&str]]) -> BTreeSet<String> {
    lists.concat().into_iter().map(str::to_owned).collect()
}

// A patch of 8.10 added the tag, which has another name in each API.
const REST_TAG: &[&str] = &["processDefinitionVersionTag"];
const GRPC_TAG: &[&str] = &["versionTag"];
// The fields of older operations that the definitions mark as added in 8.10 and 8.9.
const SINCE_8_10: &[&str] = &["businessId", "jobLeaseToken", "priority", "withLease"];
const SINCE_8_9: &[&str] =
    &["deleteHistory", "moveInstructions", "tenantFilter", "terminateInstructions.elementId"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_rest_field_reaches_the_cluster_or_is_refused_by_name() {
    // In front of older clusters, the gateway serves `/cluster/v2/status` itself.
    for (version, served, forwarded, refused) in [
        ("8.10.6", 87, 157, names(&[])),
        ("8.10.5", 87, 157, names(&[REST_TAG])),
        ("8.9.0", 85, 156, names(&[REST_TAG, SINCE_8_10, &["kind", "metadata", "scopeKey"]])),
        ("8.8.0", 74, 156, {
            let of_8_9 = ["kind", "metadata", "scopeKey", "resourcePropertyName"];
            names(&[REST_TAG, SINCE_8_10, SINCE_8_9, &of_8_9])
        }),
    ] {
        let cluster = Cluster::start(version, |config| {
            config.broker.enabled = false;
            // No official field may count as unknown.
            config.rest.reject_unknown_fields = beegate::config::RejectUnknownFields::True;
        })
        .await;
        let report = walk::rest(&cluster).await;
        assert_eq!(report.dropped, [""; 0], "{version}");
        assert_eq!(report.refused, refused, "{version}");
        assert_eq!((report.served, report.forwarded), (served, forwarded), "{version}");
        assert!(report.arrived > 200, "{version}: {report:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_grpc_field_reaches_the_broker_or_is_refused_by_name() {
    for (version, served, refused) in [
        ("8.10.6", 24, names(&[])),
        ("8.10.5", 24, names(&[GRPC_TAG])),
        ("8.9.0", 22, names(&[GRPC_TAG, SINCE_8_10])),
        ("8.8.0", 21, names(&[GRPC_TAG, SINCE_8_10, SINCE_8_9])),
    ] {
        let report = walk::grpc(&Cluster::start(version, |_| ()).await).await;
        assert_eq!(report.dropped, [""; 0], "{version}");
        assert_eq!((report.served, &report.refused), (served, &refused), "{version}");
        assert!(report.arrived > 90, "{version}: {report:?}");
    }
}

/// The schema of a command's JSON body. Only those that the gateway parses itself have a name.
fn request_schema<'a>(document: &'a Value, route: &str) -> Option<&'a Value> {
    let (method, path) = route.split_once(' ')?;
    let body = &openapi::operation(document, method, path)?["requestBody"];
    Some(&body["content"]["application/json"]["schema"]).filter(|it| it["$ref"].is_string())
}

#[tokio::test]
async fn the_openapi_document_accepts_every_field_of_the_official_commands() {
    let table = Table::rest();
    let document = crate::openapi::document().await;
    let mut checked = 0;
    for (route, official) in table.operations() {
        let Some(schema) = request_schema(document, route) else { continue };
        for round in 0..table::ROUNDS {
            let body = table.sample(official["request"].as_str().expect("a body"), "", round);
            assert_eq!(openapi::validate(document, schema, &body), Ok(()), "{route}");
        }
        checked += 1;
    }
    assert!(checked > 35, "{checked}");
    let creation = &document["components"]["schemas"]["CreateProcessInstance"]["properties"];
    assert_eq!(creation["tags"]["description"], "Needs brokers of 8.8.");
    assert_eq!(creation["processDefinitionVersion"]["default"], -1);
}

/// The walk encodes requests with beegate's proto, so that has to equal the official one.
#[test]
fn the_proto_has_every_rpc_field_and_constant_of_the_official_one() {
    let table = Table::grpc();
    let service = crate::grpc::service();
    let rpcs = service.methods().map(|rpc| {
        let messages = json!({ "request": rpc.input().name(), "response": rpc.output().name() });
        (rpc.name().to_owned(), messages)
    });
    assert_eq!(&rpcs.collect::<serde_json::Map<_, _>>(), table.operations());
    let pool = service.parent_pool();
    let messages = pool.all_messages().map(|message| {
        let fields = message.fields().map(|field| {
            let kind = match field.kind() {
                Kind::Message(message) => message.name().to_owned(),
                Kind::Enum(constants) => constants.name().to_owned(),
                scalar => format!("{scalar:?}"),
            };
            let kind = if field.is_list() { format!("[{kind}]") } else { kind };
            (field.name().to_owned(), json!([field.number(), kind]))
        });
        (message.name().to_owned(), fields.collect::<Value>())
    });
    let enums = pool.all_enums().map(|constants| {
        let values = constants.values().map(|it| (it.name().to_owned(), json!(it.number())));
        (constants.name().to_owned(), values.collect::<Value>())
    });
    let ours: Value = messages.chain(enums).collect();
    for (name, official) in table.types() {
        assert_eq!(&ours[name], official, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_timeouts_end_the_wait() {
    let cluster = Cluster::start("8.10.0", |_| ()).await;
    cluster.received.lock().unwrap().idle = true;
    let poll = json!({"type": "t", "timeout": 1, "maxJobsToActivate": 1, "requestTimeout": 50});
    let polled = cluster.rest("POST", "/v2/jobs/activation", poll).await;
    assert_eq!(polled.json(), json!({ "jobs": [] }));
    let creation = json!({
        "processDefinitionId": "p", "tenantId": "a", "awaitCompletion": true, "requestTimeout": 50
    });
    assert_eq!(cluster.rest("POST", "/v2/process-instances", creation).await.status, 504);

    let mut client = cluster.fixture.client().await;
    let poll = pb::ActivateJobsRequest { request_timeout: 50, ..activation() };
    let mut jobs = soon(client.activate_jobs(poll)).await.unwrap().into_inner();
    assert_eq!(soon(jobs.message()).await.unwrap(), None);
    let request = pb::CreateProcessInstanceRequest { tenant_id: "a".into(), ..Default::default() };
    let creation = pb::CreateProcessInstanceWithResultRequest {
        request: Some(request),
        request_timeout: 50,
        ..Default::default()
    };
    let status = soon(client.create_process_instance_with_result(creation)).await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::DeadlineExceeded);
}

fn activation() -> pb::ActivateJobsRequest {
    pb::ActivateJobsRequest {
        r#type: "t".into(),
        timeout: 1,
        max_jobs_to_activate: 1,
        tenant_ids: vec!["a".into()],
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn properties_that_no_field_maps_to_are_set() {
    let cluster = Cluster::start("8.10.0", |_| ()).await;
    let sent = async |method: &str, path: &str, body: Value| {
        let response = cluster.rest(method, path, body).await;
        assert!(response.status < 300, "{response:?}");
        cluster.take_commands().remove(0)
    };
    for _ in 0..3 {
        let expression = json!({ "expression": "=1", "scopeKey": KEY.to_string() });
        assert_eq!(sent("POST", "/v2/expression/evaluation", expression).await["@partition"], 2);
    }
    for (field, value, matcher) in [
        ("resourceId", "*", "ANY"),
        ("resourceId", "a", "ID"),
        ("resourcePropertyName", "a", "PROPERTY"),
    ] {
        let mut body = validation::authorization();
        body[field] = json!(value);
        assert_eq!(sent("POST", "/v2/authorizations", body).await["resourceMatcher"], matcher);
    }
    let deletion = sent("DELETE", "/v2/authorizations/5", Value::Null).await;
    assert_eq!(
        (&deletion["resourceMatcher"], &deletion["@key"]),
        (&json!("UNSPECIFIED"), &json!(5))
    );
    for (members, entity_type) in [
        ("users", "USER"),
        ("groups", "GROUP"),
        ("roles", "ROLE"),
        ("clients", "CLIENT"),
        ("mapping-rules", "MAPPING_RULE"),
    ] {
        let path = format!("/v2/tenants/t/{members}/m");
        assert_eq!(sent("PUT", &path, Value::Null).await["entityType"], entity_type);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_have_the_values_that_8_9_and_8_10_added() {
    let cluster = Cluster::start("8.10.0", |_| ()).await;
    let variable =
        json!({"name": "n", "value": {"a": 1}, "kind": "SECRET_REFERENCE", "metadata": {"m": 2}});
    let expected = json!({
        "name": "n", "value": r#"{"a":1}"#, "scope": "GLOBAL", "tenantId": null,
        "kind": "SECRET_REFERENCE", "metadata": {"m": 2}
    });
    assert_eq!(
        cluster.rest("POST", "/v2/cluster-variables/global", variable).await.json(),
        expected
    );
    let evaluated =
        cluster.rest("POST", "/v2/expression/evaluation", json!({"expression": "=1"})).await;
    assert_eq!(evaluated.json()["warnings"], json!([{ "message": "careful" }]));
    let listener = json!({ "id": "l", "type": "t", "eventTypes": ["all"] });
    assert_eq!(
        cluster.rest("POST", "/v2/global-task-listeners", listener).await.json()["source"],
        "API"
    );

    let mut client = cluster.fixture.client().await;
    let mut jobs = client.activate_jobs(activation()).await.unwrap().into_inner();
    let job = jobs.message().await.unwrap().expect("a job").jobs.remove(0);
    assert_eq!((&*job.business_id, &*job.physical_tenant_id), ("order", "default"));
    let deletion = pb::DeleteResourceRequest { resource_key: KEY, ..Default::default() };
    let deleted = client.delete_resource(deletion).await.unwrap().into_inner();
    let batch = deleted.batch_operation.expect("a batch operation");
    assert_eq!((deleted.resource_key, &*batch.batch_operation_key), (KEY.to_string(), "7"));
    assert_eq!(batch.batch_operation_type().as_str_name(), "DELETE_PROCESS_INSTANCE");
    let exact = Cluster::start("8.10.0", |config| config.compatibility.exact = true).await;
    let deleted = exact.fixture.client().await.delete_resource(deletion).await.unwrap();
    assert_eq!(deleted.into_inner(), pb::DeleteResourceResponse::default());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_topologies_report_version_cluster_id_and_zone() {
    for exact in [false, true] {
        let cluster = Cluster::start("8.9.4", |config| config.compatibility.exact = exact).await;
        let view = ClusterView::clone(&cluster.fixture.gateway.view());
        let member = MemberView {
            id: MemberId::new("eu_west_0"),
            address: view.brokers[0].internal_address.clone(),
            state: MemberState::Alive,
            incarnation: 1,
            version: None,
            is_broker: true,
            last_seen: Millis(1),
        };
        let other = MemberView { id: MemberId::new("1"), address: "a:1".into(), ..member.clone() };
        let members = vec![other, member];
        let cluster_id = Some("c-1".into());
        cluster.fixture.gateway.publish(ClusterView { version: 2, members, cluster_id, ..view });

        let rest = Request::new("GET", "/v2/topology").send(cluster.fixture.rest).await.json();
        let rest =
            json!([rest["gatewayVersion"], rest["clusterId"], rest["brokers"][0]["brokerId"]]);
        let mut client = cluster.fixture.client().await;
        let grpc = client.topology(pb::TopologyRequest {}).await.unwrap().into_inner();
        let broker = &grpc.brokers[0];
        let grpc = [&grpc.gateway_version, &grpc.cluster_id, &broker.broker_id, &broker.zone];
        if exact {
            assert_eq!(rest, json!(["8.6.0", null, null]));
            assert_eq!(grpc, ["8.6.0", "", "", ""]);
        } else {
            assert_eq!(rest, json!(["8.9.4", "c-1", "eu_west_0"]));
            assert_eq!(grpc, ["8.9.4", "c-1", "eu_west_0", "eu_west"]);
        }
    }
}

#[tokio::test]
async fn the_admin_and_monitoring_ports_report_the_gateway_version() {
    for (exact, expected) in [(false, "8.9.4"), (true, "8.6.0")] {
        let mut config = crate::setup::config();
        config.compatibility.exact = exact;
        let mut view = harness::views::one_broker(1, "127.0.0.1:1");
        view.brokers[0].version = "8.9.4".to_owned();
        let fixture = Fixture::detached(config, view);
        for (address, path, pointer) in [
            (fixture.open_admin(), "/gateway", "/gateway_version"),
            (fixture.open_monitoring(), "/actuator/info", "/build/gatewayVersion"),
        ] {
            let body = Request::new("GET", path).send(address).await.json();
            assert_eq!(body.pointer(pointer), Some(&json!(expected)), "{path}");
        }
    }
}
