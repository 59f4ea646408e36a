//! Values that are longer than their preview.

use super::*;
use beegate_wire::record::VariableDocumentRecord;

/// Such values differ only after their preview.
fn long(end: &str) -> String {
    "ä".repeat(9_000) + end
}

impl Fixture {
    async fn full_values(&self) -> i64 {
        let sql = "SELECT count(*) FROM \"full-values\"";
        let count = |database: &Connection| database.query_row(sql, [], |row| row.get(0));
        self.search.read(&self.search.searches, Visible::ALL, count).await.unwrap().unwrap()
    }

    fn update(&mut self, instance: &Json, value: &str) -> Vec<beegate_engine::Record> {
        let record = VariableDocumentRecord {
            scope_key: combinations::key(instance, "processInstanceKey").0,
            update_semantics: "LOCAL".into(),
            variables: document("order", value),
        };
        self.execute(CommandKind::SetVariables, Key::NONE, record.to_bytes())
    }
}

#[tokio::test]
async fn a_value_is_stored_once_and_goes_with_its_last_variable() {
    let mut fixture = Fixture::new(10);
    for end in ["a", "a", "b"] {
        fixture.create(&long(end));
    }
    assert_eq!(fixture.full_values().await, 2);
    let instances = fixture.items("process-instances/search", json!({})).await;
    // Within one batch, `c` is stored, deleted and needed again.
    let updates = [(2, "c"), (2, "a"), (0, "c")];
    let records = updates.map(|(at, end)| fixture.update(&instances[at], &long(end)));
    fixture.search.publish(ONE, records.concat());
    assert_eq!(fixture.full_values().await, 2);
    let found = fixture.items("variables/search?truncateValues=false", json!({})).await;
    let values = Json::from_iter(found.iter().map(|variable| variable["value"].clone()));
    assert!(values == json!(["c", "a", "a"].map(|end| json!(long(end)).to_string())));
    let changes = fixture.items("variable-changes/search", json!({})).await;
    let flags = Json::from_iter(changes.iter().map(|change| change["isTruncated"].clone()));
    assert_eq!(flags, json!(vec![true; 6]));
    fixture.search.clear();
    assert_eq!(fixture.full_values().await, 0);
}

#[tokio::test]
async fn filters_and_sorting_see_the_whole_value() {
    let mut fixture = Fixture::new(10);
    for end in ["b", "c", "a"] {
        fixture.create(&long(end));
    }
    let sorted = fixture.items("variables/search", json!({"sort": [{"field": "value"}]})).await;
    let by_key = fixture.items("variables/search", json!({})).await;
    assert!(sorted == [2, 0, 1].map(|at| by_key[at].clone()));
    for value in [json!(json!(long("c")).to_string()), json!({"$like": "*c?"})] {
        let found = fixture.items("variables/search", json!({"filter": {"value": value}})).await;
        assert!(found == by_key[1..2]);
        let filter = json!({"filter": {"variables": [{"name": "order", "value": value}]}});
        assert_eq!(fixture.items("process-instances/search", filter).await.len(), 1);
    }
}

#[test]
fn a_whole_value_in_a_row_of_format_1_stays() {
    let database = Connection::open_in_memory().unwrap();
    database.execute_batch(include_str!("../../tests/released/search.sql")).unwrap();
    database.execute("UPDATE variables SET value = ?", [long("a")]).unwrap();
    prepare(&database).unwrap().unwrap();
    let request = rest::request("variables/search?truncateValues=false", &json!({}));
    let ApiResponse::Json(found) = rest::query(&database, &request) else { panic!("no result") };
    assert!(found["items"][0]["value"] == long("a"));
    let triggers = "SELECT count(*) FROM sqlite_schema WHERE type = 'trigger'";
    assert_eq!(database.query_row(triggers, [], |row| row.get(0)), Ok(3));
}

#[test]
fn a_value_takes_no_bound() {
    let database = Connection::open_in_memory().unwrap();
    prepare(&database).unwrap().unwrap();
    let request = rest::request("variables/search", &json!({"filter": {"value": {"$gt": "20"}}}));
    let detail = "filter.value: the value of a variable takes no `$gt`, as in Camunda".to_owned();
    assert_eq!(
        rest::query(&database, &request),
        ApiResponse::Problem(400, "INVALID_ARGUMENT", detail)
    );
}
