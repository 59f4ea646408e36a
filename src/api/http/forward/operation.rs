//! What a forwarded request does, in the terms of access rules, as far as its path says.
//!
//! The web applications and their APIs may be below any prefix, so their paths count by their end.

use actix_web::http::Method;
use percent_encoding::percent_decode_str;

use super::super::endpoint::Endpoint;
use beegate_model::AccessOperation::{Deploy, Operate, Read, Start, Work};
use beegate_request_log::Operation;

/// A path without any of these segments is a page or an asset.
const APIS: [&str; 6] = ["v1", "v2", "api", "mcp", "graphql", "actuator"];
/// The segments of the pages that begin, continue or end a login.
const LOGINS: [&str; 6] = ["login", "logout", "post-logout", "oauth2", "sso-callback", "session"];

/// Corrects an operation that says only whether the request changes something. `row` is the
/// endpoint that its normalised path matches.
pub(super) fn classify(
    operation: &mut Operation,
    method: &Method,
    path: &str,
    row: Option<&'static Endpoint>,
) {
    if let Some(row) = row.map(Endpoint::operation) {
        // The gateway serves workers itself. Their paths get here only with a word for a key.
        let is_unknown = row.access == Some(Work);
        operation.access = if is_unknown { Some(Operate) } else { row.access };
        operation.is_exempt = row.is_exempt && !is_unknown;
        return;
    }
    let plain = plainest(path);
    let segments: Vec<&str> = plain.split('/').skip(1).collect();
    let is_api = segments.iter().any(|segment| APIS.contains(segment));
    let is_login = segments.iter().any(|segment| LOGINS.contains(segment));
    let (access, is_exempt) = match segments[..] {
        _ if !is_api && (method.is_safe() || is_login) => (Read, true),
        ["api", "login" | "logout"] => (Read, true),
        [application, "api", "login" | "logout"] if !APIS.contains(&application) => (Read, true),
        ["cluster", "v2", "status" | "topology"] if method.is_safe() => (Read, true),
        // A login begins with this metadata, whose path ends with that of an API.
        [".well-known", ..] if method.is_safe() => (Read, true),
        ["actuator", "health", ..] if method.is_safe() => (Read, true),
        _ if method.is_safe() => return,
        // Tasklist starts processes, and Operate deletes definitions.
        [.., "process" | "processes", _, "start"] => (Start, false),
        [.., "api", "processes" | "decisions", _] if method == Method::DELETE => (Deploy, false),
        _ => return,
    };
    operation.access = Some(access);
    operation.is_exempt = is_exempt;
}

/// Whether a path is exactly that of a start in Tasklist or a deletion in Operate, below any prefix
/// that is no API.
pub(in crate::http) fn is_of_application(path: &str) -> bool {
    let segments = Vec::from_iter(path.split('/').skip_while(|segment| !APIS.contains(segment)));
    matches!(
        segments[..],
        ["v1", "internal", "processes", _, "start"]
            | ["v1", "external", "process", _, "start"]
            | ["api", "processes" | "decisions", _]
    )
}

/// The path as the most lenient server would read it: decoded, in lower case, and without empty
/// segments or their parameters.
pub(in crate::http) fn plainest(path: &str) -> String {
    let decoded = percent_decode_str(path).decode_utf8_lossy().to_lowercase();
    let mut plain = String::new();
    for segment in decoded.split(['/', '\\']) {
        let segment = segment.split(';').next().unwrap_or_default().trim();
        if !segment.is_empty() {
            plain.extend(["/", segment]);
        }
    }
    plain
}
