//! Statistics over the records of a real engine.

use super::*;
use harness::models::with_name;

const WINDOW: [&str; 2] = ["2027-01-15T08:00:00Z", "2027-01-16T00:00:00Z"];

fn window(more: Json) -> Json {
    let mut filter = json!({"from": WINDOW[0], "to": WINDOW[1]});
    filter.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    json!({"filter": filter})
}

#[tokio::test]
async fn instances_are_counted_by_process_version_and_error() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.create("o-2");
    fixture.fail_jobs("closed").await;
    fixture.deploy(&with_name(&order(), "order", "Orders"));
    fixture.create("o-3");

    let all = fixture.items("process-definitions/statistics/process-instances", json!({})).await;
    assert_eq!(
        json!(all),
        json!([{
            "processDefinitionId": "order",
            "tenantId": "<default>",
            "latestProcessDefinitionName": "Orders",
            "hasMultipleVersions": true,
            "activeInstancesWithoutIncidentCount": 1,
            "activeInstancesWithIncidentCount": 2,
        }])
    );
    let path = "process-definitions/statistics/process-instances-by-version";
    let body = json!({
        "filter": {"processDefinitionId": "order"},
        "sort": [{"field": "activeInstancesWithIncidentCount", "order": "ASC"}],
    });
    let versions = fixture.items(path, body).await;
    let counts = |it: &Json| {
        let with = it["activeInstancesWithIncidentCount"].clone();
        (
            it["processDefinitionVersion"].clone(),
            it["activeInstancesWithoutIncidentCount"].clone(),
            with,
        )
    };
    let versions: Vec<_> = versions.iter().map(counts).collect();
    assert_eq!(json!(versions), json!([[2, 1, 0], [1, 0, 2]]));
    let missing = fixture.query(path, json!({})).await;
    let detail = "No processDefinitionId provided.".to_owned();
    assert_eq!(missing, ApiResponse::Problem(400, "INVALID_ARGUMENT", detail));

    let errors = fixture.items("incidents/statistics/process-instances-by-error", json!({})).await;
    // Java's hash code of "closed".
    let hash = -1_357_520_532;
    let error = json!({"errorHashCode": hash, "errorMessage": "closed", "activeInstancesWithErrorCount": 2});
    assert_eq!(json!(errors), json!([error]));
    let of_it = json!({"filter": {"errorHashCode": hash}});
    let path = "incidents/statistics/process-instances-by-definition";
    let definitions = fixture.items(path, of_it).await;
    assert_eq!(definitions.len(), 1);
    assert_eq!(definitions[0]["activeInstancesWithErrorCount"], 2);
    assert_eq!(definitions[0]["processDefinitionName"], "order");
    let of_it = json!({"filter": {"incidentErrorHashCode": hash}});
    assert_eq!(fixture.items("process-instances/search", of_it).await.len(), 2);
}

#[tokio::test]
async fn elements_are_counted_in_the_matching_instances() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.create("o-2");
    let definition = fixture.items("process-definitions/search", json!({})).await;
    let key = definition[0]["processDefinitionKey"].as_str().unwrap();
    let path = format!("process-definitions/{key}/statistics/element-instances");
    let one = json!({"filter": {"variables": [{"name": "order", "value": "\"o-2\""}]}});
    for (body, active) in [(json!({}), 2), (one, 1)] {
        let elements = fixture.items(&path, body).await;
        assert_eq!(
            (&elements[0]["elementId"], &elements[0]["active"]),
            (&json!("charge"), &json!(active))
        );
    }
    let path = format!("process-definitions/{key}/variable-names/search");
    assert_eq!(fixture.items(&path, json!({})).await, [json!({"name": "order"})]);
    let like = json!({"filter": {"name": {"$like": "x*"}}});
    assert!(fixture.items(&path, like).await.is_empty());
}

#[tokio::test]
async fn created_completed_and_failed_jobs_are_counted() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.create("o-2");
    fixture.fail_jobs("closed").await;
    let types = fixture.items("jobs/statistics/by-types", window(json!({}))).await;
    let metric = |count: i64, last: Json| json!({"count": count, "lastUpdatedAt": last});
    let created = metric(2, json!("2027-01-15T08:00:03.000Z"));
    let failed = metric(2, json!("2027-01-15T08:00:06.000Z"));
    let none = metric(0, Json::Null);
    assert_eq!(
        json!(types),
        json!([{"jobType": "charge", "created": created, "completed": none, "failed": failed, "workers": 1}])
    );
    let path = format!("jobs/statistics/global?from={}&to={}", WINDOW[0], WINDOW[1]);
    let all =
        json!({"created": created, "completed": none, "failed": failed, "isIncomplete": false});
    assert_eq!(fixture.query(&path, Json::Null).await, ApiResponse::Json(all));
    let of_type = || window(json!({"jobType": "charge"}));
    let workers = fixture.items("jobs/statistics/by-workers", of_type()).await;
    assert_eq!((workers.len(), &workers[0]["worker"]), (1, &json!("w")));
    assert_eq!(workers[0]["failed"]["count"], 2);
    let errors = fixture.items("jobs/statistics/errors", of_type()).await;
    assert_eq!(json!(errors), json!([{"errorCode": "", "errorMessage": "closed", "workers": 1}]));
    let seconds = window(json!({"jobType": "charge", "resolution": "PT1S"}));
    let times = fixture.items("jobs/statistics/time-series", seconds).await;
    let times: Vec<_> = times
        .iter()
        .map(|it| json!([it["time"], it["created"]["count"], it["failed"]["count"]]))
        .collect();
    let at = |second: i64| format!("2027-01-15T08:00:0{second}.000Z");
    assert_eq!(json!(times), json!([[at(2), 1, 0], [at(3), 1, 0], [at(5), 0, 1], [at(6), 0, 1]]));

    let refused = async |body: Json| match fixture.query("jobs/statistics/time-series", body).await
    {
        ApiResponse::Problem(400, _, detail) => detail,
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(json!({})).await, "No from provided.");
    assert_eq!(refused(window(json!({}))).await, "No jobType provided.");
    let wrong = window(json!({"jobType": "charge", "resolution": "often"}));
    assert!(refused(wrong).await.contains("\"often\" is not a duration"));
    let path = format!("system/usage-metrics?startTime={}&endTime={}", WINDOW[0], WINDOW[1]);
    let ApiResponse::Json(usage) = fixture.query(&path, Json::Null).await else {
        panic!("no usage")
    };
    assert_eq!((&usage["processInstances"], &usage["activeTenants"]), (&json!(2), &json!(1)));
}
