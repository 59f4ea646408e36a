//! Names the object of a change in its log entry. `call::account` adds the keys, and the names that
//! gRPC has too.
//!
//! Invariant: nothing of a query is logged, and of a body only the fields in [`id_fields`].

use bytes::Bytes;
use percent_encoding::percent_decode_str;

use super::forward::Target;
use super::frontend::Frontend;
use super::json::{FromJson as _, for_each_field};
use super::problem::Problem;
use super::router::{Found, Router};
use crate::call::offload_if_large;
use beegate_request_log::{Operation, note};

/// Logs the operation of a route and, for a change, the names in its path.
pub(super) fn route(found: &Found<'_>) {
    note(|note| {
        note.operation = found.endpoint.operation();
        for (variable, value) in found.variables.into_iter().flatten() {
            let is_key = variable.ends_with("Key") && value.parse::<i64>().is_ok();
            if note.operation.changes && !is_key {
                note.name(variable, &percent_decode_str(value).decode_utf8_lossy());
            }
        }
    });
}

/// The same for a forwarded request, whose normalised path may match another route, or none.
pub(super) fn forwarded(target: &Target, router: &Router) {
    note(|note| note.names.clear());
    if target.operation.changes {
        match router.lookup_relative(&target.method, target.path.trim_end_matches('/')) {
            Some(found) => route(&found),
            None => {
                // A parameter after `;` may be a session id.
                let path = target.path.split(';').next().unwrap_or_default();
                note(|note| note.name("path", path));
            }
        }
    }
    note(|note| note.operation = target.operation);
}

/// Logs the size of a forwarded request's body, and the key in its path.
pub(super) fn forwarded_body(target: &Target, bytes: u64) {
    note(|note| {
        note.request_bytes = bytes;
        note.key = target.key;
    });
}

/// The fields that identify an object which the path cannot name. They cost another pass over the
/// body, so there are none without an audit log.
pub(super) fn id_fields(operation: Operation, frontend: &Frontend) -> &'static [&'static str] {
    let fields: &[&str] = match operation.name {
        "/v2/users" | "/v2/setup/user" => &["username"],
        "/v2/groups" => &["groupId"],
        "/v2/roles" => &["roleId"],
        "/v2/tenants" => &["tenantId"],
        "/v2/mapping-rules" => &["mappingRuleId"],
        "/v2/global-task-listeners" => &["id"],
        "/v2/cluster-variables/global" | "/v2/cluster-variables/tenants/{tenantId}" => &["name"],
        "/v2/agent-instances" => &["elementInstanceKey"],
        "/v2/authorizations" | "/v2/authorizations/{ownerKey}" => {
            &["ownerType", "ownerId", "resourceType", "resourceId", "resourcePropertyName"]
        }
        _ => return &[],
    };
    if frontend.gateway.config().audit_log.enabled { fields } else { &[] }
}

/// Logs these fields of a JSON body, and returns whether it is readable.
pub(super) async fn body(fields: &'static [&str], body: Bytes) -> Result<bool, Problem> {
    offload_if_large(body.len(), move || {
        let read = for_each_field(&body, |field, json| {
            if fields.contains(&field)
                && let Ok(Some(name)) = Option::<String>::from_json(json)
            {
                note(|note| note.name(field, &name));
            }
            Ok(())
        });
        Ok(read.is_ok())
    })
    .await
}
