//! The memory that variables take: in waiting process instances, in records and in the log.

use std::assert_matches;

use serde_json::{Value as Json, json};

use super::harness::{Cluster, creation, document, json as to_json};
use super::models::{
    catch, element, flows, for_each, io, mapped_task, message, on_message, on_signal, one_task,
    process, process_with, repeated, signal, start, sub_process, task,
};
use crate::{Access, CommandInput, Engine, Input, RequestId, Response, Restoration};
use beegate_model::{CommandKind, ErrorCode, IDEMPOTENCY_CLAIM, Key};
use beegate_wire::record::{MessageRecord, Record as _, SignalRecord};

/// The bytes that each instance holds while it waits at its second task.
fn held(begin: impl Fn(&mut Cluster, usize)) -> usize {
    const INSTANCES: usize = 300;
    let mut cluster = Cluster::new(1);
    let event = catch("m", &on_message("begin")).replace("intermediateCatchEvent", "startEvent");
    let body = [start("s"), event, task("a", "first"), task("b", "second"), flows("s>a>b, m>a")];
    cluster.deploy(&process_with("p", &body.concat(), &message("begin", "=1")));
    let mut engine = None;
    let allocated = allocation_counter::measure(|| {
        for number in 0..INSTANCES {
            begin(&mut cluster, number);
            let (job, _) = cluster.take(1, "first");
            cluster.complete(job, json!({"isChecked": true}));
        }
        cluster.advance(1);
        engine = cluster.into_engines().pop();
    });
    assert_eq!(engine.unwrap().observe().jobs_activatable, INSTANCES);
    usize::try_from(allocated.bytes_current).unwrap() / INSTANCES
}

#[test]
fn a_waiting_instance_holds_its_variables_once_and_little_more() {
    // No two are equal, so that nothing is shared.
    let text = |number: usize| json!({"text": format!("{number:01000}")});
    let fields = (0..35).map(|i| (format!("orderField{i:02}"), json!(format!("value-{i:05}"))));
    let fields = Json::from_iter(fields);
    assert!(fields.to_string().len() > 1000);
    let held = [
        held(|cluster, number| _ = cluster.create(1, "p", text(number))),
        held(|cluster, number| _ = cluster.publish(1, "begin", "", 0, text(number))),
        held(|cluster, _| _ = cluster.create(1, "p", fields.clone())),
    ];
    let is_small =
        held.iter().zip([2_420, 2_420, 2_850]).all(|(it, max)| (1_000..max).contains(it));
    assert!(is_small, "{held:?}");
}

const LARGE: usize = 100_000;

fn large(letter: &str) -> Json {
    json!({"large": letter.repeat(LARGE)})
}

/// A process that repeats an activity 50 times in parallel.
fn fifty_of(activity: &str) -> String {
    let activity = repeated(activity, &for_each("for i in 1..50 return i", false));
    process("p", &[start("s"), activity, flows("s>a")].concat())
}

/// Checks that the 50 jobs that `run` creates see one copy of a large variable: in the state with its
/// records, in the log, in a snapshot, and after a restart from either.
#[track_caller]
fn assert_shared(run: impl FnOnce(&mut Cluster)) {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    let held = |work: &mut dyn FnMut()| allocation_counter::measure(work).bytes_current as usize;
    let mut run = Some(run);
    let running = held(&mut || run.take().unwrap()(&mut cluster));
    let log = cluster.history(1);
    let snapshot = cluster.engines[0].snapshot().unwrap();
    let mut again = Restoration::new(Engine::new(cluster.engines[0].config.clone()));
    let replayed = held(&mut || again.history(&log).unwrap());
    let mut again = Restoration::new(Engine::new(cluster.engines[0].config.clone()));
    let restored = held(&mut || again.snapshot(&snapshot).unwrap());
    let sizes = [running, log.len(), snapshot.len(), replayed, restored];
    assert!(sizes.iter().all(|size| (LARGE..25 * LARGE).contains(size)), "{sizes:?}");
    assert_eq!(cluster.engines[0].observe().jobs_activatable, 50);
    let (_, job) = cluster.activate(1, "work", 1).remove(0);
    assert!(to_json(&job.variables)["large"] == large("x")["large"]);
}

#[test]
fn called_processes_share_the_variables_of_their_caller() {
    assert_shared(|cluster| {
        cluster.deploy(&one_task("q", "work"));
        let call = element("callActivity", "a", r#"<zeebe:calledElement processId="q"/>"#);
        cluster.deploy(&fifty_of(&call));
        cluster.create(1, "p", large("x"));
    });
}

#[test]
fn loops_over_the_same_list_share_it() {
    assert_shared(|cluster| {
        let each = repeated(&task("a", "work"), &for_each("[1, large]", true));
        cluster.deploy(&process("p", &[start("s"), each, flows("s>a")].concat()));
        (0..50).for_each(|_| _ = cluster.create(1, "p", large("x")));
    });
}

#[test]
fn buffered_messages_share_equal_variables() {
    let mut cluster = Cluster::new(1);
    (0..5).for_each(|_| _ = cluster.publish(1, "m", "k", 1_000, large("x")));
    let log = cluster.history(1);
    let snapshot = cluster.engines[0].snapshot().unwrap();
    let sizes = [cluster.engines[0].state.variable_bytes(), log.len(), snapshot.len()];
    assert_eq!(sizes.map(|size| size / LARGE), [1, 1, 1]);
}

#[test]
fn a_mapping_shares_the_value_of_its_source() {
    assert_shared(|cluster| {
        cluster.deploy(&fifty_of(&mapped_task("a", "work", &io(&[("=large", "copy")], &[]))));
        cluster.create(1, "p", large("x"));
    });
}

#[test]
fn instances_share_equal_values_of_separate_commands() {
    assert_shared(|cluster| {
        cluster.deploy(&one_task("p", "work"));
        (0..50).for_each(|_| _ = cluster.create(1, "p", large("x")));
    });
}

#[test]
fn the_receivers_of_a_signal_share_its_variables() {
    assert_shared(|cluster| {
        let body = [start("s"), catch("c", &on_signal("go")), task("t", "work"), flows("s>c>t")];
        cluster.deploy(&process_with("p", &body.concat(), &signal("go")));
        (0..50).for_each(|_| _ = cluster.create(1, "p", json!({})));
        let signal_name = "go".to_owned();
        let variables = document(large("x"));
        let record = SignalRecord { signal_name, variables, ..SignalRecord::default() };
        cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &record);
    });
}

#[test]
fn the_log_refers_to_values_of_earlier_writes_but_never_across_a_snapshot() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one_task("p", "work"));
    let deployment = cluster.history(1);
    let now = cluster.now;
    let mut engine = cluster.into_engines().remove(0);
    let create = |engine: &mut Engine, letter| {
        let kind = CommandKind::CreateProcessInstance;
        let command = CommandInput {
            request: RequestId(1),
            value_type: kind.value_type(),
            intent: kind.intent(),
            key: Key::NONE,
            operation_reference: None,
            access: Access::UNRESTRICTED,
            value: creation("p", large(letter)).to_bytes(),
        };
        engine.handle(now, Input::Command(command), &mut Vec::new());
        engine.encode_history().unwrap()
    };
    let before = ["x", "y", "x"].map(|letter| create(&mut engine, letter));
    let snapshot = engine.snapshot().unwrap();
    let after = ["y", "x", "y"].map(|letter| create(&mut engine, letter));
    for writes in [&before, &after] {
        assert_eq!(writes.each_ref().map(|write| write.len() / LARGE), [1, 1, 0]);
    }
    // The snapshot either replaces the earlier writes, or is abandoned.
    let all = [&[deployment][..], &before, &after].concat();
    for (snapshot, writes) in [(&snapshot[..], &after[..]), (&[], &all)] {
        let mut again = Restoration::new(Engine::new(engine.config.clone()));
        again.snapshot(snapshot).unwrap();
        writes.iter().for_each(|write| again.history(write).unwrap());
        assert!(again.finish().state == engine.state);
    }
    let mut again = Restoration::new(Engine::new(engine.config.clone()));
    again.snapshot(&snapshot).unwrap();
    let error = again.history(&after[2]).unwrap_err().to_string();
    assert!(error.contains("no value has the number 0"), "{error}");
}

fn refusal(cluster: &mut Cluster) -> Option<String> {
    match cluster.call(1, CommandKind::CreateProcessInstance, Key::NONE, &creation("p", json!({})))
    {
        Response::Error { code: ErrorCode::ResourceExhausted, message } => Some(message),
        _ => None,
    }
}

#[test]
fn over_the_budget_new_work_is_refused_until_other_work_ends() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = 2 * LARGE);
    cluster.deploy(&one_task("p", "work"));
    let [first, _] = ["x", "y"].map(|letter| cluster.create(1, "p", large(letter)));
    let reason = refusal(&mut cluster).unwrap();
    assert!(reason.contains("`broker.variables_size` is 200000"), "{reason}");
    let message = MessageRecord { name: "m".to_owned(), ..MessageRecord::default() };
    let response = cluster.call(1, CommandKind::PublishMessage, Key::NONE, &message);
    assert_matches!(response, Response::Error { .. });
    cluster.cancel(first);

    cluster.publish(1, "m", "k", 1_000, large("z"));
    assert!(refusal(&mut cluster).is_some(), "a buffered message counts");
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, large("w"));
    cluster.advance(1_000);
    assert_eq!(cluster.engines[0].state.variable_bytes(), 0);
    assert_eq!(refusal(&mut cluster), None);
}

#[test]
fn claims_and_variables_do_not_take_each_others_room() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = LARGE);
    cluster.deploy(&one_task("p", "work"));
    let claim =
        |cluster: &mut Cluster| match cluster.publish(1, IDEMPOTENCY_CLAIM, "k", 9, json!({})) {
            Response::Error { message, .. } => Some(message),
            _ => None,
        };
    let reason = (0..1_000).find_map(|_| claim(&mut cluster)).expect("claims are limited");
    assert!(reason.contains("`idempotency.ttl`"), "{reason}");
    cluster.create(1, "p", large("x"));

    cluster.advance(9);
    assert!(refusal(&mut cluster).is_some());
    assert_eq!(claim(&mut cluster), None);
}

#[test]
fn a_refusal_names_what_fills_the_budget() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = LARGE);
    cluster.publish(1, "m", "k", 1_000, large("z"));
    let engine = &cluster.engines[0];
    let reason = crate::execution::overload::full(&engine.config, &engine.state).expect("full");
    assert!(reason.starts_with("buffered messages take") && reason.contains("expire"), "{reason}");
}

#[test]
fn a_process_that_fills_twice_the_budget_by_itself_gets_an_incident() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = 5 * LARGE);
    let own = io(&[("=large + string(item)", "own")], &[]);
    cluster.deploy(&fifty_of(&mapped_task("a", "work", &own)));
    let request = cluster.start(1, "p", large("x"));
    assert_eq!(cluster.engines[0].observe().jobs_activatable, 9);
    while cluster.running() > 0 {
        for (job, _) in cluster.activate(1, "work", 50) {
            cluster.complete(job, json!({}));
        }
        for (incident, _, message) in cluster.incidents(1) {
            assert!(message.contains("`broker.variables_size`"), "{message}");
            cluster.resolve(incident);
        }
    }
    assert!(cluster.result(request) == large("x"));
    assert_eq!(cluster.engines[0].state.variable_bytes(), 0);
}

#[test]
fn a_recursion_stops_at_twice_the_budget() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = 5 * LARGE);
    let longer = io(&[("=large + \"x\"", "large")], &[]);
    let call = element(
        "callActivity",
        "a",
        &format!(r#"<zeebe:calledElement processId="=&quot;p&quot;"/>{longer}"#),
    );
    cluster.deploy(&process("p", &[start("s"), call, flows("s>a")].concat()));
    cluster.create(1, "p", large("x"));
    assert_eq!((cluster.running(), cluster.incidents(1).len()), (10, 1));
}

#[test]
fn collections_count_against_the_budget() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = 3 * LARGE);
    let loop_over = for_each("[large, 1]", true)
        .replace("inputElement=", r#"outputCollection="out" outputElement="=item" inputElement="#);
    let body = [start("s"), repeated(&task("a", "work"), &loop_over), flows("s>a")];
    cluster.deploy(&process("p", &body.concat()));
    cluster.create(1, "p", large("x"));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    assert!(refusal(&mut cluster).is_some());
}

#[test]
fn a_full_partition_accepts_what_its_instances_wait_for() {
    let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = LARGE / 3);
    let body = [start("s"), catch("m", &on_message("go")), catch("g", &on_signal("end"))];
    let beside = message("go", "=1") + &signal("end");
    cluster.deploy(&process_with("p", &(body.concat() + &flows("s>m>g")), &beside));
    cluster.create(1, "p", large("x"));
    assert!(cluster.engines[0].observe().full.is_some());
    let end = SignalRecord { signal_name: "end".to_owned(), ..SignalRecord::default() };
    let responses = [
        cluster.publish(1, "go", "2", 0, json!({})),
        cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &end),
        cluster.publish(1, "go", "1", 1_000, json!({"paid": true})),
        cluster.call(1, CommandKind::BroadcastSignal, Key::NONE, &end),
    ];
    let accepted = responses.map(|response| matches!(response, Response::Event { .. }));
    assert_eq!(accepted, [false, false, true, true]);
    assert_eq!((cluster.running(), cluster.engines[0].observe().full), (0, None));
}

#[test]
fn outputs_stop_at_twice_the_budget_and_continue_with_more_room() {
    let collecting = for_each("for i in 1..50 return i", false).replace(
        "inputElement=",
        r#"outputCollection="out" outputElement="=[large]" inputElement="#,
    );
    let collected = [start("s"), repeated(&task("a", "work"), &collecting), flows("s>a")];
    let mapping = mapped_task("t", "work", &io(&[], &[("=large + string(item)", "item")]));
    let extensions = "<bpmn:extensionElements></bpmn:extensionElements>".to_owned();
    let inside = [extensions, start("i"), mapping, task("u", "later"), flows("i>t>u")].concat();
    for model in [process("p", &collected.concat()), fifty_of(&sub_process("a", &inside))] {
        let mut cluster = Cluster::configured(1, |config| config.max_variable_bytes = 5 * LARGE);
        let complete_all = |cluster: &mut Cluster, job_type| {
            while let Some((job, _)) = cluster.activate(1, job_type, 1).pop() {
                cluster.complete(job, json!({}));
            }
        };
        cluster.deploy(&model);
        cluster.create(1, "p", large("x"));
        complete_all(&mut cluster, "work");
        assert_eq!(cluster.engines[0].state.variable_bytes() / LARGE, 10);
        cluster.engines[0].config.max_variable_bytes = usize::MAX;
        cluster.engines[0].config.max_record_bytes = usize::MAX;
        for (incident, ..) in cluster.incidents(1) {
            cluster.resolve(incident);
        }
        complete_all(&mut cluster, "later");
        cluster.check_empty();
    }
}

#[test]
fn messages_without_variables_and_error_messages_count() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&one_task("p", "work"));
    let instance = cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "work");
    cluster.fail(job, 0, 0);
    assert_eq!(cluster.engines[0].state.variable_bytes(), 2 * "boom".len());
    cluster.publish(1, "m", &"k".repeat(LARGE), 1_000, json!({}));
    assert!(cluster.engines[0].state.variable_bytes() > LARGE);
    cluster.cancel(instance);
    cluster.advance(1_000);
    assert_eq!(cluster.engines[0].state.variable_bytes(), 0);
}
