//! Signals: one broadcast reaches all subscriptions.

use serde_json::json;

use super::harness::{Cluster, document, json as to_json};
use super::models::{
    boundary, catch, end, event_gateway, event_sub_process, flows, io, on_signal, on_timer,
    process_with, signal, start, task, throw, triggered_start,
};
use beegate_model::{CommandKind, Key};
use beegate_wire::record::SignalRecord;

fn model(id: &str, body: &[String]) -> String {
    process_with(id, &body.concat(), &signal("go"))
}

fn broadcast(cluster: &mut Cluster, partition: u16, name: &str, variables: serde_json::Value) {
    let record = SignalRecord {
        signal_name: name.to_owned(),
        variables: document(variables),
        ..SignalRecord::default()
    };
    cluster.call(partition, CommandKind::BroadcastSignal, Key::NONE, &record);
}

#[test]
fn a_signal_reaches_all_instances_on_all_partitions() {
    let mut cluster = Cluster::new(3);
    let body = [start("s"), catch("c", &on_signal("go")), end("e"), flows("s>c>e")];
    cluster.deploy(&model("p", &body));
    let waiting: Vec<_> = (1..=3).map(|p| cluster.start(p, "p", json!({"p": p}))).collect();
    broadcast(&mut cluster, 2, "other", json!({}));
    assert_eq!(cluster.running(), 3);
    broadcast(&mut cluster, 2, "go", json!({"a": 1}));
    for (request, partition) in waiting.into_iter().zip(1..) {
        assert_eq!(cluster.result(request), json!({"p": partition, "a": 1}));
    }
    cluster.check_empty();
}

#[test]
fn it_starts_one_instance_of_the_newest_version() {
    let mut cluster = Cluster::new(3);
    let started = |job: &str| {
        let begin = triggered_start("s", &on_signal("go"));
        model("p", &[begin, task("t", job), flows("s>t")])
    };
    cluster.deploy(&started("old"));
    cluster.deploy(&started("new"));
    broadcast(&mut cluster, 3, "go", json!({"a": 1}));
    assert_eq!(cluster.running(), 1);
    let (job, record) = cluster.take(1, "new");
    assert_eq!(to_json(&record.variables), json!({"a": 1}));
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn a_non_interrupting_boundary_event_catches_every_signal() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        task("t", "work"),
        boundary("b", "t", false, &on_signal("go")),
        task("h", "handle"),
        flows("s>t, b>h"),
    ];
    cluster.deploy(&model("p", &body));
    cluster.create(1, "p", json!({}));
    broadcast(&mut cluster, 1, "go", json!({}));
    broadcast(&mut cluster, 1, "go", json!({}));
    assert_eq!(cluster.activate(1, "handle", 10).len(), 2);
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    broadcast(&mut cluster, 1, "go", json!({}));
    assert_eq!(cluster.activate(1, "handle", 10).len(), 0);
}

#[test]
fn a_process_throws_it_with_its_local_variables() {
    let mut cluster = Cluster::new(2);
    let inputs =
        format!("<bpmn:extensionElements>{}</bpmn:extensionElements>", io(&[("=n + 1", "m")], &[]));
    let thrown = throw("notify", &format!("{inputs}{}", on_signal("go")));
    let on_go = [task("h", "handle"), flows("esp-start>h")].concat();
    let waits = [
        start("s"),
        event_gateway("g", ["c", "late"]),
        catch("c", &on_signal("go")),
        catch("late", &on_timer("timeDuration", "PT1H")),
        task("t", "work"),
        flows("s>g>c>t, g>late"),
    ];
    cluster.deploy(&model("waits", &waits));
    let esp = event_sub_process("esp", false, &on_signal("go"), &on_go);
    cluster.deploy(&model("throws", &[start("s"), thrown, end("e"), flows("s>notify>e"), esp]));
    cluster.create(2, "waits", json!({}));
    cluster.create(1, "throws", json!({"n": 1}));
    let (job, record) = cluster.take(2, "work");
    assert_eq!(to_json(&record.variables), json!({"m": 2}));
    cluster.complete(job, json!({}));
    let (job, _) = cluster.take(1, "handle");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
