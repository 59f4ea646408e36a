//! The executable model: decisions, their requirements and their logic.
//!
//! The parser guarantees that requirements have no cycles and that every expression is valid.

use std::collections::VecDeque;
use std::sync::Arc;

use beegate_feel::{Expression, UnaryTests};

/// The decisions of a resource: a decision requirements graph.
#[derive(Clone, Debug)]
pub struct DecisionRequirements {
    /// Its id.
    pub id: String,
    /// The display name.
    pub name: String,
    /// Its namespace.
    pub namespace: String,
    /// Its decisions, in document order.
    pub decisions: Vec<Arc<Decision>>,
    /// Must be the last field.
    pub(super) _elements: DropOrder,
}

/// A decision.
#[derive(Debug)]
pub struct Decision {
    /// Its id.
    pub id: String,
    /// The display name.
    pub name: String,
    /// `zeebe:versionTag`.
    pub version_tag: Option<String>,
    pub(super) logic: Logic,
    /// The variable in which dependent decisions receive the result.
    pub(super) result_name: String,
    pub(super) result_type: Option<String>,
    pub(super) required: Vec<Arc<Decision>>,
    pub(super) knowledge: Vec<Arc<Knowledge>>,
}

/// A business knowledge model: a function that decisions share.
#[derive(Debug)]
pub(super) struct Knowledge {
    pub id: String,
    pub name: String,
    pub parameters: Vec<Parameter>,
    pub parameter_names: Vec<String>,
    pub body: Logic,
    /// The functions that it may call.
    pub required: Vec<Arc<Knowledge>>,
}

/// A parameter and its type.
#[derive(Clone, Debug)]
pub(super) struct Parameter {
    pub name: String,
    pub type_name: Option<String>,
}

/// Decision logic: a boxed expression.
#[derive(Clone, Debug)]
pub(super) enum Logic {
    /// A decision table.
    Table(Box<Table>),
    /// A FEEL expression.
    Literal(Expression),
    /// Named entries, each of which can use the earlier ones, and an optional result.
    Context { entries: Vec<(String, Logic)>, result: Option<Box<Logic>> },
    /// A list of results.
    List(Vec<Logic>),
    /// A table of results: a list of contexts.
    Relation { columns: Vec<String>, rows: Vec<Vec<Logic>> },
    /// A call of a business knowledge model.
    Invocation { knowledge: Arc<Knowledge>, bindings: Vec<(String, Expression)> },
    /// A function, for other entries of a context to call.
    Function(Arc<Definition>),
    /// Stored logic that Camunda does not support, with a description of the construct. It fails.
    Unsupported(String),
    /// No logic: null.
    Nothing,
}

/// A decision table.
#[derive(Clone, Debug)]
pub(super) struct Table {
    pub inputs: Vec<Input>,
    pub outputs: Vec<Output>,
    pub rules: Vec<Rule>,
    pub hit_policy: HitPolicy,
}

/// An input column.
#[derive(Clone, Debug)]
pub(super) struct Input {
    pub id: String,
    pub label: String,
    pub expression: Expression,
}

/// An output column.
#[derive(Clone, Debug)]
pub(super) struct Output {
    pub id: String,
    pub name: String,
    pub label: String,
    /// The allowed values, highest priority first.
    pub values: Vec<String>,
    pub default: Option<Expression>,
}

/// A rule: a test for each input, a value for each output.
#[derive(Clone, Debug)]
pub(super) struct Rule {
    pub id: String,
    pub tests: Vec<UnaryTests>,
    pub outputs: Vec<Expression>,
}

/// Determines the result from the matching rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HitPolicy {
    Unique,
    First,
    Any,
    Priority,
    RuleOrder,
    OutputOrder,
    Collect(Option<Aggregation>),
}

/// The aggregation of the hit policy `COLLECT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Aggregation {
    Sum,
    Min,
    Max,
    Count,
}

impl Logic {
    /// The decision type's name in records.
    pub fn type_name(&self) -> &'static str {
        match self {
            Logic::Table(_) => "DECISION_TABLE",
            Logic::Literal(_) => "LITERAL_EXPRESSION",
            Logic::Context { .. } => "CONTEXT",
            Logic::List(_) => "LIST",
            Logic::Relation { .. } => "RELATION",
            Logic::Invocation { .. } => "INVOCATION",
            // Camunda has no names for the other types.
            _ => "UNKNOWN",
        }
    }
}

/// A boxed function definition.
#[derive(Debug)]
pub(super) struct Definition {
    pub parameters: Vec<Parameter>,
    pub parameter_names: Vec<String>,
    pub body: Logic,
}

/// A parsed element.
#[derive(Clone, Debug)]
pub(super) enum Parsed {
    Decision(Arc<Decision>),
    Knowledge(Arc<Knowledge>),
}

impl Parsed {
    /// The element, if it is a decision.
    pub fn decision(&self) -> Option<Arc<Decision>> {
        match self {
            Self::Decision(decision) => Some(decision.clone()),
            Self::Knowledge(_) => None,
        }
    }

    /// The element, if it is a business knowledge model.
    pub fn knowledge(&self) -> Option<Arc<Knowledge>> {
        match self {
            Self::Decision(_) => None,
            Self::Knowledge(knowledge) => Some(knowledge.clone()),
        }
    }
}

/// All elements of a graph, each before those that it requires. They are freed in this order, one
/// by one, because freeing a long chain of requirements recursively would overflow the stack.
pub(super) type DropOrder = VecDeque<Parsed>;
