//! Variables of a scope, and incidents.

use super::document::variables;
use super::{command, keyed};
use crate::call::Caller;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Key, Reply, Route};
use beegate_proto::gateway as pb;
use beegate_wire::record::{IncidentRecord, Symbol, VariableDocumentRecord};

/// SetVariables. The scope's key routes the command but is not its key (command-api §2.7).
pub fn set(request: &pb::SetVariablesRequest, caller: &Caller) -> Result<Command, GatewayError> {
    let semantics = if request.local { "LOCAL" } else { "PROPAGATE" };
    let record = VariableDocumentRecord {
        scope_key: request.element_instance_key,
        update_semantics: Symbol::Borrowed(semantics),
        variables: variables(&request.variables)?,
    };
    let route = Route::Key(Key(request.element_instance_key));
    Ok(command(CommandKind::SetVariables, Key::NONE, route, &record, caller)
        .with_reference(request.operation_reference))
}

/// SetVariables' response.
pub fn was_set(reply: &Reply) -> pb::SetVariablesResponse {
    pb::SetVariablesResponse { key: reply.key.0 }
}

/// ResolveIncident.
pub fn resolve_incident(request: &pb::ResolveIncidentRequest, caller: &Caller) -> Command {
    let record = IncidentRecord::default();
    keyed(CommandKind::ResolveIncident, request.incident_key, &record, caller)
        .with_reference(request.operation_reference)
}
