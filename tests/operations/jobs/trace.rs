//! The trace context in a process variable. `job_traces.py` checks the spans with OpenTelemetry.

use beegate_api::grpc::proto as pb;
use harness::process::{Process, creation, poll, stream};
use serde_json::{Value, json};

use super::support::Worker;

/// The example of the W3C recommendation.
const TRACEPARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

#[tokio::test(flavor = "multi_thread")]
async fn a_job_carries_the_context_of_its_creation_only_if_that_is_enabled() {
    let own = json!({ "context": "set by the client" });
    let stored = json!({ "context": { "traceparent": TRACEPARENT, "tracestate": "a=1" } });
    for (config, variables, expected) in [
        ("", json!({}), json!({})),
        ("[tracing]\ncontext_variable = \"context\"", json!({ "other": 1 }), stored),
        ("[tracing]\ncontext_variable = \"context\"", own.clone(), own),
    ] {
        let gateway = Process::embedded(&format!("[idempotency]\nenabled = true\n{config}")).await;
        gateway.deploy("t").await;
        let mut keys = Vec::new();
        // A retry is a new span, but the same creation.
        for traceparent in [TRACEPARENT.to_owned(), TRACEPARENT.replace("00f0", "11f0")] {
            let mut request = tonic::Request::new(creation("t", variables.to_string()));
            for (name, value) in
                [("traceparent", &*traceparent), ("tracestate", "a=1"), ("idempotency-key", "k")]
            {
                request.metadata_mut().insert(name, value.parse().unwrap());
            }
            let created = gateway.client().await.create_process_instance(request).await.unwrap();
            keys.push(created.into_inner().process_instance_key);
        }
        assert_eq!(keys[0], keys[1]);
        let request =
            pb::ActivateJobsRequest { fetch_variable: vec!["none".to_owned()], ..poll("t", "w") };
        let worker = Worker::polling(&gateway, request).await;
        let job = || worker.jobs().into_iter().find(|job| job.process_instance_key == keys[0]);
        harness::eventually("the job arrives", || job().is_some()).await;
        assert_eq!(serde_json::from_str::<Value>(&job().unwrap().variables).unwrap(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_streamed_job_carries_the_context_of_a_creation_without_a_key() {
    let gateway = Process::embedded("[tracing]\ncontext_variable = \"context\"").await;
    gateway.deploy("t").await;
    let fetch_variable = vec!["none".to_owned()];
    let request = pb::StreamActivatedJobsRequest { fetch_variable, ..stream("t", "w") };
    let worker = Worker::streaming(&gateway, request).await;
    super::support::registered(&gateway).await;
    let mut request = tonic::Request::new(creation("t", String::new()));
    request.metadata_mut().insert("traceparent", TRACEPARENT.parse().unwrap());
    gateway.client().await.create_process_instance(request).await.unwrap();
    let has_context = || worker.jobs().iter().any(|job| job.variables.contains(TRACEPARENT));
    harness::eventually("the context arrives", has_context).await;
}
