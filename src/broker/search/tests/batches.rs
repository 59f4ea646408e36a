//! Batch operations without an executor.

use std::assert_matches;

use super::*;

const NO_CRITERIA: &str = "At least one of filter criteria is required.";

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
    let response = fixture.query(&path, Json::Null).await;
    assert_matches!(response, ApiResponse::Json(it) if it["actorType"] == "UNKNOWN");
    let search = &fixture.search;
    let first = search.next_items(2).await.expect("items");
    assert_eq!(first.len(), 2);
    search.store_outcomes(now, vec![(first[0].id.clone(), Outcome::Changed)]).await.unwrap();
    assert_eq!(state().await, (json!("ACTIVE"), json!(1)));

    let outsider = Access::of(beegate_model::Tenants::of(vec!["other".to_owned()]));
    let refused = search.apply_action(now, batch, BatchAction::Cancel, outsider).await;
    assert_eq!(refused, Err(ActionError::NotFound));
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
        Err(ActionError::NotFound)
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
async fn a_suspended_batch_operation_does_not_hold_up_a_later_one() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    let now = Millis(fixture.now);
    let search = &fixture.search;
    let all = json!({"filter": {"processDefinitionId": "order"}});
    let first = key_of(&fixture.query("process-instances/cancellation", all.clone()).await);
    let early = search.apply_action(now, first, BatchAction::Resume, Access::UNRESTRICTED).await;
    assert_eq!(early, Err(ActionError::InvalidState("ACTIVE".to_owned())));
    search.apply_action(now, first, BatchAction::Suspend, Access::UNRESTRICTED).await.unwrap();
    fixture.query("process-instances/suspension", all).await;
    let items = search.next_items(1).await.expect("items");
    assert_eq!(items[0].change, crate::search::Change::Suspend);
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
    assert_eq!(refused(cancel, json!({"filter": {}})).await, NO_CRITERIA);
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
    assert_matches!(unknown, ApiResponse::Problem(404, ..));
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

/// An active, a suspended and a cancelled instance, each with an incident if it still runs.
async fn one_of_each_state() -> (Fixture, [Json; 3]) {
    let mut fixture = Fixture::new(10);
    for order in ["o-1", "o-2", "o-3"] {
        fixture.create(order);
    }
    fixture.fail_jobs("closed").await;
    let instances = fixture.items("process-instances/search", json!({})).await;
    let keys = [0, 1, 2].map(|index| instances[index]["processInstanceKey"].clone());
    let changes = [CommandKind::SuspendProcessInstance, CommandKind::CancelProcessInstance];
    for (kind, key) in changes.into_iter().zip(&keys[1..]) {
        let key = Key(key.as_str().unwrap().parse().unwrap());
        fixture.command(kind, key, ProcessInstanceRecord::default().to_bytes());
    }
    (fixture, keys)
}

/// The batch operations on process instances: each path, the rest of its request, and the indices
/// of the instances in [`one_of_each_state`] that it can change.
fn operations() -> [(&'static str, Json, &'static [usize]); 7] {
    let moves = json!([{"sourceElementId": "charge", "targetElementId": "charge"}]);
    let plan = json!({"targetProcessDefinitionKey": "1", "mappingInstructions": moves});
    [
        ("process-instances/cancellation", json!({}), &[0, 1]),
        ("process-instances/suspension", json!({}), &[0]),
        ("process-instances/resumption", json!({}), &[1]),
        ("process-instances/incident-resolution", json!({}), &[0]),
        ("process-instances/migration", json!({"migrationPlan": plan}), &[0]),
        ("process-instances/modification", json!({"moveInstructions": moves}), &[0]),
        ("process-instances/deletion", json!({}), &[0, 1, 2]),
    ]
}

/// The sorted values of a field in the items of a search.
async fn values(fixture: &Fixture, collection: &str, filter: &Json, field: &str) -> Vec<Json> {
    let items = fixture.items(&format!("{collection}/search"), json!({"filter": filter})).await;
    let mut values: Vec<_> = items.iter().map(|item| item[field].clone()).collect();
    values.sort_by_key(Json::to_string);
    values
}

/// Starts a batch operation, and returns a field of its items.
async fn selected(fixture: &Fixture, path: &str, body: Json, field: &str) -> Vec<Json> {
    let batch = json!({"batchOperationKey": key_of(&fixture.query(path, body).await).to_string()});
    values(fixture, "batch-operation-items", &batch, field).await
}

/// For each column that is not a list, a filter for the rows with a value and one for the others.
fn filters_of(table: &columns::Table) -> impl Iterator<Item = Json> {
    let scalars = table.columns.iter().filter(|column| column.kind != columns::Kind::Json);
    let scalars = scalars.filter(|column| column.visibility != columns::Visibility::Private);
    scalars.flat_map(|column| [true, false].map(|is_set| json!({column.name: {"$exists": is_set}})))
}

#[tokio::test]
async fn a_batch_operation_takes_the_eligible_instances_that_a_search_finds() {
    let (fixture, keys) = one_of_each_state().await;
    let others = [
        json!({"state": {"$neq": "ACTIVE"}}),
        json!({"state": {"$like": "TERM*"}}),
        json!({"$or": [{"state": "SUSPENDED"}, {"state": "TERMINATED"}]}),
        json!({"tags": ["urgent"]}),
        json!({"variables": [{"name": "order", "value": "\"o-2\""}]}),
        json!({"elementId": "charge", "elementInstanceState": "TERMINATED"}),
        json!({"hasElementInstanceIncident": true}),
        json!({"errorMessage": "open"}),
        json!({"incidentErrorHashCode": 1}),
        json!({"hasRetriesLeft": true}),
        json!({"batchOperationKey": "1"}),
    ];
    for filter in filters_of(&tables::PROCESS_INSTANCES).chain(others) {
        let matching = values(&fixture, "process-instances", &filter, "processInstanceKey").await;
        for (path, mut body, eligible) in operations() {
            let mut expected: Vec<_> = eligible.iter().map(|index| keys[*index].clone()).collect();
            expected.retain(|key| matching.contains(key));
            body["filter"] = filter.clone();
            let items = selected(&fixture, path, body, "processInstanceKey").await;
            assert_eq!(items, expected, "{path} {filter}");
        }
    }
}

#[tokio::test]
async fn a_batch_update_takes_the_open_jobs_that_a_search_finds() {
    let (fixture, _) = one_of_each_state().await;
    let open = values(&fixture, "jobs", &json!({"endTime": {"$exists": false}}), "jobKey").await;
    assert_eq!(open.len(), 2);
    for filter in filters_of(&tables::JOBS) {
        let mut expected = values(&fixture, "jobs", &filter, "jobKey").await;
        expected.retain(|key| open.contains(key));
        let body = json!({"filter": filter, "changeset": {"retries": 1}});
        assert_eq!(
            selected(&fixture, "jobs/batch-update", body, "itemKey").await,
            expected,
            "{filter}"
        );
    }
}

#[tokio::test]
async fn a_filter_that_contradicts_its_batch_operation_or_selects_everything_is_refused() {
    let (fixture, keys) = one_of_each_state().await;
    let refused = async |path: &str, mut body: Json, filter: Json| {
        body["filter"] = filter;
        match fixture.query(path, body.clone()).await {
            ApiResponse::Problem(400, _, detail) => detail,
            other => panic!("{path} {body}: {other:?}"),
        }
    };
    for (path, body, _) in operations() {
        for blank in [
            json!({"processInstanceKey": {"$in": []}}),
            json!({"processInstanceKey": {"$eq": null}, "elementId": {"$eq": null}}),
            json!({"tags": [], "variables": [], "$or": [], "businessId": null}),
            json!({"$or": [{}, {"processDefinitionId": "other"}]}),
        ] {
            assert_eq!(refused(path, body.clone(), blank).await, NO_CRITERIA);
        }
        if !["cancellation", "suspension", "resumption"].iter().any(|it| path.ends_with(it)) {
            continue;
        }
        for state in
            [json!("COMPLETED"), json!({"$eq": "completed"}), json!({"$in": ["TERMINATED"]})]
        {
            let detail = refused(path, body.clone(), json!({"state": state})).await;
            assert!(detail.starts_with("The value for state is"), "{detail}");
        }
    }
    let cancel = "process-instances/cancellation";
    assert!(fixture.items("batch-operations/search", json!({})).await.is_empty());
    let suspended = json!({"filter": {"state": "SUSPENDED"}});
    assert_eq!(selected(&fixture, cancel, suspended, "itemKey").await, [keys[1].clone()]);
}

#[tokio::test]
async fn a_null_operator_is_ignored_unless_it_leaves_a_property_without_a_condition() {
    let (fixture, keys) = one_of_each_state().await;
    let cancel = "process-instances/cancellation";
    for value in [json!({"$eq": null}), json!({})] {
        let body = json!({"filter": {"variables": [{"name": "order", "value": value}]}});
        let response = fixture.query(cancel, body).await;
        let expected = "filter.variables: a variable requires a value";
        assert_matches!(response, ApiResponse::Problem(400, _, detail) if detail == expected);
    }
    let response = fixture.query(cancel, json!({"filter": {"tags": [{"$eq": null}]}})).await;
    let expected = "filter.tags: a tag requires a value";
    assert_matches!(response, ApiResponse::Problem(400, _, detail) if detail == expected);
    let unset = json!({"processDefinitionVersion": 1, "hasIncident": {"$eq": null, "$in": []}});
    for filter in [json!({"$or": [unset]}), unset] {
        let response = fixture.query(cancel, json!({"filter": filter})).await;
        let expected = "filter.hasIncident: each operator is null, which would select everything";
        assert_matches!(response, ApiResponse::Problem(400, _, detail) if detail == expected);
    }
    let body = json!({"filter": {"state": {"$eq": "ACTIVE", "$neq": null}}});
    assert_eq!(selected(&fixture, cancel, body, "itemKey").await, [keys[0].clone()]);
}
