//! The exported records and the search results of single features.

use serde_json::{Value as Json, json};

use super::elements::DECISIONS;
use super::models::{
    ad_hoc, boundary, collecting, element, end, error, flows, gateway, io, mapped_task, message,
    on_error, on_message, on_timer, process, process_with, repeated, start, start_message, task,
};
use super::world::{TENANT, World};
use crate::export::json::records;
use crate::export::values::line;
use beegate_model::{CommandKind, Key, PartitionId};

/// The exported records since the last call.
pub fn exported(world: &mut World) -> Vec<Json> {
    world.check();
    as_exported(&world.take_records())
}

/// The lines of these records, as a consumer reads them.
pub fn as_exported(all: &[beegate_engine::Record]) -> Vec<Json> {
    let records = all.iter().flat_map(|record| records(PartitionId(1), record));
    records.map(|record| serde_json::from_str(&line(&record)).unwrap()).collect()
}

/// The value type and intent of each exported record since the last call.
pub fn intents(world: &mut World) -> Vec<String> {
    let text = |it: &Json| it.as_str().unwrap().to_owned();
    exported(world).iter().map(|it| text(&it["valueType"]) + " " + &text(&it["intent"])).collect()
}

fn only_job(world: &mut World) -> Key {
    let [job] = &world.view().jobs[..] else { panic!("not one job") };
    job.key
}

fn chain(id: &str, activity: &str) -> String {
    let body = [&start("s"), activity, &flows("s>a")].concat();
    process_with(id, &body, &(error("failed") + &message("late", "=key")))
}

#[test]
fn a_deployment_is_recorded_after_its_resources_and_marks_duplicates() {
    let mut world = World::new();
    let model = chain("p", &task("a", "work"));
    let files =
        [("p.bpmn", &*model), DECISIONS, ("f.form", r#"{"id": "f"}"#), ("notes.md", "# Notes")];
    for is_duplicate in [false, true] {
        let key = world.deploy(&files).deployment_key;
        let all = exported(&mut world);
        assert_eq!(all.len(), if is_duplicate { 1 } else { 6 });
        let last = all.last().unwrap();
        assert_eq!([&last["valueType"], &last["intent"]], ["DEPLOYMENT", "CREATED"]);
        assert_eq!((&last["key"], &last["value"]["tenantId"]), (&json!(key), &json!(TENANT)));
        for (list, field, id) in [
            ("processesMetadata", "bpmnProcessId", "p"),
            ("decisionRequirementsMetadata", "decisionRequirementsId", "numbers"),
            ("decisionsMetadata", "decisionId", "one"),
            ("formMetadata", "formId", "f"),
            ("resourceMetadata", "resourceId", "notes.md"),
        ] {
            let item = &last["value"][list][0];
            assert_eq!((&item[field], &item["duplicate"]), (&json!(id), &json!(is_duplicate)));
            assert_eq!(item.get("resource"), None);
        }
    }
}

#[test]
fn scripts_and_other_files_are_versioned_and_found_until_they_are_deleted() {
    let mut world = World::new();
    let script = ("robot.rpa", r#"{"id": "robot", "versionTag": "v1"}"#);
    let first = world.deploy(&[("prompt.txt", "one"), script]).resource_metadata[0].resource_key;
    world.deploy(&[("prompt.txt", "two")]);
    let found = |world: &mut World| {
        world.check();
        let items = world.index.items("resources", "1");
        Json::from_iter(
            items.iter().map(|it| json!([it["resourceId"], it["version"], it["versionTag"]])),
        )
    };
    assert_eq!(
        found(&mut world),
        json!([["prompt.txt", 1, null], ["robot", 1, "v1"], ["prompt.txt", 2, null]])
    );
    world.call(CommandKind::DeleteResource, Key(first), json!({"resourceKey": first})).unwrap();
    assert_eq!(found(&mut world), json!([["robot", 1, "v1"], ["prompt.txt", 2, null]]));
}

#[test]
fn each_step_of_a_job_has_one_record_in_the_order_of_zeebe() {
    let mut world = World::new();
    let caught =
        boundary("caught", "a", true, &on_error("failed")) + &end("e") + &flows("caught>e");
    world.deploy(&[("p.bpmn", &chain("p", &(task("a", "work") + &caught)))]);
    world.start("p");
    let begun = [
        "PROCESS_INSTANCE ELEMENT_ACTIVATING",
        "JOB CREATED",
        "PROCESS_INSTANCE ELEMENT_ACTIVATED",
    ];
    assert!(intents(&mut world).ends_with(&begun.map(str::to_owned)));

    let job = only_job(&mut world);
    let poll =
        json!({"type": "work", "timeout": 1000, "maxJobsToActivate": 1, "tenantIds": [TENANT]});
    world.call(CommandKind::ActivateJobs, Key::NONE, poll).unwrap();
    world.call(CommandKind::UpdateJobTimeout, job, json!({"timeout": 5000})).unwrap();
    world.call(CommandKind::FailJob, job, json!({"retries": 0})).unwrap();
    world.call(CommandKind::UpdateJobRetries, job, json!({"retries": 1})).unwrap();
    let incident = world.view().incidents[0].key;
    world.call(CommandKind::ResolveIncident, incident, json!({})).unwrap();
    world.call(CommandKind::ThrowError, job, json!({"errorCode": "failed"})).unwrap();
    let mut steps = intents(&mut world);
    steps.retain(|step| step.starts_with("JOB"));
    let expected = [
        "JOB_BATCH ACTIVATED",
        "JOB TIMEOUT_UPDATED",
        "JOB FAILED",
        "JOB RETRIES_UPDATED",
        "JOB ERROR_THROWN",
    ];
    assert_eq!(steps, expected);

    world.start("p");
    exported(&mut world);
    let job = only_job(&mut world);
    world.call(CommandKind::CompleteJob, job, json!({"variables": {"paid": true}})).unwrap();
    let expected = [
        "JOB COMPLETED",
        "PROCESS_INSTANCE ELEMENT_COMPLETING",
        "VARIABLE CREATED",
        "PROCESS_INSTANCE ELEMENT_COMPLETED",
    ];
    assert_eq!(intents(&mut world)[..4], expected);
}

#[test]
fn the_outdated_job_of_an_ad_hoc_sub_process_is_canceled() {
    let mut world = World::new();
    let agent = ad_hoc("a", r#"<zeebe:taskDefinition type="agent"/>"#, &task("tool", "work"));
    world.deploy(&[("p.bpmn", &chain("p", &agent))]);
    world.start("p");
    let job = only_job(&mut world);
    let tool = json!({"elementId": "tool"});
    world
        .call(CommandKind::CompleteJob, job, json!({"result": {"activateElements": [tool, tool]}}))
        .unwrap();
    let view = world.view();
    world.advance(&view, view.instances("tool")[0].key);
    let outdated = world.view().jobs.iter().find(|job| job.for_ad_hoc).unwrap().key;
    world.call(CommandKind::FailJob, outdated, json!({"retries": 0})).unwrap();
    world.run(|id| id == "tool");
    assert!(world.check().incidents.is_empty());
    let jobs = world.index.items("jobs", "type = 'agent'");
    assert_eq!(
        jobs.iter().map(|job| &job["state"]).collect::<Vec<_>>(),
        ["COMPLETED", "CANCELED", "CREATED"]
    );
}

#[test]
fn a_migration_is_recorded_for_everything_that_it_moves() {
    let model = |id| {
        let parts = [
            gateway("parallel", "a"),
            mapped_task("job", "work", &io(&[("=1", "local")], &[])),
            boundary("timer", "job", true, &on_timer("timeDuration", "PT1H")),
            boundary("message", "job", true, &on_message("late")),
            element("userTask", "task", "<zeebe:userTask/>"),
            end("e"),
            flows("a>task, a>job, timer>e, message>e"),
        ];
        chain(id, &parts.concat())
    };
    let mut world = World::new();
    world.deploy(&[("p.bpmn", &model("p"))]);
    let target =
        world.deploy(&[("q.bpmn", &model("q"))]).processes_metadata[0].process_definition_key;
    let instance = world.start("p");
    let job = only_job(&mut world);
    world.call(CommandKind::FailJob, job, json!({"retries": 0})).unwrap();
    exported(&mut world);
    world
        .migrate(instance, target, &["job", "timer", "message", "task"].map(|id| (id, id)))
        .unwrap();

    let all = exported(&mut world);
    assert!(all.iter().all(|it| it["intent"].as_str().unwrap().ends_with("MIGRATED")));
    assert!(all.iter().all(|it| it["value"]["bpmnProcessId"] == "q"));
    let expected = [
        "PROCESS_INSTANCE",
        "VARIABLE",
        "VARIABLE",
        "PROCESS_INSTANCE",
        "JOB",
        "INCIDENT",
        "VARIABLE",
        "TIMER",
        "PROCESS_INSTANCE",
        "USER_TASK",
        "PROCESS_MESSAGE_SUBSCRIPTION",
        "PROCESS_INSTANCE_MIGRATION",
        "MESSAGE_SUBSCRIPTION",
    ];
    assert_eq!(all.iter().map(|it| &it["valueType"]).collect::<Vec<_>>(), expected);
}

#[test]
fn the_start_subscriptions_of_the_latest_version_are_open() {
    let start = format!(
        r#"<bpmn:startEvent id="s"><bpmn:extensionElements><zeebe:properties>
        <zeebe:property name="inbound.type" value="webhook"/><zeebe:property name="other" value="x"/>
        <zeebe:property name="io.camunda.tool:name" value="order"/>
        </zeebe:properties></bpmn:extensionElements>{}</bpmn:startEvent>"#,
        on_message("order")
    );
    let model = process_with("p", &start, &start_message("order"));
    let mut world = World::new();
    world.deploy(&[("first.bpmn", &model)]);
    world.deploy(&[("second.bpmn", &model)]);
    world.publish("order");
    let mut steps = intents(&mut world);
    steps.retain(|step| step.starts_with("MESSAGE_START"));
    let expected = ["CREATED", "DELETED", "CREATED", "CORRELATED"];
    assert_eq!(steps, expected.map(|intent| format!("MESSAGE_START_EVENT_SUBSCRIPTION {intent}")));

    let found = |state: &str| {
        world.index.items("message-subscriptions", &format!("messageSubscriptionState = '{state}'"))
    };
    assert_eq!(found("DELETED")[0]["processDefinitionVersion"], 1);
    let [open] = &found("CORRELATED")[..] else { panic!("not one subscription") };
    let expected = json!({
        "messageSubscriptionType": "START_EVENT", "elementId": "s", "messageName": "order",
        "processDefinitionVersion": 2, "processInstanceKey": null, "tenantId": TENANT,
        "inboundConnectorType": "webhook", "toolName": "order", "toolProperties": {"io.camunda.tool:name": "order"},
    });
    for (field, value) in expected.as_object().unwrap() {
        assert_eq!(&open[field], value, "{field}");
    }
    let correlated = world.index.items("correlated-message-subscriptions", "1");
    assert_eq!(correlated[0]["subscriptionKey"], open["messageSubscriptionKey"]);
}

#[test]
fn the_records_of_a_command_have_its_operation_reference() {
    let mut world = World::new();
    world.deploy(&[("p.bpmn", &chain("p", &task("a", "work")))]);
    let instance = world.start("p");
    exported(&mut world);
    world.call(CommandKind::CancelProcessInstance, instance, json!({})).unwrap();
    let references: Vec<_> =
        exported(&mut world).iter().map(|it| it["operationReference"].as_i64()).collect();
    assert_eq!(references, [Some(3); 6]);
}

#[test]
fn an_agent_definition_is_found() {
    let agent = mapped_task("a", "agent", r#"<zeebe:agentDefinition agentType="aiAgentTask"/>"#);
    let mut world = World::new();
    world.deploy(&[("p.bpmn", &chain("p", &agent))]);
    world.check();
    let [found] = &world.index.items("agent-definitions", "1")[..] else { panic!("not one agent") };
    assert_eq!(
        [&found["agentType"], &found["name"], &found["tenantId"]],
        ["AI_AGENT_TASK", "a", TENANT]
    );
}

#[test]
fn searches_follow_a_long_output_collection_item_by_item() {
    let marker = collecting("for i in 1..1200 return i", true, "outputs", "{item: item}");
    let body = [start("s"), repeated(&task("a", "work"), &marker), flows("s>a")].concat();
    let mut world = World::new();
    world.deploy(&[("p.bpmn", &process("p", &body))]);
    world.start("p");
    for completions in [1, 70] {
        for _ in 0..completions {
            let job = only_job(&mut world);
            world.call(CommandKind::CompleteJob, job, json!({})).unwrap();
        }
        world.check();
    }
    let found = world.index.items("variables", "name = 'outputs'");
    assert!(found[0]["value"].as_str().unwrap().contains(r#"{"item":70},{"item":71},null"#));
}
