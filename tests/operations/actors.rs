//! `/actors` of a running gateway: its kinds, and the shape of its JSON.

use std::collections::BTreeSet;

use beegate_api::grpc::proto::TopologyRequest;
use serde_json::{Value, json};

use crate::process::Process;
use crate::requests::{request, response};

#[tokio::test]
async fn the_manual_lists_each_kind_that_runs() {
    let gateway = Process::embedded("").await;
    let mut client = gateway.client().await;
    client.topology(TopologyRequest {}).await.expect("its session is open");
    let actors = gateway.admin_json("/actors").await;
    let running: BTreeSet<_> = actors
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|actor| actor["kind"].as_str())
        .collect();
    let manual = include_str!("../../docs/development/architecture.md");
    let section = manual.split("\n## ").find(|part| part.starts_with("Actors")).expect("a section");
    let listed = section.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    assert_eq!(running, listed.collect());
}

#[tokio::test]
async fn a_kind_selects_its_actors_on_every_thread() {
    let gateway = Process::embedded("[threads]\ndata = 2").await;
    assert_eq!(names(&gateway, "dispatcher").await, ["dispatcher", "dispatcher[thread=1]"]);
    assert_eq!(gateway.admin_json("/actors?kind=crashed-sessions").await, json!([]));
    let all = gateway.admin_json("/actors?without=session").await;
    for actor in all.as_array().expect("a list") {
        let kind = actor["kind"].as_str().expect("a kind");
        assert!(names(&gateway, kind).await.contains(&actor["name"]), "{actor}");
    }
    for (line, reason) in [
        ("GET /actors?kind=leader", "no actor has the kind 'leader'"),
        ("GET /actors/leader-connection", "no actor has the name 'leader-connection'"),
    ] {
        let (status, body) = response(request(&gateway.admin, line, Value::Null)).await;
        let detail = body["detail"].as_str().expect("a detail");
        assert_eq!(status, 404, "{line}");
        assert!(detail.starts_with(reason), "{detail}");
        assert!(detail.contains("session, dispatcher, topology, leader-connection"), "{detail}");
    }
}

async fn names(gateway: &Process, kind: &str) -> Vec<Value> {
    let actors = gateway.admin_json(&format!("/actors?kind={kind}")).await;
    actors.as_array().expect("a list").iter().map(|actor| actor["name"].clone()).collect()
}

#[tokio::test]
async fn the_actors_that_carry_a_command_keep_their_fields() {
    let gateway = Process::embedded("[threads]\ndata = 1").await;
    gateway.deploy("order").await;
    let mut client = gateway.client().await;
    client.topology(TopologyRequest {}).await.expect("its session is open");
    let mut shapes = json!({});
    for kind in ["session", "dispatcher", "topology", "leader-connection"] {
        shapes[kind] = shape(&gateway.admin_json(&format!("/actors?kind={kind}")).await[0]);
    }
    insta::assert_json_snapshot!(shapes);
}

/// Replaces each value by its type, because counts, times and addresses differ between runs.
fn shape(value: &Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::Bool(_) => json!("boolean"),
        Value::Number(_) => json!("number"),
        Value::String(_) => json!("string"),
        Value::Array(items) => items.iter().take(1).map(shape).collect(),
        Value::Object(fields) => fields.iter().map(|(name, field)| (name, shape(field))).collect(),
    }
}
