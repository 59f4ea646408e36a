//! Compensation of completed activities.

use serde_json::json;

use super::harness::{Cluster, json as to_json};
use super::models::{
    ad_hoc, associations_last, end, event_sub_process, flows, for_each, gateway, io, on_timer,
    process, repeated, start, sub_process, task, throw, throwing_end, when,
};

pub const ALL: &str = "<bpmn:compensateEventDefinition/>";

fn model(body: &[String]) -> String {
    process("p", &associations_last(&body.concat()))
}

/// A service task with a compensation handler.
pub fn undoable(id: &str) -> String {
    format!(
        r#"{}<bpmn:boundaryEvent id="{id}-b" attachedToRef="{id}">{ALL}</bpmn:boundaryEvent>
<bpmn:serviceTask id="{id}-handler" isForCompensation="true"><bpmn:extensionElements>
<zeebe:taskDefinition type="undo-{id}"/></bpmn:extensionElements></bpmn:serviceTask>
<bpmn:association id="{id}-a" sourceRef="{id}-b" targetRef="{id}-handler"/>"#,
        task(id, id)
    )
}

fn work(cluster: &mut Cluster, job_type: &str) {
    let (job, _) = cluster.take(1, job_type);
    cluster.complete(job, json!({}));
}

#[test]
fn all_completed_activities_are_compensated_before_the_event_continues() {
    let mut cluster = Cluster::new(1);
    let inner = [start("is"), undoable("b"), flows("is>b")].concat();
    let body = [
        start("s"),
        undoable("a"),
        sub_process("sub", &inner),
        undoable("never"),
        throw("undo", ALL),
        task("after", "after"),
        flows("s>a>sub>undo>after, s>never"),
    ];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({}));
    work(&mut cluster, "a");
    work(&mut cluster, "b");
    assert!(cluster.activate(1, "undo-never", 1).is_empty());
    work(&mut cluster, "undo-a");
    assert!(cluster.activate(1, "after", 1).is_empty());
    work(&mut cluster, "undo-b");
    work(&mut cluster, "after");
    work(&mut cluster, "never");
    cluster.check_empty();
}

#[test]
fn an_activity_is_compensated_once_per_completion() {
    let mut cluster = Cluster::new(1);
    let only_a = r#"<bpmn:compensateEventDefinition activityRef="a"/>"#;
    let body = [
        start("s"),
        gateway("exclusive", "m"),
        undoable("a"),
        undoable("b"),
        r#"<bpmn:exclusiveGateway id="x" default="x-b"/>"#.to_owned(),
        flows("s>m>a>x>b>undo"),
        when("x", "m", "=again"),
        throwing_end("undo", only_a),
    ];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({"again": true}));
    work(&mut cluster, "a");
    let (job, _) = cluster.take(1, "a");
    cluster.complete(job, json!({"again": false}));
    work(&mut cluster, "b");
    for (job, _) in cluster.activate(1, "undo-a", 10) {
        cluster.complete(job, json!({}));
    }
    assert!(cluster.activate(1, "undo-b", 1).is_empty());
    cluster.check_empty();
}

#[test]
fn an_event_sub_process_compensates_its_enclosing_scope() {
    let mut cluster = Cluster::new(1);
    let stop = [throwing_end("undo", ALL), flows("esp-start>undo")].concat();
    let body = [
        start("s"),
        undoable("a"),
        task("t", "work"),
        end("e"),
        flows("s>a>t>e"),
        event_sub_process("esp", true, &on_timer("timeDuration", "PT1M"), &stop),
    ];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({}));
    work(&mut cluster, "a");
    cluster.advance(60_000);
    assert!(cluster.activate(1, "work", 1).is_empty());
    work(&mut cluster, "undo-a");
    cluster.check_empty();
}

/// Completes jobs of a type until there are none, and returns their number.
fn work_all(cluster: &mut Cluster, job_type: &str) -> usize {
    let mut count = 0;
    while let Some((job, _)) = cluster.activate(1, job_type, 1).pop() {
        cluster.complete(job, json!({}));
        count += 1;
    }
    count
}

#[test]
fn handlers_inside_a_container_run_once_per_completion() {
    let inner = [start("is"), undoable("a"), flows("is>a")].concat();
    let each =
        |id, sequential, body: &str| sub_process(id, &(for_each("[1, 2]", sequential) + body));
    let nested = [start("os"), each("in", true, &inner), flows("os>in")].concat();
    let twice = r#"<zeebe:adHoc activeElementsCollection='=["a", "a"]'/>"#;
    let only_a = undoable("a").replace(&task("a", "a"), "");
    let task_per_item = repeated(&task("a", "a"), &for_each("[1, 2]", false)) + &only_a;
    for (container, id, runs, undone) in [
        (each("sub", false, &inner), "sub", 2, 2),
        (each("sub", true, &inner), "sub", 2, 2),
        (each("sub", false, &nested), "sub", 4, 4),
        (ad_hoc("sub", twice, &undoable("a")), "sub", 2, 2),
        // The handler of a multi-instance activity itself runs once for all items.
        (task_per_item, "a", 2, 1),
    ] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&model(&[
            start("s"),
            container,
            throw("undo", ALL),
            flows(&format!("s>{id}>undo")),
        ]));
        cluster.create(1, "p", json!({}));
        assert_eq!(work_all(&mut cluster, "a"), runs);
        assert_eq!(work_all(&mut cluster, "undo-a"), undone);
        cluster.check_empty();
    }
}

#[test]
fn a_handler_neither_sees_nor_sets_the_inputs_of_the_throw_event() {
    let mut cluster = Cluster::new(1);
    let inputs = io(&[("=1", "x"), ("=1", "hidden")], &[]);
    let event = format!("<bpmn:extensionElements>{inputs}</bpmn:extensionElements>{ALL}");
    let body =
        [start("s"), undoable("a"), throw("undo", &event), task("z", "z"), flows("s>a>undo>z")];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({"x": 0}));
    work(&mut cluster, "a");
    let (job, record) = cluster.take(1, "undo-a");
    assert_eq!(to_json(&record.variables), json!({"x": 0}));
    cluster.complete(job, json!({"x": 2}));
    assert_eq!(to_json(&cluster.take(1, "z").1.variables), json!({"x": 2}));
}
