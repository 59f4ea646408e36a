//! Every sort field and filter property that the SDKs declare, on rows with and without values.

use std::cmp::Ordering;

use rusqlite::params_from_iter;
use rusqlite::types::Value;

use super::*;
use crate::search::columns::{Column, Kind, Table};

/// The key of each row, and the rank of its values. One row has nothing but its key.
const ROWS: [(i64, Option<i64>); 4] = [(1, Some(1)), (2, None), (3, Some(0)), (4, Some(2))];

/// Rows with the same key refer to each other, so computed columns have values too.
fn cell(table: &Table, column: &Column, (key, rank): (i64, Option<i64>)) -> Value {
    let rank = match rank {
        _ if column.name == table.key => key,
        Some(rank) => rank,
        None => return Value::Null,
    };
    match (column.name, column.kind) {
        // Nothing contains itself.
        (
            "elementInstanceScopeKey" | "parentProcessInstanceKey" | "parentElementInstanceKey",
            _,
        ) => Value::Integer(key + 100),
        ("metadataJson", _) => Value::Text(json!({"rank": rank}).to_string()),
        ("elementProperties", _) => {
            let properties = json!({"inbound.type": "a", "io.camunda.tool:name": "b"});
            Value::Text(json!({format!("v{rank}"): properties}).to_string())
        }
        ("eventTypes", _) if rank == 1 => Value::Text(json!(["creating"]).to_string()),
        ("endTime", _) if rank == 0 => Value::Null,
        (_, Kind::Key | Kind::OpaqueKey) => Value::Integer(key),
        (_, Kind::Number | Kind::Date) => Value::Integer(rank),
        (_, Kind::Flag) => Value::Integer(rank % 2),
        (_, Kind::Text) => Value::Text(format!("v{rank}")),
        (_, Kind::Json) => Value::Text(json!([format!("v{rank}")]).to_string()),
        (_, Kind::Constant(constants)) => {
            constants.all().nth(rank as usize).map(str::to_owned).into()
        }
    }
}

async fn filled(dir: &tempfile::TempDir) -> Fixture {
    let path = dir.path().join("search.db");
    let mut fixture = Fixture::new(10);
    fixture.search = Search::open(Some(&path), keep(10)).unwrap();
    // Waits for the writer, which empties the tables of the metadata when it starts.
    fixture.items("users/search", json!({})).await;
    let database = Connection::open(&path).unwrap();
    for table in tables::ALL.into_iter().filter(|table| table.name != "sequence-flows") {
        for row in ROWS {
            let cells: Vec<_> = table.stored_columns().map(|it| cell(table, it, row)).collect();
            let marks = vec!["?"; cells.len()].join(", ");
            let sql = format!("INSERT INTO \"{}\" VALUES ({marks})", table.name);
            database.execute(&sql, params_from_iter(cells)).unwrap();
        }
    }
    let waits = "INSERT INTO waits SELECT elementInstanceKey, messageName, startEventId, \
        startDefinitionKey, processInstanceKey FROM \"message-subscriptions\" WHERE messageName > ''";
    database.execute(waits, []).unwrap();
    let nested = "UPDATE \"element-instances\" SET elementInstanceScopeKey = 1, processInstanceKey = 1 \
        WHERE elementInstanceKey = 4";
    database.execute(nested, []).unwrap();
    incidents::add_scopes(&database, 0, i64::MAX).unwrap();
    fixture
}

/// The path, sort fields and filter properties of each search.
fn searches() -> impl Iterator<Item = (&'static str, Vec<&'static str>, Vec<&'static str>)> {
    let lines = include_str!("fields.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| {
        let mut parts = line.split('|').map(|part| part.split_whitespace().collect::<Vec<_>>());
        (parts.next().unwrap()[0], parts.next().unwrap(), parts.next().unwrap())
    })
}

/// The order of a cluster: missing values come last in both directions.
fn compare(a: &Json, b: &Json, order: &str) -> Ordering {
    let ascending = a.to_string().cmp(&b.to_string());
    let present = if order == "ASC" { ascending } else { ascending.reverse() };
    a.is_null().cmp(&b.is_null()).then(present)
}

impl Fixture {
    async fn page(&self, path: &str, sort: &Json, page: Json) -> Json {
        match self.query(path, json!({"sort": sort, "page": page})).await {
            ApiResponse::Json(json) => json,
            other => panic!("{path} {sort}: {other:?}"),
        }
    }
}

#[tokio::test]
async fn every_sort_field_puts_missing_values_last_and_pages_both_ways() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = filled(&dir).await;
    for (path, fields, _) in searches() {
        let unsorted = fixture.items(path, json!({})).await;
        assert!(!unsorted.is_empty(), "{path}");
        for (field, order) in fields.iter().flat_map(|it| [(*it, "ASC"), (*it, "DESC")]) {
            let sort = json!([{"field": field, "order": order}]);
            let sorted = fixture.items(path, json!({"sort": sort})).await;
            if unsorted[0].get(field).is_some() {
                let mut expected = unsorted.clone();
                expected.sort_by(|a, b| compare(&a[field], &b[field], order));
                assert_eq!(sorted, expected, "{path} {sort}");
            }
            // From the last item with a value, and from the last of all.
            for at in sorted.len().saturating_sub(2)..sorted.len() {
                let one = fixture.page(path, &sort, json!({"from": at, "limit": 1})).await;
                let cursor = &one["page"]["endCursor"];
                let after = fixture.page(path, &sort, json!({"after": cursor})).await;
                let before = fixture.page(path, &sort, json!({"before": cursor})).await;
                assert_eq!(after["items"], json!(sorted[at + 1..]), "{path} {sort} after {at}");
                assert_eq!(before["items"], json!(sorted[..at]), "{path} {sort} before {at}");
            }
        }
    }
}

/// For a property that is no plain field of the items: a value, and how many rows match it.
fn example(property: &str) -> (Json, usize) {
    match property {
        "$or" => (json!([{}]), 4),
        "isLatestVersion" => (json!(true), 4),
        "hasRetriesLeft" => (json!(false), 3),
        "variables" | "processInstanceVariables" | "localVariables" => {
            (json!([{"name": "v1", "value": "v1"}]), 1)
        }
        "candidateGroup" | "candidateUser" | "elementId" => (json!("v1"), 1),
        "tags" | "resourceIds" | "resourcePropertyNames" => (json!(["v1"]), 1),
        "batchOperationId" | "batchOperationKey" => (json!("1"), 1),
        "decisionRequirementsKey" | "deploymentKey" => (json!("1"), 1),
        "elementInstanceScopeKey" => (json!("1"), 1),
        "elementInstanceState" => (json!("ACTIVE"), 1),
        "hasElementInstanceIncident" => (json!(true), 1),
        "errorMessage" => (json!("v0"), 1),
        "incidentErrorHashCode" => (json!(31 * i32::from(b'v') + i32::from(b'0')), 1),
        "eventTypes" => (json!(["creating"]), 1),
        "metadata" => (json!({"rank": {"$gt": 0}}), 2),
        "operationType" => (json!("ADD_VARIABLE"), 1),
        "waitStateType" => (json!("USER_TASK"), 1),
        other => panic!("no example for {other}"),
    }
}

#[tokio::test]
async fn every_filter_property_selects_the_rows_that_match() {
    let dir = tempfile::tempdir().unwrap();
    let fixture = filled(&dir).await;
    for (path, _, properties) in searches() {
        let all = fixture.items(path, json!({})).await;
        for property in properties {
            let matching =
                async |value| fixture.items(path, json!({"filter": {property: value}})).await;
            assert_eq!(matching(Json::Null).await, all, "{path}: null is no value for {property}");
            let mut values = all.iter().filter_map(|item| item.get(property));
            let value = values.clone().find(|value| !value.is_null());
            if value.map_or(values.next().is_none(), |it| it.is_array() || it.is_object()) {
                let (value, count) = example(property);
                assert_eq!(matching(value).await.len(), count, "{path} {property}");
                continue;
            }
            let split = |value: &Json| -> (Vec<_>, Vec<_>) {
                all.iter().cloned().partition(|item| item[property] == *value)
            };
            let (missing, present) = split(&Json::Null);
            let mut cases =
                vec![(json!({"$exists": false}), missing), (json!({"$exists": true}), present)];
            if let Some(value) = value {
                let (equal, other) = split(value);
                cases.extend([(value.clone(), equal.clone()), (json!({"$in": [value]}), equal)]);
                cases.extend([
                    (json!({"$neq": value}), other.clone()),
                    (json!({"$notIn": [value]}), other),
                ]);
            }
            for (filter, expected) in cases {
                assert_eq!(matching(filter.clone()).await, expected, "{path} {property}: {filter}");
            }
        }
    }
}
