//! From version 2026-07-28 on there is no handshake. Each request names its version in `_meta`, and
//! repeats parts of its body in headers. They must agree, because a proxy may trust the headers.

use actix_web::http::header::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use super::protocol::{Error, HEADER_MISMATCH, INVALID_PARAMS, NEWEST, VERSION_HEADER};

const VERSION: &str = "io.modelcontextprotocol/protocolVersion";
const CAPABILITIES: &str = "io.modelcontextprotocol/clientCapabilities";

/// Whether the header or the body names the version that requires metadata.
pub(super) fn is_required(headers: &HeaderMap, params: &Json) -> bool {
    headers.get(VERSION_HEADER).is_some_and(|version| version == NEWEST)
        || params["_meta"][VERSION] == NEWEST
}

/// Checks that the metadata is complete, and that the headers match the body.
pub(super) fn check(headers: &HeaderMap, method: &str, params: &Json) -> Result<(), Error> {
    let meta = &params["_meta"];
    if !meta[VERSION].is_string() || !meta[CAPABILITIES].is_object() {
        return Err((INVALID_PARAMS, format!("_meta must have {VERSION} and {CAPABILITIES}")));
    }
    let mismatch = if single(headers, VERSION_HEADER) != meta[VERSION].as_str() {
        VERSION_HEADER
    } else if single(headers, "mcp-method") != Some(method) {
        "mcp-method"
    } else if method == "tools/call" && tool_name(headers).as_deref() != params["name"].as_str() {
        "mcp-name"
    } else {
        return Ok(());
    };
    Err((HEADER_MISMATCH, format!("The header {mismatch} must occur once and match the body")))
}

/// The value of a header that occurs exactly once.
fn single<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let mut values = headers.get_all(name);
    values.next().filter(|_| values.next().is_none())?.to_str().ok()
}

fn tool_name(headers: &HeaderMap) -> Option<String> {
    let name = single(headers, "mcp-name")?;
    match name.strip_circumfix("=?base64?", "?=") {
        Some(encoded) => String::from_utf8(STANDARD.decode(encoded).ok()?).ok(),
        None => Some(name.to_owned()),
    }
}
