//! The metrics of job streams that refuse jobs.

use beegate_wire::Address;
use beegate_wire::record::JobPush;
use harness::broker::{messenger, push};
use harness::process::{document, stream};
use harness::{Retry, ports};
use uuid::Uuid;

use crate::deliveries::streams::{narrow, registered};
use crate::fixture::creation;
use crate::rest_jobs::with_process;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_and_refused_pushes_are_counted() {
    const BLOCKED: &str = r#"zeebe_gateway_job_stream_push_fail_try_total{code="BLOCKED"}"#;
    let fixture = with_process(|_| ()).await;
    let metrics = fixture.monitor();
    metrics.show("zeebe_gateway_job_stream_clients 0").await;
    let mut client = narrow(&fixture).await;
    let mut unread = Vec::new();
    for job_type in ["work", "other", "other"] {
        unread.push(client.stream_activated_jobs(stream(job_type, "w")).await.expect("opens"));
    }
    registered(&fixture, 3).await;
    metrics.show("zeebe_gateway_job_stream_clients 3").await;
    metrics.show("zeebe_gateway_job_stream_streams 2").await;
    metrics.show("zeebe_gateway_job_stream_servers 1").await;
    metrics.show(r#"beegate_worker_open_calls{type="other",worker="w",mode="streaming"} 2"#).await;

    let topology = fixture.observed("topology");
    let own = topology["own_address"].as_str().expect("text").parse().expect("an address");
    let broker = messenger(Address::new("127.0.0.1", ports::next()));
    push(&broker, &own, Uuid::new_v4(), JobPush::default()).await.expect("a response");
    metrics.show(r#"zeebe_gateway_job_stream_push_fail_try_total{code="NOT_FOUND"} 1"#).await;
    metrics.show(r#"zeebe_gateway_job_stream_push_total{status="failure"} 1"#).await;
    metrics.show(&format!("{BLOCKED} 0")).await;

    let mut creator = fixture.client().await;
    let mut retry = Retry::default();
    while metrics.value(BLOCKED).await == Some(0.0) {
        let large = creation("waits", &document(50_000));
        creator.create_process_instance(large).await.expect("creates");
        retry.pause("the unread stream still takes jobs").await;
    }
}
