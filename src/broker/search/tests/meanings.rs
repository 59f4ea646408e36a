//! Filters and statistics whose meaning goes beyond the comparison of a field. The expected values
//! follow the SDKs' descriptions, and the queries of Camunda's two kinds of secondary storage.

use std::assert_matches;

use super::combinations::{key, model};
use super::*;
use crate::search::value_index::narrow;
use harness::models::{call_activity, for_each, io, repeated, user_task, with_name};

impl Fixture {
    async fn count(&self, collection: &str, filter: Json) -> usize {
        self.matching(collection, filter).await.len()
    }

    fn fail(&mut self, job: Key, retries: i32, back_off: i64) {
        let failure = JobRecord { retries, retry_backoff: back_off, ..JobRecord::default() };
        self.command(CommandKind::FailJob, job, failure.to_bytes());
    }
}

#[tokio::test]
async fn variables_are_found_in_every_scope_of_an_instance() {
    let mut fixture = Fixture::new(10);
    let locals = io(&[("=1", "mine"), ("=2", "order")], &[]);
    fixture.deploy(&model("ask", &user_task("ask-step", &locals)));
    fixture.start_tagged("ask", "root");
    for (collection, property, name, value, expected) in [
        ("user-tasks", "localVariables", "mine", "1", 1),
        ("user-tasks", "localVariables", "order", "\"root\"", 0),
        ("user-tasks", "processInstanceVariables", "order", "\"root\"", 1),
        ("user-tasks", "processInstanceVariables", "mine", "1", 1),
        ("process-instances", "variables", "mine", "1", 1),
        ("process-instances", "variables", "mine", "2", 0),
    ] {
        let filter = json!({property: [{"name": name, "value": value}]});
        assert_eq!(fixture.count(collection, filter.clone()).await, expected, "{filter}");
    }
    let task = key(&fixture.matching("user-tasks", json!({})).await[0], "userTaskKey");
    for (path, expected) in
        [("variables", json!(["\"root\"", "1", "2"])), ("effective-variables", json!(["1", "2"]))]
    {
        let sorted = json!({"sort": [{"field": "value"}]});
        let items = fixture.items(&format!("user-tasks/{task}/{path}/search"), sorted).await;
        assert_eq!(Json::from_iter(items.iter().map(|item| item["value"].clone())), expected);
    }
}

#[test]
fn an_integer_also_finds_its_form_with_a_fraction() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    let rows =
        "INSERT INTO variables (value) VALUES ('350'), ('350.0'), ('35'), ('350.01'), ('0.0')";
    database.execute(rows, []).unwrap();
    for (value, expected) in [
        (json!("350"), json!(["350", "350.0"])),
        (json!("350.0"), json!(["350.0"])),
        (json!({"$in": ["350", "0.0"]}), json!(["350", "350.0", "0.0"])),
        (json!({"$eq": "350.0", "$neq": null}), json!(["350.0"])),
        (json!("0"), json!(["0.0"])),
        (json!({"$notIn": ["350", "0"]}), json!(["35", "350.01"])),
    ] {
        let filter = serde_json::Map::from_iter([("value".to_owned(), value)]);
        let condition = filter::condition(&tables::VARIABLES, &filter).unwrap();
        let condition = narrow(&database, &tables::VARIABLES, &filter, condition).unwrap();
        let items = paging::items(&database, &tables::VARIABLES, condition).unwrap();
        assert_eq!(Json::from_iter(items.iter().map(|item| item["value"].clone())), expected);
    }
}

#[test]
fn values_from_before_their_index_are_found_and_distinguished() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    let drop_index = "DROP INDEX \"variables by value\"";
    database.execute(drop_index, []).unwrap();
    // Each pair has the same entry in the index.
    let long = |end| format!("\"{}{end}\"", "é'\\n".repeat(30));
    let values = [long("a"), long("b"), "1".to_owned(), "100".to_owned()];
    for value in &values {
        database.execute("INSERT INTO variables (value) VALUES (?)", [value]).unwrap();
    }
    prepare(&database).unwrap().unwrap();
    for value in values {
        let filter = serde_json::Map::from_iter([("value".to_owned(), json!(value))]);
        let condition = filter::condition(&tables::VARIABLES, &filter).unwrap();
        let condition = narrow(&database, &tables::VARIABLES, &filter, condition).unwrap();
        let items = paging::items(&database, &tables::VARIABLES, condition).unwrap();
        assert_eq!(Json::from_iter(items.iter().map(|item| item["value"].clone())), json!([value]));
    }
    database.execute(drop_index, []).expect("opening the database has added the index");
}

#[tokio::test]
async fn a_job_keeps_its_retry_flag_and_its_instance_loses_it_with_the_recovery() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    let job = key(&fixture.matching("jobs", json!({})).await[0], "jobKey");
    let flags = async |fixture: &Fixture| {
        let jobs = fixture.count("jobs", json!({"hasFailedWithRetriesLeft": true})).await;
        (jobs, fixture.count("process-instances", json!({"hasRetriesLeft": true})).await)
    };
    assert_eq!(flags(&fixture).await, (0, 0));
    fixture.fail(job, 2, 500);
    assert_eq!(flags(&fixture).await, (1, 1));
    fixture.engine.handle(Millis(fixture.now + 600), Input::Tick, &mut Vec::new());
    let after_back_off = fixture.engine.take_records();
    assert!(!after_back_off.is_empty());
    fixture.search.publish(ONE, after_back_off);
    assert_eq!(flags(&fixture).await, (1, 1));
    fixture.command(CommandKind::CompleteJob, job, JobRecord::default().to_bytes());
    assert_eq!(flags(&fixture).await, (1, 0));
}

#[tokio::test]
async fn a_definition_counts_instances_and_an_instance_counts_elements() {
    let mut fixture = Fixture::new(10);
    let task = repeated(&user_task("ask-step", ""), &for_each("[1, 2, 3]", false));
    fixture.deploy(&model("ask", &task));
    fixture.start_tagged("ask", "a");
    fixture.start_tagged("ask", "b");
    let first = fixture.matching("process-instances", json!({})).await.remove(0);
    let counts = async |path: &str, body| {
        let items = fixture.items(&format!("{path}/statistics/element-instances"), body).await;
        Json::from_iter(
            items.iter().map(|it| json!([it["elementId"], it["active"], it["completed"]])),
        )
    };
    let instance = format!("process-instances/{}", key(&first, "processInstanceKey"));
    assert_eq!(counts(&instance, Json::Null).await, json!([["ask-step", 3, 0], ["s", 0, 1]]));
    let definition = format!("process-definitions/{}", key(&first, "processDefinitionKey"));
    let one = json!({"processInstanceKey": first["processInstanceKey"], "elementId": "s"});
    for (filter, expected) in [
        (json!({}), json!([["ask-step", 2, 0], ["s", 0, 2]])),
        (json!({"elementInstanceState": "ACTIVE"}), json!([["ask-step", 2, 0]])),
        (
            json!({"$or": [one, {"elementId": "ask-step"}]}),
            json!([["ask-step", 2, 0], ["s", 0, 1]]),
        ),
    ] {
        assert_eq!(counts(&definition, json!({"filter": filter})).await, expected, "{filter}");
    }
}

#[tokio::test]
async fn only_a_called_instance_has_a_call_hierarchy() {
    let mut fixture = Fixture::new(10);
    fixture.deploy(&model("top", &call_activity("top-step", "order")));
    fixture.start_tagged("top", "o-1");
    let instances = fixture.matching("process-instances", json!({})).await;
    for (instance, length) in instances.iter().zip([0, 2]) {
        let path =
            format!("process-instances/{}/call-hierarchy", key(instance, "processInstanceKey"));
        let ApiResponse::Json(callers) = fixture.query(&path, Json::Null).await else {
            panic!("{path}")
        };
        assert_eq!(callers.as_array().unwrap().len(), length);
    }
}

#[tokio::test]
async fn the_latest_version_is_the_highest_of_those_that_match() {
    let mut fixture = Fixture::new(10);
    for name in ["a", "a ", "b"] {
        fixture.deploy(&with_name(&order(), "order", name));
    }
    for (body, expected) in [
        (json!({"filter": {"isLatestVersion": true}}), json!([4])),
        (json!({"filter": {"isLatestVersion": true, "name": {"$like": "a*"}}}), json!([3])),
        (json!({"filter": {"isLatestVersion": true}, "page": {"from": 1}}), json!([4])),
        (json!({"filter": {"isLatestVersion": false}}), json!([1, 2, 3, 4])),
    ] {
        let items = fixture.items("process-definitions/search", body.clone()).await;
        let versions = Json::from_iter(items.iter().map(|item| item["version"].clone()));
        assert_eq!(versions, expected, "{body}");
    }
}

#[tokio::test]
async fn error_messages_are_searched_as_words_and_only_active_ones_mark_an_instance() {
    let mut fixture = Fixture::new(10);
    fixture.create("o-1");
    fixture.fail_jobs("Card DECLINED: see order.total_net.").await;
    for (message, incidents, instances) in [
        (json!("card declined"), 1, 1),
        (json!({"$neq": "declined"}), 0, 0),
        (json!({"$like": "Decl*"}), 1, 1),
        (json!({"$like": "order.total_n??"}), 1, 1),
        (json!({"$like": "Card DECL*"}), 0, 1),
    ] {
        let filter = json!({"errorMessage": message});
        assert_eq!(fixture.count("incidents", filter.clone()).await, incidents, "{filter}");
        assert_eq!(fixture.count("process-instances", filter.clone()).await, instances, "{filter}");
    }
    let incident = fixture.matching("incidents", json!({})).await.remove(0);
    let retry = JobRecord { retries: 1, ..JobRecord::default() }.to_bytes();
    fixture.command(CommandKind::UpdateJobRetries, key(&incident, "jobKey"), retry.clone());
    fixture.command(CommandKind::ResolveIncident, key(&incident, "incidentKey"), retry);
    for filter in
        [json!({"errorMessage": "card"}), json!({"incidentErrorHashCode": {"$exists": true}})]
    {
        assert_eq!(fixture.count("process-instances", filter).await, 0);
    }
}

#[tokio::test]
async fn a_batch_operation_is_named_only_once() {
    let both = json!({"filter": {"batchOperationId": "1", "batchOperationKey": "1"}});
    let response = Fixture::new(10).query("process-instances/search", both).await;
    assert_matches!(response, ApiResponse::Problem(400, ..));
}
