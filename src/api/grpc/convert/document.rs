//! Conversion between MsgPack values and the JSON in protobuf string fields.

use bytes::Bytes;

use beegate_error::GatewayError;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::{JsonDialect, document_from_json, msgpack_to_json};
use beegate_wire::record::Document;

/// The document in a `variables` field. A blank string is the empty document (command-api §2.2).
///
/// # Errors
/// [`GatewayError::InvalidArgument`] unless it is a JSON object.
pub fn variables(json: &str) -> Result<Document, GatewayError> {
    document_from_json(json, JsonDialect::Lenient)
        .map_err(|e| GatewayError::InvalidArgument(e.to_string()))
}

/// A document as JSON (command-api §2.3).
///
/// # Errors
/// [`GatewayError::Internal`] for values that JSON cannot express.
pub fn document_json(document: &Document) -> Result<String, GatewayError> {
    json(document.as_msgpack())
}

/// One MsgPack value as JSON. Empty input is `null`.
///
/// # Errors
/// As [`document_json`].
pub fn json(value: &Bytes) -> Result<String, GatewayError> {
    if value.is_empty() {
        return Ok("null".to_owned());
    }
    msgpack_to_json(value).map_err(not_json)
}

/// The error for a value that JSON cannot express.
pub fn not_json(error: DecodeError) -> GatewayError {
    GatewayError::Internal(format!("the broker's value is not JSON: {error}"))
}
