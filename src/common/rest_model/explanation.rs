//! The results of expressions and decisions, and the embedded broker's explanations of them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::items::{Found, PublishedMessage, Timer, VariableChange};
use crate::tree::Tree;
pub use crate::tree::{NullResult, Read, Reads};
use crate::{Json, Key, WithRaw};

/// The tree of a process instance, with its facts and those of the instances that it called.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    #[serde(flatten)]
    pub facts: Facts,
    #[serde(default)]
    pub called_instances: Vec<Facts>,
    pub tree: Tree,
}

/// The latest records of one process instance, oldest first.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Facts {
    pub process_instance_key: Key,
    pub gateways: Found<WithRaw<GatewayChoice>>,
    pub decisions: Found<ExplainedDecision>,
    pub missed_messages: Found<WithRaw<PublishedMessage>>,
    pub timers: Found<WithRaw<Timer>>,
    pub variable_changes: Found<WithRaw<VariableChange>>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GatewayChoice {
    pub element_id: String,
    pub element_name: Option<String>,
    pub evaluation_date: String,
    pub flows: Vec<Flow>,
}

/// Why a gateway took or skipped a flow. The embedded broker stores it in this form.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Flow {
    pub flow_id: String,
    pub target_element_id: String,
    pub target_element_name: Option<String>,
    pub is_default: bool,
    pub is_taken: bool,
    pub condition: Option<String>,
    pub result: Option<String>,
    pub failure: Option<String>,
    #[serde(flatten)]
    pub reads: Reads,
}

/// A decision as its lookup or the response to an evaluation has it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Decision {
    pub decision_definition_key: Option<Key>,
    pub decision_definition_id: String,
    /// JSON.
    #[serde(alias = "output")]
    pub result: Option<String>,
    pub evaluation_failure: Option<String>,
    #[serde(default)]
    pub evaluated_inputs: Vec<Input>,
    #[serde(default)]
    pub matched_rules: Vec<MatchedRule>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Input {
    pub input_name: Option<String>,
    pub input_value: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MatchedRule {
    pub rule_id: Option<String>,
    /// Starts at 1.
    pub rule_index: usize,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExplainedDecision {
    #[serde(default)]
    pub failed_cells: Vec<FailedCell>,
    /// The text of a literal expression.
    pub expression: Option<String>,
    #[serde(flatten)]
    pub reads: Reads,
    #[serde(flatten)]
    pub decision: WithRaw<Decision>,
}

/// An input entry that did not match. The indices start at 1.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedCell {
    pub rule_index: usize,
    pub input_index: usize,
    pub input_name: Option<String>,
    pub input_value: String,
    pub test: Option<String>,
}

/// A variable as an element instance saw it.
#[derive(Debug, Serialize, JsonSchema)]
pub struct SeenVariable {
    pub name: String,
    /// JSON; null if it is no longer stored in full.
    pub value: Option<String>,
}

/// The response to the evaluation of a decision.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DecisionResult {
    pub decision_evaluation_key: Option<Key>,
    /// The name of that key before 8.8.
    pub decision_instance_key: Option<Key>,
    pub evaluated_decisions: Vec<Decision>,
    pub failed_decision_definition_id: Option<String>,
    pub failure_message: Option<String>,
}

/// The response to the evaluation of an expression.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ExpressionResult {
    pub result: Json,
    pub warnings: Vec<Warning>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub enum Warning {
    Object { message: String },
    Text(String),
}
