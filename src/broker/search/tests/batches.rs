//! Batch operations without an executor.

use super::*;

fn key_of(outcome: &ApiResponse) -> Key {
    let ApiResponse::Json(json) = outcome else { panic!("{outcome:?}") };
    Key(json["batchOperationKey"].as_str().unwrap().parse().unwrap())
}

#[tokio::test]
async fn a_batch_operation_is_suspended_resumed_and_canceled() {
    let mut fixture = Fixture::new(10);
    for order in ["o-1", "o-2", "o-3"] {
        fixture.create(order);
    }
    let now = Millis(fixture.now);
    let all = json!({"filter": {"processDefinitionId": "order"}});
    let batch = key_of(&fixture.query("process-instances/cancellation", all).await);
    let path = format!("batch-operations/{batch}");
    let state = async || match fixture.query(&path, Json::Null).await {
        ApiResponse::Json(batch) => {
            (batch["state"].clone(), batch["operationsCompletedCount"].clone())
        }
        other => panic!("{other:?}"),
    };
    assert!(
        matches!(fixture.query(&path, Json::Null).await, ApiResponse::Json(it) if it["actorType"] == "UNKNOWN")
    );
    let search = &fixture.search;
    let first = search.next_items(2).await.expect("items");
    assert_eq!(first.len(), 2);
    search.store_outcomes(now, vec![(first[0].id.clone(), Outcome::Changed)]).await.unwrap();
    assert_eq!(state().await, (json!("ACTIVE"), json!(1)));

    search.apply_action(now, batch, BatchAction::Suspend, Access::UNRESTRICTED).await.unwrap();
    assert_eq!(search.next_items(2).await, Ok(Vec::new()));
    let again = search.apply_action(now, batch, BatchAction::Suspend, Access::UNRESTRICTED).await;
    assert_eq!(again, Err(ActionError::InvalidState("SUSPENDED".to_owned())));
    search.apply_action(now, batch, BatchAction::Resume, Access::UNRESTRICTED).await.unwrap();
    assert_eq!(search.next_items(9).await.expect("the others").len(), 2);
    search.store_outcomes(now, vec![(first[1].id.clone(), Outcome::Gone)]).await.unwrap();

    search.apply_action(now, batch, BatchAction::Cancel, Access::UNRESTRICTED).await.unwrap();
    assert_eq!(state().await, (json!("CANCELED"), json!(1)));
    assert_eq!(search.next_items(2).await, Ok(Vec::new()));
    assert_eq!(
        search.apply_action(now, batch, BatchAction::Resume, Access::UNRESTRICTED).await,
        Err(ActionError::InvalidState("CANCELED".into()))
    );
    assert_eq!(
        search.apply_action(now, Key(1), BatchAction::Cancel, Access::UNRESTRICTED).await,
        Err(ActionError::NotFound)
    );
    let items = fixture.items("batch-operation-items/search", json!({})).await;
    let mut states: Vec<_> = items.iter().map(|item| item["state"].as_str().unwrap()).collect();
    states.sort_unstable();
    assert_eq!(states, ["CANCELED", "COMPLETED", "SKIPPED"]);
}

#[tokio::test]
async fn an_invalid_batch_operation_is_refused_before_it_starts() {
    let fixture = Fixture::new(10);
    let refused = async |path: &str, body: Json| match fixture.query(path, body).await {
        ApiResponse::Problem(400, _, detail) => detail,
        other => panic!("{other:?}"),
    };
    let cancel = "process-instances/cancellation";
    assert_eq!(refused(cancel, json!({})).await, "No filter provided.");
    assert_eq!(refused(cancel, json!({"filter": {}})).await, "No filter provided.");
    let wrong = json!({"filter": {"colour": "red"}});
    assert_eq!(refused(cancel, wrong).await, "filter.colour: there is no such property");
    let plan = json!({"filter": {"state": "ACTIVE"}, "moveInstructions": []});
    assert!(refused(cancel, plan.clone()).await.contains("belong to a modification"));
    let path = "process-instances/modification";
    assert_eq!(refused(path, plan).await, "No moveInstructions provided.");
    let path = "process-instances/migration";
    let every = json!({"filter": {"state": "ACTIVE"}});
    assert_eq!(refused(path, every).await, "No migrationPlan provided.");
    let jobs = "jobs/batch-update";
    assert_eq!(refused(jobs, json!({"filter": {"type": "a"}})).await, "No changeset provided.");
    let nothing = json!({"filter": {"type": "a"}, "changeset": {"retries": null}});
    assert!(refused(jobs, nothing).await.contains("At least one of"));
    let changes = json!({"filter": {"state": "ACTIVE"}, "changeset": {"retries": 1}});
    assert!(refused(cancel, changes).await.contains("belongs to an update of jobs"));
    let reference = json!({"filter": {"state": "ACTIVE"}, "operationReference": 0});
    assert!(refused(cancel, reference).await.contains("must be > 0"));
    assert!(fixture.items("batch-operations/search", json!({})).await.is_empty());
    let unknown =
        fixture.query("process-instances/explosion", json!({"filter": {"state": "x"}})).await;
    assert!(matches!(unknown, ApiResponse::Problem(404, ..)), "{unknown:?}");
}

#[tokio::test]
async fn the_actor_of_a_batch_operation_is_the_caller() {
    let mut fixture = Fixture::new(10);
    let every = json!({"filter": {"processDefinitionId": "order"}});
    fixture.query("process-instances/cancellation", every.clone()).await;
    fixture.caller = Some("ann".to_owned());
    fixture.query("process-instances/suspension", every).await;
    let batches = fixture.items("batch-operations/search", json!({})).await;
    let actors: Vec<_> = batches.iter().map(|it| [&it["actorType"], &it["actorId"]]).collect();
    assert_eq!(json!(actors), json!([["UNKNOWN", null], ["USER", "ann"]]));
}
