//! Process instance migration.

use serde_json::json;

use super::compensation::{ALL, undoable};
use super::conditions::on;
use super::harness::{Cluster, done, rejected};
use super::models::{
    associations_last, boundary, element, end, event_sub_process, flows, for_each, gateway,
    message, on_message, on_timer, process_with, repeated, start, sub_process, task, throw,
};
use crate::Response;
use crate::state::Entry;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    MappingInstruction, ProcessInstanceMigrationRecord, ProcessInstanceRecord, UserTaskRecord,
};

fn migrate(cluster: &mut Cluster, instance: Key, target: i64, plan: &[(&str, &str)]) -> Response {
    let mapping = |(from, to): &(&str, &str)| MappingInstruction {
        source_element_id: (*from).to_owned(),
        target_element_id: (*to).to_owned(),
    };
    let record = ProcessInstanceMigrationRecord {
        process_instance_key: instance.0,
        target_process_definition_key: target,
        mapping_instructions: plan.iter().map(mapping).collect(),
    };
    cluster.call(1, CommandKind::MigrateProcessInstance, instance, &record)
}

fn deploy(cluster: &mut Cluster, id: &str, body: &str) -> i64 {
    let deployed = cluster.deploy_as(
        &format!("{id}.bpmn"),
        &process_with(id, &associations_last(body), &message("m", "=key")),
    );
    deployed.processes_metadata[0].process_definition_key
}

#[test]
fn active_elements_continue_as_their_targets() {
    let mut cluster = Cluster::new(1);
    let inner = |id: &str| [start("is"), task(id, "inner"), flows(&format!("is>{id}"))].concat();
    let body = |sub: &str, inner_task: &str, late: &str, after: &str| {
        [
            start("s"),
            gateway("parallel", "fork"),
            sub_process(sub, &inner(inner_task)),
            boundary(late, sub, true, &on_timer("timeDuration", "PT1H")),
            gateway("parallel", "join"),
            task(after, after),
            end("e"),
            flows(&format!("s>fork>{sub}>join, fork>join>{after}>e, {late}>e")),
        ]
        .concat()
    };
    deploy(&mut cluster, "old", &body("a", "b", "late", "after"));
    let new = deploy(&mut cluster, "new", &body("x", "y", "never", "other"));
    for timer_mapped in [false, true] {
        let mut plan = vec![("a", "x"), ("b", "y"), ("join", "join"), ("fork-join", "fork-join")];
        plan.extend(timer_mapped.then_some(("late", "never")));
        let instance = cluster.create(1, "old", json!({}));
        cluster.advance(1_800_000);
        let migrated: ProcessInstanceMigrationRecord =
            done(&migrate(&mut cluster, instance, new, &plan)).1;
        assert_eq!(migrated.target_process_definition_key, new);
        let (job, record) = cluster.take(1, "inner");
        assert_eq!((record.bpmn_process_id.as_str(), record.element_id.as_str()), ("new", "y"));
        cluster.complete(job, json!({}));
        let (job, _) = cluster.take(1, "other");
        cluster.complete(job, json!({}));
        cluster.check_empty();
        // Again, until the timer fires: at its original time, or an hour after the migration.
        let instance = cluster.create(1, "old", json!({}));
        cluster.advance(1_800_000);
        migrate(&mut cluster, instance, new, &plan);
        cluster.advance(1_800_001);
        assert_eq!(cluster.engines[0].observe().timers, usize::from(!timer_mapped));
        cluster.advance(1_800_001);
        assert_eq!(cluster.engines[0].observe().jobs_activatable, 0);
        let record = ProcessInstanceRecord::default();
        cluster.call(1, CommandKind::CancelProcessInstance, instance, &record);
        cluster.check_empty();
    }
}

#[test]
fn invalid_plans_are_rejected() {
    let mut cluster = Cluster::new(1);
    let plain = [start("s"), task("t", "work"), end("e"), flows("s>t>e")].concat();
    deploy(&mut cluster, "old", &plain);
    let inner = [start("is"), task("in", "work"), flows("is>in")].concat();
    let body = [start("s"), sub_process("sub", &inner), task("t2", "work"), flows("s>sub>t2")];
    let new = deploy(&mut cluster, "new", &body.concat());
    let instance = cluster.create(1, "old", json!({}));
    for (target, plan, rejection, expected) in [
        (12, vec![], RejectionType::NotFound, "no process definition found with key '12'"),
        (new, vec![], RejectionType::InvalidState, "active element with id 't'"),
        (
            new,
            vec![("x", "t2")],
            RejectionType::InvalidArgument,
            "non-existing source element id 'x'",
        ),
        (
            new,
            vec![("t", "x")],
            RejectionType::InvalidArgument,
            "non-existing target element id 'x'",
        ),
        (new, vec![("t", "t2"), ("t", "in")], RejectionType::InvalidArgument, "duplicate source"),
        (new, vec![("t", "sub")], RejectionType::InvalidState, "different type 'SUB_PROCESS'"),
        (new, vec![("t", "in")], RejectionType::InvalidState, "the flow scope of active element"),
    ] {
        let response = migrate(&mut cluster, instance, target, &plan);
        let (found, reason) = rejected(&response);
        assert_eq!(found, rejection, "{reason}");
        assert!(reason.contains(expected), "{reason}");
    }
    done::<ProcessInstanceMigrationRecord>(&migrate(&mut cluster, instance, new, &[("t", "t2")]));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

/// An instance of `source`, and the key of `target`. Both bodies follow the start event `s`.
fn before_migration(source: &str, target: &str) -> (Cluster, Key, i64) {
    let mut cluster = Cluster::new(1);
    deploy(&mut cluster, "old", &(start("s") + source));
    let target = deploy(&mut cluster, "new", &(start("s") + target));
    let instance = cluster.create(1, "old", json!({"key": "k", "group": "hr"}));
    (cluster, instance, target)
}

/// Parses a plan such as `"a, b>c"`, in which `a` keeps its id.
fn plan(text: &str) -> Vec<(&str, &str)> {
    text.split(", ").map(|step| step.split_once('>').unwrap_or((step, step))).collect()
}

fn joined(join: &str, branches: &[&str]) -> String {
    let branch = |id: &&str| task(id, id) + &flows(&format!("fork>{id}>{join}"));
    let branches: String = branches.iter().map(branch).collect();
    let rest = flows(&format!("s>fork>{join}>z"));
    [gateway("parallel", "fork"), gateway("parallel", join), task("z", "z"), branches, rest]
        .concat()
}

#[test]
fn the_documented_limitations_are_enforced() {
    let a = [task("a", "a"), end("e"), flows("s>a")].concat();
    let on = |id: &str, activity, trigger: &str| {
        boundary(id, activity, true, trigger) + &flows(&format!("{id}>e"))
    };
    let with = |more: &[&String]| more.iter().fold(a.clone(), |all, part| all + part);
    let hour = on_timer("timeDuration", "PT1H");
    let timer = on("b", "a", &hour);
    let second = on("d", "a", &hour);
    let letter = on("b", "a", &on_message("m"));
    let elsewhere = task("x", "x") + &on("b", "x", &hour) + &flows("a>x");
    let watcher = |trigger: &str| event_sub_process("esp", true, trigger, "");
    let each = |sequential| repeated(&task("a", "a"), &for_each("[1]", sequential)) + &flows("s>a");
    let user = |extensions| element("userTask", "a", extensions) + &flows("s>a");
    let join = joined("j", &["a"]);
    for (source, target, steps, expected) in [
        (with(&[&timer]), with(&[&letter]), "a, b", "different event types"),
        (
            with(&[&watcher(&hour)]),
            with(&[&watcher(&on_message("m"))]),
            "a, esp-start",
            "different event types",
        ),
        (with(&[&timer]), with(&[&elsewhere]), "a, b", "detach the catch event"),
        (with(&[&timer, &second]), with(&[&timer]), "a, b, d>b", "cannot be merged"),
        (with(&[&letter]), with(&[&letter]), "a", "already subscribed to with name 'm'"),
        (each(false), each(true), "a", "different loop characteristics"),
        (each(true), each(false), "a", "different loop characteristics"),
        (a.clone(), each(false), "a", "different type 'MULTI_INSTANCE_BODY'"),
        (user("<zeebe:userTask/>"), user(""), "a", "different implementation"),
        (join.clone(), join.clone(), "a, fork-j", "Joining gateways"),
        (join.clone(), join.clone(), "a, j", "taken sequence flow with id 'fork-j'"),
        (
            join.clone(),
            join.clone(),
            "a, j, fork-j>s-fork",
            "must connect to the mapped target gateway",
        ),
        (
            joined("j", &["a", "b"]),
            join.clone(),
            "a, b>a, j, fork-j",
            "less incoming sequence flows",
        ),
    ] {
        let (mut cluster, instance, target) = before_migration(&source, &target);
        let before = cluster.engines[0].state.elements.clone();
        let response = migrate(&mut cluster, instance, target, &plan(steps));
        let (_, reason) = rejected(&response);
        assert!(reason.contains(expected), "{reason}");
        assert!(cluster.engines[0].state.elements == before);
    }
}

#[test]
fn a_token_at_a_join_follows_the_mapping_of_its_flow() {
    let (mut cluster, instance, target) =
        before_migration(&joined("j", &["a"]), &joined("k", &["b"]));
    migrate(&mut cluster, instance, target, &plan("a>b, j>k, fork-j>fork-k"));
    let (job, _) = cluster.take(1, "a");
    cluster.complete(job, json!({}));
    assert_eq!(cluster.active(instance), ["z"]);
}

#[test]
fn a_compensation_follows_its_boundary_event_or_is_dropped() {
    let flat = |id: &str| undoable(id) + &flows(&format!("s>{id}>w"));
    let nested = |id: &str| {
        let inner = [start("is"), undoable(id), flows(&format!("is>{id}"))].concat();
        sub_process(&format!("in-{id}"), &inner) + &flows(&format!("s>in-{id}>w"))
    };
    let rest = [task("w", "w"), throw("undo", ALL), flows("w>undo")].concat();
    for (source, target, steps, expected) in [
        (flat("a"), flat("n"), "w, a-b>n-b", vec!["n-handler", "undo"]),
        (nested("a"), nested("n"), "w, a-b>n-b", vec!["n-handler", "undo"]),
        (flat("a"), flat("a"), "w", vec![]),
    ] {
        let (mut cluster, instance, target) =
            before_migration(&(source + &rest), &(target + &rest));
        let (job, _) = cluster.take(1, "a");
        cluster.complete(job, json!({}));
        done::<ProcessInstanceMigrationRecord>(&migrate(
            &mut cluster,
            instance,
            target,
            &plan(steps),
        ));
        let (job, _) = cluster.take(1, "w");
        cluster.complete(job, json!({}));
        assert_eq!(cluster.active(instance), expected);
    }
}

#[test]
fn a_message_subscription_takes_the_process_and_interrupting_flag_of_its_target() {
    let model = |interrupting| {
        let letter = boundary("b", "a", interrupting, &on_message("m"));
        [task("a", "a"), letter, task("h", "h"), flows("s>a, b>h")].concat()
    };
    for (interrupting, expected) in [(false, vec!["a", "h", "h"]), (true, vec!["h"])] {
        let (mut cluster, instance, target) =
            before_migration(&model(!interrupting), &model(interrupting));
        migrate(&mut cluster, instance, target, &plan("a, b"));
        // A message reaches one instance of each process.
        let other = cluster.create(1, "old", json!({"key": "k"}));
        cluster.publish(1, "m", "k", 0, json!({}));
        assert!(cluster.active(other).contains(&"h".to_owned()));
        cluster.publish(1, "m", "k", 0, json!({}));
        assert_eq!(cluster.active(instance), expected);
    }
}

#[test]
fn a_job_based_user_task_becomes_a_native_one() {
    let user = |extensions| element("userTask", "u", extensions) + &flows("s>u");
    let source = user(r#"<zeebe:assignmentDefinition assignee="ann" candidateGroups="=[group]"/>"#);
    let target = user(
        r#"<zeebe:userTask/><zeebe:assignmentDefinition assignee="bob" candidateGroups="it"/>"#,
    );
    let (mut cluster, instance, target) = before_migration(&source, &target);
    for _ in 0..2 {
        done::<ProcessInstanceMigrationRecord>(&migrate(
            &mut cluster,
            instance,
            target,
            &plan("u"),
        ));
    }
    let task = cluster.engines[0].state.user_tasks.iter().next().expect("a task").clone();
    assert_eq!((task.assignee.as_str(), task.priority), ("bob", 50));
    assert_eq!(task.candidate_groups, ["hr"]);
    cluster.call(1, CommandKind::CompleteUserTask, task.key, &UserTaskRecord::default());
    cluster.check_empty();
}

#[test]
fn mapped_conditional_events_keep_their_conditions() {
    let mut cluster = Cluster::new(1);
    let body = |first: &str, second: &str| {
        [
            start("s"),
            task("t", "work"),
            boundary("a", "t", false, &on(first, "")),
            boundary("b", "t", false, &on(second, "")),
            task("after-a", "a"),
            task("after-b", "b"),
            flows("s>t, a>after-a, b>after-b"),
        ]
        .concat()
    };
    deploy(&mut cluster, "old", &body("=x", "=y"));
    let new = deploy(&mut cluster, "new", &body("=z", "=z"));
    let instance = cluster.create(1, "old", json!({}));
    let plan = [("t", "t"), ("a", "b"), ("b", "a")];
    done::<ProcessInstanceMigrationRecord>(&migrate(&mut cluster, instance, new, &plan));
    for (variable, expected) in [("z", [0, 0]), ("x", [0, 1]), ("y", [1, 0])] {
        cluster.set_variables(instance, json!({variable: true}), false);
        let jobs = ["a", "b"].map(|job_type| cluster.activate(1, job_type, 9).len());
        assert_eq!(jobs, expected, "{variable}");
    }
}

#[test]
fn an_instance_is_not_migrated_before_its_start_instructions_are_applied() {
    let mut cluster = Cluster::new(1);
    let listener = r#"<bpmn:extensionElements><zeebe:executionListeners>
        <zeebe:executionListener eventType="start" type="before"/>
        </zeebe:executionListeners></bpmn:extensionElements>"#;
    let body = [listener, &start("s"), &task("a", "a"), &task("b", "b"), &flows("s>a>b")].concat();
    deploy(&mut cluster, "p", &body);
    let target = deploy(&mut cluster, "q", &body);
    let instance = cluster.create(1, "p", json!({}));
    // Only the data of earlier releases has start instructions that wait for a listener.
    let elements = &mut cluster.engines[0].state.elements;
    let waiting = elements.get(instance).expect("the instance").clone();
    let starts = Vec::from_iter(waiting.definition.process.find("b"));
    elements.update(instance, |it| it.entry = Entry::Elements(starts));
    let refused = migrate(&mut cluster, instance, target, &[("b", "b")]);
    let (kind, reason) = rejected(&refused);
    assert_eq!(kind, RejectionType::InvalidState);
    assert!(reason.contains("its start instructions have not been applied"), "{reason}");

    cluster.engines[0].state.elements.update(instance, |it| it.entry = waiting.entry);
    done::<ProcessInstanceMigrationRecord>(&migrate(&mut cluster, instance, target, &[("b", "b")]));
}
