//! Assembles the OpenAPI document.

use std::sync::LazyLock;

use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::super::v2::ENDPOINTS;
use super::paths::paths;
use beegate_config::BasePath;
use beegate_rest_model::items::Items;
use beegate_rest_model::{plans, schema, tree};

const COMPONENTS: &str = include_str!("components.json");

/// The document as text. It is generated at its first request, so that it does not delay the start.
pub(in crate::http) type Document = LazyLock<Bytes, Box<dyn FnOnce() -> Bytes + Send>>;

/// The document for a frontend with this base path.
pub(in crate::http) fn at(base_path: BasePath) -> Document {
    LazyLock::new(Box::new(move || generate(base_path.as_ref()).to_string().into()))
}

pub(super) fn generate(base_path: &str) -> Json {
    let mut components: Json = serde_json::from_str(COMPONENTS).expect("the tests parse this file");
    for (name, derived) in [
        ("JobTypes", schema::<tree::JobTypes>()),
        ("JobTypeStatuses", schema::<Items<tree::JobTypeStatus>>()),
        ("TreeOptions", schema::<plans::TreeOptions>()),
        ("Tree", schema::<tree::Tree>()),
        ("MigrationOptions", schema::<plans::MigrationOptions>()),
        ("MigrationPlan", schema::<plans::MigrationPlan>()),
        ("Answer", schema::<plans::Answer>()),
        ("AnswerOutcome", schema::<plans::AnswerOutcome>()),
        ("RerunPlan", schema::<plans::RerunPlan>()),
        ("ResolutionOutcome", schema::<plans::Resolution>()),
    ] {
        components["schemas"][name] = derived;
    }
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
