//! A data directory whose models use extensions of FEEL and DMN that no longer exist opens whole.
//!
//! The release `9a76bb87` wrote `released/9a76bb87` without a subcommand or a Camunda version, with
//! three partitions and the clock pinned to 2031-01-01. It started each process, was restarted, started
//! each again and was killed. `searches.json` has what its searches returned last.
//!
//! Each process evaluates its extension into the variable `before`, waits for the job `wait`, copies
//! `before` to `kept`, and evaluates the extension again in the element and variable `after`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::{Value as Json, json};

use super::batches::found;
use super::directory::send_request as post;
use super::migration::unpack_folder;
use super::process::send_to;
use super::siblings::count;
use super::upgrade::text;
use super::*;
use crate::rest::ApiResponse;
use beegate_model::CommandKind;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack};
use beegate_wire::record::{Binary, DeploymentRecord, DeploymentResource, Record as _};
use harness::models::{element, flows, gateway, literal_decision, process, script_task, when};

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/9a76bb87");
const INSTANCES: usize = 76;

/// The processes that call a decision of the same id, and the construct that it needs. `dmn-bound`
/// has the binding `deployment`, and `dmn-in-model` has its construct in a function.
const CONSTRUCTS: [(&str, &str); 16] = [
    ("dmn-conditional", "the boxed expression 'conditional'"),
    ("dmn-filter", "the boxed expression 'filter'"),
    ("dmn-for", "the boxed expression 'for'"),
    ("dmn-some", "the boxed expression 'some'"),
    ("dmn-every", "the boxed expression 'every'"),
    ("dmn-function", "'functionDefinition' as the logic of a decision"),
    ("dmn-function-body", "a function definition whose body is no literal expression"),
    ("dmn-model-invocation", "'invocation' as the logic of a business knowledge model"),
    ("dmn-in-model", "the boxed expression 'conditional'"),
    ("dmn-invocation", "invoking 'f', which is no required business knowledge model"),
    ("dmn-space", "the name 'net price' outside of backticks"),
    ("dmn-dash", "the name 'pre-tax' outside of backticks"),
    ("dmn-service", "a decision service"),
    ("dmn-import", "imports"),
    ("dmn-imported-name", "the name 'first name' outside of backticks"),
    ("dmn-bound", "the boxed expression 'conditional'"),
];

/// The processes that finish by themselves, and their value of `after`.
const RESULTS: [(&str, &str); 21] = [
    ("feel-is", "null"),
    ("feel-list-replace", "null"),
    ("feel-range", "false"), // `x in range(…)` compares with null.
    ("feel-sort", "null"),
    ("feel-sublist", "null"),
    ("feel-negation", "null"),
    ("feel-number", "null"),
    ("feel-time", "null"),
    ("feel-date-and-time", "null"),
    ("feel-duration", "null"),
    ("feel-range-value", "null"),
    ("feel-string-range", "null"),
    ("feel-dates", "null"),
    ("feel-earlier-variable", "[null]"),
    ("feel-filter", "[]"),
    ("feel-now", r#""2031-01-01T00:00:00Z[GMT]""#),
    ("feel-syntax", "[1000,true,true,2,true,1,2]"),
    // Another decision in its file has a boxed conditional.
    ("dmn-neighbour", "2000"),
    ("bpmn-overlap", r#""last""#),
    ("bpmn-loop", "3"),
    ("bpmn-no-namespace", "2"),
];

fn open(dir: &Path) -> BrokerHandle {
    let (mut config, cluster) = broker_config();
    config.data = dir.display().to_string();
    start(&config, &cluster).unwrap()
}

async fn all(broker: &BrokerHandle, collection: &str) -> Vec<Json> {
    let everything = json!({"page": {"limit": 1000}});
    match post(broker, &format!("{collection}/search"), everything).await {
        ApiResponse::Json(page) => page["items"].as_array().unwrap().clone(),
        other => panic!("{other:?}"),
    }
}

/// Sends a command to the partition of the entity whose key is in this field of `item`.
async fn send(broker: &BrokerHandle, kind: CommandKind, item: &Json, field: &str, record: Json) {
    let key = Key(text(item, field).parse().unwrap());
    let record = json_to_msgpack(&record.to_string(), JsonDialect::Strict).unwrap();
    send_to(broker, key.partition_number() as u16, kind, key.0, record).await;
}

async fn complete_jobs(broker: &BrokerHandle) {
    for job in found(broker, "jobs", json!({"type": "wait"})).await {
        send(broker, CommandKind::CompleteJob, &job, "jobKey", json!({})).await;
    }
}

async fn incidents(broker: &BrokerHandle, process: &str) -> Vec<Json> {
    found(broker, "incidents", json!({"processDefinitionId": process, "state": "ACTIVE"})).await
}

/// The values of a variable in both instances of a process.
async fn values(broker: &BrokerHandle, process: &str, name: &str) -> Vec<String> {
    let mut values = Vec::new();
    let filter = json!({"processDefinitionId": process});
    for instance in found(broker, "process-instances", filter).await {
        let filter = json!({"scopeKey": instance["processInstanceKey"], "name": name});
        let variables = found(broker, "variables", filter).await;
        values.extend(variables.iter().map(|variable| text(variable, "value").to_owned()));
    }
    values
}

#[tokio::test]
async fn everything_loads_and_the_logs_replay_to_the_same_state() {
    let dir = unpack_folder(RELEASED);
    let expected = fs::read(dir.path().join("searches.json")).unwrap();
    let mut expected: BTreeMap<String, Vec<BTreeMap<String, Json>>> =
        serde_json::from_slice(&expected).unwrap();
    assert_eq!(expected["process-instances"].len(), INSTANCES);
    // The second start has only the logs.
    for _ in 0..2 {
        let broker = open(dir.path());
        for (collection, items) in &expected {
            let actual = all(&broker, collection).await;
            assert_eq!(actual.len(), items.len(), "{collection}");
            for item in items {
                let is_same = |other: &Json| item.iter().all(|(name, value)| other[name] == *value);
                assert!(actual.iter().any(is_same), "{collection} lacks {item:?}: {actual:?}");
            }
        }
        broker.stop();
        fs::remove_file(dir.path().join("search.db")).unwrap();
        // The search numbers its variables itself.
        for variable in expected.get_mut("variables").unwrap() {
            variable.remove("variableKey");
        }
    }
}

#[tokio::test]
async fn expressions_give_camundas_results_and_decisions_name_their_construct() {
    let dir = unpack_folder(RELEASED);
    let broker = open(dir.path());
    complete_jobs(&broker).await;
    for (process, after) in RESULTS {
        assert_eq!(values(&broker, process, "after").await, [after; 2], "{process}");
    }
    for (process, construct) in CONSTRUCTS {
        let incidents = incidents(&broker, process).await;
        let messages = Vec::from_iter(incidents.iter().map(|it| text(it, "errorMessage")));
        let expected = format!(
            "Expected to evaluate decision '{process}', but Camunda does not support {construct}. \
             Deploy a corrected version of the decision."
        );
        assert_eq!(messages, [&expected; 2]);
    }
    // What an extension has computed stays as it is.
    for (process, _) in RESULTS.into_iter().chain(CONSTRUCTS) {
        let before = values(&broker, process, "before").await;
        assert!(before.len() == 2 && before[0] != "null", "{process}: {before:?}");
        assert_eq!(values(&broker, process, "kept").await, before, "{process}");
    }
    broker.stop();
}

/// Deploys the corrected decisions, and the two processes whose instances must migrate.
async fn deploy_corrections(broker: &BrokerHandle) {
    let called = r#"<zeebe:calledDecision decisionId="dmn-bound" resultVariable="after"
        bindingType="deployment"/>"#;
    let bound = [
        harness::models::start("start"),
        element("businessRuleTask", "after", called),
        flows("start>after"),
    ];
    let condition = [
        harness::models::start("start"),
        gateway("exclusive", "choice"),
        script_task("after", "x + 5", "after"),
        flows("start>choice"),
        when("choice", "after", "=x = 2"),
    ];
    let mut files = vec![
        ("bound.bpmn".to_owned(), process("dmn-bound", &bound.concat())),
        ("condition.bpmn".to_owned(), process("feel-condition", &condition.concat())),
    ];
    files.extend(CONSTRUCTS.map(|(id, _)| (format!("{id}.dmn"), literal_decision(id, "x + 5"))));
    let resources = files.into_iter().map(|(resource_name, content)| DeploymentResource {
        resource_name,
        resource: Binary(content.into()),
    });
    let deployment = DeploymentRecord { resources: resources.collect(), ..Default::default() };
    send_to(broker, 1, CommandKind::Deploy, -1, deployment.to_bytes()).await;
}

/// Moves the instance of an incident to the second version of its process.
async fn migrate(broker: &BrokerHandle, incident: &Json) {
    let filter = json!({"processDefinitionId": incident["processDefinitionId"], "version": 2});
    let target = found(broker, "process-definitions", filter).await.remove(0);
    let element = &incident["elementId"];
    let record = json!({
        "processInstanceKey": text(incident, "processInstanceKey").parse::<i64>().unwrap(),
        "targetProcessDefinitionKey": text(&target, "processDefinitionKey").parse::<i64>().unwrap(),
        "mappingInstructions": [{"sourceElementId": element, "targetElementId": element}],
    });
    send(broker, CommandKind::MigrateProcessInstance, incident, "processInstanceKey", record).await;
}

#[tokio::test]
async fn instances_finish_after_a_deployment_a_migration_and_a_resolution() {
    let dir = unpack_folder(RELEASED);
    let broker = open(dir.path());
    complete_jobs(&broker).await;
    deploy_corrections(&broker).await;
    // Processes are distributed after decisions. There were 38.
    let has_all = |partition| count(&broker, partition, "process_definitions") == 40;
    eventually("all partitions have the deployment", || (1..=3).all(has_all)).await;
    // The release's events and the new ones are replayed together.
    broker.stop();
    let broker = open(dir.path());

    // The condition of `feel-condition` calls `is`.
    for process in CONSTRUCTS.map(|(process, _)| process).into_iter().chain(["feel-condition"]) {
        for incident in incidents(&broker, process).await {
            if matches!(process, "dmn-bound" | "feel-condition") {
                migrate(&broker, &incident).await;
            }
            send(&broker, CommandKind::ResolveIncident, &incident, "incidentKey", json!({})).await;
        }
        assert_eq!(values(&broker, process, "after").await, ["7"; 2], "{process}");
    }
    let completed = found(&broker, "process-instances", json!({"state": "COMPLETED"})).await;
    assert_eq!(completed.len(), INSTANCES);
    broker.stop();
}
