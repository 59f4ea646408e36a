//! The frontends' limits at their boundaries: the largest value passes, and the next one is refused.
//! The numbers are those of the manual, so that a changed constant is noticed.

use std::assert_matches;

use beegate::config::{AuthenticationMode, Config, DocumentStore};
use beegate_api::grpc::proto as pb;
use harness::{eventually, soon};
use serde_json::{Value, json};
use tonic::codec::CompressionEncoding;
use tonic::{Code, Status};

use crate::fields::cluster::Cluster;
use crate::fixture::{Fixture, creation, poll, refused};
use crate::http::{FORM, Request, exchange, form, http2, upload};
use crate::setup::config;

const KIB: usize = 1024;

/// The largest size, the status and part of the text of the refusal, and a request of a given size.
type Row = (usize, u16, &'static str, fn(usize) -> Request);

#[rustfmt::skip]
const REST: &[Row] = &[
    (2048 * KIB, 413, "rest.max_body_size", |n| padded("/v2/signals/broadcast", json!({"signalName": "s", "tenantId": "a"}), n)),
    (128 * KIB, 400, "131072 bytes", |n| padded("/v2/jobs/activation", json!({"type": "t", "timeout": 90_000, "maxJobsToActivate": 1, "tenantIds": ["a"]}), n)),
    // The three members of the body count too.
    (50_000, 400, "50000 list items", |n| create("fetchVariables", json!(vec![""; n - 3]))),
    (1_000, 400, "1000 levels", |n| post("/v2/signals/broadcast", format!(r#"{{"signalName":"s","tenantId":"a","variables":{}}}"#, nested(n)))),
    (96, 431, "", with_header_fields),
    (255, 400, "255", |n| create("variables", json!({})).header("Idempotency-Key", &text(n))),
    (31, 400, "31 characters", |n| create("tenantId", json!(text(n)))),
    (31, 400, "31 characters", |n| post("/v2/tenants", json!({"tenantId": text(n), "name": "n"}))),
    (256, 400, "businessId exceeds", |n| create("businessId", json!(text(n)))),
    (256, 400, "roleId exceeds", |n| post("/v2/roles", json!({"roleId": text(n), "name": "n"}))),
    (256, 400, "name exceeds", |n| post("/v2/roles", json!({"roleId": "r", "name": "ä".repeat(n)}))),
    (256, 400, "groupId exceeds", |n| Request::new("PUT", &format!("/v2/roles/r/groups/{}", text(n)))),
    (100, 400, "100 entries", variable_with_metadata),
    (200, 400, "200 job types", |n| post("/v2/job-types/status", json!({"jobTypes": vec!["t"; n]}))),
    (128 * KIB, 400, "131072 bytes", |n| post("/page/markdown", json!({"markdown": text(n)}))),
    (32 * KIB, 400, "32768 bytes", |n| post("/page/spellings", json!({"value": text(n)}))),
    (256, 400, "256 bytes", |n| Request::new("GET", &format!("/cluster/gateways?client={}", text(n)))),
    (512, 400, "512 bytes", |n| upload(&format!("/v2/documents?documentId={}", text(n)), "file", "a", "")),
    (64 * KIB, 400, "metadata of a document is too large", document_with_metadata),
    (256, 400, "256 files", |n| batch(&vec![text(1); n])),
    (1024 * KIB, 400, "headers of a batch", batch_with_headers),
];

fn text(length: usize) -> String {
    "x".repeat(length)
}

fn nested(levels: usize) -> String {
    r#"{"a":"#.repeat(levels) + "1" + &"}".repeat(levels)
}

fn post(path: &str, body: impl ToString) -> Request {
    Request::new("POST", path).json(&body.to_string())
}

fn padded(path: &str, body: Value, bytes: usize) -> Request {
    let body = body.to_string();
    post(path, " ".repeat(bytes - body.len()) + &body)
}

fn create(field: &str, value: Value) -> Request {
    post(
        "/v2/process-instances",
        json!({"processDefinitionId": "p", "tenantId": "a", field: value}),
    )
}

fn with_header_fields(count: usize) -> Request {
    // Every request has `Host` and `Connection`.
    Request { headers: vec![(text(1), text(1)); count - 2], ..Request::new("GET", "/v2/topology") }
}

fn variable_with_metadata(entries: usize) -> Request {
    let metadata = Value::from_iter((0..entries).map(|n| (n.to_string(), -1)));
    post("/v2/cluster-variables/global", json!({"name": "n", "value": 1, "metadata": metadata}))
}

fn document_with_metadata(bytes: usize) -> Request {
    let parts = form(&[("file", "a", ""), ("metadata", "", &(" ".repeat(bytes - 2) + "{}"))]);
    let parts = parts.replace("\"metadata\"", "\"metadata\"\r\nContent-Type: application/json");
    Request::new("POST", "/v2/documents").body(FORM, parts)
}

fn batch(names: &[String]) -> Request {
    let parts = Vec::from_iter(names.iter().map(|name| ("files", name.as_str(), "")));
    Request::new("POST", "/v2/documents/batch").body(FORM, form(&parts))
}

fn batch_with_headers(bytes: usize) -> Request {
    let fixed = r#"form-data; name="files"; filename="""#.len();
    let mut names = vec![text(bytes / 128 - fixed); 128];
    names[0] += &text(bytes % 128);
    batch(&names)
}

async fn cluster() -> Cluster {
    Cluster::start("8.10.0", |config| {
        config.authentication.mode = AuthenticationMode::None;
        config.idempotency.enabled = true;
        config.documents.store = DocumentStore::InMemory;
        config.rest.max_body_size = 2048 * KIB;
        config.grpc.max_message_size = 200 * KIB;
    })
    .await
}

#[tokio::test]
async fn rest_requests_are_accepted_up_to_each_limit() {
    let cluster = cluster().await;
    for &(largest, status, reason, request) in REST {
        let passed = request(largest).send(cluster.fixture.rest).await;
        assert_matches!(passed.status, 200 | 201 | 204, "{largest}, {reason}: {passed:?}");
        let Request { method, path, .. } = request(largest);
        crate::openapi::check(&method, &path, passed.status, &passed.body).await;
        cluster.take_commands();
        let refused = request(largest + 1).send(cluster.fixture.rest).await;
        assert_eq!(refused.status, status, "{largest}, {reason}");
        assert!(refused.body.contains(reason), "{reason}: {refused:?}");
        assert!(cluster.take_commands().is_empty(), "{reason}");
    }
}

async fn check_rpc<T>(
    largest: usize,
    (code, reason): (Code, &str),
    mut call: impl AsyncFnMut(usize) -> Result<T, Status>,
) {
    soon(call(largest)).await.expect(reason);
    let refusal = refused(soon(call(largest + 1)).await.map(drop));
    assert!(refusal.0 == code && refusal.1.contains(reason), "{reason}: {refusal:?}");
}

/// The message whose text makes it exactly this long.
fn sized<M: prost::Message>(bytes: usize, message: impl Fn(String) -> M) -> M {
    let overhead = message(text(bytes)).encoded_len() - bytes;
    message(text(bytes - overhead))
}

#[tokio::test]
async fn grpc_requests_are_accepted_up_to_each_limit() {
    let cluster = cluster().await;
    let mut client = cluster.fixture.client().await;
    let invalid = |reason| (Code::InvalidArgument, reason);
    let create = |id: &str, variables: &str| pb::CreateProcessInstanceRequest {
        tenant_id: text(1),
        ..creation(id, variables)
    };
    for mut client in [client.clone(), client.clone().send_compressed(CompressionEncoding::Gzip)] {
        let call = async |n| client.create_process_instance(sized(n, |id| create(&id, ""))).await;
        check_rpc(200 * KIB, (Code::ResourceExhausted, "maximum size 204800"), call).await;
    }
    let call = async |n| client.create_process_instance(create("p", &nested(n))).await;
    check_rpc(10_000, invalid("10000 levels"), call).await;
    let request = |n| pb::ModifyProcessInstanceRequest {
        process_instance_key: 1 << 51,
        activate_instructions: vec![pb::modify_process_instance_request::ActivateInstruction {
            variable_instructions: vec![Default::default(); n - 1],
            ..Default::default()
        }],
        ..Default::default()
    };
    let call = async |n| client.modify_process_instance(request(n)).await;
    check_rpc(50_000, invalid("50000 list items"), call).await;

    let request =
        |worker| pb::ActivateJobsRequest { worker, tenant_ids: vec![text(1)], ..poll("t", 1, -1) };
    let call = async |n| client.activate_jobs(sized(n, request)).await;
    check_rpc(128 * KIB, invalid("131072 bytes"), call).await;
    let request = |worker: String| pb::StreamActivatedJobsRequest {
        tenant_ids: vec![text(1)],
        ..harness::process::stream("t", &worker)
    };
    let call = async |n| client.stream_activated_jobs(sized(n, request)).await;
    check_rpc(128 * KIB, invalid("131072 bytes"), call).await;
}

#[tokio::test]
async fn a_head_over_http_1_must_end_within_128_kib() {
    let fixture = Fixture::without_brokers(config());
    let head = |value: &str| Request::new("GET", "/v2/topology").header("x", value).bytes();
    for (bytes, status) in [(128 * KIB, 200), (128 * KIB + 1, 431)] {
        let head = head(&text(bytes - head("").len()));
        assert_eq!(exchange(fixture.rest, &head[..128 * KIB]).await.status, status);
    }
}

#[tokio::test]
async fn headers_over_http_2_are_accepted_below_their_limit() {
    let fixture = Fixture::without_brokers(config());
    // RFC 9113, 6.5.2 counts the name and value of each field, plus 32 bytes.
    let fixed = ":methodGET:schemehttp:authoritya:path/xx".len() + 5 * 32;
    for (address, limit, passed) in [(fixture.grpc, 32 * KIB, 405), (fixture.rest, 128 * KIB, 404)]
    {
        for (bytes, status) in [(limit - 1, passed), (limit, 431)] {
            let mut client = http2(address).await;
            let request = ::http::Request::get("http://a/x").header("x", text(bytes - fixed));
            let (response, _) =
                client.send_request(request.body(()).unwrap(), true).expect("sends");
            assert_eq!(soon(response).await.expect("a response").status(), status, "{bytes}");
        }
    }
}

#[tokio::test]
async fn job_streams_are_accepted_up_to_each_limit() {
    async fn check(limit: &str, set: fn(&mut Config)) {
        let cluster = Cluster::start("8.10.0", set).await;
        cluster.received.lock().unwrap().idle = true;
        let mut client = cluster.fixture.client().await;
        let mut open = async |job_type| {
            let request = harness::process::stream(job_type, "w");
            let request = pb::StreamActivatedJobsRequest { tenant_ids: vec![text(1)], ..request };
            client.stream_activated_jobs(request).await
        };
        let _first = open("first").await.expect(limit);
        eventually(limit, || cluster.received.lock().unwrap().has_stream).await;
        let second = async { open("second").await?.into_inner().message().await };
        let (code, message) = refused(soon(second).await);
        assert!(code == Code::ResourceExhausted && message.contains(limit), "{message}");
    }
    check("limits.job_streams", |config| config.limits.job_streams = 1).await;
    check("limits.calls_per_connection", |config| config.limits.calls_per_connection = 1).await;
}

#[tokio::test]
async fn both_frontends_share_the_limit_on_sessions_and_rest_has_that_on_calls() {
    let fixture = Fixture::start(|config| {
        (config.limits.sessions, config.limits.calls_per_connection) = (2, 1);
    })
    .await;
    let mut first = fixture.client().await;
    first.topology(pb::TopologyRequest {}).await.expect("the first session");
    let mut second = http2(fixture.rest).await;
    let mut signal = || {
        let request = ::http::Request::post("http://a/v2/signals/broadcast");
        let request = request.header("content-type", "application/json").body(()).unwrap();
        second.send_request(request, false).expect("sends")
    };
    // The first call stays open until its body arrives.
    let admitted = signal();
    let surplus = signal();
    for ((response, mut body), status) in [(surplus, 503), (admitted, 200)] {
        body.send_data(r#"{"signalName":"s"}"#.into(), true).expect("sends");
        assert_eq!(soon(response).await.expect("a response").status(), status);
    }
    let failures = fixture.gateway.failures().recent(fixture.gateway.now());
    assert!(failures.iter().any(|it| it.subject == "limits.calls_per_connection"));
    let third = Request::new("GET", "/v2/topology").send(fixture.rest).await;
    assert!(third.status == 503 && third.body.contains("limits.sessions"), "{third:?}");
}
