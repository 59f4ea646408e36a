//! Checks the manual's table of actors against a running gateway.

use std::collections::BTreeSet;

use beegate::api::grpc::proto::TopologyRequest;

use crate::process::Process;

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
