//! Parse and evaluation errors.

/// A parse error or a failed evaluation. As in Camunda's FEEL, a type error is not an error: it
/// makes the value null.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FeelError {
    /// The text is not an expression.
    #[error("{message} at column {column}")]
    Syntax {
        /// What was expected, and what was found.
        message: String,
        /// The position, in characters from 1.
        column: usize,
    },
    /// The expression is valid FEEL that this implementation does not support.
    #[error("{what} is not supported")]
    Unsupported {
        /// The construct.
        what: String,
    },
    /// The expression is longer or more deeply nested than allowed.
    #[error("the expression exceeds the limit of {limit} {unit}")]
    TooLarge {
        /// The limit.
        limit: usize,
        /// The limit's unit.
        unit: &'static str,
    },
    /// Evaluation took more steps or more memory than allowed.
    #[error("the evaluation was stopped after {limit} {unit}")]
    Exhausted {
        /// The limit.
        limit: usize,
        /// The limit's unit.
        unit: &'static str,
    },
    /// A variable is not valid MsgPack, or is nested too deeply.
    #[error("cannot read a variable: {0}")]
    Variable(String),
    /// A function failed in a way that aborts the evaluation on the JVM too.
    #[error("{0}")]
    Failed(String),
    /// `assert` failed.
    #[error("{0}")]
    Assertion(String),
}
