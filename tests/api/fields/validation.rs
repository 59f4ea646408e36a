//! Values that only the gateway checks. Rules and messages are those of the JVM gateway's validators.

use beegate_api::grpc::proto as pb;
use serde_json::{Value, json};

use super::KEY;
use super::cluster::Cluster;
use crate::http::Request;

/// A valid authorization, except that it names no resource.
pub fn authorization() -> Value {
    json!({"ownerId": "o", "ownerType": "USER", "resourceType": "USER_TASK", "permissionTypes": ["READ"]})
}

fn authorization_with(field: &str, value: Value) -> Value {
    let mut body = authorization();
    body["resourceId"] = json!("*");
    body[field] = value;
    body
}

#[rustfmt::skip]
fn invalid_requests() -> Vec<(&'static str, String, Value, &'static str)> {
    let long = "x".repeat(257);
    let none = Value::Null;
    let instance = format!("/v2/process-instances/{KEY}");
    let completion = format!("/v2/jobs/{KEY}/completion");
    let moved = |source: Value, ancestor: Value| json!({"moveInstructions": [
        {"sourceElementInstruction": source, "targetElementId": "t", "ancestorScopeInstruction": ancestor}
    ]});
    vec![
        ("POST", "/v2/tenants".into(), json!({"tenantId": "x".repeat(32), "name": "n"}),
            "The provided tenantId exceeds the limit of 31 characters."),
        ("POST", "/v2/tenants".into(), json!({"tenantId": "a@b", "name": "n"}),
            r"The provided tenantId contains illegal characters. It must match the pattern '^[\w\.-]{1,31}$'."),
        ("POST", "/v2/groups".into(), json!({"groupId": long, "name": "n"}),
            "The provided groupId exceeds the limit of 256 characters."),
        ("POST", "/v2/groups".into(), json!({"groupId": "a b", "name": "n"}),
            "The provided groupId contains illegal characters. It must match the pattern '^[a-zA-Z0-9_~@.+-]+$'."),
        ("POST", "/v2/roles".into(), json!({"roleId": "ä", "name": "n"}), "roleId contains illegal"),
        ("POST", "/v2/mapping-rules".into(), json!({"mappingRuleId": " "}), "No mappingRuleId provided"),
        ("POST", "/v2/roles".into(), json!({"roleId": "r", "name": long}), "name exceeds the limit of 256"),
        ("PUT", "/v2/mapping-rules/m".into(), json!({"claimName": long, "claimValue": long, "name": "n"}),
            "The provided claimName exceeds the limit of 256 characters. The provided claimValue exceeds"),
        ("POST", "/v2/conditionals/evaluation".into(), json!({"tenantId": "a", "variables": {}}), "No variables provided"),
        ("POST", format!("/v2/element-instances/ad-hoc-activities/{KEY}/activation"),
            json!({"elements": [{"elementId": " "}]}), "No elementId provided"),
        ("POST", format!("{instance}/modification"), json!({"terminateInstructions": [{"elementId": " "}]}),
            "No elementId provided"),
        ("POST", format!("{instance}/modification"), json!({"moveInstructions": [{"variableInstructions": [{}]}]}),
            "No sourceElementInstruction provided. No targetElementId provided. No variables provided."),
        ("PUT", "/v2/groups/a%20b".into(), json!({"name": "n"}), "groupId contains illegal"),
        ("PUT", "/v2/roles/r/users/a%7Cb".into(), none.clone(), "username contains illegal"),
        ("PUT", format!("/v2/roles/r/groups/{long}"), none.clone(), "groupId exceeds"),
        ("PUT", "/v2/tenants/a~b/clients/c".into(), none.clone(), "tenantId contains illegal"),
        ("POST", "/v2/global-task-listeners".into(), json!({"id": "a/b"}), "id contains illegal"),
        ("DELETE", "/v2/cluster-variables/tenants/a~b/n".into(), none.clone(), "tenantId contains illegal"),
        ("POST", "/v2/cluster-variables/global".into(), json!({"name": long, "value": 1}), "name exceeds"),
        ("POST", "/v2/cluster-variables/global".into(), json!({"name": "n", "value": 1, "kind": "X"}), "kind is 'X'"),
        ("PUT", "/v2/cluster-variables/global/n".into(), json!({"value": 1, "metadata": {"a": []}}), "value of metadata"),
        ("POST", "/v2/authorizations".into(), authorization(), "No resourceId provided"),
        ("POST", "/v2/authorizations".into(), authorization_with("resourcePropertyName", json!("a")), "Only one of"),
        ("POST", "/v2/authorizations".into(), authorization_with("ownerId", json!(long)), "ownerId exceeds"),
        ("POST", "/v2/authorizations".into(), authorization_with("ownerType", json!("X")), "ownerType is 'X'"),
        ("POST", "/v2/authorizations".into(), authorization_with("permissionTypes", json!(["X"])), "permissionTypes is 'X'"),
        ("POST", "/v2/expression/evaluation".into(), json!({"expression": "=1", "tenantId": "ä"}), "illegal characters"),
        ("POST", format!("{instance}/business-id-assignment"), json!({"businessId": long}), "businessId exceeds the limit of 256"),
        ("POST", "/v2/authorizations".into(), authorization_with("resourceType", json!("X")), "resourceType is 'X'"),
        ("POST", "/v2/authorizations".into(), authorization_with("ownerType", none.clone()), "No ownerType provided"),
        ("POST", "/v2/authorizations".into(), authorization_with("ownerId", json!("a b")), "ownerId contains illegal"),
        ("POST", "/v2/authorizations".into(), authorization_with("permissionTypes", json!([])), "No permissionTypes provided"),
        ("POST", "/v2/authorizations".into(), json!({"resourcePropertyName": "a b"}), "resourcePropertyName contains illegal"),
        ("POST", format!("/v2/element-instances/ad-hoc-activities/{KEY}/activation"), json!({}), "No elements provided"),
        ("POST", "/v2/expression/evaluation".into(), json!({"expression": " "}), "No expression provided"),
        ("POST", "/v2/jobs/activation".into(), json!({"tenantFilter": "X"}), "tenantFilter is 'X'"),
        ("POST", format!("{instance}/migration"), json!({"operationReference": 0}), "operationReference is '0'"),
        ("POST", format!("{instance}/modification"), json!({"operationReference": 0}), "operationReference is '0'"),
        ("POST", format!("{instance}/modification"), json!({"terminateInstructions": [{}]}), "No elementInstanceKey provided"),
        ("POST", format!("{instance}/modification"), moved(json!({"sourceType": "byKey"}), none.clone()), "No sourceElementInstanceKey"),
        ("POST", completion.clone(), json!({"businessId": ""}), "No businessId provided"),
        ("POST", completion, json!({"result": {"type": "X"}}), "result.type is 'X'"),
        ("POST", format!("{instance}/modification"), moved(json!({"sourceType": "X"}), none), "sourceType is 'X'"),
        ("POST", format!("{instance}/modification"), moved(json!({}), json!({"ancestorScopeType": "X"})), "ancestorScopeType is 'X'"),
        ("POST", "/v2/process-instances".into(),
            json!({"processDefinitionId": "p", "tenantId": "a", "runtimeInstructions": [{"type": "X"}]}),
            "runtimeInstructions.type is 'X'"),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_values_are_refused_by_name_and_reach_no_broker() {
    let cluster = Cluster::start("8.10.0", |_| ()).await;
    for (method, path, body, message) in invalid_requests() {
        let response = cluster.rest(method, &path, body).await;
        assert_eq!(response.status, 400, "{path}: {}", response.body);
        let detail = response.json()["detail"].as_str().expect("a detail").to_owned();
        assert!(detail.contains(message), "{path}: {detail}");
    }
    let mut client = cluster.fixture.client().await;
    let business_id = Some("x".repeat(257));
    let tenant_id = "a".to_owned();
    let message = pb::PublishMessageRequest { business_id, tenant_id, ..Default::default() };
    let priority = pb::UpdateJobPriorityRequest { job_key: KEY, ..Default::default() };
    let poll = pb::ActivateJobsRequest { tenant_filter: 7, ..super::activation() };
    let assignment = pb::AssignProcessInstanceBusinessIdRequest::default();
    for (status, message) in [
        (client.publish_message(message).await.unwrap_err(), "exceeds the limit of 256"),
        (client.update_job_priority(priority).await.unwrap_err(), "priority must be provided"),
        (client.activate_jobs(poll).await.unwrap_err(), "Unrecognized tenantFilter"),
        (
            client.assign_process_instance_business_id(assignment).await.unwrap_err(),
            "no business id",
        ),
    ] {
        assert_eq!(status.code(), tonic::Code::InvalidArgument, "{status}");
        assert!(status.message().contains(message), "{status}");
    }
    assert_eq!(cluster.take_commands(), [Value::Null; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ids_that_the_cluster_allows_are_accepted() {
    let pattern = "[a-z0-9|]+".to_owned().try_into().expect("a pattern");
    let cluster = Cluster::start("8.10.0", |config| config.rest.id_pattern = pattern).await;
    for (method, path, status) in [
        ("PUT", "/v2/roles/r/users/auth0%7C1", 204),
        ("PUT", "/v2/roles/r/users/Upper", 400),
        ("PUT", "/v2/tenants/%3Cdefault%3E/groups/Any%20Name", 204),
        ("DELETE", "/v2/groups/Created%20Earlier", 204),
    ] {
        assert_eq!(cluster.rest(method, path, Value::Null).await.status, status, "{path}");
    }
}

/// Requests that store `name`, each with its error message.
#[rustfmt::skip]
fn requests_with(name: &str) -> Vec<(&'static str, String, Value, &'static str)> {
    const VARIABLE: &str = "Expected variable names to be no longer than 4 characters, but found one with length 5.";
    const CORRELATION: &str = "The provided correlationKey exceeds the limit of 4 characters.";
    let variables = json!({"a": {"nested names are values": 1}, name: 1});
    let elements = json!([{"elementId": "a"}, {"elementId": "b", "variables": variables}]);
    let mut requests = vec![
        ("POST", format!("/v2/process-instances/{KEY}/modification"),
            json!({"activateInstructions": [{"elementId": "a", "variableInstructions": [{"variables": variables}]}]}), VARIABLE),
        ("POST", format!("/v2/jobs/{KEY}/completion"),
            json!({"result": {"type": "adHocSubProcess", "activateElements": elements}}), VARIABLE),
        ("POST", "/v2/process-instances".into(),
            json!({"processDefinitionId": "p", "tenantId": "a", "variables": variables}), VARIABLE),
        ("POST", format!("/v2/jobs/{KEY}/completion"), json!({"variables": variables}), VARIABLE),
        ("POST", format!("/v2/user-tasks/{KEY}/completion"), json!({"variables": variables}), VARIABLE),
        ("PUT", format!("/v2/element-instances/{KEY}/variables"), json!({"variables": variables}), VARIABLE),
    ];
    for path in ["/v2/messages/publication", "/v2/messages/correlation"] {
        requests.extend([
            ("POST", path.into(), json!({"name": "m", "tenantId": "a", "variables": variables}), VARIABLE),
            ("POST", path.into(), json!({"name": "m", "tenantId": "a", "correlationKey": name}), CORRELATION),
        ]);
    }
    requests
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_names_reach_no_broker_of_8_9() {
    let cluster = Cluster::start("8.9.0", |config| config.limits.name_length = 4).await;
    // The bee counts twice, as on the JVM.
    for (method, path, body, message) in requests_with("abc🐝") {
        let problem = cluster.rest(method, &path, body).await.json();
        let message = format!("{message} The gateway's key limits.name_length sets that limit.");
        assert_eq!((&problem["status"], &problem["detail"]), (&json!(400), &json!(message)));
    }
    let variables = json!({"abcde": 1}).to_string();
    let completion = pb::CompleteJobRequest { job_key: KEY, variables, ..Default::default() };
    let status = cluster.fixture.client().await.complete_job(completion).await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::InvalidArgument, "{status}");
    assert!(status.message().contains("no longer than 4 characters"), "{status}");
    assert_eq!(cluster.take_commands(), [Value::Null; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn names_up_to_the_limit_and_all_names_for_older_brokers_are_sent() {
    for (version, name) in [("8.9.0", "ää🐝"), ("8.8.0", "abcde")] {
        let cluster = Cluster::start(version, |config| config.limits.name_length = 4).await;
        for (method, path, body, _) in requests_with(name) {
            cluster.rest(method, &path, body).await;
            assert_eq!(cluster.take_commands().len(), 1, "{version} {path}");
        }
    }
}

#[tokio::test]
async fn unusual_but_valid_requests_reach_the_broker() {
    let cluster = Cluster::start("8.10.0", |config| config.limits.name_length = 4).await;
    let by_id =
        json!({"sourceElementInstruction": {"sourceElementId": "s"}, "targetElementId": "t"});
    let modification = format!("/v2/process-instances/{KEY}/modification");
    let task = format!("/v2/user-tasks/{KEY}");
    for (method, path, body) in [
        ("PUT", "/v2/clock", json!({"timestamp": 0})),
        ("PUT", "/v2/roles/r", json!({"name": "n", "description": "x".repeat(257)})),
        ("PATCH", &task, json!({"changeset": {"candidateUsers": ["a"]}})),
        ("POST", &modification, json!({"moveInstructions": [by_id]})),
        (
            "POST",
            "/v2/expression/evaluation",
            json!({"expression": "=1", "variables": {"abcde": 1}}),
        ),
        ("POST", "/v2/process-instances", json!({"processDefinitionId": "p", "tenantId": "a"})),
    ] {
        // This client gets another status for some failures, but not for a success.
        let request = Request::new(method, path).header("User-Agent", "OpenAPI-Generator/1.0.0/go");
        let response = request.json(&body.to_string()).send(cluster.fixture.rest).await;
        assert!(response.status < 300 && !cluster.take_commands().is_empty(), "{response:?}");
    }
}
