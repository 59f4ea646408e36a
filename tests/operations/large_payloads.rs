//! Both frontends translate large requests and responses on another thread, and nothing else.

use beegate_api::grpc::proto as pb;
use pb::gateway_client::GatewayClient;
use serde_json::json;
use tonic::codec::CompressionEncoding;

use crate::dev_process::{Dev, Folder, script, service};
use crate::process::{beegate, creation, document};

const EVENT: &str = "event=translation_offloaded";

#[tokio::test]
async fn each_large_request_and_response_leaves_the_data_thread_once() {
    let folder = Folder::new();
    folder.write("task.bpmn", &service("task"));
    folder.write("quick.bpmn", &script("quick", "1"));
    let arguments = ["dev", "--ephemeral", "--seed", folder.path(), "--set=grpc.compression=true"];
    let mut dev = Dev::of(beegate().args(arguments).env("RUST_LOG", format!("debug/{EVENT}")));
    let offloads = |count| (0..count).for_each(|_| drop(dev.process.err.until(EVENT)));
    let address = format!("http://{}", dev.address("grpc"));
    let mut grpc = GatewayClient::connect(address).await.expect("connects");

    for (bytes, each) in [(100_000, 0), (200_000, 1)] {
        let variables = json!({"text": "x".repeat(bytes)});
        // The broker's reply echoes the variables, but the response does not have them.
        let request = creation("task", variables.to_string());
        grpc.create_process_instance(request).await.expect("creates");
        offloads(each);
        let poll = pb::ActivateJobsRequest {
            r#type: "task".to_owned(),
            timeout: 600_000,
            max_jobs_to_activate: 1,
            ..Default::default()
        };
        let batch =
            grpc.activate_jobs(poll.clone()).await.expect("polls").into_inner().message().await;
        let job = batch.expect("polls").expect("a batch").jobs.remove(0);
        assert_eq!(job.variables.len(), variables.to_string().len());
        offloads(each);
        let request = pb::CreateProcessInstanceWithResultRequest {
            request: Some(creation("quick", variables.to_string())),
            ..Default::default()
        };
        grpc.create_process_instance_with_result(request.clone()).await.expect("completes");
        offloads(2 * each);
        // Compression is a step of its own.
        let mut gzip = grpc.clone().accept_compressed(CompressionEncoding::Gzip);
        let result = gzip.create_process_instance_with_result(request).await.expect("completes");
        assert!(result.into_inner().variables.len() > bytes);
        offloads(3 * each);
        let request = creation("task", variables.to_string());
        gzip.create_process_instance(request).await.expect("creates");
        let batch = gzip.activate_jobs(poll).await.expect("polls").into_inner().message().await;
        assert!(batch.expect("polls").expect("a batch").jobs[0].variables == job.variables);
        offloads(3 * each);

        let mut body = json!({"processDefinitionId": "task", "variables": variables});
        dev.post("process-instances", body.clone()).await;
        offloads(each);
        let poll = json!({"type": "task", "timeout": 600_000, "maxJobsToActivate": 1});
        assert!(dev.post("jobs/activation", poll).await["jobs"][0]["variables"] == variables);
        offloads(each);
        (body["processDefinitionId"], body["awaitCompletion"]) = ("quick".into(), true.into());
        assert!(
            dev.post("process-instances", body).await["variables"]["text"] == variables["text"]
        );
        offloads(2 * each);
    }

    drop(grpc);
    dev.stop().await;
    assert_eq!(dev.process.err.rest().matches(EVENT).count(), 0);
}

#[tokio::test]
async fn as_many_translations_may_run_at_once_as_there_are_data_threads() {
    for threads in [1, 5] {
        let arguments = ["dev", "--ephemeral", &format!("--set=threads.data={threads}")];
        let dev = Dev::of(beegate().args(arguments).env("RUST_LOG", format!("debug/{EVENT}")));
        let address = format!("http://{}", dev.address("grpc"));
        let mut grpc = GatewayClient::connect(address).await.expect("connects");
        let large = creation("unknown", document(200_000));
        grpc.create_process_instance(large).await.expect_err("no such process");
        let log = dev.process.err.until(EVENT);
        assert!(log.contains(&format!("free_slots={}\n", threads - 1)), "{log}");
    }
}

/// A control character takes one byte in the broker, and six in the JSON of a response.
#[test]
fn commands_read_responses_above_4_mib() {
    let folder = Folder::new();
    folder.write("task.bpmn", &service("task"));
    folder.write("quick.bpmn", &script("quick", "1"));
    let dev = Dev::start(&["--seed", folder.path(), "--set=grpc.max_message_size=16MB"]);
    let variables = json!({"text": "\u{1}".repeat(800_000)});
    let file = folder.write("variables.txt", &variables.to_string());

    let result = dev.json(&format!("start quick --wait --variables @{file}"));
    assert!(result["variables"]["text"] == variables["text"]);
    dev.instance("task", &format!("@{file}"));
    assert!(dev.json("jobs task --complete {}")["variables"] == variables);
}
