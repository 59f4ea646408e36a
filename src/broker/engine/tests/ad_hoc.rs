//! Ad-hoc sub-processes.

use serde_json::json;

use super::harness::Cluster;
use super::models::{ad_hoc, boundary, end, flows, for_each, on_timer, process, start, task};

/// A process with one such sub-process: `a` is followed by `b`, `c` stands alone.
fn model(attributes: &str, condition: &str, cancel: bool) -> String {
    let inner = [task("a", "a"), task("b", "b"), task("c", "c"), flows("a>b")].concat();
    let sub = format!(
        r#"<bpmn:adHocSubProcess id="sub" cancelRemainingInstances="{cancel}"><bpmn:extensionElements>
        <zeebe:adHoc activeElementsCollection="=begin" {attributes}/></bpmn:extensionElements>{inner}
        {condition}</bpmn:adHocSubProcess>"#
    );
    let late = boundary("late", "sub", true, &on_timer("timeDuration", "PT1H"));
    process("p", &[start("s"), sub, late, end("e"), flows("s>sub>e, late>e")].concat())
}

#[test]
fn completes_when_all_activated_elements_have() {
    let mut cluster = Cluster::new(1);
    let collect = r#"outputCollection="results" outputElement="=result""#;
    cluster.deploy(&model(collect, "", true));
    let request = cluster.start(1, "p", json!({"begin": ["c", "a"]}));
    for (job_type, result) in [("a", 1), ("b", 2), ("c", 3)] {
        let (job, _) = cluster.take(1, job_type);
        cluster.complete(job, json!({ "result": result }));
    }
    let expected = json!({"begin": ["c", "a"], "results": [2, 3]});
    assert_eq!(cluster.result(request), expected);
    cluster.check_empty();
}

#[test]
fn the_completion_condition_cancels_or_awaits_the_rest() {
    let condition = "<bpmn:completionCondition>=done</bpmn:completionCondition>";
    for cancel in [true, false] {
        let mut cluster = Cluster::new(1);
        cluster.deploy(&model("", condition, cancel));
        cluster.create(1, "p", json!({"begin": ["a", "c"], "done": false}));
        let (a, _) = cluster.take(1, "a");
        cluster.complete(a, json!({}));
        let (b, _) = cluster.take(1, "b");
        cluster.complete(b, json!({"done": true}));
        assert_eq!(cluster.running(), usize::from(!cancel));
        if !cancel {
            let (c, _) = cluster.take(1, "c");
            cluster.complete(c, json!({}));
        }
        cluster.check_empty();
    }
}

#[test]
fn without_elements_it_waits_for_its_events() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model("", "", true));
    cluster.create(1, "p", json!({"begin": []}));
    assert_eq!(cluster.running(), 1);
    cluster.advance(3_600_000);
    cluster.check_empty();
}

#[test]
fn an_unknown_element_raises_an_incident() {
    let mut cluster = Cluster::new(1);
    cluster.deploy(&model("", "", true));
    let instance = cluster.create(1, "p", json!({"begin": ["e"]}));
    let (incident, _, message) = cluster.incidents(1).remove(0);
    assert!(message.contains("No BPMN elements found with ids: 'e'"), "{message}");
    cluster.set_variables(instance, json!({"begin": ["c"]}), false);
    cluster.resolve(incident);
    let (job, _) = cluster.take(1, "c");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}

#[test]
fn an_output_is_collected_once_and_visible_to_the_completion_condition() {
    let mut cluster = Cluster::new(1);
    let condition = "<bpmn:completionCondition>=if ready then count(results) = 2 else null</bpmn:completionCondition>";
    cluster.deploy(&model(
        r#"outputCollection="results" outputElement="=result""#,
        condition,
        true,
    ));
    let request = cluster.start(1, "p", json!({"begin": ["c", "c", "c"]}));
    let jobs = cluster.activate(1, "c", 9);
    cluster.complete(jobs[0].0, json!({"result": 1}));
    let (incident, ..) = cluster.incidents(1).remove(0);
    cluster.set_variables(cluster.key_of(1, "p"), json!({"ready": true}), false);
    cluster.resolve(incident);
    cluster.complete(jobs[1].0, json!({"result": 2}));
    assert_eq!(cluster.result(request)["results"], json!([1, 2]));
    cluster.check_empty();
}

#[test]
fn each_inner_instance_of_a_multi_instance_sub_process_has_its_own_collection() {
    let mut cluster = Cluster::new(1);
    let settings = r#"<zeebe:adHoc activeElementsCollection='=["a"]' outputCollection="results" outputElement="=item + 0"/>"#;
    let marker = for_each("[1, 2]", false)
        .replace("inputElement", r#"outputCollection="all" outputElement="=results" inputElement"#);
    let sub = ad_hoc("sub", settings, &(marker + &task("a", "a")));
    cluster.deploy(&process("p", &[start("s"), sub, flows("s>sub")].concat()));
    let request = cluster.start(1, "p", json!({}));
    for (job, _) in cluster.activate(1, "a", 9) {
        cluster.complete(job, json!({}));
    }
    assert_eq!(cluster.result(request)["all"], json!([[1], [2]]));
    cluster.check_empty();
}
