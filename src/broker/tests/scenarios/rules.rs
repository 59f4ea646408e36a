//! Single rules of Camunda for features that meet. Each runs for a tenant and across a restart.

use serde_json::{Value as Json, json};

use super::elements::compensated;
use super::models::{
    ad_hoc, boundary, element, escalation, event_sub_process, flows, for_each, io, mapped_task,
    message, on_condition, on_escalation, on_message, process, process_with, repeated, start,
    start_message, sub_process, task, throw, triggered_start,
};
use super::world::{TENANT, World};
use beegate_model::{CommandKind, Key, Release};
use beegate_wire::msgpack::json::msgpack_to_json;
use beegate_wire::record::{JobBatchRecord, JobRecord, Record as _};

/// Starts an instance of a process in which the start event leads to `a`, and restarts the engine.
pub fn started(body: &str, files: &[(&str, &str)]) -> (World, Key) {
    let roots = r#"<bpmn:message id="named-id" name="=name"><bpmn:extensionElements>
        <zeebe:subscription correlationKey="=key"/></bpmn:extensionElements></bpmn:message>"#;
    let roots = roots.to_owned() + &message("late", "=missing") + &escalation("help");
    let model = process_with("p", &[&start("s"), &flows("s>a"), body].concat(), &roots);
    let mut world = World::new();
    world.deploy(&[&[("p.bpmn", &*model)], files].concat());
    let instance = world.start("p");
    world.restart();
    (world, instance)
}

fn variable(world: &mut World, scope: Key, name: &str) -> Json {
    world.check();
    let found = world.index.items("variables", &format!("scopeKey = {scope} AND name = '{name}'"));
    found
        .first()
        .map_or(Json::Null, |it| serde_json::from_str(it["value"].as_str().unwrap()).unwrap())
}

pub fn activate(world: &mut World, job_type: &str, with_lease: bool) -> Vec<(Key, JobRecord)> {
    let poll = json!({
        "type": job_type, "timeout": 1000, "maxJobsToActivate": 9, "tenantIds": [TENANT], "withLease": with_lease,
    });
    let batch = world.call(CommandKind::ActivateJobs, Key::NONE, poll).unwrap();
    let batch = JobBatchRecord::from_bytes(&batch).unwrap();
    batch.job_keys.into_iter().map(Key).zip(batch.jobs).collect()
}

/// Completes the oldest job of a type.
pub fn complete(world: &mut World, job_type: &str, completion: Json) {
    let job = world.view().jobs.into_iter().find(|job| &*job.job_type == job_type).unwrap();
    world.call(CommandKind::CompleteJob, job.key, completion).unwrap();
}

pub fn resolve(world: &mut World) -> Result<(), String> {
    let incident = world.view().incidents[0].key;
    world.call(CommandKind::ResolveIncident, incident, json!({})).map(drop)
}

#[test]
fn parallel_instances_all_exist_before_the_first_completes() {
    let script = r#"<zeebe:script expression="=item" resultVariable="last"/>"#;
    let half = "<bpmn:completionCondition>=numberOfCompletedInstances / numberOfInstances >= 0.5\
        </bpmn:completionCondition></bpmn:multiInstanceLoopCharacteristics>";
    let marker =
        for_each("[1, 2, 3, 4]", false).replace("</bpmn:multiInstanceLoopCharacteristics>", half);
    let (world, _) = started(&repeated(&element("scriptTask", "a", script), &marker), &[]);
    let ended =
        |completed| world.history.ended.get(&("a".to_owned(), completed)).copied().unwrap_or(0);
    assert!(ended(true) >= 2);
    assert_eq!(ended(true) + ended(false), 4);
}

#[test]
fn parallel_scripts_do_not_see_each_others_results() {
    let script = r#"<zeebe:script expression="=append(items, item)" resultVariable="items"/>"#;
    let (mut world, instance) =
        started(&repeated(&element("scriptTask", "a", script), &for_each("[3, 4]", false)), &[]);
    assert_eq!(variable(&mut world, instance, "items"), json!([1, 2, 4]));
}

#[test]
fn a_conditional_boundary_event_of_a_multi_instance_activity_sees_the_variables_of_the_body() {
    let body = [
        repeated(&task("a", "work"), &for_each("[1, 2, 3]", false)),
        boundary("high", "a", false, &on_condition(r#"=level > 0 and order.size != "size""#)),
        task("noted", "note"),
        flows("high>noted"),
    ];
    let (mut world, instance) = started(&body.concat(), &[]);
    let inner = world.view().instances("a")[0].key;
    world.set_local(inner, json!({"level": 5})).unwrap();
    assert_eq!(world.view().instances("noted").len(), 0);
    complete(&mut world, "work", json!({}));
    for level in [1, 2] {
        world.set_local(instance, json!({"level": level})).unwrap();
        assert_eq!(world.view().instances("noted").len(), level);
    }
    // Neither a field nor a string of that name is a variable of the condition.
    world.set_local(instance, json!({"size": 1})).unwrap();
    assert_eq!(world.view().instances("noted").len(), 2);
    complete(&mut world, "work", json!({"variables": {"level": 3}}));
    assert_eq!(world.check().instances("noted").len(), 3);
}

#[test]
fn a_deeply_nested_escalation_event_does_not_complete_when_it_is_interrupted() {
    let mut inside = [start("in"), throw("t", &on_escalation("help")), flows("in>t")].concat();
    for id in ["c", "b"] {
        let first = format!("{id}-start");
        inside =
            [start(&first), sub_process(id, &inside), flows(&format!("{first}>{id}"))].concat();
    }
    let caught = boundary("caught", "a", true, &on_escalation("help"));
    let (world, _) = started(
        &[sub_process("a", &inside), caught, task("next", "work"), flows("caught>next")].concat(),
        &[],
    );
    assert_eq!(world.history.ended.get(&("t".to_owned(), false)), Some(&1));
}

#[test]
fn mappings_are_evaluated_as_one_context() {
    let outputs = [
        ("=1", "x"),
        ("=x", "order.first"),
        ("=2", "x"),
        ("=order.first + x", "sum"),
        ("=sum", "order.sum"),
    ];
    let (mut world, instance) = started(&mapped_task("a", "work", &io(&[], &outputs)), &[]);
    world.run(|_| true);
    assert_eq!(variable(&mut world, instance, "order"), json!({"first": 2, "sum": null}));
}

#[test]
fn the_message_name_of_a_boundary_event_can_come_from_an_input_mapping() {
    let body = [
        mapped_task("a", "work", &io(&[(r#"="stop""#, "name")], &[])),
        boundary("stopped", "a", true, &on_message("named")),
        task("b", "work"),
        flows("stopped>b"),
    ];
    let (mut world, _) = started(&body.concat(), &[]);
    world.publish("stop");
    assert_eq!(world.check().instances("b").len(), 1);
}

#[test]
fn execution_listeners_start_over_after_an_expression_failed() {
    let listeners = r#"<zeebe:executionListeners><zeebe:executionListener eventType="start" type="first"/>
        <zeebe:executionListener eventType="start" type="=second"/></zeebe:executionListeners>"#;
    let (mut world, instance) = started(&mapped_task("a", "work", listeners), &[]);
    complete(&mut world, "first", json!({}));
    world.set_local(instance, json!({"second": "second"})).unwrap();
    resolve(&mut world).unwrap();
    world.restart();
    for job_type in ["first", "second", "work"] {
        complete(&mut world, job_type, json!({}));
    }
    assert!(world.check().elements.is_empty());
}

#[test]
fn the_incident_of_a_job_without_retries_cannot_be_resolved() {
    let model = process("main", &[start("s"), task("a", "work"), flows("s>a")].concat());
    for release in [Release::V8_6, Release::SUPPORTED] {
        let mut world = World::of_release(release);
        world.deploy(&[("main.bpmn", &model)]);
        world.start("main");
        let job = world.view().jobs[0].key;
        world.call(CommandKind::FailJob, job, json!({"retries": 0})).unwrap();
        assert!(resolve(&mut world).unwrap_err().contains("has no retries left"));
        world.call(CommandKind::UpdateJobRetries, job, json!({"retries": 1})).unwrap();
        resolve(&mut world).unwrap();
    }
}

#[test]
fn a_leased_job_goes_only_to_leasing_workers_and_updates_need_no_stale_token() {
    let (mut world, _) = started(&task("a", "work"), &[]);
    let (job, first) = activate(&mut world, "work", true).remove(0);
    world
        .call(
            CommandKind::FailJob,
            job,
            json!({"retries": 1, "jobLeaseToken": first.job_lease_token}),
        )
        .unwrap();
    world.restart();
    assert!(activate(&mut world, "work", false).is_empty());
    let (_, second) = activate(&mut world, "work", true).remove(0);
    for (token, is_accepted) in
        [(&*first.job_lease_token, false), (&second.job_lease_token, true), ("", true)]
    {
        let updated = world.call(
            CommandKind::UpdateJobRetries,
            job,
            json!({"retries": 2, "jobLeaseToken": token}),
        );
        assert_eq!(updated.is_ok(), is_accepted, "{token}");
    }
}

#[test]
fn a_job_can_link_a_form_and_a_file() {
    let links = r#"<zeebe:linkedResources>
        <zeebe:linkedResource resourceId="card" resourceType="form" bindingType="deployment"/>
        <zeebe:linkedResource resourceId="prompt.md" resourceType="text" bindingType="deployment"/>
        </zeebe:linkedResources>"#;
    let files = [("card.form", r#"{"id": "card"}"#), ("prompt.md", "Be brief.")];
    let (mut world, _) = started(&mapped_task("a", "work", links), &files);
    let headers =
        msgpack_to_json(&activate(&mut world, "work", false)[0].1.custom_headers.0).unwrap();
    let headers: Json = serde_json::from_str(&headers).unwrap();
    let links: Json = serde_json::from_str(headers["linkedResources"].as_str().unwrap()).unwrap();
    world.check();
    assert_eq!(links[0]["resourceKey"], world.index.items("forms", "1")[0]["formKey"]);
    assert_eq!(links[1]["resourceKey"], world.index.items("resources", "1")[0]["resourceKey"]);
}

#[test]
fn a_compensation_handler_and_its_boundary_event_belong_to_the_scope_of_the_throw_event() {
    let throwing = throw("t", "<bpmn:compensateEventDefinition/>");
    let (mut world, instance) =
        started(&[task("a", "work"), throwing, flows("a>t"), compensated("a", "a")].concat(), &[]);
    complete(&mut world, "work", json!({}));
    assert_eq!(world.check().instances("undo-a")[0].scope, Some(instance));
    let event = world.index.items("element-instances", "elementId = 'compensate-a'").remove(0);
    assert_eq!([&event["type"], &event["state"]], ["BOUNDARY_EVENT", "COMPLETED"]);
}

#[test]
fn the_variables_of_an_ad_hoc_job_propagate_unless_an_input_mapping_declares_them() {
    let extensions = r#"<zeebe:taskDefinition type="agent"/>"#.to_owned()
        + &io(&[("=count(adHocSubProcessElements)", "memory")], &[]);
    let (mut world, instance) = started(&ad_hoc("a", &extensions, &task("tool", "work")), &[]);
    let agent = world.view().instances("a")[0].key;
    assert_eq!(variable(&mut world, agent, "memory"), 1);
    let result = json!({"activateElements": [{"elementId": "tool"}]});
    complete(
        &mut world,
        "agent",
        json!({"variables": {"memory": 2, "answer": 3}, "result": result}),
    );
    let found = [(agent, "memory"), (instance, "memory"), (instance, "answer")];
    assert_eq!(
        found.map(|(scope, name)| variable(&mut world, scope, name)),
        [json!(2), Json::Null, json!(3)]
    );
}

#[test]
fn an_ad_hoc_sub_process_without_a_condition_ends_with_its_event_sub_process() {
    let handler = event_sub_process("h", false, &on_message("named"), "");
    let name = io(&[(r#"="news""#, "name")], &[]);
    let (mut world, _) = started(&ad_hoc("a", &name, &(task("tool", "work") + &handler)), &[]);
    world.publish("news");
    assert!(world.check().elements.is_empty());
}

#[test]
fn a_modification_enters_a_sub_process_only_if_it_can_subscribe() {
    let inside = [start("in"), task("inner", "work"), flows("in>inner")].concat();
    let body = [
        task("a", "work"),
        sub_process("box", &inside),
        boundary("late", "box", true, &on_message("late")),
        flows("a>box, late>a"),
    ];
    let (mut world, instance) = started(&body.concat(), &[]);
    let enter = json!({"activateInstructions": [{"elementId": "inner", "ancestorScopeKey": -1}]});
    assert!(world.modify(instance, enter.clone()).unwrap_err().contains("catch event(s) of 'box'"));
    world.set_local(instance, json!({"missing": "k"})).unwrap();
    world.modify(instance, enter).unwrap();
    assert_eq!(world.check().instances("box").len(), 1);
    world.publish("late");
    assert!(world.check().instances("box").is_empty());
}

#[test]
fn the_lock_on_a_correlation_key_follows_a_migration() {
    let model = |id: &str| {
        let body = [triggered_start("s", &on_message(id)), task("a", id), flows("s>a")];
        process_with(id, &body.concat(), &start_message(id))
    };
    let mut world = World::new();
    let deployed = world.deploy(&[("p.bpmn", &model("p")), ("q.bpmn", &model("q"))]);
    let target = deployed.processes_metadata[1].process_definition_key;
    world.publish("p");
    world.publish("q");
    let instance = world.view().instances("p")[0].key;
    let refusal = world.migrate(instance, target, &[("a", "a")]).unwrap_err();
    assert!(refusal.contains("has an active instance triggered by a message start event"));

    complete(&mut world, "q", json!({}));
    world.migrate(instance, target, &[("a", "a")]).unwrap();
    world.restart();
    world.publish("p");
    let buffered =
        json!({"name": "q", "correlationKey": "k", "timeToLive": 1000, "tenantId": TENANT});
    world.call(CommandKind::PublishMessage, Key::NONE, buffered).unwrap();
    let view = world.check();
    assert_eq!((view.instances("p").len(), view.instances("q").len()), (1, 1));
    // The end of the migrated instance lets the buffered message start the next one.
    complete(&mut world, "p", json!({}));
    assert!(world.check().instances("q")[0].key > instance);
}

#[test]
fn a_called_process_has_the_business_id_and_the_root_of_its_caller_but_no_tags() {
    let child = process_with("child", &[start("s"), task("a", "work"), flows("s>a")].concat(), "");
    let call = element("callActivity", "a", r#"<zeebe:calledElement processId="child"/>"#);
    let (mut world, first) = started(&call, &[("child.bpmn", &child)]);
    world.call(CommandKind::CancelProcessInstance, first, json!({})).unwrap();
    let creation = json!({"bpmnProcessId": "p", "tenantId": TENANT, "tags": ["urgent"], "businessId": "order-1"});
    world.call(CommandKind::CreateProcessInstance, Key::NONE, creation).unwrap();
    world.restart();
    let (_, job) = activate(&mut world, "work", false).remove(0);
    let root = world.view().instances("p")[0].key.0;
    assert_eq!(
        (&*job.business_id, job.root_process_instance_key, job.tags.len()),
        ("order-1", root, 0)
    );
}
