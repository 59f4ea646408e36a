//! Idempotency keys across a restart of the only gateway, and in the file of release 0.2.0.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::process::{Broker, Process, creation};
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
