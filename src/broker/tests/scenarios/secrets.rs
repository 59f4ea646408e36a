//! Secrets reach workers, and nothing else.

use serde_json::{Value as Json, json};

use super::models::{element, flows, io, mapped_task, process, start};
use super::rules::{activate, resolve};
use super::world::{TENANT, World, msgpack};
use beegate_engine::{Access, ClusterWide, Input, JobStream, Output, StreamId, VariableChange};
use beegate_feel::SECRET_PREFIX;
use beegate_model::{CommandKind, Key};
use beegate_wire::msgpack::json::msgpack_to_json;
use beegate_wire::record::{ExpressionRecord, JobBatchRecord, JobRecord, Record as _};

fn deploy(world: &mut World, inputs: &[(&str, &str)]) {
    let body = start("s") + &mapped_task("a", "work", &io(inputs, &[])) + &flows("s>a");
    world.deploy(&[("p.bpmn", &process("p", &body))]);
}

fn create(world: &mut World, variables: Json) {
    let creation = json!({"bpmnProcessId": "p", "tenantId": TENANT, "variables": variables});
    world.call(CommandKind::CreateProcessInstance, Key::NONE, creation).unwrap();
}

fn with_cluster_variables() -> World {
    let mut world = World::new();
    for (tenant, name, value) in [
        (None, "login", json!({"token": "Bearer camunda.secrets.A"})),
        (Some(TENANT.to_owned()), "login", json!("camunda.secrets.AB")),
        (None, "list", json!(["camunda.secrets.A"])),
        (None, "plain", json!("camunda.secrets.A")),
    ] {
        let value = Some(msgpack(&value));
        let has_secrets = name != "plain";
        let change = VariableChange { tenant, name: name.to_owned(), value, has_secrets };
        world.input(Input::ClusterWide(ClusterWide::Variable(change).into()));
    }
    world
}

fn variables(job: &JobRecord) -> Json {
    serde_json::from_str(&msgpack_to_json(job.variables.as_msgpack()).unwrap()).unwrap()
}

/// The variables `x` and `y` of the next job.
fn poll(world: &mut World) -> Option<Json> {
    poll_for(world, "work")
}

fn poll_for(world: &mut World, job_type: &str) -> Option<Json> {
    let poll = msgpack(&json!({
        "type": job_type, "timeout": 1000, "maxJobsToActivate": 1, "tenantIds": [TENANT], "variables": ["x", "y"],
    }));
    let kind = CommandKind::ActivateJobs;
    let batch = world.send_as((kind.value_type(), kind.intent()), Key::NONE, poll).unwrap();
    JobBatchRecord::from_bytes(&batch).unwrap().jobs.first().map(variables)
}

#[test]
fn only_the_references_of_the_model_are_resolved_and_no_value_is_stored() {
    let table = include_str!("secrets.txt").replace('$', SECRET_PREFIX);
    for row in table.lines().filter(|row| !row.starts_with('#')) {
        let (inputs, expected) = row.split_once(" | ").unwrap();
        let inputs: Vec<_> = inputs.split("; ").filter_map(|text| text.split_once(" > ")).collect();
        let mut world = with_cluster_variables();
        deploy(&mut world, &inputs);
        create(&mut world, json!({"data": "camunda.secrets.AB"}));
        world.restart();
        let received = poll(&mut world);
        assert_eq!(received, serde_json::from_str(expected).ok(), "{row}");
        if received.is_none() {
            let incident = world.view().incidents.remove(0);
            assert_eq!(incident.kind.name(), "SECRET_RESOLUTION_ERROR");
            assert!(incident.message.contains(expected), "{row}: {}", incident.message);
        }
        let stored = world.everything_stored();
        assert!(stored.contains(SECRET_PREFIX) && !stored.contains("-value"), "{row}");
    }
}

#[test]
fn the_worker_of_a_job_based_user_task_gets_its_secret() {
    let mut world = World::new();
    let task = element("userTask", "a", &io(&[("=camunda.secrets.A", "x")], &[]));
    world.deploy(&[("p.bpmn", &process("p", &(start("s") + &task + &flows("s>a"))))]);
    create(&mut world, json!({}));
    let received = poll_for(&mut world, "io.camunda.zeebe:userTask");
    assert_eq!(received, Some(json!({"x": "first-value"})));
    assert!(!world.everything_stored().contains("-value"));
}

#[test]
fn a_missing_secret_blocks_only_its_job_and_its_incident_returns() {
    let mut world = World::new();
    for source in ["=camunda.secrets.NONE", "=camunda.secrets.A"] {
        deploy(&mut world, &[(source, "x")]);
        create(&mut world, json!({}));
    }
    assert_eq!(poll(&mut world), Some(json!({"x": "first-value"})));
    let first = world.check().incidents.remove(0);
    world.call(CommandKind::CompleteJob, first.job.unwrap(), json!({})).unwrap_err();
    resolve(&mut world).unwrap();
    assert!(world.check().incidents[0].key > first.key);
}

#[test]
fn a_variable_named_camunda_takes_precedence() {
    let mut world = World::new();
    deploy(&mut world, &[("=camunda.secrets.NONE", "x")]);
    create(&mut world, json!({"camunda": {"secrets": {"NONE": "own"}}}));
    assert_eq!(poll(&mut world), Some(json!({"x": "own"})));
}

#[test]
fn a_pushed_job_has_its_secrets() {
    let mut world = World::new();
    deploy(&mut world, &[("=camunda.secrets.A", "x")]);
    create(&mut world, json!({}));
    let (key, _) = activate(&mut world, "work", false).remove(0);
    world.call(CommandKind::FailJob, key, json!({"retries": 1, "retryBackoff": 1000})).unwrap();
    let stream = JobStream {
        id: StreamId(1),
        job_type: "work".into(),
        worker: "w".into(),
        timeout_ms: 1000,
        fetch_variables: Vec::new(),
        tenants: vec![TENANT.into()],
        access: Access::UNRESTRICTED,
        with_lease: false,
    };
    world.input(Input::StreamsChanged { streams: vec![stream] });
    world.now.0 += 1000;
    let [Output::PushJob { job, .. }] = &world.input(Input::Tick)[..] else { panic!("no push") };
    assert_eq!(variables(job), json!({"x": "first-value"}));
}

#[test]
fn an_evaluation_gives_placeholders_and_lists_the_secrets_that_it_used() {
    let mut world = with_cluster_variables();
    for (expression, result, names) in [
        ("=camunda.secrets.NONE", "camunda.secrets.NONE", vec!["NONE"]),
        ("=if true then camunda.secrets.B else camunda.secrets.C", "camunda.secrets.B", vec!["B"]),
        ("=camunda.vars.env.login", "camunda.secrets.AB", vec!["AB"]),
        ("=camunda.vars.env.plain", "camunda.secrets.A", vec![]),
        (r#"="camunda.secrets.A""#, "camunda.secrets.A", vec![]),
    ] {
        let request = json!({"expression": expression, "tenantId": TENANT});
        let record = world.call(CommandKind::EvaluateExpression, Key::NONE, request).unwrap();
        let record = ExpressionRecord::from_bytes(&record).unwrap();
        assert_eq!(record.result.0, msgpack(&json!(result)), "{expression}");
        assert_eq!(Vec::from_iter(record.referenced_secrets.iter().map(|used| &used.name)), names);
    }
}
