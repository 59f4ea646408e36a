//! Refuses a value of the wrong JSON type, such as a number for a key, as Camunda does from 8.8 on.
//!
//! The parsers coerce such values, as 8.6 does. This check runs before them, and only if the
//! embedded broker follows a later release.

use actix_web::HttpRequest;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::call::offload_if_large;
use crate::http::endpoint::{Action, Endpoint, Handler};
use crate::http::frontend::Frontend;
use crate::http::json::types::{TypeCheck, member_path};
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
    offload_if_large(body.len(), move || {
        let check = TypeCheck { absent: &[], error_of: wrong_type };
        let body: Option<&RawValue> = parsed(&body);
        body.and_then(|body| check.first_error("", body.get(), &schema)).map_or(Ok(()), Err)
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

fn wrong_type(path: &str, json: &str, schema: &Value) -> Option<Problem> {
    // The schema of a key allows both of its forms.
    let kind = if path.ends_with("Key") { "string" } else { schema["type"].as_str()? };
    let expected = match kind {
        _ if json == "null" => return None,
        "string" if !json.starts_with('"') => "a string",
        "integer" if json.parse::<i64>().is_err() => "an integer",
        "boolean" if json.parse::<bool>().is_err() => "a boolean",
        _ => return None,
    };
    // Camunda's paths have no indexes.
    Some(refusal(&String::from_iter(path.split(['[', ']']).step_by(2)), expected))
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
                    check_keys(&member_path(path, name), member)?;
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

/// Begins with Camunda's message, which clients may compare.
fn refusal(path: &str, expected: &str) -> Problem {
    Problem::bad_request(format!(
        "Request property [{path}] cannot be parsed; from 8.8 on, Camunda converts no types. Send \
         {expected}, or set `rest.reject_unknown_fields = false`"
    ))
}
