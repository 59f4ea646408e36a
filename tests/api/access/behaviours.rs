//! Executes `behaviours.txt`: what Camunda responds with permissions and tenants enforced.
//!
//! The table runs on one broker, top to bottom. A row is `USER: METHOD PATH [BODY] => STATUS [TEXT]`,
//! where the response must contain the text. `USER with PERMISSION, …:` grants permissions for that
//! row only; an id such as `.assignee` is a property. The administrator `ann` executes the others:
//!
//! - `DEPLOY TENANT ID ELEMENTS` deploys a process, which can use the `message` and the `signal` `go`.
//! - `FIND COLLECTION FILTER => FIELD VALUES` compares one field of all items, sorted.
//! - `KEY COLLECTION FILTER => FIELD` makes `{FIELD}` stand for that field of the first item.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::data::{deploy, first};
use super::system::{Client, System, text, user};
use crate::fixture::process_with;

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

/// Grants a user `RESOURCE_TYPE PERMISSION id`, and returns the authorization's key.
async fn grant(admin: &Client<'_>, name: &str, permission: &str) -> String {
    let Some((permission, property)) = permission.split_once(" .") else {
        return admin.grant("USER", name, permission).await;
    };
    let (resource, action) = first_word(permission);
    let authorization = json!({
        "ownerType": "USER", "ownerId": name, "resourceType": resource,
        "permissionTypes": [action], "resourcePropertyName": property,
    });
    text(&admin.must("POST /v2/authorizations", authorization).await["authorizationKey"])
}

/// Sends the request of a row, and returns the response if it is not as expected.
async fn unexpected_response(system: &System, request: &str, expected: &str) -> Option<String> {
    let (caller, request) = request.split_once(": ").expect("a caller");
    let (name, permissions) = caller.split_once(" with ").unwrap_or((caller, ""));
    let admin = system.user("ann");
    let mut keys = Vec::new();
    for permission in permissions.split_terminator(", ") {
        keys.push(grant(&admin, name, permission).await);
    }
    let (method, request) = first_word(request);
    let (path, body) = first_word(request);
    let (status, part) = first_word(expected);
    let outcome = system.user(name).call(&format!("{method} /v2/{path}"), body).await;
    for key in keys {
        admin.must(&format!("DELETE /v2/authorizations/{key}"), "").await;
    }
    let is_expected = outcome.status.to_string() == status && outcome.body.contains(part);
    (!is_expected).then(|| format!("{} {}", outcome.status, outcome.body))
}

/// Executes a row, and returns what it found if that is not as expected.
async fn mismatch(
    system: &System,
    row: &str,
    keys: &mut BTreeMap<String, String>,
) -> Option<String> {
    let row = keys.iter().fold(row.to_owned(), |row, (name, key)| row.replace(name, key));
    let (request, expected) = row.split_once(" => ").unwrap_or((&row, ""));
    let (kind, arguments) = first_word(request);
    let (target, input) = first_word(arguments);
    let admin = system.user("ann");
    let parse = |json| serde_json::from_str::<Value>(json).expect("JSON");
    match kind {
        "DEPLOY" => {
            let (id, elements) = first_word(input);
            let roots = "<message id='message' name='go'/><signal id='signal' name='go'/>";
            let model = process_with(id, elements, roots);
            let parts = [("resources", "p.bpmn", &*model), ("tenantId", "", target)];
            let outcome = admin.upload("/v2/deployments", &parts).await;
            (!outcome.is_ok()).then_some(outcome.body)
        }
        "FIND" => {
            let (field, values) = first_word(expected);
            let items = admin.search(target, parse(input)).await;
            let mut found = Vec::from_iter(items.iter().map(|item| &item[field]));
            found.sort_by_key(ToString::to_string);
            (json!(found) != parse(values)).then(|| json!(found).to_string())
        }
        "KEY" => {
            let item = first(&admin, target, parse(input)).await;
            keys.insert(format!("{{{expected}}}"), text(&item[expected]));
            None
        }
        _ => unexpected_response(system, request, expected).await,
    }
}

#[tokio::test]
async fn permissions_and_tenants_are_those_of_camunda() {
    let users = user("ann", &["a", "b"]) + &user("pat", &["a"]) + &user("bob", &["b"]);
    let system = System::start(&format!(
        "[multi_tenancy]\nenabled = true\n[broker]\npartitions = 1\nauthorizations = true\n\
         camunda_version = \"8.10\"\nadmin_users = [\"ann\", \"bob\"]\n{users}"
    ))
    .await;
    deploy(&system.user("ann"), "a").await;
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/api/access/behaviours.txt");
    let table = std::fs::read_to_string(path).expect("the table");
    let mut keys = BTreeMap::new();
    let mut mismatches = Vec::new();
    for row in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let found = mismatch(&system, row, &mut keys).await;
        mismatches.extend(found.map(|found| format!("* {row}\n  {found}")));
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}
