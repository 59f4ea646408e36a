//! Variables as the command line takes them and as gRPC returns them.

use std::path::Path;

use serde_json::{Map, Value};

use super::error::CallError;

/// The argument itself, or the content of the file that it names after an `@`.
pub(super) fn read(given: &str) -> Result<String, CallError> {
    match given.strip_prefix('@') {
        Some(file) => {
            let file = Path::new(file);
            let content = std::fs::read(file).map_err(|error| CallError::file(file, error))?;
            let text =
                beegate_config::decode(&content).map_err(|error| CallError::file(file, error))?;
            // The gateway takes an empty text as no variables, which would hide a failed export.
            if text.trim().is_empty() {
                return Err(CallError::file(file, "the file is empty; write {} for no variables"));
            }
            Ok(text)
        }
        None if given.ends_with(".json") || Path::new(given).is_file() => Err(CallError::Failed(
            format!("`{given}` is not a JSON object; write @{given} to read the file"),
        )),
        None => Ok(given.to_owned()),
    }
}

/// Like [`read`], for a request of the REST API.
pub(super) fn object(given: &str) -> Result<Map<String, Value>, CallError> {
    serde_json::from_str(&read(given)?)
        .map_err(|error| CallError::Failed(format!("the variables are not a JSON object: {error}")))
}

/// Parses a gateway's JSON. What is nested too deeply for that remains a string.
pub(super) fn parse(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_else(|_| json.into())
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_empty_file_is_an_error() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for content in ["", " \n", "\u{feff}"] {
            std::fs::write(&file, content).expect("written");
            let error = super::read(&format!("@{}", file.path().display())).expect_err("empty");
            assert!(error.to_string().contains("the file is empty"), "{error}");
        }
    }

    #[test]
    fn a_file_may_be_utf16_as_powershell_writes_it() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let units = "\u{feff}{\"a\": \"é\"}".encode_utf16().flat_map(u16::to_le_bytes);
        std::fs::write(&file, units.collect::<Vec<u8>>()).expect("written");
        let read = super::read(&format!("@{}", file.path().display())).expect("decoded");
        assert_eq!(read, r#"{"a": "é"}"#);
    }
}
