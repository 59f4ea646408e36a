//! Every REST response has the fields that Camunda's definitions of 8.10 require, with their types.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::Value;

use super::cluster::Cluster;
use super::table::{ROUNDS, Table, element_of, remove};
use super::walk::{fill, with_body};
use crate::http::{FORM, Request, form};

static TABLE: LazyLock<Table> = LazyLock::new(Table::rest);

/// Fails unless the body is as Camunda defines it. Returns the types of the objects in it.
pub fn check(method: &str, target: &str, status: u16, body: &str) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    let Some(operation) = operation(method, target) else { return seen };
    let kind = if status >= 400 { Some("ProblemDetail") } else { operation["response"].as_str() };
    if let Some(kind) = kind.filter(|kind| status != 204 && *kind != "object")
        && let Err(fault) = validate(kind, &body.parse().unwrap_or_default(), &mut seen)
    {
        panic!("{method} {target} gets {status}, and its body{fault}");
    }
    seen
}

/// The table is sorted, so a word in a path is found before a variable in its place.
fn operation(method: &str, target: &str) -> Option<&'static Value> {
    let route = format!("{method} {}", target.split('?').next()?);
    let matches = |name: &str| {
        let mut segments = name.split('/').zip(route.split('/'));
        segments.all(|(own, given)| own == given || own.starts_with('{'))
            && name.split('/').count() == route.split('/').count()
    };
    let mut operations = TABLE.operations().iter();
    Some(operations.find(|(name, _)| name.starts_with(method) && matches(name))?.1)
}

fn validate(kind: &str, value: &Value, seen: &mut BTreeSet<String>) -> Result<(), String> {
    if let (Some(element), Value::Array(items)) = (element_of(kind), value) {
        return items.iter().try_for_each(|item| validate(element, item, seen));
    }
    if let Some((others, last)) = kind.rsplit_once('|') {
        return validate(last, value, seen).or_else(|_| validate(others, value, seen));
    }
    let is_valid = match (TABLE.types().get(kind), kind) {
        (Some(Value::Object(fields)), _) if value.is_object() => {
            for (field, kind) in fields {
                let name = field.trim_end_matches('?');
                match value.get(name) {
                    Some(member) => validate(kind.as_str().expect("a type"), member, seen)
                        .map_err(|fault| format!(".{name}{fault}"))?,
                    None if name == field => return Err(format!(".{name} is missing")),
                    None => {}
                }
            }
            seen.insert(kind.to_owned());
            true
        }
        (Some(Value::Array(constants)), _) => constants.contains(value),
        (None, "string" | "key" | "date") => value.is_string(),
        (None, "int") => value.is_number(),
        (None, "bool") => value.is_boolean(),
        (None, "null") => value.is_null(),
        _ => kind == "object",
    };
    if is_valid { Ok(()) } else { Err(format!(" is {value}, which is no {kind}")) }
}

/// Adds the types of all objects that a value of this type can contain.
fn add_objects(kind: &str, objects: &mut BTreeSet<String>) {
    for name in kind.split(['[', ']', '|']) {
        if let Some(Value::Object(fields)) = TABLE.types().get(name)
            && objects.insert(name.to_owned())
        {
            for kind in fields.values() {
                add_objects(kind.as_str().expect("a type"), objects);
            }
        }
    }
}

/// Valid requests for an operation, and then some that fail wholly or in part.
fn requests(name: &str, operation: &Value) -> Vec<Request> {
    let (method, template) = name.split_once(' ').expect("a method and a path");
    let bare = Request::new(method, &fill(template).0);
    let mut requests = vec![bare.clone()];
    if let Some(kind) = operation["request"].as_str() {
        for round in 0..ROUNDS {
            let mut body = TABLE.sample(kind, "", round);
            remove(&mut body, "", "processDefinitionVersionTag");
            requests.push(with_body(bare.clone(), &body));
        }
        let large = "x".repeat(101);
        let files = form(&[("file", "a", "x"), ("files", "a", "x"), ("files", "b", &large)]);
        requests.extend([bare.clone().body(FORM, files), bare.json("{")]);
    }
    requests
}

#[tokio::test]
async fn every_response_of_the_gateway_has_the_required_fields() {
    let cluster = Cluster::start("8.10.0", |config| {
        // The gateway then serves documents and the licence too.
        config.rest.reads_from.clear();
        config.documents.max_document_size = 100;
    })
    .await;
    for agent in ["curl/8.5.0", "camunda-orchestration-sdk-python/10.0.1"] {
        let mut served = 0;
        for (name, operation) in TABLE.operations() {
            let mut seen = BTreeSet::new();
            let mut is_served = false;
            for request in requests(name, operation) {
                let request = request.header("User-Agent", agent);
                let response = request.send(cluster.fixture.rest).await;
                seen.extend(check(&request.method, &request.path, response.status, &response.body));
                is_served |= response.status < 300;
                // Only a cluster has this operation.
                if matches!(response.status, 403 | 404) {
                    break;
                }
            }
            if is_served {
                served += 1;
                let mut objects = BTreeSet::new();
                add_objects(operation["response"].as_str().unwrap_or_default(), &mut objects);
                let unchecked = Vec::from_iter(objects.difference(&seen));
                assert!(unchecked.is_empty(), "no response to {name} has {unchecked:?}");
            }
        }
        assert_eq!(served, 91, "{agent}");
    }
}
