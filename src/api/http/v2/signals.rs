//! `/v2/signals`.

use super::super::input::Input;
use super::super::json::{Object, Variables, document, request};
use super::super::problem::{Problem, Violations};
use beegate_model::{Command, Reply, Route};
use beegate_request_log::{About, about};
use beegate_wire::DecodeError;
use beegate_wire::record::{Record, SignalRecord};

request! {
    struct BroadcastRequest<'a> {
        signal_name: String = "signalName", Required;
        variables: Variables<'a> = "variables";
        /// Without multi-tenancy only `<default>`, which is also the default.
        tenant_id: String = "tenantId";
    }
}

pub(super) fn broadcast(input: &Input<'_>) -> Result<Command, Problem> {
    let request: BroadcastRequest<'_> = input.required()?;
    about(About::Signal, request.signal_name.as_deref().unwrap_or_default());
    let tenant_id = input.caller.tenant("Broadcast Signal", request.tenant_id)?;
    let mut violations = Violations::default();
    if request.signal_name.is_none() {
        violations.missing("signalName");
    }
    violations.check()?;
    let record = SignalRecord {
        signal_name: request.signal_name.unwrap_or_default(),
        variables: document(request.variables)?,
        tenant_id,
    };
    Ok(input.unkeyed(Route::RoundRobin, &record))
}

pub(super) fn broadcasted(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = SignalRecord::from_bytes(&reply.value)?;
    out.key("signalKey", reply.key.0);
    out.string("tenantId", &record.tenant_id);
    Ok(())
}
