//! Refuses a value of the wrong JSON type, such as a number for a key, as Camunda does from 8.8 on.
//!
//! The parsers coerce such values, as 8.6 does. This check runs before them, and only if the
//! embedded broker follows a later release.

use std::collections::BTreeMap;

use actix_web::HttpRequest;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::call::offload_if_large;
use crate::http::endpoint::{Action, Endpoint, Handler};
use crate::http::frontend::Frontend;
use crate::http::problem::Problem;
use crate::http::request::{media, user_agent};
use beegate_config::KeyForm;
use beegate_operations::TOOL_HEADER;

/// Whether a request is checked. A client that gets keys as numbers may send them back as such.
pub(in crate::http) fn applies(request: &HttpRequest, frontend: &Frontend) -> bool {
    if !frontend.unknown_fields.rejects_wrong_types()
        || request.headers().contains_key(TOOL_HEADER)
        || user_agent::sends_numeric_keys(request.headers())
    {
        return false;
    }
    let chosen = media::response_format(request.headers()).keys;
    chosen.unwrap_or_else(|| frontend.keys(&frontend.gateway.view())) == KeyForm::String
}

/// Compares the body of a command with the schema of its endpoint.
pub(in crate::http) async fn check_command(
    endpoint: &Endpoint,
    body: Bytes,
) -> Result<(), Problem> {
    let schema = match endpoint.handler {
        Handler::Action(Action::Plain(plain)) => Some(plain.schema(plain.fields)),
        _ => endpoint.description.as_ref().and_then(|it| it.request_schema).map(|schema| schema()),
    };
    let Some(schema) = schema else { return Ok(()) };
    offload_if_large(body.len(), move || match parsed(&body) {
        Some(body) => check_value("", body, &schema),
        None => Ok(()),
    })
    .await
}

/// Checks the keys in a search or a batch operation. The broker checks their other values itself.
pub(in crate::http) async fn check_search(body: Bytes) -> Result<(), Problem> {
    offload_if_large(body.len(), move || check_keys("", &parsed(&body))).await
}

/// Empty if the JSON is invalid or has another shape, which the endpoint reports.
fn parsed<'a, T: Deserialize<'a> + Default>(json: &'a [u8]) -> T {
    serde_json::from_slice(json).unwrap_or_default()
}

/// Parses only what the schema describes, because variables take far more memory as a tree.
fn check_value(path: &str, value: &RawValue, schema: &Value) -> Result<(), Problem> {
    // The schema of a key allows both of its forms.
    let expected = if path.ends_with("Key") { Some("string") } else { schema["type"].as_str() };
    let json = value.get();
    if json == "null" {
        return Ok(());
    }
    match expected {
        Some("string") if !json.starts_with('"') => return Err(refusal(path, "a string")),
        Some("integer") if json.parse::<i64>().is_err() => return Err(refusal(path, "an integer")),
        Some("boolean") if json.parse::<bool>().is_err() => return Err(refusal(path, "a boolean")),
        Some("array") => {
            for item in parsed::<Vec<&RawValue>>(json.as_bytes()) {
                check_value(path, item, &schema["items"])?;
            }
        }
        Some("object") if schema["properties"].is_object() => {
            for (name, member) in parsed::<BTreeMap<String, &RawValue>>(json.as_bytes()) {
                if let Some(schema) = schema["properties"].get(&name) {
                    check_value(&joined(path, &name), member, schema)?;
                }
            }
        }
        _ => {}
    }
    Ok(())
}

/// Paths leave out operators such as `$in` and `$or`.
fn check_keys(path: &str, value: &Value) -> Result<(), Problem> {
    match value {
        Value::Number(_) if path.ends_with("Key") => return Err(refusal(path, "a string")),
        Value::Array(items) => {
            for item in items {
                check_keys(path, item)?;
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                if name.starts_with('$') {
                    check_keys(path, member)?;
                } else if leads_to_key(path, name) {
                    check_keys(&joined(path, name), member)?;
                }
            }
        }
        _ => {}
    }
    Ok(())
}

/// Other members can have the user's own data, with any names.
fn leads_to_key(path: &str, name: &str) -> bool {
    match path {
        "" => name == "filter" || name == "migrationPlan" || name.ends_with("Key"),
        "filter" | "migrationPlan" => name.ends_with("Key"),
        _ => false,
    }
}

fn joined(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

/// Begins with Camunda's message, which clients may compare.
fn refusal(path: &str, expected: &str) -> Problem {
    Problem::bad_request(format!(
        "Request property [{path}] cannot be parsed; from 8.8 on, Camunda converts no types. Send \
         {expected}, or set `rest.reject_unknown_fields = false`"
    ))
}
