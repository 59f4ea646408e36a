//! Agent instances and their history.

use serde_json::{Value as Json, json};

use super::models::{end, flows, for_each, mapped_task, process, repeated, start};
use super::rules::{activate, complete, started};
use super::world::{TENANT, World};
use beegate_model::intent::agent_instance::{CREATE, UPDATE};
use beegate_model::{CommandKind, Key, ValueType};

const AGENT: &str = r#"<zeebe:agentDefinition agentType="external"/>"#;

/// The fields that identify the activation of each waiting job.
fn activations(world: &mut World) -> Vec<Json> {
    Vec::from_iter(activate(world, "work", true).iter().map(|(key, job)| {
        json!({"elementInstanceKey": job.element_instance_key, "jobKey": key.0, "jobLeaseToken": job.job_lease_token})
    }))
}

fn merged(base: &Json, changes: Json) -> Json {
    [base, &changes].into_iter().flat_map(|fields| fields.as_object().unwrap().clone()).collect()
}

fn item(id: &str, role: &str, more: Json) -> Json {
    let item = json!({
        "historyItemId": id, "role": role, "loopIteration": 1, "content": [], "producedAt": "2030-01-01T00:00:00Z",
    });
    merged(&item, more)
}

fn setup() -> Json {
    let prompt = json!([{"contentType": "TEXT", "text": "Help."}]);
    item(
        "setup",
        "CONFIGURATION",
        json!({"model": "small", "provider": "own", "systemPrompt": prompt}),
    )
}

/// Reports to an agent instance, or creates one.
fn report(world: &mut World, agent: Key, writer: &Json, history: &[Json]) -> Result<Json, String> {
    let intent = if agent == Key::NONE { CREATE } else { UPDATE };
    let body = merged(writer, json!({"history": history})).to_string();
    let response = world.send_as((ValueType::AgentInstance, intent), agent, body.into())?;
    Ok(serde_json::from_slice(&response).unwrap())
}

fn create(world: &mut World, writer: &Json) -> Key {
    let created = report(world, Key::NONE, writer, &[setup()]).unwrap();
    Key(created["agentInstanceKey"].as_str().unwrap().parse().unwrap())
}

/// The agent instance, and the first letter of each item's status.
fn found(world: &mut World) -> (Json, String) {
    world.check();
    let items = world.index.items("agent-history", "1");
    let statuses = items.iter().map(|item| &item["commitStatus"].as_str().unwrap()[..1]).collect();
    (world.index.items("agent-instances", "1").remove(0), statuses)
}

#[test]
fn only_the_activation_that_completes_the_job_is_committed() {
    let (mut world, _) = started(&mapped_task("a", "work", AGENT), &[]);
    let first = activations(&mut world).remove(0);
    let agent = create(&mut world, &first);
    let usage =
        json!({"metrics": {"inputTokens": 7}, "toolCalls": [{"toolCallId": "1", "toolName": "t"}]});
    let turn = |settings| {
        [item("answer", "ASSISTANT", usage.clone()), item("change", "CONFIGURATION", settings)]
    };
    for is_duplicate in [false, true] {
        let result = report(&mut world, agent, &first, &turn(json!({"provider": "lost"}))).unwrap();
        assert_eq!(result["createdHistory"][0]["isDuplicate"], is_duplicate);
        world.restart();
    }
    let failure = json!({"retries": 1, "jobLeaseToken": first["jobLeaseToken"]});
    world.call(CommandKind::FailJob, Key(first["jobKey"].as_i64().unwrap()), failure).unwrap();
    let second = merged(&activations(&mut world)[0], json!({"status": "THINKING"}));
    let conflict = report(&mut world, Key::NONE, &second, &[setup()]).unwrap_err();
    assert!(conflict.ends_with(&format!("with agent instance with key '{agent}'.")), "{conflict}");
    report(&mut world, agent, &second, &turn(json!({"model": "large"}))).unwrap();
    report(&mut world, agent, &second, &[setup()]).unwrap();
    report(&mut world, agent, &merged(&first, json!({"status": "IDLE"})), &[]).unwrap();
    let (pending, statuses) = found(&mut world);
    assert_eq!(
        json!([pending["status"], pending["definition"]["model"], statuses]),
        json!(["THINKING", "small", "CPPPP"])
    );

    world.take_snapshot();
    world.restart();
    complete(&mut world, "work", json!({"jobLeaseToken": second["jobLeaseToken"]}));
    let (ended, statuses) = found(&mut world);
    assert_eq!(json!([ended["status"], statuses]), json!(["COMPLETED", "CDDCC"]));
    assert_eq!(["model", "provider"].map(|name| &ended["definition"][name]), ["large", "own"]);
    assert_eq!(
        ["inputTokens", "modelCalls", "toolCalls"].map(|name| &ended["metrics"][name]),
        [7, 1, 1]
    );
}

#[test]
fn it_moves_only_to_an_agent_of_its_type_and_a_cancellation_discards_pending_items() {
    let (mut world, instance) = started(&mapped_task("a", "work", AGENT), &[]);
    let writer = activations(&mut world).remove(0);
    let agent = create(&mut world, &writer);
    for extension in ["", &AGENT.replace("external", "aiAgentTask"), AGENT] {
        let body = start("s") + &mapped_task("b", "work", extension) + &flows("s>b");
        let deployed = world.deploy(&[("q.bpmn", &process("q", &body))]);
        let target = deployed.processes_metadata[0].process_definition_key;
        assert_eq!(world.migrate(instance, target, &[("a", "b")]).is_ok(), extension == AGENT);
    }
    report(&mut world, agent, &writer, &[item("question", "USER", json!({}))]).unwrap();
    world.call(CommandKind::CancelProcessInstance, instance, json!({})).unwrap();
    let (ended, statuses) = found(&mut world);
    assert_eq!(
        ["status", "elementId", "processDefinitionId"].map(|name| &ended[name]),
        ["COMPLETED", "b", "q"]
    );
    assert_eq!(statuses, "CD");
}

#[test]
fn the_jobs_of_its_listeners_name_the_agent_definition_too() {
    let listeners = r#"<zeebe:executionListeners>
        <zeebe:executionListener eventType="beforeAll" type="work"/>
        <zeebe:executionListener eventType="start" type="work"/></zeebe:executionListeners>"#;
    let task = mapped_task("a", "work", &[AGENT, listeners].concat());
    let (mut world, _) = started(&repeated(&task, &for_each("[1]", false)), &[]);
    for _ in 0..3 {
        complete(&mut world, "work", json!({}));
    }
    world.check();
    let key = &world.index.items("agent-definitions", "1")[0]["agentDefinitionKey"];
    let jobs = world.index.items("jobs", "1");
    let keys = jobs.iter().map(|job| &job["customHeaders"]["io.camunda.zeebe:agentDefinitionKey"]);
    assert_eq!(Vec::from_iter(keys), [key; 3]);
}

#[test]
fn a_caught_error_discards_the_users_first_item_but_not_the_first_configuration() {
    let catcher = r#"<bpmn:boundaryEvent id="caught" attachedToRef="a">
        <bpmn:errorEventDefinition/></bpmn:boundaryEvent>"#;
    let (mut world, _) = started(
        &(mapped_task("a", "work", AGENT) + catcher + &end("lost") + &flows("caught>lost")),
        &[],
    );
    let writer = activations(&mut world).remove(0);
    let ignored = json!({"model": "other", "metrics": {"durationMs": 3, "inputTokens": -1}});
    report(&mut world, Key::NONE, &writer, &[setup(), item("question", "USER", ignored)]).unwrap();
    let error = json!({"errorCode": "LOST", "jobLeaseToken": writer["jobLeaseToken"]});
    world.call(CommandKind::ThrowError, Key(writer["jobKey"].as_i64().unwrap()), error).unwrap();
    let (ended, statuses) = found(&mut world);
    assert_eq!(json!([ended["definition"]["model"], statuses]), json!(["small", "CD"]));
}

#[test]
fn a_suspended_instance_takes_no_reports() {
    let (mut world, instance) = started(&mapped_task("a", "work", AGENT), &[]);
    let writer = activations(&mut world).remove(0);
    let agent = create(&mut world, &writer);
    world.call(CommandKind::SuspendProcessInstance, instance, json!({})).unwrap();
    for key in [Key::NONE, agent] {
        let reason = report(&mut world, key, &writer, &[setup()]).unwrap_err();
        assert!(reason.contains(&format!("process instance with key '{instance}'")), "{reason}");
    }
    world.call(CommandKind::CancelProcessInstance, instance, json!({})).unwrap();
    assert_eq!(found(&mut world).0["status"], "COMPLETED");
}

#[test]
fn invalid_reports_are_rejected_and_element_instances_take_turns() {
    let task = repeated(&mapped_task("a", "work", AGENT), &for_each("[1, 2]", false));
    let (mut world, instance) = started(&task, &[]);
    let [first, second] = &activations(&mut world)[..] else { panic!("not two jobs") };
    for (of_request, of_item, reason) in [
        (json!({"jobLeaseToken": "old"}), json!({}), "not activated with this lease"),
        (json!({"elementInstanceKey": 1}), json!({}), "was not found"),
        (json!({"elementInstanceKey": instance.0}), json!({}), "no agent definition"),
        (json!({"elementInstanceKey": second["elementInstanceKey"]}), json!({}), "another element"),
        (json!({}), json!({"model": null}), "must set model"),
        (json!({}), json!({"role": "ASSISTANT"}), "role must be"),
        (json!({}), json!({"metrics": {"inputTokens": 1}}), "used tokens"),
        (json!({}), json!({"historyItemId": " "}), "blank"),
        (json!({}), json!({"loopIteration": 0}), "positive"),
        (json!({}), json!({"producedAt": "today"}), "producedAt"),
        (json!({}), json!({"content": [{"contentType": "TEXT"}]}), "content block"),
        (json!({}), json!({"content": [{"contentType": "TEXT", "text": " "}]}), "content block"),
        (
            json!({}),
            json!({"content": [{"contentType": "DOCUMENT", "documentReference": {}}]}),
            "content block",
        ),
        (json!({}), json!({"metrics": {"inputTokens": -2}}), "used tokens"),
        (json!({}), json!({"historyItemId": "x".repeat(257)}), "more than 256"),
        (json!({}), json!({"model": " "}), "model is blank"),
        (json!({}), json!({"provider": ""}), "provider is blank"),
        (json!({}), json!({"tools": [{"description": "Counts."}]}), "no name"),
        (json!({}), json!({"limits": {"maxTokens": -2}}), "-1 or more"),
    ] {
        let rejected =
            report(&mut world, Key::NONE, &merged(first, of_request), &[merged(&setup(), of_item)]);
        assert!(rejected.as_ref().is_err_and(|text| text.contains(reason)), "{rejected:?}");
    }
    let agent = create(&mut world, first);
    assert!(report(&mut world, agent, second, &[]).unwrap_err().contains("still reports"));
    complete(&mut world, "work", json!({"jobLeaseToken": first["jobLeaseToken"]}));
    report(&mut world, agent, second, &[]).unwrap();
    assert_eq!(found(&mut world).0["elementInstanceKeys"].as_array().unwrap().len(), 2);

    let creation = json!({"bpmnProcessId": "p", "tenantId": TENANT});
    world.call(CommandKind::CreateProcessInstance, Key::NONE, creation).unwrap();
    let stranger = activations(&mut world).remove(0);
    let reason = report(&mut world, agent, &stranger, &[]).unwrap_err();
    assert!(reason.contains(&format!("to 'a' in process instance '{instance}'")), "{reason}");
}
