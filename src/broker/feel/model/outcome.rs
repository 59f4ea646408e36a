//! The result of an evaluation: a value, and warnings that explain nulls.

use std::fmt;

use super::value::Value;

/// Maximum number of warnings. Later ones are usually consequences of the first.
pub(crate) const MAX_WARNINGS: usize = 16;

/// The outcome of an expression.
#[derive(Clone, Debug, PartialEq)]
pub struct Evaluation {
    /// The value.
    pub value: Value,
    /// The reasons why the value, or a part of it, is null. At most 16.
    pub warnings: Vec<Warning>,
}

/// The reason why a part of an expression is null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The category.
    pub kind: WarningKind,
    /// The description.
    pub message: String,
}

/// Kinds of warnings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningKind {
    /// A variable does not exist.
    NoVariableFound,
    /// A context has no such entry.
    NoContextEntryFound,
    /// A value has no such property.
    NoPropertyFound,
    /// An operand has the wrong type.
    InvalidType,
    /// Two values are not comparable.
    NotComparable,
    /// There is no such function.
    NoFunctionFound,
    /// A function does not accept its arguments.
    FunctionInvocationFailure,
    /// A list has an equal object that Camunda does not find. This kind is our own, and gives false.
    ObjectNotFound,
}

impl fmt::Display for Warning {
    /// `[NO_VARIABLE_FOUND] No variable found with name 'x'`, as incidents show it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            WarningKind::NoVariableFound => "NO_VARIABLE_FOUND",
            WarningKind::NoContextEntryFound => "NO_CONTEXT_ENTRY_FOUND",
            WarningKind::NoPropertyFound => "NO_PROPERTY_FOUND",
            WarningKind::InvalidType => "INVALID_TYPE",
            WarningKind::NotComparable => "NOT_COMPARABLE",
            WarningKind::NoFunctionFound => "NO_FUNCTION_FOUND",
            WarningKind::FunctionInvocationFailure => "FUNCTION_INVOCATION_FAILURE",
            WarningKind::ObjectNotFound => "OBJECT_NOT_FOUND",
        };
        write!(f, "[{kind}] {}", self.message)
    }
}
