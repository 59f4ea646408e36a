//! Variables that are too large for one of Camunda's records.

use serde_json::json;

use super::harness::Cluster;
use super::models::{
    collecting, element, flows, io, literal_decision, mapped_task, process, repeated, script_task,
    start,
};

#[test]
fn an_element_that_writes_more_than_a_record_has_an_incident_until_it_writes_less() {
    const TRIPLE: &str = "=text + text + text";
    let script = r#"<zeebe:script expression="=1" resultVariable="one"/>"#;
    let mapped = |mappings: String| element("scriptTask", "t", &(mappings + script));
    let decision = r#"<zeebe:calledDecision decisionId="d" resultVariable="r"/>"#;
    for activity in [
        script_task("t", &TRIPLE[1..], "r"),
        element("businessRuleTask", "t", decision),
        mapped(io(&[(TRIPLE, "r")], &[])),
        mapped(io(&[], &[("=text + text", "r"), ("=text", "more")])),
    ] {
        let mut cluster = Cluster::configured(1, |config| config.max_record_bytes = 10_000);
        cluster.deploy_as("d.dmn", &literal_decision("d", &TRIPLE[1..]));
        cluster.deploy(&process("p", &[start("s"), activity, flows("s>t")].concat()));
        let instance = cluster.create(1, "p", json!({"text": "x".repeat(4_000)}));
        let (incident, kind, message) = cluster.incidents(1).remove(0);
        assert_eq!(kind, "MESSAGE_SIZE_EXCEEDED");
        assert!(message.starts_with("Expected to write the variable 'r'"), "{message}");
        cluster.set_variables(instance, json!({"text": "x".repeat(3_000)}), false);
        cluster.resolve(incident);
        cluster.check_empty();
    }
}

#[test]
fn an_output_collection_stops_at_the_size_of_a_record() {
    let mut cluster = Cluster::configured(1, |config| config.max_record_bytes = 10_000);
    let each = collecting("[1, 2, 3]", true, "all", "text");
    let activity = repeated(&mapped_task("t", "work", ""), &each);
    cluster.deploy(&process("p", &[start("s"), activity, flows("s>t")].concat()));
    cluster.create(1, "p", json!({}));
    for _ in 0..3 {
        assert_eq!(cluster.incidents(1), []);
        cluster.check_restart();
        let (job, _) = cluster.take(1, "work");
        cluster.complete(job, json!({"text": "x".repeat(4_000)}));
    }
    assert_eq!(cluster.incidents(1).remove(0).1, "MESSAGE_SIZE_EXCEEDED");
}
