//! The protocol's versions and error codes.

/// The version of the protocol that has metadata in each request instead of a handshake.
pub(super) const NEWEST: &str = "2026-07-28";
/// The supported versions, newest first.
pub(super) const VERSIONS: [&str; 4] = [NEWEST, "2025-11-25", "2025-06-18", "2025-03-26"];
pub(super) const VERSION_HEADER: &str = "mcp-protocol-version";

pub(super) const PARSE_ERROR: i32 = -32700;
pub(super) const INVALID_REQUEST: i32 = -32600;
pub(super) const METHOD_NOT_FOUND: i32 = -32601;
pub(super) const INVALID_PARAMS: i32 = -32602;
pub(super) const INTERNAL_ERROR: i32 = -32603;
pub(super) const HEADER_MISMATCH: i32 = -32020;
pub(super) const UNSUPPORTED_VERSION: i32 = -32022;

/// A JSON-RPC error: its code and message.
pub(super) type Error = (i32, String);
