//! Idempotency keys whose responses are lost: at a restart of the only gateway, for lack of memory,
//! and in the file of release 0.2.0.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use beegate_api::grpc::proto::PublishMessageRequest;
use harness::process::{Broker, Process, creation};
use serde_json::Value;
use tonic::{Code, Status};

use crate::jobs::fleet::fleet;

/// Creates an instance, and returns its key.
async fn order(gateway: &Process, key: &str) -> Result<i64, Status> {
    let mut order = tonic::Request::new(creation("work", String::new()));
    order.metadata_mut().insert("x-idempotency-key", key.parse().expect("ASCII"));
    let created = gateway.client().await.create_process_instance(order).await?;
    Ok(created.into_inner().process_instance_key)
}

/// The settings of a gateway that finds its file again.
fn settings(folder: &Path, port: u16) -> [String; 3] {
    [
        format!("broker.data={}", folder.display()),
        format!("grpc.port={port}"),
        "drain.delay=0s".into(),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_after_a_stop_or_a_kill_starts_no_second_instance() {
    let broker = Broker::start();
    let folder = tempfile::tempdir().unwrap();
    let settings = settings(folder.path(), harness::ports::next());
    let settings = settings.each_ref().map(String::as_str);
    let mut gateway = Process::with_broker(broker.clone(), &settings).await;
    gateway.deploy("work").await;
    for signal in ["TERM", "KILL"] {
        let instance = order(&gateway, signal).await.expect("created");
        assert_eq!(order(&gateway, signal).await.expect("replayed"), instance);
        gateway.signal(signal);
        gateway.ended().await;
        gateway = Process::with_broker(broker.clone(), &settings).await;
        let refusal = order(&gateway, signal).await.expect_err("a retry");
        assert_eq!(refusal.code(), Code::FailedPrecondition);
        assert!(refusal.message().contains("no gateway has its response"), "{refusal}");
    }
    let mut files = std::fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().file_name());
    assert!(!files.any(|name| name.to_string_lossy().starts_with("idempotency")));
}

/// Waits for a problem whose evidence begins with this text.
async fn problem_with_evidence(gateway: &Process, start: &str) -> Value {
    let is_wanted = |it: &&Value| it["evidence"].as_str().is_some_and(|it| it.starts_with(start));
    let mut retry = harness::Retry::default();
    loop {
        let response = gateway.admin_json("/problems").await;
        match response["problems"].as_array().expect("a list").iter().find(is_wanted) {
            Some(problem) => return problem.clone(),
            None => retry.pause("the problem").await,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_unknown_outcome_is_counted_and_logged_and_doctor_reports_them() {
    const CALLS: &str = "beegate_idempotent_creations_total";
    // No response is stored, so each retry is in doubt.
    let gateway = Process::start(&["idempotency.bytes=1", "log.errors_per_second=1"]).await;
    gateway.deploy("work").await;
    let mut client = gateway.client().await;
    for id in ["o-1", "o-2", "o-3"] {
        let mut order = creation("work", format!(r#"{{"beegateIdempotencyKey": "{id}"}}"#));
        order.business_id = Some(id.to_owned());
        client.create_process_instance(order.clone()).await.expect("created");
        client.create_process_instance(order).await.expect_err("in doubt");
        let fields = format!(r#"command=CreateProcessInstance name="work" business_id="{id}""#);
        gateway.logged(&format!("event=outcome_unknown {fields}")).await;
    }
    // Only the log has the business id.
    let evidence = r#"3 so far, with retries. Example: CreateProcessInstance of "work""#;
    assert_eq!(problem_with_evidence(&gateway, "3 so far").await["evidence"], evidence);

    let variables = r#"{"beegateIdempotencyKey": 1}"#.to_owned();
    let message = PublishMessageRequest { name: "paid".into(), variables, ..Default::default() };
    client.publish_message(message.clone()).await.expect("published");
    client.publish_message(message).await.expect_err("in doubt");
    gateway.logged(r#"event=outcome_unknown command=PublishMessage name="paid""#).await;
    assert_eq!(order(&gateway, "o-1").await.expect_err("differs").code(), Code::InvalidArgument);
    assert_eq!(gateway.metric(&format!(r#"{CALLS}{{outcome="unknown"}}"#)).await, 4);
    assert_eq!(gateway.metric(&format!(r#"{CALLS}{{outcome="refused"}}"#)).await, 1);

    let problem = problem_with_evidence(&gateway, "4 so far").await;
    assert_eq!(problem["kind"], "outcome_unknown");
    assert!(problem["next_step"].to_string().contains("exporter has caught up"), "{problem}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_gateway_reports_the_responses_that_no_other_one_takes() {
    let gateways = fleet(&Broker::start(), 2, "known to the fleet").await;
    gateways[0].deploy("work").await;
    order(&gateways[0], "first").await.expect("created");
    gateways[1].freeze().await;
    gateways[0].signal("TERM");
    gateways[0].logged("event=idempotency_responses_lost count=1").await;
}

/// A file of version 1 with the key `a`, which never expires, for the creation in the next test.
const VERSION_1: &str = "AQEHZGVmYXVsdAEr74SC8nkF2pVsHf06uQwPBP8bfOc3RLdTT1k2RTXJ\
                         p+W/F4jALPZSfsPHqrgNpM4NrYXg3bPpgJDuZzfl/yze/QAAAAAAAAAQ";

/// The digests of keys and of requests are part of the format. With another digest of the key, a
/// retry after an upgrade would start a second instance.
#[tokio::test(flavor = "multi_thread")]
async fn a_retry_is_recognised_in_a_file_of_version_1() {
    let folder = tempfile::tempdir().unwrap();
    let port = harness::ports::next();
    let file = folder.path().join(format!("idempotency-keys-zeebe-cluster-{port}.bin"));
    std::fs::write(file, STANDARD.decode(VERSION_1).unwrap()).unwrap();
    let settings = settings(folder.path(), port);
    let gateway = Process::start(&settings.each_ref().map(String::as_str)).await;
    let variables = r#"{"orderId": 1, "amount": 2}"#.to_owned();
    let mut retry = tonic::Request::new(creation("order", variables));
    retry.metadata_mut().insert("x-idempotency-key", "a".parse().expect("ASCII"));
    let refusal = gateway.client().await.create_process_instance(retry).await.expect_err("a retry");
    assert_eq!(refusal.code(), Code::FailedPrecondition, "{refusal}");
    assert!(refusal.message().contains("the gateway has restarted since"), "{refusal}");
}
