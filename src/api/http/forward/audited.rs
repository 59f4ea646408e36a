//! Adds to a log entry what only the cluster's response names: new keys, and deployed ids.

use serde_json::Value;

use beegate_request_log::{current, note};
use beegate_rest_model::Key;

/// The last segments of the routes whose response has a new key, or what was deployed.
const NAMED_BY_RESPONSE: [&str; 12] = [
    "batch-update",
    "broadcast",
    "cancellation",
    "correlation",
    "deletion",
    "deployments",
    "incident-resolution",
    "migration",
    "modification",
    "publication",
    "resumption",
    "suspension",
];

/// The entry's field for the ids of a deployment, and where each item of the response has one.
const DEPLOYED: [(&str, &str); 4] = [
    ("process_ids", "/processDefinition/processDefinitionId"),
    ("decision_ids", "/decisionDefinition/decisionDefinitionId"),
    ("form_ids", "/form/formId"),
    ("resource_ids", "/resource/resourceId"),
];

/// Whether only the cluster's response names what the current call has changed.
pub(super) fn needs_response() -> bool {
    let Some(operation) = current(|entry| Some(entry?.note.operation)) else { return false };
    let last = operation.name.rsplit('/').next().unwrap_or_default();
    operation.changes && NAMED_BY_RESPONSE.contains(&last)
}

/// Logs the key of a new batch operation, message or signal, or the deployed ids.
pub(super) fn log(body: &[u8]) {
    // Its client reports that it is unreadable.
    let Ok(body) = serde_json::from_slice::<Value>(body) else { return };
    let key = |pointer| Key::try_from(body.pointer(pointer)?.clone()).ok();
    note(|note| {
        if let Some(batch) = key("/batchOperationKey").or(key("/batchOperation/batchOperationKey"))
        {
            note.name("batchOperationKey", &batch.to_string());
        }
        if let Some(sent) = key("/messageKey").or(key("/signalKey")) {
            note.key = Some(beegate_model::Key(sent.0));
            if let Some(instance) = key("/processInstanceKey") {
                note.name("processInstanceKey", &instance.to_string());
            }
        }
        for (field, pointer) in DEPLOYED {
            let items = body["deployments"].as_array().into_iter().flatten();
            let ids = items.filter_map(|item| item.pointer(pointer)?.as_str());
            note.list(field, ids.map(str::to_owned));
        }
    });
}
