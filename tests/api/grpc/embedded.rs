//! End to end: client, gRPC, actors, gossip, transport and the embedded broker.

use beegate_api::grpc::proto as pb;
use harness::{TEST_TIMEOUT, eventually, soon};

use crate::fixture::{complete, creation, poll};
use crate::rest_jobs::{poll_waits, with_process};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_notification_wakes_a_poll_and_a_stream_gets_pushed_jobs() {
    const VARIABLES: &str = r#"{"a":1}"#;
    let fixture = with_process(|config| config.drain.timeout = 2 * TEST_TIMEOUT).await;
    let metrics = fixture.monitor();
    metrics.show("beegate_polls_total 0").await;
    let mut client = fixture.client().await;
    let mut creator = client.clone();
    let mut poller = client.clone();
    let mut create = async || {
        let created = creator.create_process_instance(creation("waits", VARIABLES)).await;
        created.unwrap().into_inner().process_instance_key
    };
    let polled = tokio::spawn(async move {
        let mut stream = poller.activate_jobs(poll("work", 10, 60_000)).await?.into_inner();
        stream.message().await
    });
    poll_waits(&fixture).await;
    metrics.show("beegate_polls_open 1").await;
    metrics.show("beegate_poll_requests_total 3").await;
    metrics.show("beegate_poll_notifications_total 0").await;
    metrics.show("beegate_jobs_delivered_total 0").await;
    metrics.show(r#"zeebe_long_polling_queued_current{type="work"} 1"#).await;
    metrics.show(r#"beegate_worker_open_calls{type="work",worker="w",mode="polling"} 1"#).await;
    let instance = create().await;
    let job = soon(polled).await.unwrap().unwrap().expect("woken").jobs.remove(0);
    assert_eq!((job.process_instance_key, job.variables.as_str()), (instance, VARIABLES));
    complete(&mut client, job.key).await.unwrap();
    metrics.show("beegate_polls_open 0").await;
    metrics.show("beegate_polls_total 1").await;
    metrics.show("beegate_poll_notifications_total 1").await;
    metrics.show("beegate_jobs_delivered_total 1").await;
    metrics.show(r#"zeebe_long_polling_queued_current{type="work"} 0"#).await;

    let open = pb::StreamActivatedJobsRequest {
        r#type: "work".into(),
        worker: "w".into(),
        timeout: 60_000,
        ..Default::default()
    };
    let mut stream = client.stream_activated_jobs(open).await.unwrap().into_inner();
    let is_registered = || fixture.observed("job-streams")["registrations"][0]["brokers"] == 1;
    eventually("the stream is registered", is_registered).await;
    let instance = create().await;
    let job = soon(stream.message()).await.unwrap().expect("pushed");
    assert_eq!((job.process_instance_key, job.worker.as_str()), (instance, "w"));
    fixture.post(&format!("/v2/jobs/{}/error", job.key), br#"{"errorCode":"e"}"#).await;
    let thrown = r#"beegate_worker_jobs_total{type="work",worker="w",event="error_thrown"} 1"#;
    metrics.show(thrown).await;
    metrics.show(r#"zeebe_gateway_job_stream_push_total{status="success"} 1"#).await;

    // Shutdown closes the stream cleanly.
    soon(fixture.drain()).await;
    assert!(stream.message().await.unwrap().is_none());
}
