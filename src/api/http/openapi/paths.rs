//! Derives the `paths` of the OpenAPI document from the table of endpoints.

use actix_web::http::StatusCode;
use serde_json::{Map, Value as Json, json};

use super::super::endpoint::{Action, Body, DocumentAction, Endpoint, Handler, OCTETS};
use super::super::plain::Plain;
use super::super::request::media::{JSON, NUMBER_KEYS, PLAIN, STRING_KEYS};
use super::description::Description;
use crate::call::CallKind;

/// The error statuses of a request that is refused before it reaches its endpoint.
const ADMISSION_ERRORS: [u16; 3] = [401, 403, 503];

/// The error statuses of an endpoint that sends a command.
const COMMAND_ERRORS: &[u16] =
    &[400, 404, 405, 406, 408, 409, 413, 415, 429, 500, 501, 502, 503, 504];

/// The operations of the endpoints that have a description, by path and method.
pub(super) fn paths(endpoints: &[Endpoint], components: &Json) -> Json {
    let mut paths = json!({});
    for endpoint in endpoints {
        if let Some(description) = &endpoint.description {
            let method = endpoint.method.as_str().to_lowercase();
            paths[endpoint.path][method] = operation(endpoint, description, components);
        }
    }
    paths
}

fn operation(endpoint: &Endpoint, description: &Description, components: &Json) -> Json {
    let mut operation = json!({
        "operationId": description.id,
        "summary": description.summary,
        "tags": [description.tag.or_else(|| endpoint.path.split('/').nth(2))],
        "responses": responses(endpoint, description),
    });
    if let CallKind::Command(kind) = endpoint.kind()
        && let Some(since) = kind.since().filter(|_| endpoint.after_8_6)
    {
        let summary = description.summary.trim_end_matches('.');
        operation["summary"] = format!("{summary} ({since}).").into();
    }
    if let Some(details) = description.details {
        operation["description"] = details.into();
    }
    let in_query = description.query.iter().map(|name| reference("parameters", name));
    let parameters: Vec<Json> = path_parameters(endpoint.path).chain(in_query).collect();
    if !parameters.is_empty() {
        operation["parameters"] = parameters.into();
    }
    if let Some(schema) = description.request {
        operation["requestBody"] = request_body(endpoint, schema, components);
    }
    operation
}

pub(super) fn reference(section: &str, name: &str) -> Json {
    json!({"$ref": format!("#/components/{section}/{name}")})
}

fn path_parameters(path: &str) -> impl Iterator<Item = Json> {
    let names = path.split('/').filter_map(|segment| segment.strip_circumfix('{', '}'));
    names.map(|name| {
        let schema = if name.ends_with("Key") {
            json!({"type": "integer", "format": "int64"})
        } else {
            json!({"type": "string", "minLength": 1})
        };
        json!({"name": name, "in": "path", "required": true, "schema": schema})
    })
}

fn request_body(endpoint: &Endpoint, schema: &str, components: &Json) -> Json {
    let content = match endpoint.body {
        Body::Multipart | Body::Upload => form_content(schema, components),
        // With several media types, the generator for Python writes code that cannot be imported.
        _ => content(&[JSON], schema),
    };
    let is_optional = matches!(endpoint.body, Body::Optional | Body::OptionalSince88);
    json!({"required": !is_optional, "content": content})
}

/// A part of a form is JSON if it refers to a schema.
fn form_content(schema: &str, components: &Json) -> Json {
    let mut form = json!({"schema": reference("schemas", schema)});
    let parts = components["schemas"][schema]["properties"].as_object();
    for (name, part) in parts.into_iter().flatten() {
        if part["$ref"].is_string() || part["items"]["$ref"].is_string() {
            form["encoding"][name] = json!({"contentType": JSON});
        }
    }
    json!({"multipart/form-data": form})
}

fn content(media_types: &[&str], schema: &str) -> Json {
    let media = json!({"schema": reference("schemas", schema)});
    media_types.iter().map(|&media_type| (media_type, media.clone())).collect()
}

/// Only the clients of 8.6 and 8.7 choose the form of keys by the media type.
fn json_types(endpoint: &Endpoint) -> &'static [&'static str] {
    if endpoint.after_8_6
        && !matches!(endpoint.handler, Handler::Action(Action::CurrentUser) | Handler::Documents(_))
    {
        &[JSON]
    } else {
        &[JSON, STRING_KEYS, NUMBER_KEYS]
    }
}

fn responses(endpoint: &Endpoint, description: &Description) -> Json {
    let mut responses = Map::new();
    for status in error_statuses(endpoint).iter().chain(&ADMISSION_ERRORS) {
        responses.insert(status.to_string(), reference("responses", &status.to_string()));
    }
    let Some(status) = success_status(endpoint, description) else { return responses.into() };
    let default = if status == StatusCode::CREATED { "Created." } else { "Done." };
    let mut success = json!({"description": description.outcome.unwrap_or(default)});
    if let Some(schema) = description.response {
        success["content"] = response_content(endpoint, schema);
    }
    let alternative = match endpoint.handler {
        Handler::Action(Action::CommandOf89 { .. }) => {
            Some(("204", json!({"description": "Done."})))
        }
        Handler::Action(Action::Status) => {
            Some(("503", json!({"description": "No healthy leader, or the gateway is stopping."})))
        }
        Handler::Action(Action::ClusterStatus) => {
            Some(("503", json!({"description": "It is DOWN.", "content": &success["content"]})))
        }
        Handler::Documents(DocumentAction::CreateBatch) => {
            let content = &success["content"];
            Some(("207", json!({"description": "Some were not stored.", "content": content})))
        }
        _ => None,
    };
    responses.extend(alternative.map(|(status, response)| (status.to_owned(), response)));
    responses.insert(status.as_str().to_owned(), success);
    responses.into()
}

/// `None` if the endpoint never succeeds.
fn success_status(endpoint: &Endpoint, description: &Description) -> Option<StatusCode> {
    match endpoint.handler {
        Handler::Action(Action::Refuse(_)) | Handler::Documents(DocumentAction::Link) => None,
        Handler::Action(Action::Create { .. })
        | Handler::Documents(DocumentAction::Create | DocumentAction::CreateBatch) => {
            Some(StatusCode::CREATED)
        }
        Handler::Action(Action::Plain(Plain { response: Some((status, _)), .. })) => Some(status),
        _ if description.response.is_some() => Some(StatusCode::OK),
        _ => Some(StatusCode::NO_CONTENT),
    }
}

fn response_content(endpoint: &Endpoint, schema: &str) -> Json {
    match endpoint.handler {
        Handler::Action(Action::Content { binary: true })
        | Handler::Documents(DocumentAction::Read) => content(&[OCTETS], schema),
        Handler::Action(Action::Fleet) => {
            let mut content = content(&[JSON], schema);
            content[PLAIN] = json!({"schema": {"type": "string"}});
            content
        }
        _ => content(json_types(endpoint), schema),
    }
}

fn error_statuses(endpoint: &Endpoint) -> &'static [u16] {
    match endpoint.handler {
        Handler::Action(
            Action::Topology
            | Action::License
            | Action::Status
            | Action::ClusterStatus
            | Action::CurrentUser,
        )
        | Handler::OpenApi => &[405, 406],
        Handler::Action(Action::Fleet) => &[400, 405, 406],
        Handler::Page(_) => &[400, 403, 404, 405, 406, 408, 409, 413, 415, 429, 500, 502, 503, 504],
        Handler::Action(Action::Refuse(_)) => &[400, 404, 405, 406, 408, 413, 415],
        Handler::Documents(action) => match action {
            DocumentAction::Create => &[400, 405, 406, 408, 409, 413, 415, 500, 501, 507],
            DocumentAction::CreateBatch => &[400, 405, 406, 408, 413, 415, 500, 501, 507],
            DocumentAction::Read | DocumentAction::Delete => &[400, 404, 405, 406, 500, 501],
            DocumentAction::Link => &[400, 404, 405, 406, 408, 413, 415, 500, 501],
        },
        _ => COMMAND_ERRORS,
    }
}
