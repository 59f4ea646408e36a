//! Tests of invalid models and expressions, and of unknown processes and keys.

use beegate_api::grpc::proto as pb;
use beegate_model::{Key, PartitionId};
use harness::eventually;
use tonic::Code;

use crate::fixture::{Fixture, complete, creation, process, refused, take, task_process};
use crate::http::upload;

/// An XML entity that expands to a gigabyte, and one that reads a file.
const BOMB: &str = r#"<?xml version="1.0"?><!DOCTYPE d [<!ENTITY a "aaaaaaaaaa">
<!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;&a;&a;"><!ENTITY c "&b;&b;&b;&b;&b;&b;&b;&b;&b;&b;">]>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL">&c;</definitions>"#;
const FILE: &str =
    r#"<!DOCTYPE d [<!ENTITY f SYSTEM "file:///etc/passwd">]><definitions>&f;</definitions>"#;

/// An exclusive gateway with this condition, followed by a task.
fn condition(id: &str, expression: &str) -> String {
    process(
        id,
        &format!(
            r#"<startEvent id="start"/><sequenceFlow id="f1" sourceRef="start" targetRef="choice"/>
            <exclusiveGateway id="choice" default="f3"/>
            <sequenceFlow id="f2" sourceRef="choice" targetRef="task">
              <conditionExpression xsi:type="tFormalExpression">{expression}</conditionExpression>
            </sequenceFlow>
            <sequenceFlow id="f3" sourceRef="choice" targetRef="end"/>
            <serviceTask id="task"><extensionElements><zeebe:taskDefinition type="chosen"/>
            </extensionElements></serviceTask>
            <sequenceFlow id="f4" sourceRef="task" targetRef="end"/><endEvent id="end"/>"#
        ),
    )
}

fn invalid_models() -> Vec<(String, &'static [&'static str])> {
    let unexecutable = task_process("x", "t").replace("true", "false");
    let unsupported = process(
        "x",
        r#"<startEvent id="s"/><sequenceFlow id="f" sourceRef="s" targetRef="mine"/>
        <businessRuleTask id="mine"/>"#,
    );
    let nested = format!("{}{}", "<a>".repeat(100_000), "</a>".repeat(100_000));
    vec![
        ("this is no XML".into(), &["Fatal Error: URI=null Line=1: "]),
        (String::new(), &["Premature end of file."]),
        ("\0\u{1}\u{2}".into(), &["Fatal Error: URI=null Line=1: "]),
        ("<definitions>".into(), &["Fatal Error: URI=null Line=1: "]),
        (nested, &["'p.bpmn': "]),
        (BOMB.into(), &["DOCTYPE is disallowed."]),
        (FILE.into(), &["DOCTYPE is disallowed."]),
        (unsupported, &["- Element: mine"]),
        (unexecutable, &["Must contain at least one executable process"]),
        (condition("x", "=a &gt; &gt; 1"), &["- Element: f2", "failed to parse expression"]),
        (condition("x", &"=(".repeat(20_000)), &["- Element: f2", "failed to parse expression"]),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_models_are_rejected_with_the_cause() {
    let fixture = Fixture::start(|_| ()).await;
    for (xml, fragments) in invalid_models() {
        let excerpt: String = xml.chars().take(200).collect();
        let (code, message) = refused(fixture.deploy(&xml).await);
        assert_eq!(code, Code::InvalidArgument, "{excerpt}: {message}");
        let start = "Command 'CREATE' rejected with code 'INVALID_ARGUMENT': Expected to deploy \
                     new resources, but encountered the following errors:";
        assert!(message.starts_with(start), "{excerpt}: {message}");
        for part in fragments {
            assert!(message.contains(part), "{excerpt}: {message}");
        }
        let response =
            upload("/v2/deployments", "resources", "p.bpmn", &xml).send(fixture.rest).await;
        assert_eq!(response.status, 400, "{excerpt}: {response:?}");
    }
    fixture.refresh_counts().await;
    assert_eq!(fixture.count("process_definitions"), 3, "only its marker, on each partition");
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failing_expression_raises_an_incident_that_can_be_resolved() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&condition("decides", "=assert(a, a != null) &gt; 1")).await.expect("deploys");
    let mut client = fixture.client().await;
    let created = client.create_process_instance(creation("decides", "{}")).await;
    let instance = created.expect("created").into_inner().process_instance_key;
    eventually("an incident", || fixture.count("incidents") == 1).await;
    let engines = fixture.engines();
    let open = engines.iter().find_map(|engine| engine["open_incidents"].get(0));
    let open = open.expect("an open incident").clone();
    assert_eq!(open["element_id"], "choice", "{open}");
    assert_eq!(open["error_type"], "EXTRACT_VALUE_ERROR", "{open}");
    assert_eq!(open["process_instance_key"], instance, "{open}");
    assert_ne!(open["error_message"], "", "{open}");
    let set = pb::SetVariablesRequest {
        element_instance_key: instance,
        variables: r#"{"a":2}"#.into(),
        ..Default::default()
    };
    client.set_variables(set).await.expect("sets");
    let incident = open["key"].as_i64().expect("a key");
    let resolve = pb::ResolveIncidentRequest { incident_key: incident, ..Default::default() };
    client.resolve_incident(resolve).await.expect("resolves");
    eventually("a job", || fixture.count("jobs_activatable") == 1).await;
    let job = take(&mut client, "chosen", 1).await.remove(0);
    assert_eq!(job.process_instance_key, instance);
    complete(&mut client, job.key).await.expect("completes");
    let (code, _) = refused(client.resolve_incident(resolve).await);
    assert_eq!(code, Code::NotFound, "it is resolved");
    fixture.engines_empty().await;
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_processes_and_keys_are_not_found_and_unknown_partitions_are_unavailable() {
    let fixture = Fixture::start(|_| ()).await;
    let mut client = fixture.client().await;
    let text = "Command 'CREATE' rejected with code 'NOT_FOUND': Expected to find process \
                definition with process ID 'cvec-nope', but none found";
    let unknown = refused(client.create_process_instance(creation("cvec-nope", "{}")).await);
    assert_eq!(unknown, (Code::NotFound, text.to_owned()));
    let response =
        fixture.post("/v2/process-instances", br#"{"processDefinitionId":"cvec-nope"}"#).await;
    assert_eq!((response.status, &response.json()["detail"]), (404, &text.into()));

    let unused = [1, 2, 3].map(|partition| Key::new(PartitionId(partition), 999_999).0);
    let impossible = [0, 123, (1 << 51) - 1, -1, i64::MIN];
    for key in unused.into_iter().chain(impossible) {
        let (code, message) = refused(complete(&mut client, key).await);
        assert_eq!(code, Code::NotFound, "{message}");
        assert!(message.contains(&key.to_string()), "{message}");
        let cancel =
            pb::CancelProcessInstanceRequest { process_instance_key: key, ..Default::default() };
        assert_eq!(refused(client.cancel_process_instance(cancel).await).0, Code::NotFound);
        let set = pb::SetVariablesRequest { element_instance_key: key, ..Default::default() };
        assert_eq!(refused(client.set_variables(set).await).0, Code::NotFound);
        for path in ["jobs/{}/completion", "process-instances/{}/cancellation"] {
            let path = format!("/v2/{}", path.replace("{}", &key.to_string()));
            let response = fixture.post(&path, b"{}").await;
            assert_eq!((response.status, &response.json()["title"]), (404, &"NOT_FOUND".into()));
        }
    }
    // These partitions may be added later.
    for key in [i64::MAX, Key::new(PartitionId(4), 1).0] {
        let (code, message) = refused(complete(&mut client, key).await);
        let expected = format!(
            "Expected to execute command on partition {}, but either it does not exist, or the \
             gateway is not yet aware of it",
            key >> 51
        );
        assert_eq!((code, message), (Code::Unavailable, expected));
        let response = fixture.post(&format!("/v2/jobs/{key}/completion"), b"{}").await;
        assert_eq!(response.status, 503, "{key}: {response:?}");
    }
    fixture.engines_empty().await;
    drop(client);
    fixture.end().await;
}
