//! Variables as the command line takes them and as gRPC returns them.

use std::path::Path;

use serde_json::Value;

use super::error::CallError;

/// The argument itself, or the content of the file that it names after an `@`.
pub(super) fn read(given: &str) -> Result<String, CallError> {
    match given.strip_prefix('@') {
        Some(file) => {
            std::fs::read_to_string(file).map_err(|e| CallError::file(Path::new(file), e))
        }
        None => Ok(given.to_owned()),
    }
}

/// Parses a gateway's JSON. What is nested too deeply for that remains a string.
pub(super) fn parse(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_else(|_| json.into())
}
