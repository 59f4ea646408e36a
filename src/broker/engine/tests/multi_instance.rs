//! Multi-instance activities.

use serde_json::{Value, json};

use super::harness::{Cluster, json as to_json};
use super::models::{
    self, boundary, element, end, error, flows, for_each, io, message, on_error, on_message,
    on_timer, process_with, repeated, start,
};
use crate::Change;
use crate::{EngineConfig, Input};
use beegate_model::Key;

/// Multi-instance loop characteristics with these attributes and children.
fn marker(sequential: bool, attributes: &str, inner: &str) -> String {
    format!(
        r#"<bpmn:multiInstanceLoopCharacteristics isSequential="{sequential}"><bpmn:extensionElements>
        <zeebe:loopCharacteristics inputCollection="=items" {attributes}/></bpmn:extensionElements>{inner}
        </bpmn:multiInstanceLoopCharacteristics>"#
    )
}

const COLLECT: &str = r#"inputElement="item" outputCollection="results" outputElement="=result""#;

/// A process with one multi-instance activity.
fn process(activity: &str, marker: &str, more: &str) -> String {
    let body = [start("s"), repeated(activity, marker), end("e"), flows("s>t>e"), more.to_owned()];
    process_with("p", &body.concat(), &[error("E"), message("stop", "=key")].concat())
}

fn service(extensions: &str) -> String {
    element("serviceTask", "t", &format!(r#"<zeebe:taskDefinition type="work"/>{extensions}"#))
}

#[test]
fn parallel_instances_start_at_once_and_collect_results_in_order() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process(&service(""), &marker(false, COLLECT, ""), ""));
    let request = cluster.start(1, "p", json!({"items": ["a", "b", "c"]}));
    let mut jobs = cluster.activate(1, "work", 10);
    assert_eq!(jobs.len(), 3);
    let (job, record) = jobs.pop().expect("a job");
    let expected = json!({
        "item": "c", "items": ["a", "b", "c"], "loopCounter": 3, "result": null,
        "results": [null, null, null],
    });
    assert_eq!(to_json(&record.variables), expected);
    cluster.complete(job, json!({"result": "C", "other": 1}));
    for (job, record) in jobs {
        let item = to_json(&record.variables)["item"].clone();
        cluster.complete(job, json!({"result": item}));
    }
    let expected = json!({"items": ["a", "b", "c"], "results": ["a", "b", "C"], "other": 1});
    assert_eq!(cluster.result(request), expected);
    cluster.check_empty();
}

#[test]
fn instances_that_end_in_the_same_millisecond_get_different_uuids() {
    let mut cluster = Cluster::new(1);
    let mapping = io(&[], &[("=uuid()", "result")]);
    cluster.deploy(&process(&service(&mapping), &marker(false, COLLECT, ""), ""));
    let request = cluster.start(1, "p", json!({"items": ["a", "b"]}));
    for (job, _) in cluster.activate(1, "work", 10) {
        cluster.complete(job, json!({}));
    }
    let variables = cluster.result(request);
    assert_ne!(variables["results"][0], variables["results"][1]);
}

#[test]
fn sequential_instances_run_one_after_another() {
    let mut cluster = Cluster::new(1);
    let mapping = io(&[("=item * 2", "double")], &[("=answer + count(results)", "result")]);
    cluster.deploy(&process(&service(&mapping), &marker(true, COLLECT, ""), ""));
    let request = cluster.start(1, "p", json!({"items": [1, 2]}));
    for round in 1..=2 {
        let (job, record) = cluster.take(1, "work");
        let variables = to_json(&record.variables);
        assert_eq!(
            (&variables["loopCounter"], &variables["double"]),
            (&json!(round), &json!(round * 2))
        );
        cluster.complete(job, json!({"answer": round * 10}));
    }
    assert_eq!(cluster.result(request), json!({"items": [1, 2], "results": [12, 22]}));
}

#[test]
fn an_empty_collection_skips_the_activity() {
    for sequential in [false, true] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&process(&service(""), &marker(sequential, COLLECT, ""), ""));
        let request = cluster.start(1, "p", json!({"items": []}));
        assert_eq!(cluster.result(request), json!({"items": [], "results": []}));
        cluster.check_empty();
    }
}

#[test]
fn a_collection_that_is_not_a_list_raises_an_incident() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process(&service(""), &marker(false, "", ""), ""));
    let instance = cluster.create(1, "p", json!({"items": 5}));
    let (incident, kind, message) = cluster.incidents(1).remove(0);
    assert_eq!(kind, "EXTRACT_VALUE_ERROR");
    assert!(message.contains("to be 'ARRAY', but was 'NUMBER'"), "{message}");
    cluster.set_variables(instance, json!({"items": [1]}), false);
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn the_completion_condition_terminates_the_remaining_instances() {
    let condition = "<bpmn:completionCondition>= numberOfCompletedInstances / numberOfInstances >= 0.5 and result = numberOfActiveInstances</bpmn:completionCondition>";
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process(&service(""), &marker(false, COLLECT, condition), ""));
    let request = cluster.start(1, "p", json!({"items": [1, 2, 3, 4]}));
    let jobs: Vec<Key> = cluster.activate(1, "work", 10).into_iter().map(|(key, _)| key).collect();
    cluster.complete(jobs[0], json!({"result": 3}));
    assert_eq!(cluster.engines[0].observe().jobs_activated, 3);
    cluster.complete(jobs[2], json!({"result": 2}));
    let expected = json!({"items": [1, 2, 3, 4], "results": [3, null, 2, null]});
    assert_eq!(cluster.result(request), expected);
    cluster.check_empty();
}

#[test]
fn a_non_boolean_completion_condition_raises_an_incident() {
    let condition = "<bpmn:completionCondition>= done</bpmn:completionCondition>";
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process(&service(""), &marker(true, COLLECT, condition), ""));
    let instance = cluster.create(1, "p", json!({"items": [1, 2], "done": "no"}));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    let (incident, ..) = cluster.incidents(1).remove(0);
    cluster.set_variables(instance, json!({"done": true}), false);
    cluster.resolve(incident);
    cluster.check_empty();
}

#[test]
fn boundary_events_interrupt_the_body() {
    let events = [
        boundary("late", "t", false, &on_timer("timeDuration", "PT5S")),
        boundary("wrong", "t", true, &on_error("E")),
        boundary("stop", "t", true, &on_message("stop")),
        flows("late>e, wrong>e, stop>e"),
    ];
    for case in ["error", "message"] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&process(&service(""), &marker(false, COLLECT, ""), &events.concat()));
        let request = cluster.start(1, "p", json!({"items": [1, 2, 3], "key": "k"}));
        let (job, _) = cluster.activate(1, "work", 1).remove(0);
        let stats = cluster.engines[0].observe();
        assert_eq!((stats.timers, stats.message_subscriptions), (1, 1));
        cluster.advance(6_000);
        if case == "error" {
            cluster.throw(job, "E", json!({}));
        } else {
            cluster.publish(1, "stop", "k", 0, json!({}));
        }
        // Interrupted instances contribute no output.
        assert_eq!(cluster.result(request), json!({"items": [1, 2, 3], "key": "k"}), "{case}");
        cluster.check_empty();
    }
}

#[test]
fn every_activity_can_be_repeated() {
    let scope = format!(
        "{}{}{}",
        start("is"),
        element(
            "scriptTask",
            "it",
            r#"<zeebe:script expression="=item + 1" resultVariable="result"/>"#
        ),
        flows("is>it")
    );
    let sub = format!(
        r#"<bpmn:subProcess id="t"><bpmn:extensionElements></bpmn:extensionElements>{scope}</bpmn:subProcess>"#
    );
    let script = r#"<zeebe:script expression="=item + 1" resultVariable="result"/>"#;
    // Without the mapping, each call would return the list that it started with.
    let called = r#"<zeebe:calledElement processId="child"/><zeebe:ioMapping>
        <zeebe:output source="=result" target="result"/></zeebe:ioMapping>"#;
    let child = [start("s"), element("scriptTask", "it", script), flows("s>it")].concat();
    for activity in [sub, element("scriptTask", "t", script), element("callActivity", "t", called)]
    {
        for sequential in [false, true] {
            let mut cluster = Cluster::new(1);
            cluster.deploy_as("child.bpmn", &models::process("child", &child));
            cluster.deploy(&process(&activity, &marker(sequential, COLLECT, ""), ""));
            let request = cluster.start(1, "p", json!({"items": [1, 2, 3]}));
            let result = cluster.result(request);
            assert_eq!(result["results"], json!([2, 3, 4]), "{activity}");
            cluster.check_empty();
        }
    }
    // Tasks that do not wait for a worker.
    let user = element("userTask", "t", "<zeebe:userTask/>");
    let mut cluster = Cluster::new(1);
    cluster.deploy(&process(&user, &marker(false, "", ""), ""));
    cluster.create(1, "p", json!({"items": [1, 2]}));
    assert_eq!(cluster.engines[0].observe().user_tasks, 2);
}

#[test]
fn a_long_collection_has_constant_cost_per_item_and_does_not_block_others() {
    let mut cluster = Cluster::configured(1, |config: &mut EngineConfig| config.max_steps = 64);
    let script =
        element("scriptTask", "t", r#"<zeebe:script expression="=item" resultVariable="result"/>"#);
    cluster.deploy(&process(&script, &marker(false, COLLECT, ""), ""));
    let items: Vec<Value> = (0..20_000).map(|number| json!(number)).collect();
    let request = cluster.start(1, "p", json!({"items": items}));
    while cluster.engines[0].observe().queued_steps > 0 {
        cluster.input(1, Input::Tick);
    }
    assert_eq!(cluster.result(request)["results"], json!(items));
}

#[test]
fn items_beyond_the_element_limit_wait_for_earlier_ones() {
    let limit = |config: &mut EngineConfig| config.max_instance_elements = 12;
    let mut cluster = Cluster::configured(1, limit);
    cluster.deploy(&process(&service(""), &marker(false, "", ""), ""));
    let items: Vec<Value> = (0..15).map(|number| json!(number)).collect();
    cluster.create(1, "p", json!({ "items": items }));
    let jobs = cluster.activate(1, "work", 20);
    assert_eq!(jobs.len(), 10);
    let incident = cluster.incidents(1).remove(0).0;
    for (job, _) in jobs {
        cluster.complete(job, json!({}));
    }
    cluster.resolve(incident);
    for (job, _) in cluster.activate(1, "work", 20) {
        cluster.complete(job, json!({}));
    }
    cluster.check_empty();
}

#[test]
fn each_inner_instance_of_a_receive_task_waits_for_its_own_message() {
    for sequential in [false, true] {
        for (key, messages) in [("=item", ["a", "b"]), ("=key", ["k", "k"])] {
            let mut cluster = Cluster::new(1);
            let marker = marker(sequential, COLLECT, "");
            let task = format!(
                r#"<bpmn:receiveTask id="t" messageRef="m-id">{marker}</bpmn:receiveTask>"#
            );
            let body = [start("s"), task, flows("s>t")].concat();
            cluster.deploy(&process_with("p", &body, &message("m", key)));
            let request = cluster.start(1, "p", json!({"items": ["a", "b"], "key": "k"}));
            for (number, key) in messages.into_iter().enumerate() {
                assert_eq!(cluster.running(), 1);
                cluster.publish(1, "m", key, 0, json!({ "result": number }));
            }
            assert_eq!(cluster.result(request)["results"], json!([0, 1]));
            cluster.check_empty();
        }
    }
}

#[test]
fn the_output_collection_is_recorded_as_a_whole_when_its_body_begins_and_ends() {
    let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
    cluster.deploy(&process(&service(""), &marker(true, COLLECT, ""), ""));
    cluster.create(1, "p", json!({"items": ["a", "b"]}));
    for result in [7, 8] {
        let (job, _) = cluster.take(1, "work");
        cluster.complete(job, json!({ "result": result }));
    }
    let of_body = |record: crate::Record| match record.change {
        crate::Change::VariablesSet { scope, entries, are_new, .. } if scope.is_body => {
            let document =
                crate::state::document(entries.iter().map(|(name, value)| (name, value)));
            Some((to_json(&document), are_new[0]))
        }
        _ => None,
    };
    let set: Vec<_> = cluster.engines[0].take_records().into_iter().filter_map(of_body).collect();
    assert_eq!(
        set,
        [(json!({"results": [null, null]}), true), (json!({"results": [7, 8]}), false)]
    );
}

#[test]
fn a_stored_subscription_of_the_body_passes_its_message_to_an_inner_instance() {
    use crate::state::{Event, MessageWait, Subscription, SubscriptionId};
    let mut cluster = Cluster::new(1);
    let marker = marker(false, "", "");
    let task = format!(r#"<bpmn:receiveTask id="t" messageRef="m-id">{marker}</bpmn:receiveTask>"#);
    cluster.deploy(&process_with(
        "p",
        &[start("s"), task, flows("s>t")].concat(),
        &message("m", "=key"),
    ));
    let instance = cluster.create(1, "p", json!({"items": [1, 2], "key": "k"}));
    // Earlier releases opened this subscription before those of the inner instances.
    let key = cluster.key_of(1, "t");
    let state = &mut cluster.engines[0].state;
    let id = SubscriptionId { element_instance: key, name: "m".into() };
    let wait = MessageWait { id: id.clone(), ..state.waits.iter().next().expect("a wait").clone() };
    let inner = state.messages.subscriptions().next().expect("a subscription").clone();
    state.apply(Event::MessageAwaited { wait });
    state.apply(Event::SubscriptionOpened {
        subscription: Box::new(Subscription { key, id, ..inner }),
    });
    cluster.publish(1, "m", "k", 0, json!({}));
    assert_eq!(cluster.active(instance), ["t", "t"]);
    cluster.publish(1, "m", "k", 0, json!({}));
    cluster.check_empty();
    // The log lacks the two events, so it cannot be replayed.
    std::mem::forget(cluster);
}

#[test]
fn the_records_of_an_output_collection_grow_with_its_size_and_not_its_square() {
    let recorded_bytes = |items: usize| {
        let script = r#"<zeebe:script expression="=text" resultVariable="r"/>"#;
        let characteristics = for_each(&format!("for i in 1..{items} return i"), true)
            .replace("inputElement=", r#"outputCollection="out" outputElement="=r" inputElement="#);
        let task = element("scriptTask", "a", script);
        let body = [start("s"), repeated(&task, &characteristics), flows("s>a")];
        let mut cluster = Cluster::configured(1, |config| config.keep_records = true);
        cluster.deploy(&models::process("p", &body.concat()));
        cluster.create(1, "p", json!({"text": "x".repeat(2_000)}));
        let sizes =
            cluster.engines[0].take_records().into_iter().map(|record| match record.change {
                Change::VariablesSet { entries, .. } => {
                    entries.iter().map(|(_, value)| value.len()).sum()
                }
                _ => 0,
            });
        sizes.sum::<usize>()
    };
    assert!(recorded_bytes(1_000) < 13 * recorded_bytes(100));
}
