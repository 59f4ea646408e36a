//! Executes the tables of what Camunda's REST API responds. A table runs on one broker, top to bottom.
//!
//! A row is `METHOD PATH [BODY] => STATUS [EXPECTED]`. The expected value is a part of the problem's
//! detail, or JSON whose objects may omit properties. There, a new `"@name"` captures a key for later
//! rows; no name may start with another. `@long` is a text that searches truncate. Other kinds of row:
//!
//! - `AWAIT` repeats a GET until it matches.
//! - `FIND COLLECTION FILTER => FIELD VALUES` compares one field of all items found, in any order.
//! - `SORT COLLECTION => FIELDS` sorts by each field, in both directions.
//! - `STORE` is a POST that uploads its body as a file.
//! - `DEPLOY ID ELEMENTS [| MESSAGES AND SIGNALS]` deploys a process.
//! - `UPLOAD FILE CONTENT` deploys another resource.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use beegate::config::{Config, MappingMode};
use harness::TEST_TIMEOUT;
use serde_json::{Value, json};

use crate::embedded_api::embedded;
use crate::fields::responses;
use crate::fixture::process_with;
use crate::http::{Request, deploy, post, upload};

type Keys = BTreeMap<String, String>;

fn matches(expected: &Value, actual: &Value, keys: &mut Keys) -> bool {
    match (expected, actual) {
        (Value::String(name), Value::String(key)) if name.starts_with('@') => {
            keys.insert(name.clone(), key.clone());
            true
        }
        (Value::Object(expected), _) => expected.iter().all(|(name, expected)| {
            actual.get(name).is_some_and(|actual| matches(expected, actual, keys))
        }),
        (Value::Array(expected), Value::Array(actual)) => {
            expected.len() == actual.len()
                && expected
                    .iter()
                    .zip(actual)
                    .all(|(expected, actual)| matches(expected, actual, keys))
        }
        _ => expected == actual,
    }
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

/// Executes a search, and returns the response unless its items have the expected values.
async fn unexpected_items(to: SocketAddr, search: &str, outcome: &str) -> Option<String> {
    let (collection, filter) = first_word(search);
    let (field, values) = first_word(outcome);
    let response =
        post(to, &format!("/v2/{collection}/search"), format!(r#"{{"filter": {filter}}}"#)).await;
    let Value::Array(items) = response.json()["items"].take() else { return Some(response.body) };
    let mut actual = Vec::from_iter(items.iter().map(|item| item[field].clone()));
    let mut expected: Vec<Value> = serde_json::from_str(values).expect("a list");
    actual.sort_by_key(Value::to_string);
    expected.sort_by_key(Value::to_string);
    (actual != expected).then_some(response.body)
}

/// Sorts by each field, and returns the first response that is out of order.
async fn unsorted_items(to: SocketAddr, collection: &str, fields: &str) -> Option<String> {
    for (field, order) in fields.split(' ').flat_map(|field| [(field, "ASC"), (field, "DESC")]) {
        let body = json!({"sort": [{"field": field, "order": order}]});
        let response = post(to, &format!("/v2/{collection}/search"), body).await.json();
        let items = response["items"].as_array().into_iter().flatten();
        let present = items.map(|item| &item[field]).filter(|value| !value.is_null());
        // The keys of three partitions have the same length, so they compare as text.
        let mut values = Vec::from_iter(present.map(|value| (value.as_i64(), value.as_str())));
        if order == "DESC" {
            values.reverse();
        }
        if values.len() < 2 || !values.is_sorted() {
            return Some(format!("{field} {order}: {response}"));
        }
    }
    None
}

/// Executes a row, and returns the response if it is not as expected.
async fn mismatch(to: SocketAddr, row: &str, keys: &mut Keys) -> Option<String> {
    let row = keys.iter().fold(row.to_owned(), |row, (name, key)| row.replace(name, key));
    let (method, rest) = first_word(&row);
    if method == "DEPLOY" {
        let (id, elements) = first_word(rest);
        let (elements, roots) = elements.split_once(" | ").unwrap_or((elements, ""));
        deploy(to, &process_with(id, elements, roots)).await;
        return None;
    }
    if method == "UPLOAD" {
        let (file, content) = first_word(rest);
        let response = upload("/v2/deployments", "resources", file, content).send(to).await;
        return (response.status != 200).then(|| format!("* {row}\n  {}", response.body));
    }
    let (request, outcome) = rest.split_once(" => ").expect("an outcome");
    if method == "FIND" {
        return unexpected_items(to, request, outcome)
            .await
            .map(|body| format!("* {row}\n  {body}"));
    }
    if method == "SORT" {
        return unsorted_items(to, request, outcome).await.map(|body| format!("* {row}\n  {body}"));
    }
    let (path, body) = first_word(request);
    let (status, expected) = first_word(outcome);
    let started = Instant::now();
    let path = format!("/v2/{path}");
    let request = match method {
        "AWAIT" => Request::new("GET", &path),
        "STORE" => upload(&path, "file", "a.txt", body),
        _ if body.is_empty() => Request::new(method, &path),
        _ => Request::new(method, &path).json(body),
    };
    loop {
        let response = request.send(to).await;
        crate::openapi::check(&request.method, &path, response.status, &response.body).await;
        responses::check(&request.method, &path, response.status, &response.body);
        let is_expected = response.status.to_string() == status
            && if expected.starts_with(['{', '[']) {
                matches(&serde_json::from_str(expected).expect("JSON"), &response.json(), keys)
            } else {
                response.body.contains(expected)
            };
        if is_expected || method != "AWAIT" || started.elapsed() > TEST_TIMEOUT {
            return (!is_expected)
                .then(|| format!("* {row}\n  {} {}", response.status, response.body));
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Reads the table at run time, so that a new row needs no compilation.
async fn check(file: &str, configure: fn(&mut Config)) {
    let path = format!("{}/tests/api/behaviours/{file}", env!("CARGO_MANIFEST_DIR"));
    let table = std::fs::read_to_string(path).expect("the table");
    let configure = |config: &mut Config| {
        config.broker.partitions = 3;
        configure(config);
    };
    let fixture = embedded(configure).await;
    let mut keys = Keys::from([("@long".to_owned(), "x".repeat(9000))]);
    let mut mismatches = Vec::new();
    for row in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        mismatches.extend(mismatch(fixture.rest, row, &mut keys).await);
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn identities_are_those_of_camunda() {
    check("identities.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_are_those_of_camunda() {
    check("batches.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn searches_are_those_of_camunda() {
    check("searches.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn decisions_are_those_of_camunda() {
    check("decisions.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn statistics_are_those_of_camunda() {
    check("statistics.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waits_are_those_of_camunda() {
    // Subscriptions and signals reach other partitions only after the response.
    check("waits.txt", |config| config.broker.partitions = 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dates_reach_the_end_of_9999() {
    check("dates.txt", |config| config.broker.partitions = 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn variables_are_those_of_camunda() {
    check("variables.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn definitions_are_those_of_camunda() {
    // A deletion reaches other partitions only after the response.
    check("definitions.txt", |config| config.broker.partitions = 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn documents_are_those_of_camunda() {
    check("documents.txt", |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_options_reach_the_engine() {
    check("options.txt", |config| {
        config.broker.input_mappings = MappingMode::Ordered;
        config.broker.unique_business_ids = true;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agents_are_those_of_camunda() {
    check("agents.txt", |_| ()).await;
}
