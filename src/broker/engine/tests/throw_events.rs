//! Events that throw messages, and links.

use serde_json::json;

use super::harness::Cluster;
use super::models::{catch, end, flows, process, start, task, throw, throwing_end};

const JOB: &str = r#"<bpmn:extensionElements><zeebe:taskDefinition type="send"/></bpmn:extensionElements><bpmn:messageEventDefinition/>"#;
const LINK: &str = r#"<bpmn:linkEventDefinition name="on"/>"#;

fn model(body: &[String]) -> String {
    process("p", &body.concat())
}

#[test]
fn a_worker_throws_the_messages() {
    let mut cluster = Cluster::new(1);
    let body = [start("s"), throw("m", JOB), throwing_end("e", JOB), flows("s>m>e")];
    cluster.deploy(&model(&body));
    let request = cluster.start(1, "p", json!({}));
    for (count, element) in ["m", "e"].into_iter().enumerate() {
        let (job, record) = cluster.take(1, "send");
        assert_eq!(record.element_id, element);
        cluster.complete(job, json!({"sent": count}));
    }
    assert_eq!(cluster.result(request), json!({"sent": 1}));
}

#[test]
fn a_link_continues_at_its_catch_event() {
    let mut cluster = Cluster::new(1);
    let body = [
        start("s"),
        throw("out", LINK),
        catch("in", LINK),
        task("t", "work"),
        end("e"),
        flows("s>out, in>t>e"),
    ];
    cluster.deploy(&model(&body));
    cluster.create(1, "p", json!({}));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
}
