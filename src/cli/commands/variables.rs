//! Variables as the command line takes them.

use std::io::{self, Read as _};
use std::path::Path;

use crate::error::CallError;
use crate::output::hints::quoting_hint;
use beegate_rest_model::{Json, Object};

/// The argument itself, or the content of the file that it names after an `@`. `@-` is standard input.
fn text(given: &str) -> Result<String, CallError> {
    match given.strip_prefix('@') {
        Some(file) => {
            let (file, content) = match file {
                "-" => (Path::new("standard input"), io::stdin().lock().bytes().collect()),
                _ => (Path::new(file), std::fs::read(file)),
            };
            let content: Vec<u8> = content.map_err(|error| CallError::file(file, error))?;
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
        None if let Some(hint) = quoting_hint(given) => {
            Err(CallError::Failed(format!("`{given}` is not a JSON object: {hint}")))
        }
        None => Ok(given.to_owned()),
    }
}

/// The variables of an argument. As for a gateway, an empty one and `null` are none.
pub(crate) fn object(given: &str) -> Result<Object, CallError> {
    let text = text(if given.trim().is_empty() { "null" } else { given })?;
    let invalid = |why| CallError::Failed(format!("the variables are not a JSON object: {why}"));
    serde_json::from_str(&text).map(Option::unwrap_or_default).map_err(invalid)
}

/// The value of an argument that may be any JSON.
pub(crate) fn value(given: &str) -> Result<Json, CallError> {
    let invalid = |why| CallError::Failed(format!("`{given}` is not JSON: {why}"));
    serde_json::from_str(&text(given)?).map_err(invalid)
}

/// Like [`object`], for a request of the gRPC API.
pub(crate) fn read(given: &str) -> Result<String, CallError> {
    Ok(Json::of(&object(given)?).to_string())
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
        assert_eq!(read, r#"{"a":"é"}"#);
    }
}
