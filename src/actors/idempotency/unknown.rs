//! Tells the operator of a call whose outcome is unknown, because only a person can settle it.

use crate::shared::Shared;
use beegate_model::text::shortened;
use beegate_model::{Command, Key, Significance, event};
use beegate_request_log::note;
use beegate_routing::failures::Cause;
use beegate_routing::idempotency::Scope;
use beegate_wire::msgpack::Reader;

/// Logs the call, and records it for `doctor`.
#[cold]
pub(super) fn report(shared: &Shared, command: &Command, cause: &str) {
    // The report must not fail, so what cannot be read is left out.
    let property = |name| Reader::new(&command.value).property(name).ok().flatten();
    let text = |name| property(name).and_then(|mut value| value.str().ok()).unwrap_or_default();
    let Scope { name, tenant } = Scope::of(command).unwrap_or_default();
    let definition = property("processDefinitionKey").and_then(|mut value| value.int().ok());
    let key = if command.key == Key::NONE { definition } else { Some(command.key.0) };
    let name = match (name, text("bpmnProcessId")) {
        ("", "") => key.filter(|key| *key > 0).map_or_default(|key| key.to_string()),
        ("", name) | (name, _) => shortened(name),
    };
    let business_id = shortened(text("businessId"));
    let mut caller = None;
    note(|note| caller.clone_from(&note.principal));
    let kind = format!("{:?}", command.kind);
    event!(
        Warn as Significance::Individual,
        "outcome_unknown",
        command = kind,
        name = escaped(name),
        business_id = escaped(business_id),
        tenant = escaped(tenant),
        physical_tenant = escaped(shared.physical_tenant()),
        caller = escaped(caller.as_deref().unwrap_or_default()),
        cause = escaped(cause)
    );
    // Without the business id, because users attach `doctor --report` to bug reports.
    let example = format!("{kind} of {name:?}");
    shared.failures().record(Cause::OutcomeUnknown, "", &example, shared.clock().now());
}
