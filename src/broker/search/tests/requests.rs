//! The conventions of the API that all searches and lookups share.

use super::*;

fn problem(response: ApiResponse) -> (u16, String) {
    match response {
        ApiResponse::Problem(status, _, detail) => (status, detail),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn constants_may_be_written_in_any_case() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    for state in [json!("active"), json!({"$in": ["Active"]}), json!({"$neq": "completed"})] {
        let body = json!({
            "filter": {"state": state, "elementInstanceState": "active"},
            "sort": [{"field": "STARTDATE", "order": "Desc"}],
        });
        assert_eq!(fixture.items("process-instances/search", body).await.len(), 1, "{state}");
    }
    let unknown = json!({"filter": {"state": "running"}});
    let detail = "filter.state: 'running' is not one of [ACTIVE, COMPLETED, SUSPENDED, TERMINATED]";
    let response = fixture.query("process-instances/search", unknown).await;
    assert_eq!(problem(response), (400, detail.to_owned()));
}

#[tokio::test]
async fn any_string_is_a_valid_key_of_a_batch_operation() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    let filter = json!({"filter": {"batchOperationKey": "no-such-batch"}});
    for collection in ["process-instances", "batch-operations", "batch-operation-items"] {
        let found = fixture.items(&format!("{collection}/search"), filter.clone()).await;
        assert_eq!(found, Vec::<Json>::new(), "{collection}");
    }
}

#[tokio::test]
async fn the_parts_of_a_missing_entity_are_not_found() {
    let fixture = Fixture::new(10);
    for (path, body, detail) in [
        ("user-tasks/1/form", Json::Null, "User Task with key '1'"),
        ("process-definitions/1/form", Json::Null, "Process Definition with key '1'"),
        ("process-instances/1/call-hierarchy", Json::Null, "Process Instance with key '1'"),
        ("element-instances/1/incidents/search", json!({}), "Element Instance with key '1'"),
        ("groups/a%40b", Json::Null, "Group with id 'a@b'"),
    ] {
        assert_eq!(problem(fixture.query(path, body).await), (404, format!("{detail} not found")));
    }
    let definitions = fixture.items("process-definitions/search", json!({})).await;
    let key = definitions[0]["processDefinitionKey"].as_str().unwrap();
    let form = fixture.query(&format!("process-definitions/{key}/form"), Json::Null).await;
    assert_eq!(form, ApiResponse::Nothing);
}

#[tokio::test]
async fn a_key_that_is_no_number_is_invalid() {
    let response = Fixture::new(10).query("incidents/first", Json::Null).await;
    let detail = "Failed to convert 'incidentKey' with value: 'first'";
    assert_eq!(problem(response), (400, detail.to_owned()));
}
