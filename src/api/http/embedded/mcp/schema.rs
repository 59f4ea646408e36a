//! The descriptions of the tools. Their parameters are those of their REST operations, in the simpler
//! form that Camunda's tools have: a filter takes plain values, and a range for a date.

use serde_json::{Map, Value as Json, json};

use super::tools::{Kind, Tool};

/// A tool as `tools/list` returns it. `document` is the OpenAPI document.
pub(super) fn describe(tool: &Tool, document: &Json) -> Json {
    let operation = &document["paths"][tool.path][tool.method().as_str().to_lowercase()];
    let body = &operation["requestBody"]["content"]["application/json"]["schema"];
    let mut properties = match (tool.kind, simplify(body, document)["properties"].take()) {
        (Kind::Search | Kind::Create, Json::Object(properties)) => properties,
        (Kind::Assign, Json::Object(mut options)) => {
            options.remove("assignee");
            let assignee =
                json!({"type": "string", "description": "Omit it to unassign the task."});
            let options = json!({"type": "object", "properties": options});
            Map::from_iter([("assignee".into(), assignee), ("assignmentOptions".into(), options)])
        }
        _ => Map::new(),
    };
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        if let Some(name) = parameter["name"].as_str().filter(|_| parameter["in"] == "query") {
            properties.insert(name.to_owned(), simplify(&parameter["schema"], document));
        }
    }
    properties.extend(tool.key().map(|name| (name.to_owned(), key())));
    json!({
        "name": tool.name,
        "description": tool.description,
        "inputSchema": {
            "type": "object",
            "properties": properties,
            "required": Json::from_iter(tool.key()),
        },
        "annotations": {"readOnlyHint": !matches!(tool.kind, Kind::Create | Kind::Assign | Kind::Resolve)},
    })
}

/// Keys are strings, because a JavaScript client would round a large number.
fn key() -> Json {
    json!({"type": "string", "pattern": "^[0-9]+$"})
}

/// A schema without references and alternatives.
fn simplify(schema: &Json, document: &Json) -> Json {
    if let Some(reference) = schema["$ref"].as_str() {
        return match reference.rsplit('/').next() {
            Some("Key") => key(),
            Some("DateFilter") => json!({"type": "object", "properties": {
                "from": {"type": "string", "format": "date-time", "description": "Inclusive."},
                "to": {"type": "string", "format": "date-time", "description": "Exclusive."},
            }}),
            _ => {
                let named = document.pointer(reference.trim_start_matches('#'));
                named.map_or(Json::Null, |named| simplify(named, document))
            }
        };
    }
    if let Some(first) = ["anyOf", "allOf"].iter().find_map(|name| schema[name].get(0)) {
        return simplify(first, document);
    }
    let mut simple = schema.clone();
    if let Some(items) = simple.get_mut("items") {
        *items = simplify(items, document);
    }
    if let Some(Json::Object(properties)) = simple.get_mut("properties") {
        // Some model providers refuse names with `$`.
        properties.remove("$or");
        properties.values_mut().for_each(|property| *property = simplify(property, document));
    }
    simple
}
