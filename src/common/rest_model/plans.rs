//! The requests and results of the operations that the gateway runs for its web page.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Json, Key, Object};

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Markdown {
    /// At most 128 KiB.
    pub markdown: String,
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct TypedValue {
    /// A text or JSON of at most 32 KiB.
    pub value: String,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct Spellings {
    /// Each is JSON.
    pub spellings: Vec<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TreeOptions {
    /// The nodes whose children are searched first.
    pub selected: Vec<Key>,
    /// Whether to ask the embedded broker for the tree, instead of searching.
    #[serde(default)]
    pub is_embedded: bool,
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct MigrationOptions {
    /// By default, the newest.
    pub version: Option<i32>,
    /// The new id of each element whose id has changed.
    pub renamed: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MigrationPlan {
    pub version: i32,
    /// The request that executes it.
    pub request: Migration,
    /// The active elements without a mapping, each with the elements that it can continue as.
    pub unmapped: BTreeMap<String, Vec<String>>,
    /// The active elements whose target, by its id or by a renaming, has another type. No broker
    /// accepts such a mapping.
    pub changed_types: BTreeMap<String, TypeChange>,
    /// The ids that only the target has.
    pub new_ids: Vec<String>,
}

/// The types of an element and of its target, in words such as "service task".
#[derive(Debug, Serialize, JsonSchema)]
pub struct TypeChange {
    pub from: String,
    pub to: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Migration {
    pub target_process_definition_key: Key,
    pub mapping_instructions: Vec<Mapping>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Mapping {
    pub source_element_id: String,
    pub target_element_id: String,
}

/// What starts the newest version of a process as an instance was started.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RerunPlan {
    pub process_definition_key: Key,
    pub version: i32,
    /// JSON as text, because JavaScript would round its numbers.
    pub variables: String,
    /// Whether these are the current values, because a cluster records no others.
    pub is_current: bool,
    pub business_id: Option<String>,
    pub tags: Vec<String>,
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
pub struct ResolutionOptions {
    /// Whether to give lagging searches a few seconds to show the result.
    #[serde(default)]
    pub waits: bool,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Resolution {
    /// The message of the incident that replaced it at once.
    pub recurrence: Option<String>,
    /// Present if the searches do not show yet whether one did.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unchecked: bool,
}

/// What a user gives a job in place of its connector or agent.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Answer {
    /// The response of a connector.
    Response(#[schemars(with = "serde_json::Value")] Json),
    /// The error of a connector: its `code`, `message` and `variables`.
    Error(#[schemars(with = "Members")] Object),
    /// The tools that an agent calls next.
    Tools(Vec<ToolCall>),
    /// The variables that complete the job. An agent ends with them.
    Variables(#[schemars(with = "Members")] Object),
}

type Members = BTreeMap<String, serde_json::Value>;

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ToolCall {
    pub element_id: String,
    #[schemars(with = "Members")]
    pub inputs: Object,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct AnswerOutcome {
    /// It completes "the job".
    pub text: String,
    pub warnings: Vec<String>,
}
