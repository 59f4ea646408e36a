//! Tables that are rebuilt from an engine's state, as after a snapshot.

use super::*;
use beegate_wire::record::{MessageRecord, ResourceDeletionRecord};
use harness::models::{on_message, process_with, start_message, triggered_start};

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

fn started_by_message() -> String {
    process_with("started", &triggered_start("s", &on_message("go")), &start_message("go"))
}

#[tokio::test]
async fn a_buffered_message_that_reached_an_instance_is_not_explained_as_missed() {
    let mut fixture = Fixture::new(10);
    fixture.deploy(&started_by_message());
    for name in ["go", "unknown"] {
        let message = MessageRecord {
            name: name.to_owned(),
            time_to_live: 60_000,
            ..MessageRecord::default()
        };
        fixture.command(CommandKind::PublishMessage, Key::NONE, message.to_bytes());
    }
    fixture.search.clear();
    fixture.engine.record_all(Millis(fixture.now));
    fixture.search.publish(ONE, fixture.engine.take_records());
    let messages = fixture.items("published-messages/search", json!({})).await;
    let reasons = Json::from_iter(messages.iter().map(|message| message["reason"].clone()));
    assert_eq!(reasons, json!([null, "NO_SUCH_NAME"]));
}

#[tokio::test]
async fn an_upgrade_adds_the_subscriptions_of_start_events() {
    let mut fixture = Fixture::new(10);
    fixture.deploy(&started_by_message());
    fixture.engine.record_all(Millis(fixture.now));
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("search.db");
    let database = Connection::open(&path).unwrap();
    prepare(&database).unwrap().unwrap();
    database.execute_batch("ALTER TABLE \"message-subscriptions\" DROP startEventId").unwrap();
    prepare(&database).unwrap().unwrap();
    schema::fill(&path, [(ONE, &fixture.engine.take_records()[..])].into_iter()).unwrap();
    fixture.search = Search::open(Some(&path), keep(10)).unwrap();
    let found = fixture.items("message-subscriptions/search", json!({})).await;
    assert_eq!((found.len(), &found[0]["messageName"]), (1, &json!("go")));
}
