//! Validates responses by an OpenAPI 3.0 document. Unlike JSON Schema, it also refuses a member that
//! an object's `properties` omit.

use serde_json::Value;

/// Follows a `$ref`, also as the only entry of `allOf`; returns any other value unchanged.
pub fn resolved<'a>(document: &'a Value, value: &'a Value) -> &'a Value {
    let Some(reference) = value["$ref"].as_str().or(value["allOf"][0]["$ref"].as_str()) else {
        return value;
    };
    let found = document.pointer(reference.trim_start_matches('#'));
    found.unwrap_or_else(|| panic!("{reference} does not resolve"))
}

/// The operation that a request addresses, if the document has it.
pub fn operation<'a>(document: &'a Value, method: &str, target: &str) -> Option<&'a Value> {
    let segments = Vec::from_iter(target.split('?').next()?.split('/'));
    let matching = document["paths"].as_object()?.iter().filter(|(path, _)| {
        path.split('/').count() == segments.len()
            && path
                .split('/')
                .zip(&segments)
                .all(|(own, given)| own == *given || own.starts_with('{'))
    });
    let operations =
        matching.filter_map(|(path, all)| Some((path, all.get(method.to_lowercase())?)));
    Some(operations.min_by_key(|(path, _)| path.matches('{').count())?.1)
}

/// Fails unless the document describes this status of the operation, and this body if that is JSON.
pub fn check(document: &Value, operation: &Value, status: u16, body: &str) {
    let at = format!("{} {status}", operation["operationId"]);
    let response = resolved(document, &operation["responses"][status.to_string()]);
    assert!(!response.is_null(), "{at} is not described");
    let Ok(body) = body.parse::<Value>() else { return };
    let content = &response["content"];
    let is_problem = body["type"] == "about:blank" && body["timestamp"].is_null();
    let media =
        content.get(if is_problem { "application/problem+json" } else { "application/json" });
    let media = media.or(content.get("application/octet-stream"));
    let media = media.unwrap_or_else(|| panic!("{at} has no such body: {body}"));
    validate(document, &media["schema"], &body).unwrap_or_else(|fault| panic!("{at} {fault}"));
}

/// Checks a value against a schema.
///
/// # Errors
/// The path of the first violation, and its cause.
pub fn validate(document: &Value, schema: &Value, value: &Value) -> Result<(), String> {
    walk(document, schema, value, false)
}

fn walk(document: &Value, declared: &Value, value: &Value, is_open: bool) -> Result<(), String> {
    let schema = resolved(document, declared);
    // Schemas with a title derive from `rest_model`, whose items name only the members that it reads.
    let is_open = is_open || schema["title"].is_string();
    let validate = |schema, value| walk(document, schema, value, is_open);
    let is_nullable = declared["nullable"] == true || schema["nullable"] == true;
    // Recordings have `{{name}}` in place of a value that varies.
    let is_placeholder = value.as_str().is_some_and(|it| it.starts_with("{{"));
    if (value.is_null() && is_nullable) || is_placeholder || schema["format"] == "binary" {
        return Ok(());
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() || schema["type"] == "number" => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let variants = schema["anyOf"].as_array().or(schema["oneOf"].as_array());
    let mut required =
        schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let is_valid = schema.get("type").is_none_or(|wanted| wanted == kind)
        && schema["enum"].as_array().is_none_or(|constants| constants.contains(value))
        && variants.is_none_or(|all| all.iter().any(|one| validate(one, value).is_ok()))
        && required.all(|name| value.get(name).is_some());
    if !is_valid {
        return Err(format!(" is {value}, which violates {schema}"));
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        match schema["properties"].get(name).or(schema.get("additionalProperties")) {
            None if is_open || schema["properties"].is_null() => {}
            None | Some(Value::Bool(false)) => return Err(format!(".{name} is not described")),
            Some(own) => validate(own, member).map_err(|it| format!(".{name}{it}"))?,
        }
    }
    value.as_array().into_iter().flatten().try_for_each(|it| validate(&schema["items"], it))
}
