//! Idempotency keys across a restart of the only gateway.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::process::{Broker, Process, creation};
use tonic::{Code, Status};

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

async fn stop(mut gateway: Process) {
    gateway.signal("TERM");
    assert_eq!(gateway.ended().await, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_after_restarts_starts_no_second_instance() {
    let broker = Broker::start();
    for fleet in [&[][..], &["fleet.cluster_id=alone", "fleet.secret=known to the fleet"]] {
        let folder = tempfile::tempdir().unwrap();
        let own = settings(folder.path(), harness::ports::next());
        let all: Vec<&str> = own.iter().map(String::as_str).chain(fleet.iter().copied()).collect();
        let mut gateway = Process::with_broker(broker.clone(), &all).await;
        gateway.deploy("work").await;
        order(&gateway, "first").await.expect("created");
        for new_key in ["second", "third"] {
            stop(gateway).await;
            gateway = Process::with_broker(broker.clone(), &all).await;
            let refusal = order(&gateway, "first").await.expect_err("a retry");
            assert_eq!(refusal.code(), Code::FailedPrecondition);
            assert!(refusal.message().contains("the gateway has restarted since"), "{refusal}");
            let instance = order(&gateway, new_key).await.expect("created");
            assert_eq!(order(&gateway, new_key).await.expect("replayed"), instance);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_cannot_be_read_or_written_is_reported_and_stops_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let port = harness::ports::next();
    let file = folder.path().join(format!("idempotency-keys-zeebe-cluster-{port}.bin"));
    std::fs::write(&file, [2]).unwrap();
    std::fs::create_dir(file.with_extension("partial")).unwrap();
    let settings = settings(folder.path(), port);
    let mut gateway = Process::start(&settings.each_ref().map(String::as_str)).await;
    gateway.deploy("work").await;
    order(&gateway, "first").await.expect("created");
    gateway.signal("TERM");
    gateway.logged("event=idempotency_keys_lost count=1 cause=").await;
    assert_eq!(gateway.ended().await, Some(0));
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
