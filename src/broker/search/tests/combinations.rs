//! Searches that span called processes, task listeners and lists.

use serde_json::{Value as Json, json};

use super::Fixture;
use crate::rest::ApiResponse;
use crate::tests::process::document;
use beegate_model::{CommandKind, Key};
use beegate_wire::record::{
    JobRecord, JobResult, MessageRecord, ProcessInstanceCreationRecord, Record as _,
    UserTaskRecord, property_bytes, with_properties,
};
use harness::models::{
    call_activity, end, flows, on_message, process, process_with, start, start_message,
    sub_process, triggered_start, user_task,
};

/// A process whose start event is followed by `element`, which has the id `<id>-step`.
pub fn model(id: &str, element: &str) -> String {
    process(id, &[&start("s"), element, &flows(&format!("s>{id}-step"))].concat())
}

pub fn key(item: &Json, name: &str) -> Key {
    Key(item[name].as_str().unwrap().parse().unwrap())
}

impl Fixture {
    /// Starts an instance with the tag `vip` and the variable `order`.
    pub fn start_tagged(&mut self, process: &str, order: &str) {
        let record = ProcessInstanceCreationRecord {
            bpmn_process_id: process.to_owned(),
            variables: document("order", order),
            ..ProcessInstanceCreationRecord::default()
        };
        let tags = [("tags", property_bytes(&vec!["vip".to_owned()]))];
        let value = with_properties(&record.to_bytes(), &tags).unwrap();
        self.command(CommandKind::CreateProcessInstance, Key::NONE, value);
    }

    pub async fn matching(&self, collection: &str, filter: Json) -> Vec<Json> {
        self.items(&format!("{collection}/search"), json!({"filter": filter})).await
    }
}

#[tokio::test]
async fn an_incident_marks_everything_that_it_blocks() {
    let mut fixture = Fixture::new(10);
    fixture.deploy(&model("middle", &call_activity("middle-step", "order")));
    let inside = [start("in"), call_activity("call", "middle"), flows("in>call")].concat();
    fixture.deploy(&model("top", &sub_process("top-step", &inside)));
    fixture.start_tagged("top", "o-1");
    fixture.fail_jobs("Expected an answer, but got none").await;
    fixture.start_tagged("top", "o-2");

    let instances = fixture.matching("process-instances", json!({"hasIncident": true})).await;
    let elements = fixture.matching("element-instances", json!({"hasIncident": true})).await;
    assert_eq!((instances.len(), elements.len()), (3, 4));
    for (collection, items, name) in [
        ("process-instances", &instances, "processInstanceKey"),
        ("element-instances", &elements, "elementInstanceKey"),
    ] {
        for item in items {
            let path = format!("{collection}/{}/incidents", key(item, name));
            assert_eq!(fixture.matching(&path, json!({})).await.len(), 1, "{item}");
        }
    }
    let at_call = json!({"elementId": "call", "hasElementInstanceIncident": true});
    assert_eq!(fixture.matching("process-instances", at_call).await, instances[..1]);
    let definition = key(&instances[0], "processDefinitionKey");
    let path = format!("process-definitions/{definition}/statistics/element-instances");
    let counts = fixture.items(&path, json!({})).await;
    let call =
        json!({"elementId": "call", "active": 1, "canceled": 0, "incidents": 1, "completed": 0});
    assert!(counts.contains(&call), "{counts:?}");

    for (message, found) in [
        (json!("expected"), 1),
        (json!("Expect"), 0),
        (json!({"$in": ["other", "answer but got"]}), 1),
        (json!({"$neq": "an answer"}), 0),
        (json!({"$exists": true}), 1),
        (json!({"$exists": false}), 0),
    ] {
        let items = fixture.matching("process-instances", json!({"errorMessage": message})).await;
        assert_eq!(items.len(), found, "{message}");
    }
    let untouched = json!({"batchOperationKey": {"$exists": false}});
    assert_eq!(fixture.matching("process-instances", untouched).await.len(), 6);

    let incident = fixture.matching("incidents", json!({})).await.remove(0);
    let retry = JobRecord { retries: 1, ..JobRecord::default() };
    fixture.command(CommandKind::UpdateJobRetries, key(&incident, "jobKey"), retry.to_bytes());
    fixture.command(
        CommandKind::ResolveIncident,
        key(&incident, "incidentKey"),
        JobRecord::default().to_bytes(),
    );
    for collection in ["process-instances", "element-instances"] {
        assert!(fixture.matching(collection, json!({"hasIncident": true})).await.is_empty());
    }
}

#[tokio::test]
async fn a_user_task_is_found_by_its_tags_lists_dates_and_pending_change() {
    let mut fixture = Fixture::new(10);
    let extensions = r#"<zeebe:assignmentDefinition candidateGroups='=if order = "none" then [] else ["hr", order]'/>
        <zeebe:taskSchedule dueDate='=date and time("2030-01-01T17:00:00@Europe/Berlin")'/>
        <zeebe:taskListeners><zeebe:taskListener eventType="completing" type="check"/>
        </zeebe:taskListeners>"#;
    fixture.deploy(&model("ask", &user_task("ask-step", extensions)));
    fixture.start_tagged("ask", "it");
    fixture.start_tagged("ask", "none");
    let all = json!({"tags": ["vip"], "dueDate": "2030-01-01T16:00:00Z", "state": "CREATED"});
    let tasks = fixture.matching("user-tasks", all).await;
    assert_eq!(tasks.len(), 2);
    for (groups, expected) in [
        (json!({"$exists": true}), &tasks[..1]),
        (json!({"$exists": false}), &tasks[1..]),
        (json!({"$neq": "hr"}), &tasks[1..]),
        (json!({"$notIn": ["it"], "$in": []}), &tasks[1..]),
    ] {
        let found = fixture.matching("user-tasks", json!({"candidateGroup": groups})).await;
        assert_eq!(found, expected, "{groups}");
    }

    let completion = UserTaskRecord::default().to_bytes();
    fixture.command(CommandKind::CompleteUserTask, key(&tasks[0], "userTaskKey"), completion);
    let pending = fixture.matching("user-tasks", json!({"state": "COMPLETING"})).await;
    assert_eq!(pending[0]["completionDate"], Json::Null);
    let job = fixture.matching("jobs", json!({})).await.remove(0);
    assert_eq!([&job["errorCode"], &job["errorMessage"]], ["", ""], "as recorded from 8.9");
    let job = key(&job, "jobKey");
    let denial = JobResult { denied: true, denied_reason: "no".to_owned(), ..JobResult::default() };
    let denial = [("result", property_bytes(&denial))];
    let value = with_properties(&JobRecord::default().to_bytes(), &denial).unwrap();
    fixture.command(CommandKind::CompleteJob, job, value);
    assert_eq!(fixture.matching("user-tasks", json!({})).await, tasks);
    assert_eq!(fixture.matching("jobs", json!({"isDenied": true})).await[0]["deniedReason"], "no");
}

#[tokio::test]
async fn only_a_shortened_value_is_marked_as_truncated() {
    let mut fixture = Fixture::new(10);
    fixture.create(&"x".repeat(20_000));
    for (query, length, flag) in [("", 8191, true), ("?truncateValues=false", 20_002, false)] {
        let response = fixture.query(&format!("variables/search{query}"), json!({})).await;
        let ApiResponse::Json(found) = response else { panic!("{response:?}") };
        let item = &found["items"][0];
        assert_eq!(
            (item["value"].as_str().unwrap().len(), &item["isTruncated"]),
            (length, &json!(flag))
        );
    }
}

#[tokio::test]
async fn a_message_that_starts_an_instance_is_a_correlation() {
    let mut fixture = Fixture::new(10);
    let body = [triggered_start("s", &on_message("letter")), end("e"), flows("s>e")].concat();
    fixture.deploy(&process_with("mail", &body, &start_message("letter")));
    let name = "letter".to_owned();
    let correlation_key = "k".to_owned();
    let message = MessageRecord { name, correlation_key, ..MessageRecord::default() };
    fixture.command(CommandKind::PublishMessage, Key::NONE, message.to_bytes());
    let instance = fixture.matching("process-instances", json!({})).await.remove(0);
    let filter = json!({
        "processInstanceKey": instance["processInstanceKey"],
        "processDefinitionKey": instance["processDefinitionKey"],
        "elementId": "s",
        "correlationKey": "k",
    });
    assert_eq!(fixture.matching("correlated-message-subscriptions", filter).await.len(), 1);
}
