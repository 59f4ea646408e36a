//! What expressions read, which both explanations and trees show.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The variables that an expression read, and its warnings.
#[derive(Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct Reads {
    pub variables: Vec<Read>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Read {
    pub name: String,
    /// JSON; null if there is no such variable.
    pub value: Option<String>,
    pub is_truncated: bool,
    pub similar_name: Option<String>,
}

/// A script or mapping whose result is or contains null, with a warning that says why. The embedded
/// broker stores it in this form.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
pub struct NullResult {
    /// The variable or field that it sets.
    pub target: String,
    pub expression: String,
    /// The start of its JSON.
    pub result: String,
    #[serde(flatten)]
    pub reads: Reads,
}
