//! Process instance modification and start instructions.

use serde_json::json;

use super::harness::{Cluster, creation, document, done, json as to_json, rejected, with_property};
use super::models::{
    ad_hoc, boundary, element, end, event_sub_process, flows, for_each, gateway, message,
    on_message, on_timer, process, process_with, repeated, start, sub_process, task,
};
use crate::Response;
use beegate_model::{CommandKind, Key, RejectionType};
use beegate_wire::record::{
    ActivateInstruction, MoveInstruction, ProcessInstanceCreationRecord,
    ProcessInstanceModificationRecord, StartInstruction, TerminateByElement, TerminateInstruction,
    VariableInstruction,
};

/// Two tasks, one after the other in a sub-process, and one beside them.
fn model() -> String {
    let inner = [start("is"), task("a", "a"), task("b", "b"), end("ie"), flows("is>a>b>ie")];
    let body = [
        start("s"),
        gateway("parallel", "fork"),
        sub_process("sub", &inner.concat()),
        boundary("late", "sub", true, &on_timer("timeDuration", "PT1H")),
        task("c", "c"),
        end("gone"),
        flows("s>fork>sub, fork>c, late>gone"),
    ];
    process("p", &body.concat())
}

pub(super) fn begin(id: &str) -> ActivateInstruction {
    ActivateInstruction {
        element_id: id.to_owned(),
        ancestor_scope_key: 0,
        variable_instructions: Vec::new(),
        ancestor_scope_keys: Vec::new(),
    }
}

pub(super) fn modify(
    cluster: &mut Cluster,
    instance: Key,
    begun: Vec<ActivateInstruction>,
    ended: &[i64],
) -> Response {
    let end = |key: &i64| TerminateInstruction { element_instance_key: *key };
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        terminate_instructions: ended.iter().map(end).collect(),
        activate_instructions: begun,
        activated_element_instance_keys: Vec::new(),
    };
    cluster.call(1, CommandKind::ModifyProcessInstance, instance, &record)
}

#[test]
fn a_token_is_moved_inside_its_scope() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model());
    let instance = cluster.create(1, "p", json!({"x": 1}));
    let (_, a) = cluster.take(1, "a");
    let variables = |scope: &str, value| VariableInstruction {
        element_id: scope.to_owned(),
        variables: document(value),
    };
    let begun = ActivateInstruction {
        variable_instructions: vec![
            variables("", json!({"global": 1})),
            variables("sub", json!({"inner": 2})),
            variables("b", json!({"own": 3})),
        ],
        ..begin("b")
    };
    let response = modify(&mut cluster, instance, vec![begun], &[a.element_instance_key]);
    let reply: ProcessInstanceModificationRecord = done(&response).1;
    assert_eq!(reply.activate_instructions[0].ancestor_scope_keys.len(), 2);
    assert!(cluster.activate(1, "a", 1).is_empty());
    let (job, b) = cluster.take(1, "b");
    assert_eq!(to_json(&b.variables), json!({"x": 1, "global": 1, "inner": 2, "own": 3}));
    cluster.complete(job, json!({}));
    let (job, c) = cluster.take(1, "c");
    assert_eq!(to_json(&c.variables), json!({"x": 1, "global": 1}));
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn missing_scopes_are_activated_and_emptied_scopes_terminated() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model());
    let instance = cluster.create(1, "p", json!({}));
    let (_, a) = cluster.take(1, "a");
    // With its only task the sub-process ends, and so does its timer.
    done::<ProcessInstanceModificationRecord>(&modify(
        &mut cluster,
        instance,
        Vec::new(),
        &[a.element_instance_key],
    ));
    assert_eq!(cluster.engines[0].observe().timers, 0);
    modify(&mut cluster, instance, vec![begin("b"), begin("a")], &[]);
    assert_eq!(cluster.engines[0].observe().timers, 1);
    assert_eq!(cluster.activate(1, "b", 9).len(), 1);
    let (_, a) = cluster.take(1, "a");
    let (_, c) = cluster.take(1, "c");
    let b = cluster.engines[0].state.elements.children(Key(c.process_instance_key));
    assert_eq!(b.len(), 2);
    // Terminating the last element instance terminates the process instance.
    let rest: Vec<i64> = b.iter().map(|key| key.0).chain([a.element_instance_key]).collect();
    modify(&mut cluster, instance, Vec::new(), &rest);
    cluster.check_empty();
}

#[test]
fn an_invalid_modification_changes_nothing() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model());
    let instance = cluster.create(1, "p", json!({}));
    let before = cluster.engines[0].state.elements.clone();
    let with_ancestor = |key| ActivateInstruction { ancestor_scope_key: key, ..begin("b") };
    let with_scope = |scope: &str| ActivateInstruction {
        variable_instructions: vec![VariableInstruction {
            element_id: scope.to_owned(),
            variables: document(json!({"a": 1})),
        }],
        ..begin("b")
    };
    for (instructions, ended, expected) in [
        (vec![begin("c"), begin("nope")], vec![], "an element that could not be found: 'nope'"),
        (vec![begin("c")], vec![123], "an element instance that could not be found: '123'"),
        (vec![begin("is")], vec![], "type 'START_EVENT' is not supported"),
        (vec![begin("late")], vec![], "type 'BOUNDARY_EVENT' is not supported"),
        (vec![with_ancestor(77)], vec![], "not in an active state: '77'"),
        (vec![with_scope("c")], vec![], "doesn't belong to the activating element's flow scope"),
    ] {
        let response = modify(&mut cluster, instance, instructions, &ended);
        let (rejection, reason) = rejected(&response);
        assert_eq!(rejection, RejectionType::InvalidArgument, "{reason}");
        assert!(reason.starts_with("Expected to modify instance of process 'p' but "), "{reason}");
        assert!(reason.contains(expected), "{reason}");
    }
    assert!(cluster.engines[0].state.elements == before);
}

#[test]
fn start_instructions_work_inside_sub_processes() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model());
    let instruction = |id: &str| StartInstruction { element_id: id.to_owned() };
    let record = ProcessInstanceCreationRecord {
        start_instructions: vec![instruction("b"), instruction("c")],
        ..creation("p", json!({}))
    };
    let kind = CommandKind::CreateProcessInstance;
    done::<ProcessInstanceCreationRecord>(&cluster.call(1, kind, Key::NONE, &record));
    assert!(cluster.activate(1, "a", 1).is_empty());
    for job_type in ["b", "c"] {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn elements_are_moved_and_terminated_by_id() {
    let mut cluster = Cluster::new(1);
    let inner = [start("is"), task("a", "a"), task("b", "b"), end("ie"), flows("is>a>b>ie")];
    let body = [start("s"), sub_process("sub", &inner.concat()), end("e"), flows("s>sub>e")];
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({}));
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        terminate_instructions: Vec::new(),
        activate_instructions: Vec::new(),
        activated_element_instance_keys: Vec::new(),
    };
    let moved = MoveInstruction {
        source_element_id: "a".to_owned(),
        target_element_id: "b".to_owned(),
        infer_ancestor_scope: true,
        ..MoveInstruction::default()
    };
    let kind = CommandKind::ModifyProcessInstance;
    cluster.send(1, kind, instance, with_property(&record, "moveInstructions", &vec![moved]));
    assert!(cluster.activate(1, "a", 1).is_empty());
    assert_eq!(cluster.activate(1, "b", 2).len(), 1);
    let ended = TerminateByElement { element_id: "b".to_owned(), ..TerminateByElement::default() };
    cluster.send(1, kind, instance, with_property(&record, "terminateInstructions", &vec![ended]));
    cluster.check_empty();
}

pub(super) fn move_tokens(
    cluster: &mut Cluster,
    instance: Key,
    instruction: MoveInstruction,
) -> Response {
    let record = ProcessInstanceModificationRecord {
        process_instance_key: instance.0,
        terminate_instructions: Vec::new(),
        activate_instructions: Vec::new(),
        activated_element_instance_keys: Vec::new(),
    };
    let value = with_property(&record, "moveInstructions", &vec![instruction]);
    let request = cluster.send(1, CommandKind::ModifyProcessInstance, instance, value);
    cluster.replies.remove(&request).expect("a response")
}

pub(super) fn by_id(source: &str, target: &str) -> MoveInstruction {
    MoveInstruction {
        source_element_id: source.to_owned(),
        target_element_id: target.to_owned(),
        ..MoveInstruction::default()
    }
}

/// An instance of `activity`, which has the id `sub` and is followed by the task `z`.
fn running(activity: &str) -> (Cluster, Key) {
    let mut cluster = Cluster::new(1);
    let body = [start("s"), activity.to_owned(), task("z", "z"), flows("s>sub>z")].concat();
    cluster.deploy(&process_with("p", &body, &message("m", "=key")));
    let instance = cluster.create(1, "p", json!({}));
    (cluster, instance)
}

fn two_iterations() -> String {
    let inner =
        [for_each("[1, 2]", false), start("is"), task("a", "a"), task("b", "b"), flows("is>a>b")];
    sub_process("sub", &inner.concat())
}

#[test]
fn a_multi_instance_activity_moves_as_one_token() {
    let repeated_task = repeated(&task("sub", "a"), &for_each("[1, 2, 3]", false));
    for (activity, source) in [(repeated_task, "sub"), (two_iterations(), "sub")] {
        for infer_ancestor_scope in [false, true] {
            let (mut cluster, instance) = running(&activity);
            move_tokens(
                &mut cluster,
                instance,
                MoveInstruction { infer_ancestor_scope, ..by_id(source, "z") },
            );
            assert_eq!(cluster.active(instance), ["z"]);
        }
    }
}

#[test]
fn tokens_move_within_their_inner_instance() {
    let (mut cluster, instance) = running(&two_iterations());
    let ambiguous = modify(&mut cluster, instance, vec![begin("b")], &[]);
    assert!(rejected(&ambiguous).1.contains("more than one active instance"));
    let one = MoveInstruction {
        source_element_instance_key: cluster.key_of(1, "a").0,
        use_source_parent: true,
        ..by_id("", "b")
    };
    move_tokens(&mut cluster, instance, one);
    assert_eq!(cluster.active(instance), ["a", "b", "sub", "sub", "sub"]);
    move_tokens(
        &mut cluster,
        instance,
        MoveInstruction { infer_ancestor_scope: true, ..by_id("a", "b") },
    );
    for (item, (job, record)) in (1..).zip(cluster.activate(1, "b", 9)) {
        assert_eq!(to_json(&record.variables)["item"], json!(item));
        cluster.complete(job, json!({}));
    }
    assert_eq!(cluster.active(instance), ["z"]);
    let new_iteration = modify(&mut cluster, instance, vec![begin("b")], &[]);
    assert!(rejected(&new_iteration).1.contains("activation of multi-instance element"));
}

#[test]
fn tokens_move_into_and_within_an_ad_hoc_sub_process() {
    let (mut cluster, instance) = running(&ad_hoc("sub", "", &(task("a", "a") + &task("b", "b"))));
    modify(&mut cluster, instance, vec![begin("a")], &[]);
    move_tokens(&mut cluster, instance, by_id("a", "b"));
    assert_eq!(cluster.active(instance), ["b", "sub", "sub"]);
    let (job, _) = cluster.take(1, "b");
    cluster.complete(job, json!({}));
    assert_eq!(cluster.active(instance), ["z"]);
}

#[test]
fn an_activated_event_sub_process_starts_without_interrupting() {
    let handler = [task("h", "h"), flows("esp-start>h")].concat();
    let watcher = event_sub_process("esp", true, &on_timer("timeDuration", "PT1H"), &handler);
    let (mut cluster, instance) = running(&(task("sub", "a") + &watcher));
    modify(&mut cluster, instance, vec![begin("esp")], &[]);
    assert_eq!(cluster.active(instance), ["esp", "h", "sub"]);
}

#[test]
fn variables_are_set_before_a_new_scope_subscribes() {
    let inner = sub_process("other", &[start("is"), task("a", "a"), flows("is>a")].concat());
    let watcher = boundary("b", "other", true, &on_message("m"));
    let (mut cluster, instance) =
        running(&[task("sub", "t"), inner, watcher, end("e"), flows("z>other, b>e")].concat());
    let key =
        VariableInstruction { element_id: String::new(), variables: document(json!({"key": "k"})) };
    modify(
        &mut cluster,
        instance,
        vec![ActivateInstruction { variable_instructions: vec![key], ..begin("a") }],
        &[],
    );
    assert_eq!(cluster.active(instance), ["a", "other", "sub"]);
    cluster.publish(1, "m", "k", 0, json!({}));
    assert_eq!(cluster.active(instance), ["sub"]);
}

#[test]
fn an_ancestor_gets_a_new_sub_process_and_a_required_scope_is_not_terminated() {
    let (mut cluster, instance) =
        running(&sub_process("sub", &[start("is"), task("a", "a"), flows("is>a")].concat()));
    let sub = cluster.key_of(1, "sub").0;
    let response = modify(&mut cluster, instance, vec![begin("a")], &[sub]);
    assert!(rejected(&response).1.contains("is also being terminated"));
    let in_process = ActivateInstruction { ancestor_scope_key: instance.0, ..begin("a") };
    modify(&mut cluster, instance, vec![in_process], &[]);
    assert_eq!(cluster.active(instance), ["a", "a", "sub", "sub"]);
}

#[test]
fn a_terminated_user_task_calls_no_canceling_listener() {
    let listener = r#"<zeebe:userTask/><zeebe:taskListeners>
        <zeebe:taskListener eventType="canceling" type="listener"/></zeebe:taskListeners>"#;
    let inner = [start("is"), element("userTask", "u", listener), flows("is>u")].concat();
    for source in ["u", "sub"] {
        let (mut cluster, instance) = running(&sub_process("sub", &inner));
        move_tokens(&mut cluster, instance, by_id(source, "z"));
        assert_eq!(cluster.active(instance), ["z"]);
        assert_eq!(cluster.engines[0].observe().user_tasks, 0);
    }
}
