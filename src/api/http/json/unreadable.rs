//! Explains why a body could not be parsed. It runs only after the parser has failed, so that
//! successful requests pay nothing for it. An explanation never quotes a value.

use serde::Deserializer as _;
use serde::de::IgnoredAny;
use serde_json::Value as Json;

use super::super::problem::Problem;
use super::cursor::Unreadable;
use super::read::FromJson;
use super::types::{Absent, TypeCheck};

const VARIABLES_AS_STRING: &str = "a JSON object, not a string. Only gRPC takes variables as a \
    string; here, write {\"variables\": {\"name\": 1}}";

/// As in the JVM gateway's JSON mapper.
pub(in crate::http) const NULL_OR_EMPTY: Absent = &["null", "\"\""];

/// The problem of a body that does not fit its schema.
#[cold]
pub(in crate::http) fn problem(body: &[u8], schema: &Json, absent: Absent) -> Problem {
    let problem = Problem::from(Unreadable);
    let text = match std::str::from_utf8(body) {
        Ok(text) => text,
        Err(error) => {
            let byte = error.valid_up_to() + 1;
            return problem.explained(&format!("byte {byte} of the body is not valid UTF-8"));
        }
    };
    if let Err(error) = serde_json::Deserializer::from_str(text).deserialize_any(IgnoredAny) {
        return problem.explained(&format!("invalid JSON: {error}"));
    }
    let check = TypeCheck { absent, error_of: wrong_type };
    match check.first_error("", text.trim(), schema) {
        Some(explanation) => problem.explained(&explanation),
        None => problem,
    }
}

/// Explains a value that its parser refuses.
fn wrong_type(path: &str, json: &str, schema: &Json) -> Option<String> {
    // The schema of a key only refers to another.
    let is_key = schema["allOf"].is_array();
    let expected = match schema["type"].as_str() {
        None if is_key && i64::from_json(json).is_err() => "a key, which consists of digits",
        Some("string") if String::from_json(json).is_err() => "a string",
        Some("boolean") if bool::from_json(json).is_err() => "true or false",
        Some("integer") if schema["format"] == "int32" && i32::from_json(json).is_err() => {
            "an integer of at most 32 bits"
        }
        Some("integer") if i64::from_json(json).is_err() => "an integer of at most 64 bits",
        Some("array") if !json.starts_with('[') => "a list",
        Some("object") if path.ends_with("variables") && json.starts_with('"') => {
            VARIABLES_AS_STRING
        }
        Some("object") if !json.starts_with('{') => "a JSON object",
        _ => return None,
    };
    let subject = if path.is_empty() { "the body".to_owned() } else { format!("'{path}'") };
    // The description has the unit of a duration.
    Some(match schema["description"].as_str() {
        Some(description) => format!("{subject} must be {expected}. {description}"),
        None => format!("{subject} must be {expected}"),
    })
}
