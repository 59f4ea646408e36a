//! The status of a command that times out, for clients that would send it again by themselves.

use std::time::Duration;

use beegate::config::Config;
use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use beegate_model::BrokerId;
use harness::broker::{Arrived, FakeBroker};
use harness::eventually;
use prost::Message as _;
use serde_json::{Value, json};
use tokio::sync::mpsc::UnboundedReceiver;
use tonic::Code;
use tonic::transport::Channel;

use crate::fixture::{Fixture, creation};
use crate::http::Request;

const GO: &str = "OpenAPI-Generator/1.0.0/go";
const RUST: &str = "camunda-orchestration-sdk-rust/10.0.0";
const PYTHON: &str = "camunda-orchestration-sdk-python/10.0.0";
const NODE: &str = "grpc-node-js/1.14.7";
const JAVA: &str = "camunda-client-java/8.9.0 grpc-java-netty/1.79.0";
/// A key of partition 1.
const KEY: i64 = (1 << 51) + 1;

/// A gateway whose broker takes commands, and responds to none.
struct Scene {
    fixture: Fixture,
    _broker: FakeBroker,
    _held: UnboundedReceiver<Arrived>,
}

impl Scene {
    async fn start(change: impl FnOnce(&mut Config)) -> Self {
        let broker = FakeBroker::listen(
            &["", "default-"],
            &[1],
            harness::ports::next(),
            beegate_net::Handlers::new(),
        );
        let broker = broker.await;
        let mut config = crate::setup::config();
        config.cluster.request_timeout = Duration::from_millis(100);
        change(&mut config);
        let mut view = harness::views::one_broker(1, &broker.address.to_string());
        "8.10.0".clone_into(&mut view.brokers[0].version);
        view.brokers[0].internal_address = broker.address.to_string();
        let fixture = Fixture::detached(config, view);
        fixture.gateway.announce_broker(BrokerId(0));
        Self { fixture, _held: broker.hold(), _broker: broker }
    }

    /// `header` names the header that carries a key.
    async fn rest(&self, agent: &str, header: &str, path: &str, body: &Value) -> u16 {
        let request = Request::new("POST", &format!("/v2/{path}")).header("User-Agent", agent);
        let request = request.header(header, "order-1").json(&body.to_string());
        let response = request.send(self.fixture.rest).await;
        if !self.fixture.config.compatibility.exact {
            assert_eq!(response.json()["title"], "DEADLINE_EXCEEDED", "{path} {response:?}");
        }
        response.status
    }

    async fn grpc(&self, agent: &str) -> GatewayClient<Channel> {
        let endpoint = Channel::from_shared(format!("http://{}", self.fixture.grpc));
        let endpoint = endpoint.expect("an address").user_agent(agent).expect("a header");
        GatewayClient::new(endpoint.connect().await.expect("connects"))
    }

    /// The statuses of an order from Go and from Node.
    async fn order(&self, header: &'static str) -> (u16, Code) {
        let order = json!({"processDefinitionId": "p"});
        let over_rest = self.rest(GO, header, "process-instances", &order).await;
        let mut request = tonic::Request::new(creation("p", "{}"));
        request.metadata_mut().insert(header, "order-2".parse().expect("ASCII"));
        (over_rest, code(self.grpc(NODE).await.create_process_instance(request).await))
    }
}

/// The code of a failed call. Its details must have the same, or some clients reject the status.
fn code<T: std::fmt::Debug>(result: Result<T, tonic::Status>) -> Code {
    let status = result.expect_err("fails");
    let details = tonic_types::Status::decode(status.details()).expect("details");
    assert_eq!((details.code, details.message.as_str()), (status.code() as i32, status.message()));
    status.code()
}

#[tokio::test]
async fn go_and_rust_get_500_if_a_second_command_would_have_an_effect() {
    let scene = Scene::start(|_| ()).await;
    let message = |id: Value, ttl: i64| json!({"name": "m", "messageId": id, "timeToLive": ttl});
    let activation = json!({"activateInstructions": [{"elementId": "e"}]});
    let mapping = json!({"sourceElementId": "a", "targetElementId": "b"});
    let migration = json!({"targetProcessDefinitionKey": "1", "mappingInstructions": [mapping]});
    let ad_hoc = format!("element-instances/ad-hoc-activities/{KEY}/activation");
    for (path, body, status) in [
        ("process-instances", json!({"processDefinitionId": "p"}), 500),
        ("process-instances", json!({"processDefinitionId": "p", "awaitCompletion": true}), 500),
        ("messages/publication", message(Value::Null, 60_000), 500),
        ("messages/publication", message(json!("1"), 0), 500),
        ("messages/correlation", json!({"name": "m", "correlationKey": "k"}), 500),
        ("signals/broadcast", json!({"signalName": "s"}), 500),
        ("conditionals/evaluation", json!({"variables": {"a": 1}}), 500),
        (&format!("process-instances/{KEY}/modification"), activation, 500),
        (&format!("process-instances/{KEY}/migration"), migration, 500),
        (&ad_hoc, json!({"elements": [{"elementId": "e"}]}), 500),
        ("messages/publication", message(json!("1"), 60_000), 504),
        (&format!("jobs/{KEY}/completion"), json!({}), 504),
        (&format!("jobs/{KEY}/failure"), json!({}), 504),
        (&format!("process-instances/{KEY}/cancellation"), json!({}), 504),
    ] {
        let of = |agent| scene.rest(agent, "other", path, &body);
        let statuses = tokio::join!(of(GO), of(RUST), of(PYTHON));
        assert_eq!(statuses, (status, status, 504), "{path} {body}");
    }
}

#[tokio::test]
async fn node_gets_aborted_if_a_second_command_would_have_an_effect() {
    let scene = Scene::start(|_| ()).await;
    let message = |id: &str, time_to_live| pb::PublishMessageRequest {
        name: "m".to_owned(),
        message_id: id.to_owned(),
        time_to_live,
        ..Default::default()
    };
    for (agent, expected) in [(NODE, Code::Aborted), (JAVA, Code::DeadlineExceeded)] {
        let mut client = scene.grpc(agent).await;
        let request = Some(creation("p", "{}"));
        let awaited = pb::CreateProcessInstanceWithResultRequest { request, ..Default::default() };
        let signal = pb::BroadcastSignalRequest { signal_name: "s".into(), ..Default::default() };
        let with_effect = [
            code(client.create_process_instance(creation("p", "{}")).await),
            code(client.create_process_instance_with_result(awaited).await),
            code(client.publish_message(message("", 60_000)).await),
            code(client.publish_message(message("1", 0)).await),
            code(client.broadcast_signal(signal).await),
        ];
        assert_eq!(with_effect, [expected; 5], "{agent}");
        let completion = pb::CompleteJobRequest { job_key: KEY, ..Default::default() };
        assert_eq!(code(client.complete_job(completion).await), Code::DeadlineExceeded);
        assert_eq!(
            code(client.publish_message(message("1", 60_000)).await),
            Code::DeadlineExceeded
        );
    }
}

#[tokio::test]
async fn an_exact_gateway_keeps_camundas_statuses() {
    let scene = Scene::start(|config| config.compatibility.exact = true).await;
    assert_eq!(scene.order("other").await, (504, Code::DeadlineExceeded));
}

#[tokio::test]
async fn a_key_invites_a_repetition_only_in_a_fleet_that_shares_keys() {
    const SECRET: &str = "known to the fleet";
    let refused = (500, Code::Aborted);
    let rows = [
        ("", "", true, refused),
        ("fleet", "", true, refused),
        ("fleet", SECRET, false, refused),
        ("fleet", SECRET, true, (504, Code::DeadlineExceeded)),
    ];
    let scenes = rows.map(async |(fleet, secret, enabled, with_key)| {
        let scene = Scene::start(|config| {
            config.fleet.cluster_id = fleet.to_owned();
            config.fleet.secret = secret.to_owned();
            config.idempotency.enabled = enabled;
            // The claim must be accepted within it.
            config.cluster.request_timeout = Duration::from_secs(2);
        });
        let scene = scene.await;
        let handle = scene.fixture.gateway.fleet();
        handle.serve(1, None);
        eventually("its announcement", || handle.view().own().is_some()).await;
        assert_eq!(scene.order("other").await, refused);
        assert_eq!(scene.order("idempotency-key").await, with_key, "{fleet} {secret} {enabled}");
        let signal = json!({"signalName": "s", "variables": {"beegateIdempotencyKey": 1}});
        assert_eq!(scene.rest(GO, "other", "signals/broadcast", &signal).await, with_key.0);
    });
    futures::future::join_all(scenes).await;
}

#[tokio::test]
async fn node_is_not_invited_to_repeat_a_message_that_can_never_fit() {
    for (exact, agent, expected) in [
        (false, NODE, Code::InvalidArgument),
        (false, JAVA, Code::ResourceExhausted),
        (true, NODE, Code::ResourceExhausted),
    ] {
        let scene = Scene::start(|config| {
            config.compatibility.exact = exact;
            config.grpc.max_message_size = 4096;
        });
        let scene = scene.await;
        let large = creation(&"p".repeat(5000), "{}");
        let result = scene.grpc(agent).await.create_process_instance(large).await;
        let status = result.expect_err("too large");
        assert_eq!(status.code(), expected);
        assert!(status.message().starts_with("gRPC message exceeds maximum size 4096"), "{status}");
    }
}
