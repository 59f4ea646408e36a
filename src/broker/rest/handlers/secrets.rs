//! The names and values of secrets, for modelers and connectors.

use futures::future::{BoxFuture, ready};
use serde::Deserialize;
use serde_json::json;

use crate::rest::call::{Backend, Call};
use crate::rest::request::{ApiResponse, ApiResult};
use beegate_engine::Permission;
use beegate_feel::{SECRET_PREFIX, secret_placeholders};

/// Maximum number of references in a request.
const REFERENCES: usize = 20;

/// Lists the references to the secrets that the caller may know of.
pub fn list(backend: Backend<'_>, call: Call) -> BoxFuture<'_, ApiResult> {
    let names = backend.context.into_iter().flat_map(|context| context.secrets.names());
    let mut references: Vec<_> = names.map(|name| format!("{SECRET_PREFIX}{name}")).collect();
    references.retain(|id| call.request.access.allows(Permission::new("SECRET", "READ"), id));
    Box::pin(ready(Ok(ApiResponse::Json(json!({"references": references})))))
}

/// Returns the value or an error for each reference.
pub fn resolve(backend: Backend<'_>, call: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(ready(resolve_all(backend, &call)))
}

fn resolve_all(backend: Backend<'_>, call: &Call) -> ApiResult {
    #[derive(Deserialize)]
    struct Request {
        references: Vec<String>,
    }
    let Request { references } = serde_json::from_slice(&call.request.body)
        .map_err(|error| format!("the request cannot be read: {error}"))?;
    if references.len() > REFERENCES {
        return Err(format!("At most {REFERENCES} references can be resolved at once.").into());
    }
    let value = |reference: &str| {
        let name = reference.strip_prefix(SECRET_PREFIX);
        let name = name.filter(|_| secret_placeholders(reference).next() == name);
        let name = name.ok_or(("INVALID_REFERENCE", "The form is camunda.secrets.<name>."))?;
        if !call.request.access.allows(Permission::new("SECRET", "REVEAL"), reference) {
            return Err(("ACCESS_DENIED", "The caller lacks the permission REVEAL."));
        }
        let value = backend.context.and_then(|context| context.secrets.expose(name));
        value.ok_or(("NOT_FOUND", "There is no such secret."))
    };
    let mut resolved = Vec::new();
    let mut errors = Vec::new();
    for (index, reference) in references.iter().enumerate() {
        match value(reference) {
            _ if references[..index].contains(reference) => {}
            Ok(value) => resolved.push(json!({"reference": reference, "value": value})),
            Err((code, message)) => {
                errors.push(json!({"reference": reference, "code": code, "message": message}));
            }
        }
    }
    Ok(ApiResponse::Json(json!({"resolved": resolved, "errors": errors})))
}
