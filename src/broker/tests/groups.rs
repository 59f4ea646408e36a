//! The names of candidate groups, on every partition and after a restart.

use serde_json::{Value as Json, json};

use super::directory::{command, send_request};
use super::process::send_to;
use super::*;
use crate::rest::ApiResponse;
use beegate_config::CamundaVersion;
use beegate_model::CommandKind as Kind;
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, ProcessInstanceCreationRecord, Record as _,
};

const MODEL: &str = r#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:z="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
    <process id="p" isExecutable="true"><startEvent id="s"/>
    <sequenceFlow id="f" sourceRef="s" targetRef="t"/><userTask id="t"><extensionElements>
    <z:userTask/><z:assignmentDefinition candidateGroups="Finance, Sales, hr"/>
    </extensionElements></userTask></process></definitions>"#;

/// The candidate groups of a new task on a partition.
async fn candidates(broker: &BrokerHandle, partition: u16) -> Json {
    let creation =
        ProcessInstanceCreationRecord { bpmn_process_id: "p".to_owned(), ..Default::default() };
    let reply =
        send_to(broker, partition, Kind::CreateProcessInstance, -1, creation.to_bytes()).await;
    let created = ProcessInstanceCreationRecord::from_bytes(&reply.value).expect("a record");
    let search =
        json!({"filter": {"processInstanceKey": created.process_instance_key.to_string()}});
    match send_request(broker, "user-tasks/search", search).await {
        ApiResponse::Json(found) => found["items"][0]["candidateGroups"].clone(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_name_becomes_an_id_unless_it_is_an_id_or_ambiguous() {
    let dir = tempfile::tempdir().unwrap();
    let (mut config, cluster) = broker_config();
    config.data = dir.path().display().to_string();
    let broker = start(&config, &cluster).unwrap();
    let resource = Binary(MODEL.into());
    let resources = vec![DeploymentResource { resource_name: "p.bpmn".to_owned(), resource }];
    let deployment = DeploymentRecord { resources, ..DeploymentRecord::default() };
    send_to(&broker, 1, Kind::Deploy, -1, deployment.to_bytes()).await;
    for (id, name) in
        [("fin", "Finance"), ("east", "Sales"), ("west", "Sales"), ("hr", "People"), ("x", "hr")]
    {
        command(&broker, Kind::CreateGroup, &[("groupId", id), ("name", name)]).await.unwrap();
    }
    assert_eq!(candidates(&broker, 2).await, json!(["fin", "Sales", "hr"]));

    command(&broker, Kind::DeleteGroup, &[("groupId", "fin")]).await.unwrap();
    command(&broker, Kind::UpdateGroup, &[("groupId", "east"), ("name", "East")]).await.unwrap();
    assert_eq!(candidates(&broker, 1).await, json!(["Finance", "west", "hr"]));
    broker.stop();

    for (version, sales) in [(CamundaVersion::V8_8, "west"), (CamundaVersion::V8_7, "Sales")] {
        config.camunda_version = version;
        let broker = start(&config, &cluster).unwrap();
        assert_eq!(candidates(&broker, 3).await, json!(["Finance", sales, "hr"]));
        broker.stop();
    }
}
