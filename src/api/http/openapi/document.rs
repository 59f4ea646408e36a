//! Assembles the OpenAPI document.

use std::sync::LazyLock;

use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::super::endpoint::{Action, Endpoint, Handler};
use super::super::v2::ENDPOINTS;
use super::paths::{paths, reference};
use beegate_config::BasePath;
use beegate_rest_model::items::Items;
use beegate_rest_model::{attempts, job_status, plans, schema, tree};

const COMPONENTS: &str = include_str!("components.json");

/// The document as text. It is generated at its first request, so that it does not delay the start.
pub(in crate::http) type Document = LazyLock<Bytes, Box<dyn FnOnce() -> Bytes + Send>>;

/// The document for a frontend with this base path.
pub(in crate::http) fn at(base_path: BasePath) -> Document {
    LazyLock::new(Box::new(move || generate(base_path.as_ref()).to_string().into()))
}

fn add_schemas(endpoint: &Endpoint, schemas: &mut Json) {
    let Some(description) = &endpoint.description else { return };
    if let Some((name, schema)) = description.request.zip(description.request_schema) {
        schemas[name] = schema();
    }
    if let Handler::Action(Action::Plain(plain)) = endpoint.handler {
        let request = description.request.map(|name| (name, plain.fields));
        let response = description.response.zip(plain.response.map(|(_, fields)| fields));
        for (name, fields) in request.into_iter().chain(response) {
            schemas[name] = plain.schema(fields);
        }
    }
}

pub(super) fn generate(base_path: &str) -> Json {
    let mut components: Json = serde_json::from_str(COMPONENTS).expect("the tests parse this file");
    for (name, mut derived) in [
        ("JobTypes", schema::<job_status::JobTypes>()),
        ("JobTypeStatuses", schema::<Items<job_status::JobTypeStatus>>()),
        ("Attempts", schema::<attempts::Attempts>()),
        ("Markdown", schema::<plans::Markdown>()),
        ("TypedValue", schema::<plans::TypedValue>()),
        ("Spellings", schema::<plans::Spellings>()),
        ("TreeOptions", schema::<plans::TreeOptions>()),
        ("Tree", schema::<tree::Tree>()),
        ("MigrationOptions", schema::<plans::MigrationOptions>()),
        ("MigrationPlan", schema::<plans::MigrationPlan>()),
        ("Answer", schema::<plans::Answer>()),
        ("AnswerOutcome", schema::<plans::AnswerOutcome>()),
        ("RerunPlan", schema::<plans::RerunPlan>()),
        ("ResolutionOptions", schema::<plans::ResolutionOptions>()),
        ("ResolutionOutcome", schema::<plans::Resolution>()),
    ] {
        // The generator for Python drops variants that have no name of their own.
        let variants = derived.get_mut("oneOf").and_then(Json::as_array_mut);
        for (index, variant) in variants.into_iter().flatten().enumerate() {
            let own = format!("{name}Type{index}");
            components["schemas"][&own] = std::mem::replace(variant, reference("schemas", &own));
        }
        components["schemas"][name] = derived;
    }
    ENDPOINTS.iter().for_each(|endpoint| add_schemas(endpoint, &mut components["schemas"]));
    json!({
        "openapi": "3.0.3",
        "info": {
            "title": "beegate REST API",
            "version": "8.6",
            "description": "The endpoints that beegate serves itself and, with the embedded \
                broker, its searches. Those added after 8.6 name the broker version that they need.",
            "license": {"name": "Apache-2.0", "url": "https://www.apache.org/licenses/LICENSE-2.0"},
        },
        "servers": [{"url": if base_path.is_empty() { "/" } else { base_path }}],
        "paths": paths(ENDPOINTS, &components),
        "components": components,
    })
}
