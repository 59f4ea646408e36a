//! Records for search and exporters.

use serde_json::json;

use super::harness::Cluster;
use super::models::{
    boundary, catch, element, end, flows, message, on_message, on_timer, process, process_with,
    start, task,
};
use crate::{Change, Engine, JobStep, Restoration, TriggerStep};
use beegate_model::{CommandKind, Millis};

fn reported(engine: &mut Engine) -> Vec<String> {
    let name = |change: Change| match change {
        Change::ProcessDeployed(it) => format!("deployed {} {}", it.process_id(), it.version),
        Change::Deployed(it) => format!("deployment of {} process", it.definitions.len()),
        Change::ElementBegan(it) => {
            format!("began {}", it.definition.process.element(it.element).id)
        }
        Change::ElementEnded { element_ref, completed } => {
            let id = &element_ref.definition.process.element(element_ref.element).id;
            format!("{} {id}", if completed { "completed" } else { "ended" })
        }
        Change::FlowTaken { scope, flow, .. } => {
            format!("took {}", scope.definition.process.flow(flow).id)
        }
        Change::VariablesSet { entries, .. } => {
            let names = entries.iter().map(|(name, _)| &*name.0).collect::<Vec<_>>();
            format!("set {}", names.join(" "))
        }
        Change::Job { job, step, .. } => format!("job {step:?} {}", job.retries),
        Change::Incident { resolved, element_ref, .. } => {
            let id = &element_ref.definition.process.element(element_ref.element).id;
            format!("incident at {id}, resolved: {resolved}")
        }
        other => format!("{other:?}"),
    };
    let records = engine.take_records().into_iter().map(|record| record.change);
    let reported = records.filter(|change| !matches!(change, Change::ElementStepped { .. }));
    reported.map(name).collect()
}

#[test]
fn every_step_is_recorded_and_replayed_after_a_restart() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    let body = [start("s"), task("t", "work"), end("e"), flows("s>t>e")].concat();
    cluster.deploy(&process("p", &body));
    let instance = cluster.create(1, "p", json!({"a": 1}));
    let (job, _) = cluster.take(1, "work");
    cluster.fail(job, 0, 0);
    let [(incident, ..)] = cluster.incidents(1)[..] else { panic!("one incident") };
    let record = beegate_wire::record::JobRecord { retries: 2, ..Default::default() };
    cluster.call(1, CommandKind::UpdateJobRetries, job, &record);
    cluster.resolve(incident);
    cluster.take(1, "work");
    cluster.complete(job, json!({"b": 2}));
    assert_eq!(cluster.running(), 0, "{instance} has ended");
    let records = reported(&mut cluster.engines[0]);
    insta::assert_snapshot!(records.join("\n"));

    let mut again = Restoration::new(Engine::new(cluster.engines[0].config.clone()));
    again.history(&cluster.history(1)).unwrap();
    let mut again = again.finish();
    let mut copy = again.take_records();
    assert!(copy.is_sorted_by_key(|record| record.position));
    copy.retain(|record| matches!(&record.change, Change::Job { step: JobStep::Completed, .. }));
    assert_eq!(copy.len(), 1);
    again.record_all(Millis(0));
    assert_eq!(reported(&mut again), ["deployed p 1"], "nothing else is left");
}

#[test]
fn a_variable_is_new_once() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    let body = [start("s"), task("t", "work"), task("u", "more"), end("e"), flows("s>t>u>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({"a": 1}));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({"a": 2, "b": 3}));
    let mut reported = Vec::new();
    for record in cluster.engines[0].take_records() {
        if let Change::VariablesSet { scope, entries, are_new, .. } = record.change
            && scope.key == instance
        {
            reported.extend(entries.into_iter().map(|(name, _)| name.0.into_string()).zip(are_new));
        }
    }
    let expected = [("a", true), ("a", false), ("b", true)];
    assert_eq!(reported, expected.map(|(name, is_new)| (name.to_owned(), is_new)));
}

#[test]
fn timers_and_messages_are_recorded() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    let remind = boundary("b", "t", false, &on_timer("timeCycle", "R/PT1M"));
    let body = [start("s"), task("t", "work"), remind, end("e"), flows("s>t, b>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    cluster.publish(1, "m", "k", 70_000, json!({}));
    cluster.advance(90_000);
    cluster.cancel(instance);
    let steps = cluster.engines[0].take_records().into_iter().filter_map(|record| {
        let Change::Trigger(step) = record.change else { return None };
        match *step {
            TriggerStep::Timer { intent, .. } => Some(format!("timer {intent}")),
            TriggerStep::Message { intent, .. } => Some(format!("message {intent}")),
            TriggerStep::Start { .. } | TriggerStep::StartSubscription(_) => None,
        }
    });
    let expected = "timer CREATED, message PUBLISHED, timer TRIGGERED, timer CREATED, \
                    message EXPIRED, timer CANCELED";
    assert_eq!(steps.collect::<Vec<_>>().join(", "), expected);
}

#[test]
fn a_subscription_ends_as_correlated_or_as_deleted() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    let body = [start("s"), catch("c", &on_message("m")), flows("s>c")].concat();
    cluster.deploy(&process_with("p", &body, &message("m", "=key")));
    cluster.create(1, "p", json!({"key": "k"}));
    cluster.publish(1, "m", "k", 0, json!({}));
    let instance = cluster.create(1, "p", json!({"key": "k"}));
    cluster.cancel(instance);
    let steps = cluster.engines[0].take_records().into_iter().filter_map(|record| {
        let Change::Subscription { state, .. } = record.change else { return None };
        Some(state)
    });
    assert_eq!(steps.collect::<Vec<_>>(), ["CREATED", "CORRELATED", "CREATED", "DELETED"]);
    cluster.check_empty();
}

#[test]
fn a_listener_of_a_cancellation_completes_its_job() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    let of_process = r#"<bpmn:extensionElements><zeebe:executionListeners>
        <zeebe:executionListener eventType="cancel" type="process"/>
        </zeebe:executionListeners></bpmn:extensionElements>"#;
    let of_task = r#"<zeebe:userTask/><zeebe:taskListeners>
        <zeebe:taskListener eventType="canceling" type="task"/></zeebe:taskListeners>"#;
    let user_task = element("userTask", "u", of_task);
    let body = [of_process, &start("s"), &user_task, &task("t", "work"), &flows("s>u, s>t")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    cluster.cancel(instance);
    for job_type in ["task", "process"] {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({}));
    }
    let ends = cluster.engines[0].take_records().into_iter().filter_map(|record| {
        let Change::Job { job, step, .. } = record.change else { return None };
        let is_end = matches!(step, JobStep::Completed | JobStep::Canceled);
        is_end.then(|| format!("{} {step:?}", job.job_type))
    });
    assert_eq!(Vec::from_iter(ends), ["work Canceled", "task Completed", "process Completed"]);
}
