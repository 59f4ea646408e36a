//! Explanations reveal nothing that the caller's permissions hide from the other searches.

use std::sync::Arc;

use super::*;
use beegate_engine::{Grant, GrantScope, Grants};
use beegate_wire::record::MessageRecord;
use harness::models::{call_activity, element, literal_decision};

const READ_ORDERS: [&str; 3] = ["PROCESS_DEFINITION", "READ_PROCESS_INSTANCE", "order"];

/// An instance of `order` that has evaluated `rate`, and waits for `payment` with the key `o-1`.
fn waiting() -> Fixture {
    let decide = r#"<zeebe:calledDecision decisionId="rate" resultVariable="rate" />"#;
    let mut fixture = Fixture::new(10);
    fixture.deploy_file(DEFAULT_TENANT, "rate.dmn", &literal_decision("rate", "1"));
    fixture.deploy(&order_with(&element("businessRuleTask", "charge", decide)));
    fixture.create("o-1");
    fixture
}

/// A caller with these permissions, each a resource type, a permission and an id.
pub fn permitted(permissions: &[[&str; 3]]) -> Access {
    let grant = |[resource, action, id]: &[&str; 3]| {
        Arc::new(Grant {
            key: String::new(),
            resource: (*resource).to_owned(),
            actions: vec![(*action).to_owned()],
            scope: GrantScope::Id((*id).to_owned()),
        })
    };
    let grants = Grants { entries: permissions.iter().map(grant).collect(), ..Grants::default() };
    Access { grants: Some(Arc::new(grants)), ..Access::UNRESTRICTED }
}

/// The response to a caller with these permissions.
async fn seen(fixture: &Fixture, path: &str, body: Json, permissions: &[[&str; 3]]) -> Json {
    let access = permitted(permissions);
    match rest::send(&fixture.search, ApiRequest { access, ..fixture.request(path, &body) }).await {
        ApiResponse::Json(json) => json,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn an_explanation_has_only_the_decisions_that_the_caller_may_read() {
    let fixture = waiting();
    let instance = fixture.items("process-instances/search", json!({})).await.remove(0);
    let key = instance["processInstanceKey"].as_str().unwrap();
    let path = format!("process-instances/{key}/explanation");
    for (decision, count) in [("rate", 1), ("other", 0)] {
        let read = ["DECISION_DEFINITION", "READ_DECISION_INSTANCE", decision];
        let explanation = seen(&fixture, &path, Json::Null, &[READ_ORDERS, read]).await;
        assert_eq!(explanation["decisions"]["totalItems"], count, "{decision}");
    }
}

#[tokio::test]
async fn the_reason_of_a_message_describes_only_instances_that_the_caller_may_read() {
    let mut fixture = waiting();
    let message = MessageRecord {
        name: "payment".to_owned(),
        correlation_key: "o-2".to_owned(),
        ..MessageRecord::default()
    };
    fixture.command(CommandKind::PublishMessage, Key::NONE, message.to_bytes());
    let search = async |permissions: &[[&str; 3]]| {
        seen(&fixture, "published-messages/search", json!({}), permissions).await["items"].take()
    };
    let read = ["MESSAGE", "READ", "payment"];
    assert!(search(&[read, READ_ORDERS]).await.to_string().contains("o-1"));
    let restricted = search(&[read]).await;
    assert_eq!(restricted[0]["correlationKey"], "o-2");
    assert!(!restricted.to_string().contains("o-1"), "{restricted}");
    assert_eq!(search(&[READ_ORDERS]).await, json!([]));
}

#[tokio::test]
async fn a_tree_has_only_the_called_instances_that_the_caller_may_read() {
    let mut fixture = Fixture::new(10);
    fixture.deploy(&order().replace(r#"process id="order""#, r#"process id="secret""#));
    fixture.deploy(&order_with(&call_activity("charge", "secret")));
    fixture.create("o-1");
    let filter = json!({"filter": {"processDefinitionId": "order"}});
    let instance = fixture.items("process-instances/search", filter).await.remove(0);
    let key = instance["processInstanceKey"].as_str().unwrap();
    let path = format!("process-instances/{key}/explanation");
    let read = ["PROCESS_DEFINITION", "READ_PROCESS_INSTANCE", "secret"];
    let whole = seen(&fixture, &path, Json::Null, &[READ_ORDERS, read]).await;
    assert_eq!(whole["tree"]["items"][3]["processDefinitionId"], "secret");
    let restricted = seen(&fixture, &path, Json::Null, &[READ_ORDERS]).await;
    assert_eq!(restricted["tree"]["items"][2]["waits"][0]["kind"], "CALLED");
    assert!(!restricted.to_string().contains("secret"), "{restricted}");
}
