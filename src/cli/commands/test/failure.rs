//! Why a step failed.

use crate::error::CallError;
use crate::output::shortened;
use beegate_rest_model::Json;

/// Maximum number of characters of a value in a message.
const VALUE_CHARS: usize = 500;

#[derive(Debug)]
pub(super) enum Failure {
    /// The state is not as the step needs it. A timer may still change that.
    Mismatch { expected: String, actual: String },
    /// The step cannot be executed.
    Error(String),
    /// The processes never wait.
    Endless(String),
    /// The broker cannot be used, which ends the run.
    Broken(CallError),
}

impl Failure {
    pub(super) fn mismatch(expected: impl Into<String>, actual: impl Into<String>) -> Self {
        Self::Mismatch { expected: expected.into(), actual: actual.into() }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Status { detail, .. } => Self::Error(detail),
            CallError::Rejected { message, .. } => Self::Error(message),
            other => Self::Broken(other),
        }
    }
}

/// Fails with a mismatch unless the condition holds.
pub(super) fn expect(
    holds: bool,
    expected: impl Into<String>,
    actual: impl Into<String>,
) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(Failure::mismatch(expected, actual)) }
}

/// JSON on one line, cut off if it is long.
pub(super) fn shown(value: &Json) -> String {
    shortened(value.to_string(), VALUE_CHARS)
}

/// Joins words with commas; `nothing` if there are none.
pub(super) fn listed<T: ToString>(words: impl IntoIterator<Item = T>, nothing: &str) -> String {
    let words: Vec<String> = words.into_iter().map(|word| word.to_string()).collect();
    if words.is_empty() { nothing.to_owned() } else { words.join(", ") }
}
