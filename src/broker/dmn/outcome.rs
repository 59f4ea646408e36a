//! The results of evaluating a decision.

use beegate_feel::Value;

/// The outcome of a decision and of the decisions that it required.
#[derive(Clone, Debug, PartialEq)]
pub struct Outcome {
    /// The result or the failure.
    pub result: Result<Value, Failure>,
    /// The evaluated decisions, in order. The requested decision comes last.
    pub evaluated: Vec<Evaluated>,
    /// The number of budget steps used.
    pub steps: usize,
}

/// A failed evaluation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The decision that failed: the requested one or one that it requires.
    pub decision_id: String,
    /// The error message.
    pub message: String,
}

/// One evaluated decision, or business knowledge model.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Evaluated {
    /// Its id.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its type: `DECISION_TABLE`, `LITERAL_EXPRESSION`, ….
    pub decision_type: &'static str,
    /// Its result, or null if it failed.
    pub output: Value,
    /// The inputs of a decision table.
    pub inputs: Vec<EvaluatedInput>,
    /// The rules that matched.
    pub matched_rules: Vec<MatchedRule>,
    /// How it came to its result.
    pub trace: Trace,
}

/// What explains the result of a decision to a developer.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Trace {
    /// The cells of its table that did not match, as the indices of the rule and of the input,
    /// from 0. Each rule has its first one, or all of them if no rule matched.
    pub failed_cells: Vec<(usize, usize)>,
    /// The names that it read, each with its value if there is such a variable.
    pub reads: Vec<(String, Option<Value>)>,
    /// FEEL's warnings.
    pub warnings: Vec<String>,
}

/// An input of a decision table.
#[derive(Clone, Debug, PartialEq)]
pub struct EvaluatedInput {
    /// Its id.
    pub id: String,
    /// Its label.
    pub label: String,
    /// Its value.
    pub value: Value,
}

/// A rule that matched.
#[derive(Clone, Debug, PartialEq)]
pub struct MatchedRule {
    /// Its id.
    pub id: String,
    /// Its position in the table, from 1.
    pub index: usize,
    /// Its outputs.
    pub outputs: Vec<EvaluatedOutput>,
}

/// An output of a rule.
#[derive(Clone, Debug, PartialEq)]
pub struct EvaluatedOutput {
    /// Id of the column.
    pub id: String,
    /// Label of the column.
    pub label: String,
    /// Its value.
    pub value: Value,
}
