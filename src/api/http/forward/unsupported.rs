//! The operations of Camunda's REST API that the embedded broker deliberately does not have.

use actix_web::http::StatusCode;

use super::super::problem::Problem;
use super::path::is_under;

/// Path prefixes, each with the feature and what to use instead.
const PREFIXES: [(&str, &str); 5] = [
    ("/v2/backups", "backups; stop beegate and copy its data directory"),
    ("/v2/restore", "restoring backups; start beegate with a copy of its data directory"),
    ("/v2/mode", "the recovery mode"),
    ("/v2/exporting", "controlling exporters through this API"),
    ("/cluster/v2", "the API for cluster administrators; see /v2/status and /v2/topology"),
];

/// Checks a request for the embedded broker.
///
/// # Errors
/// A 501 that names the unsupported feature.
pub(super) fn check(path: &str) -> Result<(), Problem> {
    match PREFIXES.iter().find(|(prefix, _)| is_under(path, prefix)) {
        Some((_, feature)) => {
            let detail = format!("The embedded broker does not support {feature}");
            Err(Problem::new(StatusCode::NOT_IMPLEMENTED, "UNIMPLEMENTED", detail))
        }
        None => Ok(()),
    }
}
