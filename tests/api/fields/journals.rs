//! Values from the journals of real brokers of 8.7.0 and 8.8.0.
//!
//! The journals are test data of <https://github.com/ChrisKujawa/zdb> (Apache-2.0), in
//! `backend/src/test/resources/zeebe-states` at 7d683906 and 92cf553c. Their commands came from gRPC
//! calls to Camunda's gateway. The content of the deployed file is ours.

use beegate_api::grpc::proto as pb;
use beegate_model::PartitionId;
use beegate_wire::configuration::ClusterTopology;
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use prost::Message as _;
use serde_json::{Value, json};

use super::cluster::Cluster;
use super::unknown::transparent;

const RELEASES: [&str; 2] = ["8.7.0", "8.8.0"];

/// A broker stores each property that a command omits with its default.
fn assert_sent(cluster: &Cluster, intent: u8, stored: &Value) {
    let mut sent = cluster.take_commands().remove(0);
    assert_eq!([&sent["@intent"], &sent["@key"]], [&json!(intent), &json!(-1)]);
    let properties = sent.as_object_mut().unwrap();
    properties.retain(|name, _| !name.starts_with('@'));
    for (name, value) in stored.as_object().unwrap() {
        if [json!([]), json!({}), json!(""), json!(-1), json!(false)].contains(value) {
            properties.entry(name).or_insert(value.clone());
        }
    }
    assert_eq!(&sent, stored);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_have_the_values_that_camundas_gateway_wrote() {
    for release in RELEASES {
        let cluster = Cluster::start(release, transparent).await;
        let mut client = cluster.fixture.client().await;

        let resources = vec![pb::Resource { name: "process.bpmn".into(), content: "<a/>".into() }];
        let deployment = pb::DeployResourceRequest { resources, ..Default::default() };
        client.deploy_resource(deployment).await.unwrap();
        let stored = json!({
            "resources": [{"resourceName": "process.bpmn", "resource": "<a/>"}],
            "processesMetadata": [], "decisionRequirementsMetadata": [], "decisionsMetadata": [],
            "formMetadata": [], "resourceMetadata": [], "tenantId": "<default>", "deploymentKey": -1,
        });
        assert_sent(&cluster, 0, &stored);

        let variables = json!({"var1": "1", "var2": "12", "var3": "123"});
        let creation = |id: &str, variables: &Value| pb::CreateProcessInstanceRequest {
            bpmn_process_id: id.into(),
            version: -1,
            variables: variables.to_string(),
            ..Default::default()
        };
        client.create_process_instance(creation("process", &variables)).await.unwrap();
        let mut stored = json!({
            "bpmnProcessId": "process", "processDefinitionKey": 0, "processInstanceKey": -1,
            "version": -1, "variables": variables, "fetchVariables": [], "startInstructions": [],
            "tenantId": "<default>",
        });
        if release == "8.8.0" {
            (stored["runtimeInstructions"], stored["tags"]) = (json!([]), json!([]));
        }
        assert_sent(&cluster, 0, &stored);

        let request = Some(creation("simple", &json!({})));
        let awaited = pb::CreateProcessInstanceWithResultRequest { request, ..Default::default() };
        client.create_process_instance_with_result(awaited).await.unwrap();
        (stored["bpmnProcessId"], stored["variables"]) = (json!("simple"), json!({}));
        assert_sent(&cluster, 2, &stored);

        let message = pb::PublishMessageRequest {
            name: "msg12".into(),
            correlation_key: "123".into(),
            time_to_live: 3_600_000,
            ..Default::default()
        };
        client.publish_message(message).await.unwrap();
        let stored = json!({
            "name": "msg12", "correlationKey": "123", "timeToLive": 3_600_000, "variables": {},
            "messageId": "", "deadline": -1, "tenantId": "<default>",
        });
        assert_sent(&cluster, 0, &stored);

        let poll = pb::ActivateJobsRequest {
            r#type: "type".into(),
            worker: "default".into(),
            timeout: 300_000,
            max_jobs_to_activate: 1,
            ..Default::default()
        };
        client.activate_jobs(poll).await.unwrap().into_inner().message().await.unwrap();
        let stored = json!({
            "type": "type", "worker": "default", "timeout": 300_000, "maxJobsToActivate": 1,
            "jobKeys": [], "jobs": [], "variables": [], "truncated": false, "tenantIds": ["<default>"],
        });
        assert_sent(&cluster, 0, &stored);
    }
}

/// The job's variables are left out, because JSON cannot express their binary form.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_activated_job_of_8_8_0_reaches_a_worker() {
    let batch = r#"{
        "type": "type", "worker": "default", "timeout": 300000, "maxJobsToActivate": 1,
        "jobKeys": [2251799813685311], "variables": [], "truncated": false, "tenantIds": ["<default>"],
        "jobs": [{
            "deadline": 1782832286568, "timeout": -1, "worker": "default", "retries": 3,
            "retryBackoff": 0, "recurringTime": -1, "type": "type", "customHeaders": {},
            "errorMessage": "", "errorCode": "", "bpmnProcessId": "process",
            "processDefinitionVersion": 1, "processDefinitionKey": 2251799813685295,
            "processInstanceKey": 2251799813685297, "jobKind": "BPMN_ELEMENT",
            "jobListenerEventType": "UNSPECIFIED", "elementId": "task", "tags": [],
            "elementInstanceKey": 2251799813685308, "tenantId": "<default>", "changedAttributes": [],
            "result": {
                "type": "USER_TASK", "denied": false, "correctedAttributes": [], "deniedReason": "",
                "corrections": {
                    "assignee": "", "dueDate": "", "followUpDate": "", "candidateUsersList": [],
                    "candidateGroupsList": [], "priority": -1
                },
                "activateElements": [], "isCompletionConditionFulfilled": false,
                "isCancelRemainingInstances": false
            }
        }]
    }"#;
    let cluster = Cluster::start("8.8.0", transparent).await;
    let record = document_from_json(batch, JsonDialect::Strict).unwrap();
    cluster.received.lock().unwrap().next_result = Some(record.as_msgpack().to_vec().into());
    let poll = json!({"type": "type", "timeout": 300_000, "maxJobsToActivate": 1});
    let activated = cluster.rest("POST", "/v2/jobs/activation", poll).await.json();
    let expected = json!({
        "jobKey": "2251799813685311", "processInstanceKey": "2251799813685297",
        "processDefinitionKey": "2251799813685295", "elementInstanceKey": "2251799813685308",
        "processDefinitionId": "process", "elementId": "task", "worker": "default", "retries": 3,
        "deadline": 1_782_832_286_568_i64, "kind": "BPMN_ELEMENT", "tenantId": "<default>",
    });
    for (name, value) in expected.as_object().unwrap() {
        assert_eq!(&activated["jobs"][0][name], value, "{name}");
    }
}

#[test]
fn the_stored_configurations_describe_one_broker_with_one_partition() {
    let of_8_7: &[u8] =
        b"\x08\x01\x12\x22\x0a\x01\x30\x12\x1d\x12\x0b\x08\x80\xa8\x90\xa3\x81\xe2\xf8\
        \xc7\xff\x01\x18\x02\x22\x0c\x08\x01\x12\x08\x08\x02\x10\x01\x1a\x02\x0a\x00";
    let routing = b"\x2a\x11\x08\x01\x12\x01\x02\x1a\x04\x0a\x02\x08\x02\x22\x04\x0a\x02\x08\x02";
    let of_8_8 = [of_8_7, routing].concat();
    let [older, newer] = [of_8_7, &of_8_8].map(|bytes| ClusterTopology::decode(bytes).unwrap());
    for it in [&older, &newer] {
        assert_eq!((it.cluster_size(), it.partitions_count(), it.replication_factor()), (1, 1, 1));
    }
    assert!(older.routing_state.is_none());
    assert_eq!(newer.correlation_partitions(), Some(1));
    let requests = newer.routing_state.unwrap().requests().unwrap().unwrap();
    assert_eq!([1, 2].map(|id| requests.accepts(PartitionId(id))), [true, false]);
}
