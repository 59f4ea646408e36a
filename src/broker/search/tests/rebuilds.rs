//! Tables that are rebuilt from an engine's state, as after a snapshot.

use super::*;
use beegate_wire::record::ResourceDeletionRecord;

#[tokio::test]
async fn failed_jobs_and_deleted_definitions_keep_their_state() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.fail_jobs("closed").await;
    fixture.create("o-2");
    let definition = fixture.items("process-definitions/search", json!({})).await.remove(0);
    let resource_key = definition["processDefinitionKey"].as_str().unwrap().parse().unwrap();
    let deletion = ResourceDeletionRecord { resource_key, ..ResourceDeletionRecord::default() };
    fixture.command(CommandKind::DeleteResource, Key::NONE, deletion.to_bytes());
    let states = async |fixture: &Fixture| {
        let mut states = Vec::new();
        for collection in ["process-definitions", "process-instances", "jobs", "incidents"] {
            let items = fixture.items(&format!("{collection}/search"), json!({})).await;
            states.extend(items.iter().map(|item| item["state"].clone()));
        }
        states
    };
    let before = states(&fixture).await;
    assert!(before.contains(&json!("FAILED")), "{before:?}");
    fixture.search.clear();
    fixture.engine.record_all(Millis(fixture.now));
    fixture.search.publish(ONE, fixture.engine.take_records());
    assert_eq!(states(&fixture).await, before);
}
